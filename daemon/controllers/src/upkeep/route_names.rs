//! Gives the routes' names to the board's containers: to their DNS servers, and to the `/etc/hosts` of those on the board's network.

use crate::Backend;
use dataplane::Network;
use model::route::{RouteNames, Routing};
use node::loop_inputs::{Inputs, changes};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;

/// Follows the routes, the floating address and the board's addresses.
pub async fn follow(backend: Arc<Backend>, network: Network, routing: watch::Receiver<Arc<Routing>>) {
    let node = &backend.node;
    let all = vec![
        changes(routing.clone()),
        changes(node.floating.subscribe()),
        changes(node.own.held.clone()),
    ];
    let mut inputs = Inputs::new(all, None);
    // Until the first network map, containers keep the names that an earlier daemon gave them.
    let mut applied = (Arc::new(RouteNames::default()), None);
    loop {
        let status = node.floating.status();
        let floating = status.address.filter(|_| status.holder.is_some());
        let routes = Arc::new(RouteNames::of(&routing.borrow(), floating));
        // No loopback address: a name server such as Pi-hole passes the lines of `/etc/hosts` on to the LAN.
        let is_usable = |address: &IpAddr| address.is_ipv4() && !address.is_loopback();
        let own = node.own.held.borrow().iter().copied().find(is_usable);
        let address = floating
            .map(IpAddr::V4)
            .or(own)
            .filter(|_| !routes.names.is_empty());
        let wanted = (routes.clone(), address);
        if wanted != applied {
            let hosts = routes
                .names
                .iter()
                .filter_map(|name| Some((address?, name.clone())));
            let hosts = Vec::from_iter(hosts);
            network.set_route_names(routes).await;
            backend.runtime.set_route_hosts(hosts).await;
            applied = wanted;
        }
        inputs.changed().await;
    }
}
