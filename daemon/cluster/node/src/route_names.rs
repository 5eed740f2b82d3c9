//! The routes' names on the LAN (`photos.local`). Every manager may answer to them, and `discovery` lets one of the managers do so.

use crate::candidates;
use crate::node::Node;
use discovery::{Announcement, ClusterName, Role};
use model::NodeRole;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

/// Each name costs every manager a few multicast packets every five seconds.
const MAX_NAMES: usize = 64;

/// The names that this board may answer to.
pub(crate) fn wanted(node: &Node, own: &Announcement) -> Vec<ClusterName> {
    let Some(store) = node.store().filter(|_| own.role == Role::Manager) else {
        return Vec::new();
    };
    let view = store.view();
    let routes = view.services().flat_map(|service| spec::routes_of(service));
    let labels = routes.filter_map(|route| route.name.strip_suffix(".local").map(str::to_owned));
    let labels: BTreeSet<String> = labels.collect();
    if labels.is_empty() {
        return Vec::new();
    }
    let others = view
        .nodes()
        .filter(|member| member.spec.role == NodeRole::Manager && member.id.as_str() != own.node);
    let addresses = others.flat_map(|member| candidates::of_node(node, member.id.as_str()));
    let floating = node.floating.status().address.map(IpAddr::V4);
    let members: BTreeSet<IpAddr> = addresses.map(|address| address.ip()).chain(floating).collect();
    let named = |name| ClusterName {
        name,
        page: (Ipv4Addr::UNSPECIFIED, 80).into(),
        members: members.clone(),
        floating: node.floating.of_manager().map(IpAddr::V4),
    };
    labels.into_iter().take(MAX_NAMES).map(named).collect()
}
