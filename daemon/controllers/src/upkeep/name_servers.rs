//! Passes the board's name servers on to its containers, and puts the fallback name servers in force while the board's are the cluster
//! itself, and can't be relied on.

use crate::Backend;
use appliance::board::Files;
use appliance::{name_servers, trials};
use fsutil::threads::run_blocking;
use futures::future::join_all;
use node::Node;
use node::loop_inputs::Inputs;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The name servers that were found to be the cluster's, in the state folder. A board that is off announces its address no more.
const KNOWN: &str = "own-name-servers.json";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Follows the board's name servers. Only a board that runs the image has a fallback.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let release = backend.node.installer.paths().release();
    let has_image = tokio::fs::try_exists(release).await.unwrap_or(false);
    loop {
        backend.runtime.follow_resolv_conf().await;
        if has_image {
            update_fallback(&backend).await;
        }
        inputs.changed().await;
    }
}

async fn update_fallback(backend: &Backend) {
    let (node, fallback) = (backend.node.clone(), backend.fallback_dns.clone());
    let own = run_blocking(move || own_servers(&node, &fallback))
        .await
        .unwrap_or_default();
    let is_down = !own.is_empty() && !can_resolve(&backend.node, &own).await;

    let servers = if is_down {
        backend.fallback_dns.clone()
    } else {
        Vec::new()
    };
    let paths = backend.node.installer.paths().clone();
    match run_blocking(move || name_servers::set_fallback(&paths, &servers)).await {
        Ok(Ok(true)) if is_down => tracing::warn!(
            ?own,
            "the cluster's name server is down, or the clock is not set: asking the fallback servers too"
        ),
        Ok(Ok(true)) => tracing::info!("the fallback name servers are no longer asked"),
        Ok(Err(error)) => tracing::warn!(%error, "changing the fallback name servers failed"),
        _ => {}
    }
}

/// With a wrong clock, a server that validates DNSSEC rejects all answers, also for the names of the time servers.
async fn can_resolve(node: &Node, servers: &[IpAddr]) -> bool {
    let files = Files::below(&node.config.board_root);
    let is_clock_set = run_blocking(move || trials::is_clock_synchronized(&files)).await;
    is_clock_set != Ok(Some(false))
        && join_all(servers.iter().copied().map(answers))
            .await
            .contains(&true)
}

/// The board's name servers if all of them are the cluster's; else none. Blocks.
fn own_servers(node: &Node, fallback: &[IpAddr]) -> Vec<IpAddr> {
    let (servers, path) = (
        name_servers::configured(node.installer.paths(), fallback),
        node.config.state_dir.join(KNOWN),
    );
    let mut known: Vec<IpAddr> = atomicfile::read_json(&path).ok().flatten().unwrap_or_default();
    if servers == known || servers.is_empty() {
        return servers;
    }
    known.extend(node.own.held.borrow().iter());
    known.extend(node.floating.status().address.map(IpAddr::V4));
    known.extend(node.callers.addresses());
    known.extend(
        node.membership
            .borrow()
            .managers
            .iter()
            .map(|(_, address)| address.ip()),
    );
    known.extend(node.peers.borrow().iter().flat_map(|peer| &peer.addresses));
    if !servers.iter().all(|server| known.contains(server)) {
        return Vec::new();
    }
    if let Err(error) = atomicfile::write_json(&path, &servers) {
        tracing::debug!(%error, "saving the cluster's name servers failed");
    }
    servers
}

/// A connection, not a query: Pi-hole would write each query to its card.
async fn answers(server: IpAddr) -> bool {
    matches!(
        timeout(CONNECT_TIMEOUT, TcpStream::connect((server, 53))).await,
        Ok(Ok(_))
    )
}
