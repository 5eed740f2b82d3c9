//! The routes' names on the LAN (`photos.local`). Every manager may answer to them, and so may the holder of the floating address, which needs no manager.
//! `discovery` settles which of them does.

use crate::candidates;
use crate::node::Node;
use discovery::{Announcement, ClusterName, Role};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

/// Each name costs a manager that does not hold it a few multicast packets every five seconds.
const MAX_NAMES: usize = 64;

/// The names that this board may answer to.
pub(crate) fn wanted(node: &Node, own: &Announcement) -> Vec<ClusterName> {
    let status = node.floating.status();
    let holds = status.holder.as_ref().is_some_and(|holder| holder.id == own.node);
    let names: Vec<String> = match (node.store(), &*node.tasks.borrow()) {
        (Some(store), _) if own.role == Role::Manager => {
            let view = store.view();
            let routes = view.services().flat_map(|service| spec::routes_of(service));
            routes.map(|route| route.name).collect()
        }
        (_, Some(worker)) if holds => worker.route_names(),
        _ => Vec::new(),
    };
    let labels: BTreeSet<&str> = names
        .iter()
        .filter_map(|name| name.strip_suffix(".local"))
        .collect();
    if labels.is_empty() {
        return Vec::new();
    }
    let managers = node.membership.borrow().managers.clone();
    let others = managers.iter().filter(|(id, _)| *id != own.node);
    let addresses =
        others.flat_map(|(id, address)| candidates::of_node(node, id).into_iter().chain([*address]));
    let floating = status.address.map(IpAddr::V4);
    let members: BTreeSet<IpAddr> = addresses.map(|address| address.ip()).chain(floating).collect();
    let named = |name: &str| ClusterName {
        name: name.to_owned(),
        page: (Ipv4Addr::UNSPECIFIED, 80).into(),
        members: members.clone(),
        // Every board serves routes.
        floating: floating.filter(|_| status.holder.is_some()),
    };
    labels.into_iter().take(MAX_NAMES).map(named).collect()
}
