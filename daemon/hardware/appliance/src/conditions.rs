//! The board's own conditions. Each part of the daemon that looks for problems is a [`Source`], and replaces what it found before.

use model::{Condition, Timestamp, Unfit};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// A difference between the wall clock and the monotonic clock that shows that the wall clock was set.
const CLOCK_STEP: Duration = Duration::from_secs(60);

/// A part of the daemon that finds conditions. Where several find the same ailment, the earliest here describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The sensors' readings.
    Sensors,
    /// The board's cable and Wi-Fi.
    Uplink,
    /// The manager's store.
    Store,
    /// The file with the board's tasks.
    Assignments,
    /// The check of containerd.
    Containerd,
    /// The comparison of clocks.
    Clock,
    /// The node's life, while it can't reach the state that it should have.
    Life,
    /// The node's membership, session and quorum.
    Membership,
    /// Settings and files that were read when the daemon started.
    Startup,
    /// The list of copies of replicated volumes.
    Copies,
    /// The data disks.
    Disks,
    /// Taking the join key off the card.
    JoinKey,
    /// A new password on the card.
    NewPassword,
    /// Boards that can't join.
    KeptOut,
    /// The discovery sources on the card.
    Discovery,
    /// Merging with another cluster.
    Merging,
    /// Containers that the store does not list.
    Unlisted,
    /// The routes to the LAN and to the cluster's networks.
    Routes,
    /// The paths to boards behind routers.
    Paths,
    /// The floating address.
    Floating,
    /// The devices' VPN, and the name server for routes.
    Gateway,
    /// The containers' memory.
    Memory,
    /// The UPS.
    Ups,
    /// Containers that hang.
    Hangs,
    /// The card's systems, and what the state folder keeps.
    Files,
}

/// A condition, and when it was first found. The monotonic time outlasts a step of the wall clock: boards have no battery.
type Found = (Condition, Instant);

/// The conditions of this board. Cheap to clone.
#[derive(Clone, Default)]
pub struct BoardConditions {
    found: Arc<Mutex<BTreeMap<Source, Vec<Found>>>>,
    list: watch::Sender<Vec<Condition>>,
}

impl BoardConditions {
    /// Replaces the conditions of a source. A kind that the board has already keeps its time.
    pub fn set(&self, source: Source, conditions: impl IntoIterator<Item = Condition>) {
        self.set_at(source, conditions.into_iter().collect(), Timestamp::now());
    }

    fn set_at(&self, source: Source, conditions: Vec<Condition>, now: Timestamp) {
        let mut found = self.found.lock();
        let dated = conditions.into_iter().map(|condition| {
            let mut known = found.values().flatten();
            match known.find(|(known, _)| known.kind == condition.kind) {
                Some((known, began)) => (condition.since(known.since), *began),
                None => (condition.since(now), Instant::now()),
            }
        });
        let dated = dated.collect();
        found.insert(source, dated);
        let mut list: Vec<Condition> = Vec::new();
        for (condition, began) in found.values_mut().flatten() {
            let since = now.checked_sub(began.elapsed()).unwrap_or(now);
            let step = since.duration_since(condition.since.unwrap_or(since));
            if step.unsigned_abs() > CLOCK_STEP {
                condition.since = Some(since);
            }
            if !(condition.blocks_scheduling && list.iter().any(|listed| listed.kind == condition.kind)) {
                list.push(condition.clone());
            }
        }
        Condition::sort(&mut list);
        self.list.send_if_modified(|known| {
            match (Unfit::of(known), Unfit::of(&list)) {
                (None, Some(unfit)) => tracing::warn!(why = %unfit.text, "the board has a fault"),
                (Some(_), None) => tracing::info!("the board's fault is gone"),
                _ => {}
            }
            let is_new = *known != list;
            *known = list;
            is_new
        });
    }

    /// The first condition that a source has found.
    pub fn first_of(&self, source: Source) -> Option<Condition> {
        Some(self.found.lock().get(&source)?.first()?.0.clone())
    }

    /// All conditions, the most serious first.
    pub fn list(&self) -> Vec<Condition> {
        self.list.borrow().clone()
    }

    /// Follows the list.
    pub fn subscribe(&self) -> watch::Receiver<Vec<Condition>> {
        self.list.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ConditionKind::{self, Full, Hot, Settings};

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn one(kind: ConditionKind, message: &str) -> Vec<Condition> {
        vec![Condition::new(kind, message)]
    }

    fn messages(conditions: &BoardConditions) -> Vec<String> {
        conditions.list().into_iter().map(|one| one.message).collect()
    }

    #[test]
    fn a_source_replaces_only_its_own_conditions() {
        let conditions = BoardConditions::default();
        conditions.set(Source::Startup, one(Settings, "line 3"));
        conditions.set(Source::Sensors, one(Hot, "82"));
        conditions.set(Source::Sensors, one(Hot, "84"));
        assert_eq!(messages(&conditions), ["84", "line 3"]);
        conditions.set(Source::Sensors, None);
        assert_eq!(messages(&conditions), ["line 3"]);
    }

    #[test]
    fn an_ailment_that_two_sources_find_is_listed_once() {
        let conditions = BoardConditions::default();
        conditions.set(Source::Store, one(Full, "no space"));
        conditions.set(Source::Sensors, one(Full, "3 MB left"));
        assert_eq!(messages(&conditions), ["3 MB left"]);
        conditions.set(Source::Sensors, None);
        assert_eq!(messages(&conditions), ["no space"]);
    }

    #[tokio::test(start_paused = true)]
    async fn since_survives_new_messages_and_follows_a_clock_that_is_set() {
        let conditions = BoardConditions::default();
        let since = || conditions.list()[0].since;
        conditions.set_at(Source::Sensors, one(Hot, "82"), at(100));
        tokio::time::advance(Duration::from_secs(500)).await;
        conditions.set_at(Source::Sensors, one(Hot, "84"), at(601));
        assert_eq!(since(), Some(at(100)));
        conditions.set_at(Source::Routes, Vec::new(), at(9_000));
        assert_eq!(since(), Some(at(8_500)));
        conditions.set_at(Source::Sensors, Vec::new(), at(9_001));
        conditions.set_at(Source::Sensors, one(Hot, "82"), at(9_002));
        assert_eq!(since(), Some(at(9_002)));
    }

    #[test]
    fn finding_the_same_again_wakes_nobody() {
        let conditions = BoardConditions::default();
        conditions.set(Source::Sensors, one(Hot, "82"));
        let list = conditions.subscribe();
        conditions.set(Source::Sensors, one(Hot, "82"));
        assert!(!list.has_changed().unwrap());
    }
}
