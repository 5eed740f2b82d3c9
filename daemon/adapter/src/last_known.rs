//! Finds the managers that are off. Without a leader nobody keeps track of them, so this board tries to connect to each.

use crate::Adapter;
use futures::future::join_all;
use model::{LastKnown, NodeId, TakeoverStatus, Timestamp};
use server::Error;
use std::time::Duration;
use tokio::net::TcpStream;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

impl Adapter {
    /// What this board knows without a leader.
    pub(crate) async fn without_leader(&self) -> Result<LastKnown, Error> {
        let Some(store) = self.backend.node.store() else {
            return self.by_saved_managers().await;
        };
        let voters = self.probe_voters().await;
        Ok(controlapi::last_known::of(
            &store.view(),
            &voters,
            Timestamp::now(),
        ))
    }

    /// What a takeover by this manager would do; none on other boards.
    pub(crate) async fn takeover_by_manager(&self) -> Option<TakeoverStatus> {
        let store = self.backend.node.store()?;
        let me = NodeId::from(self.backend.node.id());
        let voters = self.probe_voters().await;

        // A leader may reach managers that this board does not. Only a read shows whether this board still leads.
        let leader = store.status().borrow().leader.clone();
        let is_led = match leader {
            Some(leader) if leader == me => store.read().await.is_ok(),
            Some(leader) => voters.contains(&(leader, true)),
            None => false,
        };
        Some(controlapi::takeover::by_manager(&store.view(), &voters, is_led))
    }

    /// The managers of this board's store, each with true if it answers.
    async fn probe_voters(&self) -> Vec<(NodeId, bool)> {
        let me = &self.backend.node.id();
        let store = self.backend.node.store();
        let members = store.map(|store| store.status().borrow().members.clone());

        let voters = members.into_iter().flatten().filter(|member| member.voter);
        let probes = voters.map(|member| async move {
            let is_there =
                member.node.as_str() == me || self.answers(member.node.as_str(), &member.address).await;
            (member.node, is_there)
        });
        join_all(probes).await
    }

    /// A worker has the managers' addresses, and the names that it has heard on the LAN.
    async fn by_saved_managers(&self) -> Result<LastKnown, Error> {
        let node = &self.backend.node;
        let managers = node.membership.borrow().managers.clone();
        // The loss of an only manager is the standby's business.
        if managers.len() < 2 {
            let text = "this board is no manager, and has no copy of the cluster's state";
            return Err(Error::Unavailable(text.to_owned()));
        }

        let peers = &node.peers.borrow().clone();
        let probes = managers.into_iter().map(|(id, address)| async move {
            let peer = peers.iter().find(|peer| peer.announcement.node == id);
            let name = peer.map_or_else(
                || address.ip().to_string(),
                |peer| peer.announcement.hostname.clone(),
            );
            (name, self.answers(&id, &address.to_string()).await)
        });
        Ok(LastKnown::of_managers(join_all(probes).await))
    }

    /// True if that very node answers. A board with a new card may have a dead manager's address.
    async fn answers(&self, node: &str, address: &str) -> bool {
        // A board that is off is known sooner without the handshake's patience.
        let connect = async {
            let addresses = node::names::resolve(address).await.ok()?;
            TcpStream::connect(&addresses[..]).await.ok().map(|_| addresses)
        };
        match tokio::time::timeout(CONNECT_TIMEOUT, Box::pin(connect)).await {
            Ok(Some(addresses)) => Box::pin(self.backend.node.connections.probe(node, &addresses)).await,
            _ => false,
        }
    }
}
