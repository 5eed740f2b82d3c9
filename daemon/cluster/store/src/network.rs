//! openraft's messages to other managers, and answers to theirs.

mod unsent;

use crate::codec;
use crate::elections::{self, LONGEST_ELECTION};
use crate::error::{HandleError, TransportError};
use crate::link::{LastContacts, Link};
use crate::runtime::{MAX_MESSAGE, answer_timeout};
use crate::snapshot::{self, Piece};
use crate::store::Store;
use crate::transport::{Transport, Verb};
use crate::types::{ManagerNode, Member, Snapshot, Types, Vote};
use bytes::Bytes;
use openraft::OptionalSend;
use openraft::error::{
    Fatal, Infallible, NetworkError, PayloadTooLarge, RPCError, RaftError, RemoteError, ReplicationClosed,
    StreamingError, Timeout, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The error for a heartbeat that is suppressed during a leadership transfer.
const HANDS_OVER: &str = "leadership is being transferred to another manager";

/// The backoff for an unreachable or rejecting manager; the last delay repeats. The manager must hear from its leader before its
/// election timeout.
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

/// Sends heartbeats alongside an append that may outlast the follower's election timeout. Otherwise the follower would start an
/// election, and the next leader would have the same entries to send. Suppressed during a leadership transfer. Returns when the
/// follower reports a newer vote.
async fn newer_vote(
    transport: Arc<dyn Transport>,
    peer: Member,
    vote: Vote,
    transferring: watch::Receiver<bool>,
    option: &RPCOption,
) -> Vote {
    let Ok(body) = codec::encode(&heartbeat(vote)).map(Bytes::from) else {
        return std::future::pending().await;
    };
    loop {
        tokio::time::sleep(option.hard_ttl()).await;
        if *transferring.borrow() {
            continue;
        }
        let answer = transport
            .call(&peer, Verb::Append, body.clone(), answer_timeout(body.len()))
            .await;
        // The append itself decides whether the manager is reachable.
        let answer: Option<Result<AppendEntriesResponse<u64>, RaftError<u64>>> =
            answer.ok().and_then(|answer| codec::decode(&answer).ok());
        if let Some(Ok(AppendEntriesResponse::HigherVote(newer))) = answer {
            return newer;
        }
    }
}

type Failed<E> = RPCError<u64, ManagerNode, RaftError<u64, E>>;

/// openraft only backs off after this kind of error.
fn unreachable<E: std::error::Error>(error: String) -> Failed<E> {
    RPCError::Unreachable(Unreachable::new(&std::io::Error::other(error)))
}

impl Link {
    async fn send_rpc<Q, A, E>(
        &mut self,
        verb: Verb,
        kind: RPCTypes,
        rpc: &Q,
        option: &RPCOption,
    ) -> Result<A, Failed<E>>
    where
        Q: Serialize,
        A: DeserializeOwned,
        E: std::error::Error + DeserializeOwned + 'static,
    {
        let network = |error: String| RPCError::Network(NetworkError::new(&std::io::Error::other(error)));
        let body = codec::encode(rpc).map_err(network)?;
        if body.len() > MAX_MESSAGE && verb == Verb::Append {
            return Err(RPCError::PayloadTooLarge(PayloadTooLarge::new_entries_hint(1)));
        }
        let timeout = option.hard_ttl().max(answer_timeout(body.len()));
        let answer = self.call(verb, body.into(), timeout).await;
        let answer = answer.map_err(|error| match error {
            TransportError::Timeout => RPCError::Timeout(Timeout {
                action: kind,
                id: self.me,
                target: self.peer.id,
                timeout,
            }),
            error => unreachable(error.to_string()),
        })?;
        answer.map_err(|error| RPCError::RemoteError(RemoteError::new(self.peer.id, error)))
    }

    /// After a failed message, probes with a heartbeat before sending anything large, so that the same megabytes are not sent
    /// repeatedly to a manager that rejects them.
    async fn probe<E>(&mut self, vote: &Vote, option: &RPCOption) -> Result<(), Failed<E>>
    where
        E: std::error::Error + DeserializeOwned + 'static,
    {
        if self.reached {
            return Ok(());
        }
        if self.hands_over() {
            return Err(unreachable(HANDS_OVER.to_owned()));
        }
        let answer: Result<AppendEntriesResponse<u64>, Failed<E>> = self
            .send_rpc(Verb::Append, RPCTypes::AppendEntries, &heartbeat(*vote), option)
            .await;
        answer.map(drop)
    }

    /// True during a leadership transfer. Heartbeats are then suppressed, because followers that receive them neither campaign nor
    /// vote. Entries in flight continue, as the next leader needs them.
    fn hands_over(&self) -> bool {
        *self.transferring.borrow()
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RPCError<u64, ManagerNode, RaftError<u64>>> {
        if rpc.entries.is_empty() {
            if self.hands_over() {
                return Err(unreachable(HANDS_OVER.to_owned()));
            }
            return self
                .send_rpc(Verb::Append, RPCTypes::AppendEntries, &rpc, &option)
                .await;
        }
        self.probe(&rpc.vote, &option).await?;
        let newer_vote = newer_vote(
            self.transport.clone(),
            self.peer.clone(),
            rpc.vote,
            self.transferring.clone(),
            &option,
        );
        tokio::select! {
            answer = self.send_entries(&rpc, &option) => answer,
            vote = newer_vote => Ok(AppendEntriesResponse::HigherVote(vote)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let sending = async {
            let probed: Result<(), Failed<Infallible>> = self.probe(&vote, &option).await;
            if let Err(error) = probed {
                return Err(StreamingError::Unreachable(Unreachable::new(&error)));
            }
            snapshot::send(self, vote, snapshot).await
        };
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = sending => sent,
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RPCError<u64, ManagerNode, RaftError<u64>>> {
        // The voter must persist its vote to its card before replying; openraft's own timeout is far too short for that.
        let option = RPCOption::new(LONGEST_ELECTION);
        self.send_rpc(Verb::Vote, RPCTypes::Vote, &rpc, &option).await
    }

    fn backoff(&self) -> Backoff {
        let [.., longest] = BACKOFF;
        Backoff::new(BACKOFF.into_iter().chain(std::iter::repeat(longest)))
    }
}

/// Handles a message from another manager and gives the answer's bytes.
pub(crate) async fn handle(store: &Store, verb: Verb, body: Bytes) -> Result<Bytes, HandleError> {
    let (raft, snapshots, contact) = (&store.raft, &store.snapshots, &store.leader_contact);
    let malformed = |error: codec::Unreadable| HandleError::Malformed(error.to_string());
    match verb {
        Verb::Append => {
            let request: AppendEntriesRequest<Types> = codec::decode(&body).map_err(malformed)?;
            contact.note_sender(&request.vote);
            if !request.entries.is_empty() {
                snapshots.abandon();
            }
            answer(&raft.append_entries(request).await)
        }
        Verb::Vote => answer(&elections::vote(store, codec::decode(&body).map_err(malformed)?).await),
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

fn answer<T: Serialize, E: Serialize>(answer: &Result<T, RaftError<u64, E>>) -> Result<Bytes, HandleError> {
    // An answer would count as a sign of life.
    if let Err(RaftError::Fatal(_)) = answer {
        return Err(HandleError::Stopped);
    }
    let answer = codec::encode(answer).map_err(|_| HandleError::Stopped)?;
    Ok(answer.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;
    use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

    /// Accepts three heartbeats, and knows a newer vote then.
    #[derive(Default)]
    struct Follower(AtomicU64);

    #[async_trait]
    impl Transport for Follower {
        async fn call(&self, _: &Member, _: Verb, _: Bytes, _: Duration) -> Result<Bytes, TransportError> {
            let answer: Result<AppendEntriesResponse<u64>, RaftError<u64>> =
                Ok(match self.0.fetch_add(1, SeqCst) {
                    0..3 => AppendEntriesResponse::Success,
                    _ => AppendEntriesResponse::HigherVote(Vote::new(9, 2)),
                });
            codec::encode(&answer)
                .map(Bytes::from)
                .map_err(TransportError::Unreachable)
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

    #[tokio::test]
    async fn a_manager_hears_its_leader_beside_a_large_message() {
        let follower = Arc::new(Follower::default());
        let peer = Member {
            id: 2,
            node: "n2".into(),
            address: "10.0.0.2:1".to_owned(),
        };
        let option = RPCOption::new(Duration::from_millis(1));
        let transferring = watch::channel(false).1;
        let newer = newer_vote(follower.clone(), peer, Vote::new(1, 1), transferring, &option).await;
        assert_eq!((newer, follower.0.load(SeqCst)), (Vote::new(9, 2), 4));
    }
}
