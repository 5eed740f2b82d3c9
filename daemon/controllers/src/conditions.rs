//! The list of conditions that every display shows: this board's own, and the leader's for the rest of the cluster.

use crate::ClusterAccess;
use appliance::conditions::Source;
use controlapi::conditions::{self, Unknown};
use fsutil::repairs::{self, Ledger};
use manager::Manager;
use model::{Condition, ConditionKind, Severity, Timestamp};
use node::statedir::set_aside::{self, Reason};
use node::{LocalNodeState, Node};
use parking_lot::Mutex;
use server::Error;
use server::peers::{Target, calls};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use volumes::Volumes;

/// For the leader's answer, and for the card. The docker command asks for `/info` before many other requests.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The age up to which the leader is not asked again.
const MAX_AGE: Duration = Duration::from_secs(3);
/// The age up to which the leader's last answer stands in for a late answer. A busy leader is no reason for a warning.
const MAX_STALE: Duration = Duration::from_secs(20);
/// The number of repairs from which a card counts as failing.
const REPAIRS_OF_FAILING_CARD: u32 = 3;
/// Fewer repairs are a warning for so many seconds after the last one.
const REPAIR_WARNING_SECONDS: u64 = 7 * 24 * 3600;

/// Collects conditions from the node, the card and the leader.
pub struct Conditions {
    cluster: ClusterAccess,
    volumes: Volumes,
    /// The interface that the card's `[network]` names.
    interface: Option<String>,
    last_answer: LastAnswer,
    /// Held while the card is read: a card that hangs blocks one thread, not one for each request.
    reading: Arc<tokio::sync::Mutex<()>>,
}

impl Conditions {
    pub(crate) fn new(cluster: ClusterAccess, volumes: Volumes, interface: Option<String>) -> Self {
        Self {
            cluster,
            volumes,
            interface,
            last_answer: LastAnswer::default(),
            reading: Arc::default(),
        }
    }

    /// All conditions that this board can find out, the most serious first.
    pub async fn all(&self) -> Vec<Condition> {
        let ((), of_cluster) = futures::join!(self.check_files(), Box::pin(self.of_cluster()));
        self.with_own(of_cluster)
    }

    /// The same on the leader, without a look at the card.
    pub(crate) fn as_leader(&self, manager: &Manager) -> Vec<Condition> {
        self.with_own(self.derive(manager))
    }

    fn with_own(&self, of_cluster: Vec<Condition>) -> Vec<Condition> {
        let node = &self.cluster.node;
        conditions::merge(node::report::conditions(node), of_cluster, &node.id())
    }

    fn derive(&self, manager: &Manager) -> Vec<Condition> {
        let mut seen = manager.seen();
        seen.wrong_clocks = self.cluster.wrong_clocks();
        seen.conditions()
    }

    async fn of_cluster(&self) -> Vec<Condition> {
        let node = &self.cluster.node;
        if *node.state.borrow() != LocalNodeState::Active {
            return Vec::new();
        }
        if let Some(manager) = self.cluster.manager().ok().filter(Manager::leads) {
            return self.derive(&manager);
        }
        if node.session_error().is_some() {
            return vec![Unknown::NoLeader.condition()];
        }

        self.last_answer.refresh(self.ask_leader()).await
    }

    async fn ask_leader(&self) -> Result<Vec<Condition>, Error> {
        if self.cluster.is_untrusted().await {
            return Ok(vec![Unknown::NotTrusted.condition()]);
        }
        self.cluster
            .peers()
            .call(Target::Leader, calls::conditions())
            .await
    }

    /// Updates the conditions that are found in files of the card.
    pub async fn check_files(&self) {
        let undecided = self.volumes.undecided().into_iter().map(|reason| {
            Condition::new(ConditionKind::VolumeUndecided, reason).advise("switch the managers on")
        });
        let others: Vec<Condition> = undecided.chain(self.missing_interface()).collect();

        let check = async {
            let reading = self.reading.clone().lock_owned().await;
            let node = self.cluster.node.clone();
            let _ = tokio::task::spawn_blocking(move || {
                let found = in_files(&node).into_iter().chain(others);
                node.conditions.set(Source::Files, found);
                drop(reading);
            })
            .await;
        };
        // The conditions of the last check stay while the card hangs.
        let _ = timeout(TIMEOUT, check).await;
    }

    fn missing_interface(&self) -> Option<Condition> {
        let name = self.interface.as_deref()?;
        if nix::net::if_::if_nametoindex(name).is_ok() {
            return None;
        }

        let message =
            format!("the card's [network] is for the interface {name}, which this board does not have");
        let advice = "correct or remove the key interface in bramble.toml";
        Some(Condition::new(ConditionKind::Settings, message).advise(advice))
    }
}

/// The leader's last list of conditions, and its time.
#[derive(Default)]
struct LastAnswer(Mutex<Option<(Instant, Vec<Condition>)>>);

impl LastAnswer {
    /// Returns the leader's list. Runs `request` only if the last list is too old.
    async fn refresh(&self, request: impl Future<Output = Result<Vec<Condition>, Error>>) -> Vec<Condition> {
        if let Some(fresh) = self.younger_than(MAX_AGE) {
            return fresh;
        }

        if let Ok(Ok(answer)) = timeout(TIMEOUT, request).await {
            *self.0.lock() = Some((Instant::now(), answer.clone()));
            return answer;
        }

        let stale = self.younger_than(MAX_STALE);
        stale.unwrap_or_else(|| vec![Unknown::NoLeader.condition()])
    }

    fn younger_than(&self, age: Duration) -> Option<Vec<Condition>> {
        let last = self.0.lock();
        let (_, conditions) = last.as_ref().filter(|(at, _)| at.elapsed() < age)?;
        Some(conditions.clone())
    }
}

/// Conditions of the card's systems and repairs, kept copies of volumes, and memberships that a person may want back. Blocks.
fn in_files(node: &Node) -> Vec<Condition> {
    let kept = drbd::kept_copies(&node.config.state_dir).into_iter();
    let kept = kept.map(|text| Condition::new(ConditionKind::KeptCopy, text));
    let aside = set_aside::list(&node.board.state).unwrap_or_default().into_iter();
    // Nobody misses an unused cluster.
    let aside = aside
        .filter(|aside| aside.about.reason != Reason::Merged)
        .map(|aside| {
            let message = format!(
                "this board was another node before, which is set aside as {}: {}",
                aside.name,
                aside.about.reason.text()
            );
            Condition::new(ConditionKind::SetAside, message).advise("see bramble membership ls")
        });
    let of_systems = appliance::report::system_conditions(node.installer.paths());
    let ledger = repairs::read(&node.board.state).unwrap_or_default();
    let repaired = of_repairs(&ledger, &node.config.hostname, Timestamp::now());
    of_systems
        .into_iter()
        .chain(repaired)
        .chain(kept)
        .chain(aside)
        .collect()
}

/// The condition of a card whose files were repaired. It lasts as long as the card.
fn of_repairs(ledger: &Ledger, board: &str, now: Timestamp) -> Option<Condition> {
    let last = ledger.last.last()?;
    let latest = ledger.last.iter().rev().take(2);
    let latest: Vec<String> = latest
        .map(|repair| format!("{} ({})", repair.what, repair.at.strftime("%Y-%m-%d")))
        .collect();
    let (count, latest) = (ledger.count, latest.join("; "));

    if count >= REPAIRS_OF_FAILING_CARD {
        let message = format!("replace this card: its files needed {count} repairs. The latest: {latest}");
        let advice = format!("run bramble board replace {board}");
        return Some(Condition::new(ConditionKind::StateDamaged, message).advise(advice));
    }

    let is_recent = now.as_second().abs_diff(last.at.as_second()) < REPAIR_WARNING_SECONDS;
    let severity = if is_recent {
        Severity::Warning
    } else {
        Severity::Hint
    };
    let condition = Condition::new(
        ConditionKind::StateDamaged,
        format!("the card may be failing: {latest}"),
    );
    Some(
        condition
            .with_severity(severity)
            .advise("keep backups, and replace the card if this happens again"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    fn list(message: &str) -> Vec<Condition> {
        vec![Condition::new(ConditionKind::Settings, message)]
    }

    #[test]
    fn the_third_repair_is_a_warning_for_good() {
        let day = |number: i64| Timestamp::from_second(number * 24 * 3600).unwrap();
        let after = |count, days| {
            let repair = repairs::Repair {
                what: "a file was damaged".to_owned(),
                at: day(0),
            };
            let last = vec![repair; count as usize];
            of_repairs(&Ledger { count, last }, "attic", day(days))
        };

        assert_eq!(after(0, 0), None);
        let first = after(1, 6).unwrap();
        assert!(first.is_warning() && first.message.ends_with("a file was damaged (1970-01-01)"));
        assert!(!after(2, 7).unwrap().is_warning());
        let third = after(3, 1000).unwrap();
        assert!(third.is_warning() && third.message.starts_with("replace this card"));
        assert_eq!(third.advice, "run bramble board replace attic");
    }

    #[tokio::test(start_paused = true)]
    async fn the_leader_is_asked_again_only_when_its_answer_is_old() {
        let last = LastAnswer::default();
        last.refresh(ready(Ok(list("first")))).await;
        assert_eq!(last.refresh(ready(Ok(list("second")))).await, list("first"));

        tokio::time::advance(MAX_AGE).await;
        assert_eq!(last.refresh(ready(Ok(list("third")))).await, list("third"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_leader_causes_no_warning_but_a_silent_leader_does() {
        let last = LastAnswer::default();
        last.refresh(ready(Ok(list("first")))).await;

        tokio::time::advance(MAX_AGE).await;
        assert_eq!(last.refresh(pending()).await, list("first"));

        tokio::time::advance(MAX_STALE).await;
        assert_eq!(last.refresh(pending()).await, [Unknown::NoLeader.condition()]);
    }
}
