//! The cluster's names on the LAN (`home.local`): decides if this board may answer to them. `discovery` lets one of those that may.

use crate::candidates;
use crate::node::Node;
use crate::statedir::SavedMembership;
use discovery::{Announcement, ClusterName, Role};
use model::NodeRole;
use model::settings::NAME;
use std::net::{IpAddr, SocketAddr};

impl Node {
    /// The name that the owner has given the cluster.
    pub fn cluster_title(&self) -> Option<String> {
        NAME.get(&self.membership.borrow().settings).map(|name| name.0)
    }

    /// The cluster's names before `.local`.
    pub fn cluster_names(&self) -> Vec<String> {
        names(&self.membership.borrow())
    }
}

/// The owner's name, and the name that the cards gave. Clusters that were founded by hand are all called alike.
fn names(saved: &SavedMembership) -> Vec<String> {
    let title = NAME.get(&saved.settings).map(|name| name.0);
    let of_cards = saved.by_card().then(|| saved.cluster.to_ascii_lowercase());

    let mut all: Vec<String> = title.into_iter().chain(of_cards).collect();
    all.dedup();
    all
}

/// The names that this board may answer to: as a manager that shows the page, at `page`. Workers don't, as they may have to ask others
/// whether somebody may come in.
pub(crate) fn wanted(node: &Node, own: &Announcement, page: SocketAddr) -> Vec<ClusterName> {
    let names = node.cluster_names();
    names
        .iter()
        .filter_map(|name| claim(node, own, page, name))
        .collect()
}

fn claim(node: &Node, own: &Announcement, page: SocketAddr, name: &str) -> Option<ClusterName> {
    let view = node.store().filter(|_| own.role == Role::Manager)?.view();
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

/// True of a board that is called like the cluster: it has the name already, and keeps it while it is off.
fn is_called(hostname: &str, cluster: &str) -> bool {
    let label = hostname.split('.').next().unwrap_or_default();
    label.eq_ignore_ascii_case(cluster)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renamed_cluster_keeps_the_name_of_its_cards() {
        for (of_cards, title, expected) in [
            ("Home", None, "home"),
            ("home", Some("Villa"), "villa home"),
            ("home", Some("home"), "home"),
            ("default", Some("villa"), "villa"),
            ("", Some("no name"), ""),
        ] {
            let label = title.map(|title| (NAME.label.to_owned(), title.to_owned()));
            let saved = SavedMembership {
                cluster: of_cards.to_owned(),
                settings: label.into_iter().collect(),
                ..SavedMembership::default()
            };
            assert_eq!(names(&saved).join(" "), expected);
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
