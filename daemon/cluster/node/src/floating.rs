//! This node's part in the floating address. It takes part in the election by what is saved, so that the address needs no quorum after a
//! power cut.

use crate::node::{Node, changed, set};
use crate::statedir::membership::SavedFloating;
use appliance::conditions::Source;
use dataplane::Changes;
use floating::{Board, Config, Problem, Status, Stop};
use model::errdefs::Error;
use model::{Condition, ConditionKind, FloatingSetting, FloatingStatus, Hidden, Severity};
use rpc::proto;
use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The polling interval in case the kernel reports no change.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Conditions with which a board can't follow the cluster's changes. Heat and under-voltage come and go, and would move the address.
const UNHEALTHY: [ConditionKind; 4] = [
    ConditionKind::NotReady,
    ConditionKind::ReadOnly,
    ConditionKind::Failing,
    ConditionKind::Containerd,
];

/// The floating address as this board sees it.
#[derive(Default)]
pub struct Floating(watch::Sender<FloatingStatus>);

impl Floating {
    /// The status now.
    pub fn status(&self) -> FloatingStatus {
        self.0.borrow().clone()
    }

    /// Follows the status.
    pub fn subscribe(&self) -> watch::Receiver<FloatingStatus> {
        self.0.subscribe()
    }

    /// The address for the cluster's name, which leads to the page of a manager.
    pub(crate) fn of_manager(&self) -> Option<Ipv4Addr> {
        let status = self.0.borrow();
        status
            .address
            .filter(|_| status.holder.as_ref().is_some_and(|holder| holder.manager))
    }

    /// Checks that an address can become the floating address.
    ///
    /// # Errors
    /// If the address is in use, or in no subnet of this board.
    pub async fn check(&self, address: Ipv4Addr) -> Result<(), Error> {
        let status = self.status();
        if status.address == Some(address) && status.holder.is_some() {
            return Ok(());
        }
        floating::check(address).await.map_err(|problem| match problem {
            Problem::OtherSubnet(..) => {
                Error::Invalid(format!("{}: choose an address of that subnet", problem.message()))
            }
            Problem::InUse(..) | Problem::Own(_) => {
                Error::Conflict(format!("{}: choose an unused address", problem.message()))
            }
            _ => Error::Unavailable(problem.message()),
        })
    }
}

/// What to save, given the leader's setting and the leased address.
pub(crate) fn updated(
    saved: Option<SavedFloating>,
    told: Option<proto::FloatingAddress>,
    seen: &FloatingStatus,
) -> Option<SavedFloating> {
    let mut new = match told {
        Some(told) if told.setting.is_empty() => return None,
        Some(told) => SavedFloating {
            leased: saved
                .filter(|saved| saved.setting == told.setting)
                .and_then(|saved| saved.leased),
            setting: told.setting,
            secret: Hidden::new(told.secret),
            cluster_id: told.cluster_id,
        },
        None => saved?,
    };
    if new.setting == FloatingSetting::Dhcp.to_string()
        && seen.holder.is_some()
        && seen.setting.as_ref() == Some(&new.setting)
    {
        new.leased = seen.address;
    }
    Some(new)
}

/// Takes part in the election whenever this board's cluster has a floating address, until shutdown.
pub async fn follow(node: Arc<Node>, shutdown: CancellationToken) {
    let mut membership = node.membership.clone();
    while !shutdown.is_cancelled() {
        let saved = membership.borrow_and_update().floating.clone();
        let config = saved.clone().and_then(|saved| config(&node, saved));
        let terms = |saved: &Option<SavedFloating>| {
            saved.clone().map(|saved| SavedFloating {
                leased: None,
                ..saved
            })
        };
        let stop = async {
            loop {
                tokio::select! {
                    () = shutdown.cancelled() => return Stop::Shutdown,
                    () = changed(&mut membership) => {}
                }
                if terms(&membership.borrow().floating) != terms(&saved) {
                    return Stop::Changed;
                }
            }
        };
        match config {
            Some(config) => Box::pin(take_part(&node, &config, stop)).await,
            None => {
                set(&node.floating.0, FloatingStatus::default());
                node.conditions.set(Source::Floating, None);
                stop.await;
            }
        }
    }
}

fn config(node: &Node, saved: SavedFloating) -> Option<Config> {
    let cluster = discovery::label(&node.membership.borrow().cluster);
    Some(Config {
        setting: FloatingSetting::parse(&saved.setting)?,
        secret: saved.secret,
        cluster_id: saved.cluster_id,
        // A board may be called like the cluster.
        dhcp_name: format!("{:.54}-floating", cluster.as_deref().unwrap_or("bramble")),
        leased: saved.leased,
        node: node.id(),
        hostname: node.config.hostname.clone(),
    })
}

async fn take_part(node: &Node, config: &Config, stop: impl Future<Output = Stop> + Send) {
    let board = watch::Sender::new(board(node));
    let (status, published) = (parking_lot::Mutex::new(None), parking_lot::Mutex::new(None));

    // The verdict also depends on the managers' addresses, which follow a new router later than the links do.
    let refresh = || {
        let Some(status): Option<Status> = status.lock().clone() else {
            return;
        };
        let is_out_of_reach = matches!(status.problem, Some(Problem::OtherSubnet(..) | Problem::NoLink));
        let verdict = (status, is_out_of_reach && has_managers_elsewhere(node));
        if published.lock().replace(verdict.clone()).as_ref() != Some(&verdict) {
            publish(node, config, verdict.0, verdict.1);
        }
    };
    let report = |new: Status| {
        *status.lock() = Some(new);
        refresh();
    };

    let stop = std::pin::pin!(stop);
    tokio::select! {
        () = floating::run(config, board.subscribe(), &report, stop) => {}
        never = watch_board(node, &board, &refresh) => match never {},
    }
}

/// `is_for_others`: this board can't hold the address, but boards in other subnets may.
fn publish(node: &Node, config: &Config, status: Status, is_for_others: bool) {
    let condition = status.problem.as_ref().map(|problem| {
        let condition = Condition::new(ConditionKind::FloatingAddress, problem.message());
        if is_for_others {
            condition.with_severity(Severity::Hint)
        } else {
            condition.advise(problem.advice())
        }
    });
    let status = FloatingStatus {
        setting: Some(config.setting.to_string()),
        address: status.address,
        mac: Some(config.mac().to_string()),
        holder: status.holder,
        problem: condition.as_ref().map(Condition::text),
    };
    node.conditions.set(Source::Floating, condition);
    set(&node.floating.0, status);
}

/// True if the cluster spans subnets, so that other boards may hold an address that this board can't.
fn has_managers_elsewhere(node: &Node) -> bool {
    let links = floating::links();
    let is_near = |address: IpAddr| matches!(address, IpAddr::V4(v4) if links.iter().any(|link| link.subnet.contains(v4)));
    let saved = node.membership.borrow();
    saved.managers.iter().any(|(_, address)| !is_near(address.ip()))
}

fn board(node: &Node) -> Board {
    let (conditions, id) = (node.conditions.list(), node.id());
    let is_untrusted =
        (node.session_state.borrow().floating_address.iter()).any(|told| told.untrusted.contains(&id));
    Board {
        links: floating::links(),
        advertised: node.address().ip(),
        ready: node.tasks.borrow().is_some(),
        healthy: !node.config.witness
            && !is_untrusted
            && !conditions
                .iter()
                .any(|condition| UNHEALTHY.contains(&condition.kind)),
        manager: node.manager.borrow().is_some(),
    }
}

async fn watch_board(node: &Node, state: &watch::Sender<Board>, refresh: &(dyn Fn() + Sync)) -> Infallible {
    let (mut tasks, mut manager) = (node.tasks.clone(), node.manager.clone());
    let (mut conditions, mut address) = (node.conditions.subscribe(), node.own.address.clone());
    let (mut membership, mut changes) = (node.membership.clone(), None);
    loop {
        changes = changes.or_else(|| Changes::follow().ok());
        set(state, board(node));
        refresh();
        let relinked = async {
            match &mut changes {
                Some(changes) => changes.next().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            watched = relinked => if !watched { changes = None },
            () = changed(&mut tasks) => {}
            () = changed(&mut manager) => {}
            () = changed(&mut conditions) => {}
            () = changed(&mut address) => {}
            () = changed(&mut membership) => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_is_kept_until_the_setting_changes() {
        let told = |setting: &str| {
            Some(proto::FloatingAddress {
                setting: setting.to_owned(),
                ..proto::FloatingAddress::default()
            })
        };
        let leased = Some(Ipv4Addr::new(10, 0, 0, 77));
        let held = FloatingStatus {
            setting: Some("dhcp".to_owned()),
            address: leased,
            mac: Some(String::new()),
            holder: Some(model::FloatingHolder::default()),
            problem: None,
        };
        let saved = updated(None, told("dhcp"), &held);
        assert_eq!(saved.as_ref().unwrap().leased, leased);
        for told in [None, told("dhcp")] {
            assert_eq!(updated(saved.clone(), told, &FloatingStatus::default()), saved);
        }
        assert_eq!(
            updated(saved.clone(), told("10.0.0.50"), &held).unwrap().leased,
            None
        );
        assert_eq!(updated(saved, told(""), &held), None);
    }
}
