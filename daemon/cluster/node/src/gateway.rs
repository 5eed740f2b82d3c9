//! Serves the devices' VPN and the routes' names while this board holds the floating address. Both follow from what the board has saved, so
//! they need no quorum.

use crate::loop_inputs::{Inputs, changes};
use crate::node::Node;
use appliance::conditions::Source;
use dataplane::Gateway;
use model::remote::{Contacts, VPN_SUBNET};
use model::route::Routing;
use model::{Backoff, Condition, ConditionKind, Subnet};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Between two checks whether another program has removed the link or the rules.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Follows the floating address, the routing, and the address of the web page, until shutdown.
pub async fn follow(
    node: Arc<Node>,
    routing: watch::Receiver<Arc<Routing>>,
    page: watch::Receiver<Option<SocketAddr>>,
    shutdown: CancellationToken,
) {
    let inputs = vec![
        changes(node.floating.subscribe()),
        changes(routing.clone()),
        changes(page.clone()),
    ];
    let (mut inputs, mut gateway) = (Inputs::new(inputs, None), Gateway::default());
    let mut backoff = Backoff::new(Duration::from_millis(500), CHECK_INTERVAL);
    while !shutdown.is_cancelled() {
        let (routing, page_port) = (routing.borrow().clone(), page.borrow().map(|page| page.port()));
        let floating = held_address(&node).filter(|_| routing.gateway.is_some());
        let problem = Box::pin(apply(&mut gateway, &routing, floating, page_port))
            .await
            .err()
            .map(|problem| *problem);
        let pause = match &problem {
            Some(_) => Some(backoff.advance()),
            None => {
                backoff.reset();
                floating.map(|_| CHECK_INTERVAL)
            }
        };
        node.conditions
            .set(Source::Gateway, problem.filter(|_| floating.is_some()));
        shutdown.run_until_cancelled(inputs.changed_or(pause)).await;
    }
    if let Err(error) = gateway.remove().await {
        tracing::warn!(%error, "removing the VPN failed");
    }
}

async fn apply(
    gateway: &mut Gateway,
    routing: &Routing,
    floating: Option<Ipv4Addr>,
    page_port: Option<u16>,
) -> Result<(), Box<Condition>> {
    let refusal = floating.and_then(|_| overlap(floating::links().iter().map(|link| link.subnet)));
    let applied = match floating.filter(|_| refusal.is_none()) {
        Some(floating) => gateway.serve(routing, floating, page_port).await,
        None => gateway.remove().await,
    };
    let advice = "the kernel must have WireGuard; if the port is in use, change the setting vpn_port";
    applied.map_err(|error| problem(error).advise(advice))?;
    refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
}

/// The condition of a board that the VPN's route would cut off from a part of its LAN.
fn overlap(mut subnets: impl Iterator<Item = Subnet>) -> Option<Condition> {
    let lan = subnets.find(|subnet| subnet.overlaps(VPN_SUBNET))?;
    let overlaps = problem(format!("its LAN {lan} overlaps the VPN's subnet {VPN_SUBNET}"));
    Some(overlaps.advise("give the LAN another subnet in your router"))
}

fn problem(cause: impl std::fmt::Display) -> Condition {
    Condition::new(
        ConditionKind::Vpn,
        format!("this board can't serve devices and names: {cause}"),
    )
}

fn held_address(node: &Node) -> Option<Ipv4Addr> {
    let status = node.floating.status();
    status.address.filter(|_| {
        status
            .holder
            .is_some_and(|holder| holder.id == node.id().as_str())
    })
}

/// The devices' last handshakes with this board; none unless it serves the VPN.
pub async fn contacts(node: &Node) -> Option<Contacts> {
    held_address(node)?;
    Gateway::contacts().await
}
