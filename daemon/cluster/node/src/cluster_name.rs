//! The cluster's own name on the LAN (`home.local`): decides if this board may answer to it. `discovery` lets one of those that may.

use crate::candidates;
use crate::node::Node;
use discovery::{Announcement, ClusterName, Role};
use model::NodeRole;
use std::net::{IpAddr, SocketAddr};

/// The name, if this board may answer to it: as a manager that shows the page, at `page`. Only a name that a card gave: others are all
/// called alike. Workers don't, as they may have to ask others whether somebody may come in.
pub(crate) fn wanted(node: &Node, own: &Announcement, page: SocketAddr) -> Option<ClusterName> {
    let name = node.config.cluster.as_deref()?;
    let view = node.store().filter(|_| manages(own, name))?.view();
    let mut members = view.nodes();
    if members.any(|member| is_called(&member.description.hostname, name)) {
        return None;
    }
    let others = view
        .nodes()
        .filter(|member| member.spec.role == NodeRole::Manager && member.id.as_str() != own.node);
    let addresses = others.flat_map(|member| candidates::of_node(node, member.id.as_str()));
    Some(ClusterName {
        name: name.to_owned(),
        page,
        members: addresses
            .map(|address| address.ip())
            .chain(node.floating.status().address.map(IpAddr::V4))
            .collect(),
        floating: node
            .floating
            .of_manager()
            .filter(|_| page.ip().is_unspecified())
            .map(IpAddr::V4),
    })
}

/// True of a manager of the cluster that its card names. The cards of one cluster may have that name in different letter case.
fn manages(own: &Announcement, card: &str) -> bool {
    own.role == Role::Manager && own.cluster.eq_ignore_ascii_case(card)
}

/// True of a board that is called like the cluster: it has the name already, and keeps it while it is off.
fn is_called(hostname: &str, cluster: &str) -> bool {
    let label = hostname.split('.').next().unwrap_or_default();
    label.eq_ignore_ascii_case(cluster)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manager_answers_to_the_cluster_s_name_however_its_card_spells_it() {
        let own = |role, cluster: &str| Announcement {
            role,
            cluster: cluster.to_owned(),
            ..Announcement::default()
        };
        for (role, cluster, expected) in [
            (Role::Manager, "home", true),
            (Role::Manager, "Home", true),
            (Role::Manager, "shop", false),
            (Role::Worker, "home", false),
        ] {
            assert_eq!(
                manages(&own(role, cluster), "home"),
                expected,
                "{role:?} {cluster}"
            );
        }
    }

    #[test]
    fn a_board_is_called_like_the_cluster() {
        for (hostname, called) in [
            ("home", true),
            ("Home.example.org", true),
            ("home-1", false),
            ("", false),
        ] {
            assert_eq!(is_called(hostname, "home"), called, "{hostname}");
        }
    }
}
