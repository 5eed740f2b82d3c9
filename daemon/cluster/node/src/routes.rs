//! Conflicts between the cluster's networks and the LAN: where their addresses overlap, the LAN's routes win.

use crate::node::{Node, subscribe};
use appliance::conditions::Source;
use dataplane::Network;
use model::{BOARD_SUBNET, Condition, ConditionKind, LastMessage};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The polling interval while this board's addresses don't change.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Notifies the board's network when the LAN may have changed, until shutdown. Networks that an overlap makes unreachable are reported
/// as conditions.
pub async fn follow(node: Arc<Node>, network: Network, shutdown: CancellationToken) {
    let (mut held, mut unreached) = (subscribe(&node.own.held), subscribe(&node.unreached));
    let mut last_error = LastMessage::default();
    let mut floating = node.floating.subscribe();
    loop {
        let address = floating.borrow_and_update().address;
        held.mark_unchanged();
        let others = unreached.borrow_and_update().clone();
        let passed_on = network.set_floating(address).await;
        match network
            .reconcile_lan(others)
            .await
            .and_then(|networks| passed_on.map(|()| networks))
        {
            Ok(networks) => {
                last_error.clear();
                let hidden = networks.into_iter().map(|(name, subnet)| {
                    let message =
                        format!("this board's LAN overlaps network {name} ({subnet}), so the board can't reach the network");
                    Condition::new(ConditionKind::SubnetConflict, message).advise(
                        "the cluster moves the network to another subnet; if it was created with --subnet, recreate it with a \
                         different subnet",
                    )
                });
                let own = own_subnet(&node.own.reached.borrow());
                node.conditions.set(Source::Routes, hidden.chain(own));
            }
            Err(error) => {
                if last_error.is_news(&error.to_string()) {
                    tracing::warn!(%error, "restoring the board's network or its routes to the cluster's networks failed, retrying");
                }
            }
        }
        tokio::select! {
            () = shutdown.cancelled() => return,
            Ok(()) = held.changed() => {}
            Ok(()) = floating.changed() => {}
            Ok(()) = unreached.changed() => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}

/// The condition of a board whose LAN overlaps the containers' default subnet, which can't be changed.
fn own_subnet(reached: &[IpAddr]) -> Option<Condition> {
    let in_both =
        |address: &&IpAddr| matches!(address, IpAddr::V4(address) if BOARD_SUBNET.contains(*address));
    reached.iter().find(in_both).map(|address| {
        let message = format!(
            "this board's LAN has addresses of {BOARD_SUBNET} ({address}), the subnet for containers: containers can't reach the \
             LAN, and the board may not either"
        );
        Condition::new(ConditionKind::SubnetConflict, message).advise("configure a different subnet for the LAN in its router")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lan_with_the_addresses_of_containers_is_reported() {
        let problem = |address: &str| own_subnet(&["fd00::9".parse().unwrap(), address.parse().unwrap()]);
        assert_eq!(problem("172.31.0.7"), None);
        let text = problem("172.30.4.7").unwrap().message;
        assert!(text.contains("172.30.0.0/16 (172.30.4.7)"), "{text}");
    }
}
