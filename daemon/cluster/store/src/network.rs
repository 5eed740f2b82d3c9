//! openraft's messages to other managers, and answers to theirs.

mod unsent;

use crate::codec;
use crate::elections::{self, LONGEST_ELECTION};
use crate::error::{HandleError, TransportError};
use crate::link::{LastContacts, Link};
use crate::reply::{AppendReply, Reply};
use crate::runtime::{MAX_MESSAGE, answer_timeout};
use crate::snapshot::{self, Piece, SnapshotData};
use crate::store::Store;
use crate::transport::{Transport, Verb};
use crate::types::{ManagerNode, Member, Snapshot, Types, Vote};
use bytes::Bytes;
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetworkFactory};
use openraft::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The error for a heartbeat that is suppressed during a leadership transfer.
const HANDS_OVER: &str = "leadership is being transferred to another manager";

/// The backoff of entries for an unreachable or rejecting manager; the last delay repeats.
const BACKOFF: [Duration; 3] = [
    Duration::from_millis(100),
    Duration::from_millis(250),
    Duration::from_millis(500),
];

pub(crate) struct Network {
    pub me: u64,
    pub transport: Arc<dyn Transport>,
    pub last_contacts: LastContacts,
    /// True during a leadership transfer.
    pub transferring: watch::Receiver<bool>,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, node: &ManagerNode) -> Link {
        let peer = Member {
            id: target,
            node: node.node.clone(),
            address: node.address.clone(),
        };
        Link {
            me: self.me,
            peer,
            transport: self.transport.clone(),
            last_contacts: self.last_contacts.clone(),
            transferring: self.transferring.clone(),
            reached: true,
            taken: None,
        }
    }
}

/// An append request without entries.
pub(crate) fn heartbeat(vote: Vote) -> AppendEntriesRequest<Types> {
    AppendEntriesRequest {
        vote,
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    }
}

type Failed = RPCError<Types>;

/// openraft only backs off after this kind of error.
pub(crate) fn unreachable(error: impl ToString) -> Unreachable<Types> {
    Unreachable::from_string(error.to_string())
}

fn encode(message: &impl Serialize) -> Result<Bytes, Failed> {
    let body = codec::encode(message).map_err(NetworkError::from_string)?;
    Ok(body.into())
}

impl Link {
    async fn send_rpc<A: DeserializeOwned>(&mut self, verb: Verb, body: Bytes) -> Result<A, Failed> {
        let (action, timeout) = match verb {
            // The voter must persist its vote to its card before replying.
            Verb::Vote => (RPCTypes::Vote, LONGEST_ELECTION),
            _ => (RPCTypes::AppendEntries, answer_timeout(body.len())),
        };
        match self.call(verb, body, timeout).await {
            Ok(reply) => Ok(reply.map_err(unreachable)?),
            Err(TransportError::Timeout) => Err(RPCError::Timeout(Timeout {
                action,
                id: self.me,
                target: self.peer.id,
                timeout,
            })),
            Err(error) => Err(unreachable(error).into()),
        }
    }

    /// Sends an append request. If that is too large for a message, only its first entry is sent.
    async fn send_append(&mut self, rpc: &AppendEntriesRequest<Types>) -> Result<AppendReply, Failed> {
        let body = encode(rpc)?;
        let Some(first) = rpc.entries.first().filter(|_| body.len() > MAX_MESSAGE) else {
            return self.send_rpc(Verb::Append, body).await;
        };

        let shorter = AppendEntriesRequest {
            entries: vec![first.clone()],
            ..*rpc
        };
        Ok(match self.send_rpc(Verb::Append, encode(&shorter)?).await? {
            AppendReply::Success => AppendReply::PartialSuccess(Some(first.log_id)),
            reply => reply,
        })
    }

    /// After a failed message, probes with a heartbeat before sending anything large, so that the same megabytes are not sent
    /// repeatedly to a manager that rejects them.
    async fn probe(&mut self, vote: Vote) -> Result<(), Failed> {
        if self.reached {
            return Ok(());
        }
        self.send_heartbeat(&heartbeat(vote)).await.map(drop)
    }

    /// Heartbeats are suppressed during a leadership transfer, because followers that receive them neither campaign nor vote.
    /// Entries in flight continue, as the next leader needs them.
    async fn send_heartbeat(&mut self, rpc: &AppendEntriesRequest<Types>) -> Result<AppendReply, Failed> {
        if *self.transferring.borrow() {
            return Err(unreachable(HANDS_OVER).into());
        }
        self.send_append(rpc).await
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, Failed> {
        let reply = if rpc.entries.is_empty() {
            self.send_heartbeat(&rpc).await?
        } else {
            self.probe(rpc.vote).await?;
            self.send_entries(&rpc).await?
        };
        let result = reply.result(rpc.prev_log_id, rpc.last_log_id());
        result.ok_or_else(|| unreachable(format!("the reply {reply:?} does not fit the entries")).into())
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sending = async {
            self.probe(vote).await.map_err(unreachable)?;
            snapshot::send(self, vote, snapshot).await
        };
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = sending => sent,
        }
    }

    async fn vote(&mut self, rpc: VoteRequest<Types>, _: RPCOption) -> Result<VoteResponse<Types>, Failed> {
        self.send_rpc(Verb::Vote, encode(&rpc)?).await
    }

    fn backoff(&self) -> Option<Backoff> {
        let [.., longest] = BACKOFF;
        Some(Backoff::new(
            BACKOFF.into_iter().chain(std::iter::repeat(longest)),
        ))
    }
}

/// Handles a message from another manager and gives the answer's bytes.
pub(crate) async fn handle(store: &Store, verb: Verb, body: Bytes) -> Result<Bytes, HandleError> {
    let (raft, snapshots, contact) = (&store.raft, &store.snapshots, &store.leader_contact);
    let malformed = |error: codec::Unreadable| HandleError::Malformed(error.to_string());
    // An answer would count as a sign of life.
    let stopped = |_| HandleError::Stopped;
    match verb {
        Verb::Append => {
            let request: AppendEntriesRequest<Types> = codec::decode(&body).map_err(malformed)?;
            // Managers of release 0.4.0 may send such a heartbeat just after a vote. openraft would take the candidate for a leader.
            if !request.vote.committed {
                return Err(HandleError::Malformed("a heartbeat of no leader".to_owned()));
            }
            contact.note(&request.vote);
            if !request.entries.is_empty() {
                snapshots.abandon();
            }
            let last = request.last_log_id();
            let result = raft.append_entries(request).await.map_err(stopped)?;
            answer(&Ok(AppendReply::of(result, last)))
        }
        Verb::Vote => {
            let request = codec::decode(&body).map_err(malformed)?;
            answer(&Ok(elections::vote(store, request).await.map_err(stopped)?))
        }
        Verb::Piece => {
            let piece = Piece::decode(body).map_err(malformed)?;
            answer(&snapshots.receive(raft, piece).await?)
        }
    }
}

/// True for an append or heartbeat from a leader older than `vote`.
pub(crate) fn has_outdated_vote(verb: Verb, body: &[u8], vote: &Vote) -> bool {
    verb == Verb::Append
        && codec::decode::<AppendEntriesRequest<Types>>(body).is_ok_and(|request| request.vote < *vote)
}

fn answer<T: Serialize>(answer: &Reply<T>) -> Result<Bytes, HandleError> {
    let answer = codec::encode(answer).map_err(|_| HandleError::Stopped)?;
    Ok(answer.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_heartbeat_with_a_candidates_vote_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let store = crate::tests::TestCluster::default().open(dir.path(), 1).await;
        let opened_at = store.leader_heard_at();
        for (vote, is_accepted) in [(Vote::new(5, 2), false), (Vote::new_committed(5, 2), true)] {
            let answer = store
                .handle(Verb::Append, encode(&heartbeat(vote)).unwrap())
                .await;
            assert_eq!(answer.is_ok(), is_accepted, "{vote}");
            assert_eq!(store.leader_heard_at() != opened_at, is_accepted, "{vote}");
        }
    }

    #[test]
    fn only_entries_of_a_deposed_leader_have_an_outdated_vote() {
        let own = Vote::new_committed(5, 2);
        for (verb, term, expected) in [
            (Verb::Append, 4, true),
            (Verb::Append, 6, false),
            (Verb::Piece, 4, false),
        ] {
            let heartbeat = AppendEntriesRequest::<Types> {
                vote: Vote::new_committed(term, 1),
                prev_log_id: None,
                entries: Vec::new(),
                leader_commit: None,
            };
            let body = codec::encode(&heartbeat).unwrap();
            assert_eq!(has_outdated_vote(verb, &body, &own), expected, "{verb:?} {term}");
        }
    }
}
