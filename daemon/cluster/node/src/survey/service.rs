//! Answers other boards' introductions. Any host may call, so a caller is only ever called back at its own source address.

use super::introduction::{self, MAX_MESSAGE, MAX_REFERRALS};
use crate::candidates::{self, reach};
use crate::node::Node;
use discovery::{Announcement, Peer, Role};
use rpc::Caller;
use rpc::proto::Introduction;
use rpc::proto::discovery_server::{Discovery, DiscoveryServer};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

/// The service `Discovery` of a node.
pub struct IntroductionService(Arc<Node>);

impl IntroductionService {
    /// The service, for the listener for other boards.
    pub fn server(node: Arc<Node>) -> DiscoveryServer<Self> {
        DiscoveryServer::new(Self(node)).max_decoding_message_size(MAX_MESSAGE)
    }
}

#[tonic::async_trait]
impl Discovery for IntroductionService {
    async fn introduce(&self, request: Request<Introduction>) -> Result<Response<Introduction>, Status> {
        let (node, call) = (&self.0, request.get_ref());
        let source = Caller::of(&request)?.address.ip().to_canonical();
        let port = u16::try_from(call.port).ok().filter(|port| *port != 0);
        let caller = port.and_then(|port| introduction::read(call, port));
        let caller = caller.ok_or_else(|| Status::invalid_argument("invalid announcement"))?;
        let survey = &node.survey;
        let own = survey.own.borrow().clone();
        let own = own
            .ok_or_else(|| Status::unavailable("this board is starting"))?
            .announcement;
        let is_ours = names_cluster(&caller, &own.cluster) || Caller::member(&request).is_ok();
        if !is_ours || call.instance == survey.instance {
            return Ok(Response::new(reply_to_stranger(own, survey.instance)));
        }
        let managers = candidates::of_managers(node);
        let peers = node.peers.borrow().clone();
        let reply = Introduction {
            referrals: referrals(&managers, &peers, &own.cluster),
            ..introduction::write(&own, survey.instance, true)
        };
        let address = SocketAddr::new(source, caller.port);
        let now = Instant::now();
        survey
            .contacts
            .lock()
            .note_caller(address, caller, call.complete, now);
        survey.called.notify_one();
        Ok(Response::new(reply))
    }
}

fn names_cluster(board: &Announcement, cluster: &str) -> bool {
    !cluster.is_empty() && board.cluster.eq_ignore_ascii_case(cluster)
}

/// The reply also lacks the cluster's name, with which the caller could ask for the rest.
fn reply_to_stranger(mut own: Announcement, instance: u64) -> Introduction {
    own.cluster.clear();
    introduction::write(&own, instance, false)
}

/// The boards that a caller needs if it knows only this one: managers admit it, and the board with the lowest key founds the cluster.
fn referrals(managers: &[SocketAddr], peers: &[Peer], cluster: &str) -> Vec<String> {
    let is_useful = |peer: &&Peer| {
        names_cluster(&peer.announcement, cluster)
            && matches!(peer.announcement.role, Role::Manager | Role::New)
    };
    let mut peers: Vec<&Peer> = peers.iter().filter(is_useful).collect();
    peers.sort_by_key(|peer| {
        (
            peer.announcement.role != Role::Manager,
            peer.announcement.board.clone(),
        )
    });
    let mut all = Vec::new();
    for address in managers.iter().copied().chain(peers.into_iter().flat_map(reach)) {
        if all.len() < MAX_REFERRALS && !all.contains(&address) {
            all.push(address);
        }
    }
    all.iter().map(ToString::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announcement(board: &str, cluster: &str, role: Role) -> Announcement {
        Announcement {
            board: board.into(),
            hostname: "kitchen".into(),
            cluster: cluster.into(),
            role,
            port: 2377,
            ..Announcement::default()
        }
    }

    #[test]
    fn a_stranger_learns_neither_cluster_nor_node_nor_trouble() {
        let own = Announcement {
            node: "n1".into(),
            trouble: "line 3".into(),
            condition: "settings".into(),
            ..announcement("a", "home", Role::Manager)
        };
        let complete = introduction::write(&own, 7, true);
        assert_eq!(introduction::read(&complete, 2377).as_ref(), Some(&own));
        let reply = reply_to_stranger(own, 7);
        assert!(!reply.complete && reply.referrals.is_empty());
        assert_eq!(
            introduction::read(&reply, 2377),
            Some(announcement("a", "", Role::Manager))
        );
    }

    #[test]
    fn boards_without_a_cluster_name_do_not_share_one() {
        assert!(names_cluster(&announcement("a", "Home", Role::New), "home"));
        assert!(!names_cluster(&announcement("a", "", Role::Left), ""));
    }

    #[test]
    fn referrals_name_managers_and_then_the_lowest_new_boards() {
        let peer = |last: u8, cluster: &str, role| Peer {
            announcement: announcement(&format!("{last:03}"), cluster, role),
            addresses: vec![[10, 0, 0, last].into()],
            since: Instant::now(),
        };
        let mut peers: Vec<_> = (10..50).rev().map(|last| peer(last, "home", Role::New)).collect();
        peers.extend([
            peer(1, "shop", Role::Manager),
            peer(2, "home", Role::Worker),
            peer(98, "home", Role::Manager),
            peer(99, "home", Role::Manager),
        ]);
        let all = referrals(&["10.0.0.99:2377".parse().unwrap()], &peers, "home");
        assert_eq!(all[..3], ["10.0.0.99:2377", "10.0.0.98:2377", "10.0.0.10:2377"]);
        assert_eq!(all.len(), MAX_REFERRALS);
    }
}
