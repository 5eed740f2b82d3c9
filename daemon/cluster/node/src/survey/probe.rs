//! Finds out who is at an address. The answer is as unauthenticated as mDNS: joining and merging check the join key again.

use super::introduction::{self, MAX_MESSAGE};
use crate::candidates;
use crate::join_requests::MEMBER;
use crate::joining::{OtherKey, prove_join_key_on};
use crate::node::Node;
use anyhow::Context as _;
use discovery::contacts::{Call, Found};
use discovery::{Announcement, Role};
use pki::Expected;
use rpc::proto::Introduction;
use rpc::proto::discovery_client::DiscoveryClient;
use rpc::{DialError, Dialed};
use std::net::SocketAddr;
use std::time::Duration;
use tonic::{Code, Status};

/// The timeout for connecting, and again for the reply.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The result of a call.
pub(super) struct Probed {
    pub address: SocketAddr,
    pub found: Found,
    /// Addresses of other boards, according to the board that answered.
    pub referrals: Vec<SocketAddr>,
}

/// Introduces this board, which announces `own`, at an address.
pub(super) async fn probe(node: &Node, own: Announcement, call: Call) -> Probed {
    let address = call.address;
    let mut probe = Probe {
        node,
        own,
        address,
        referrals: Vec::new(),
    };
    let found = probe.identify(call.is_known).await.unwrap_or_else(|error| {
        tracing::trace!(%address, error = format!("{error:#}"), "no board answers");
        failure(&error)
    });
    Probed {
        address,
        found,
        referrals: probe.referrals,
    }
}

/// Tells a server that is no board from a board that may be off, busy or starting.
fn failure(error: &anyhow::Error) -> Found {
    let is_not_tls = matches!(
        error.downcast_ref::<DialError>(),
        Some(DialError::Io(_, error)) if error.kind() == std::io::ErrorKind::InvalidData
    );
    match is_not_tls || code(error) == Some(Code::Unimplemented) {
        true => Found::NoBoard,
        false => Found::Silent,
    }
}

fn code(error: &anyhow::Error) -> Option<Code> {
    error.downcast_ref::<Status>().map(Status::code)
}

struct Probe<'a> {
    node: &'a Node,
    own: Announcement,
    address: SocketAddr,
    referrals: Vec<SocketAddr>,
}

impl Probe<'_> {
    async fn identify(&mut self, is_known: bool) -> anyhow::Result<Found> {
        let node = self.node;
        if candidates::is_own(node, &self.address) {
            return Ok(Found::Itself);
        }
        let anonymous = pki::tls::bootstrap_client_config(None, &node.clock, &[rpc::ALPN])?;
        let dialed = rpc::dial(self.address, anonymous, &node.clock, TIMEOUT).await?;
        let Some(certificate) = dialed.peer() else {
            return Ok(Found::NoBoard);
        };
        let identity = node.identity.borrow().clone();
        let is_fellow = !certificate.is_provisional() && certificate.cluster_id == identity.cluster_id();
        let mut reply = match self.introduce(&dialed, is_known).await {
            Err(error) if code(&error) == Some(Code::Unimplemented) => {
                return self
                    .identify_earlier_release(&dialed, certificate, is_fellow)
                    .await;
            }
            reply => reply?,
        };
        if reply.instance == node.survey.instance {
            return Ok(Found::Itself);
        }
        // Members that joined with a token have no cluster name, and are known by their certificates.
        if is_fellow && !reply.complete {
            let expected = Expected::Node(certificate.node_id.clone());
            let member = pki::tls::client_config(&identity, expected, &node.trust, &[rpc::ALPN])?;
            let dialed = rpc::dial(self.address, member, &node.clock, TIMEOUT).await?;
            reply = self.introduce(&dialed, true).await?;
        }
        let Some(board) = introduction::read(&reply, self.address.port()) else {
            return Ok(Found::NoBoard);
        };
        // Also those of a board with another join key: only a manager's refusal tells the user about the key.
        self.referrals = introduction::referrals(&reply);
        Ok(if !reply.complete {
            Found::OtherCluster(Some(board.hostname))
        } else if board.board == self.own.board {
            Found::Duplicate(board)
        } else if !is_fellow && self.has_other_key(&dialed).await {
            Found::OtherKey(board)
        } else {
            Found::Board(board)
        })
    }

    async fn introduce(&self, dialed: &Dialed, complete: bool) -> anyhow::Result<Introduction> {
        let call = introduction::write(&self.own, self.node.survey.instance, complete);
        let mut client = DiscoveryClient::new(dialed.channel.clone()).max_decoding_message_size(MAX_MESSAGE);
        let reply = tokio::time::timeout(TIMEOUT, client.introduce(call)).await;
        Ok(reply.context("no answer")??.into_inner())
    }

    async fn has_other_key(&self, dialed: &Dialed) -> bool {
        let Some(key) = self.node.join_key.borrow().clone() else {
            return false;
        };
        let proven = prove_join_key_on(dialed, &self.own.board, "", &key, self.address).await;
        proven.is_err_and(|error| error.is::<OtherKey>())
    }

    /// Earlier releases can't introduce themselves. Their certificate shows whether they are members, and their answer to a request for a
    /// promise whether the cluster is the one on this board's card.
    async fn identify_earlier_release(
        &self,
        dialed: &Dialed,
        certificate: &pki::Peer,
        is_fellow: bool,
    ) -> anyhow::Result<Found> {
        let member = Found::EarlierMember(Announcement {
            board: certificate.node_id.clone(),
            hostname: self.address.to_string(),
            cluster: self.own.cluster.clone(),
            role: match certificate.role {
                pki::Role::Manager => Role::Manager,
                pki::Role::Worker => Role::Worker,
            },
            node: certificate.node_id.clone(),
            port: self.address.port(),
            ..Announcement::default()
        });
        if is_fellow {
            return Ok(member);
        }
        let Some(key) = self.node.join_key.borrow().clone() else {
            return Ok(Found::OtherCluster(None));
        };
        // Asked with the cluster's name, a board that is in no cluster would give its promise, and could not found one itself.
        let cluster = if certificate.is_provisional() {
            ""
        } else {
            self.own.cluster.as_str()
        };
        match prove_join_key_on(dialed, &self.own.board, cluster, &key, self.address).await {
            Ok(_) if certificate.is_provisional() => Ok(Found::EarlierOutsider),
            Ok(Err(reason)) if reason == MEMBER => Ok(member),
            Err(error) if !error.is::<OtherKey>() && code(&error) != Some(Code::FailedPrecondition) => {
                Err(error)
            }
            _ => Ok(Found::OtherCluster(None)),
        }
    }
}
