//! Entries that a follower has already, and that are not sent again.
//!
//! A new leader does not know what a lagging follower has. openraft finds out by sending entries from the middle of the log, then from the
//! middle of what is left, and so on: megabytes, which the follower may have already. So messages without entries ask first.
//!
//! Raft's rules hold as they are: each question is a message that a leader may send at any time, and an entry only counts as replicated once the
//! follower has said that its log is the leader's up to there.

use super::Failed;
use crate::link::Link;
use crate::reply::AppendReply;
use crate::types::{LogId, Types};
use openraft::raft::AppendEntriesRequest;

impl Link {
    /// Sends entries, unless the follower has some of them, or lacks what is before them. The answer says so.
    pub(super) async fn send_entries(
        &mut self,
        rpc: &AppendEntriesRequest<Types>,
    ) -> Result<AppendReply, Failed> {
        if rpc.prev_log_id != self.taken
            && let Some(answer) = self.answer_unsent(rpc).await?
        {
            return Ok(answer);
        }
        let answer = self.send_append(rpc).await;
        if let Ok(AppendReply::Success) = answer {
            self.taken = rpc.entries.last().map(|entry| entry.log_id);
        }
        answer
    }

    /// The answer to entries if the follower has some of them, or lacks what is before them; none if they are to be sent.
    async fn answer_unsent(
        &mut self,
        rpc: &AppendEntriesRequest<Types>,
    ) -> Result<Option<AppendReply>, Failed> {
        let ids: Vec<LogId> = rpc.entries.iter().map(|entry| entry.log_id).collect();
        match self.ask(rpc, ids.last().copied()).await? {
            AppendReply::Conflict => {}
            answer => return Ok(Some(answer)),
        }
        match self.ask(rpc, rpc.prev_log_id).await? {
            AppendReply::Success => {}
            answer => return Ok(Some(answer)),
        }
        // A follower may take so long for an answer that this attempt fails. The next try has to get on, and asks no more.
        self.taken = rpc.prev_log_id;
        // As a rule it lacks only the last one, which is the leader's first.
        for missing in possibly_missing(ids.len()) {
            let last = ids.iter().rev().nth(missing).copied();
            match self.ask(rpc, last).await? {
                AppendReply::Conflict => {}
                AppendReply::Success => {
                    self.taken = last;
                    return Ok(Some(AppendReply::PartialSuccess(last)));
                }
                answer => return Ok(Some(answer)),
            }
        }
        Ok(None)
    }

    /// Asks whether the follower has the leader's log up to this entry.
    async fn ask(
        &mut self,
        rpc: &AppendEntriesRequest<Types>,
        last: Option<LogId>,
    ) -> Result<AppendReply, Failed> {
        let question = AppendEntriesRequest::<Types> {
            vote: rpc.vote,
            prev_log_id: last,
            entries: Vec::new(),
            leader_commit: rpc.leader_commit,
        };
        self.send_append(&question).await
    }
}

/// Numbers of entries that a follower may lack of `count`, if it lacks some, but not all.
fn possibly_missing(count: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(1), |missing| Some(missing * 2)).take_while(move |missing| *missing < count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use crate::error::TransportError;
    use crate::link::LastContacts;
    use crate::network::Network;
    use crate::reply::Reply;
    use crate::request::Request;
    use crate::tests::create_large;
    use crate::transport::{Transport, Verb};
    use crate::types::log_id;
    use crate::types::{Entry, ManagerNode, Member, Vote};
    use async_trait::async_trait;
    use bytes::Bytes;
    use futures::FutureExt as _;
    use openraft::EntryPayload;
    use openraft::network::RaftNetworkFactory as _;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::time::Duration;
    use tokio::sync::watch;

    /// Has the leader's log up to an entry.
    struct Follower {
        has: u64,
        /// Answers that it still gives.
        answers: AtomicUsize,
        /// Entries that it was sent.
        sent: AtomicUsize,
    }

    #[async_trait]
    impl Transport for Follower {
        async fn call(&self, _: &Member, _: Verb, body: Bytes, _: Duration) -> Result<Bytes, TransportError> {
            let less = |left: usize| left.checked_sub(1);
            if self.answers.try_update(SeqCst, SeqCst, less).is_err() {
                return std::future::pending().await;
            }
            let request: AppendEntriesRequest<Types> =
                codec::decode(&body).map_err(|error| TransportError::Unreachable(error.to_string()))?;
            self.sent.fetch_add(request.entries.len(), SeqCst);
            let has = request.prev_log_id.is_none_or(|prev| prev.index <= self.has);
            let answer: Reply<AppendReply> = Ok(match has {
                true => AppendReply::Success,
                false => AppendReply::Conflict,
            });
            codec::encode(&answer)
                .map(Bytes::from)
                .map_err(TransportError::Unreachable)
        }
    }

    async fn follower(has: u64, answers: usize) -> (Arc<Follower>, Link) {
        let follower = Arc::new(Follower {
            has,
            answers: AtomicUsize::new(answers),
            sent: AtomicUsize::new(0),
        });
        let mut network = Network {
            me: 1,
            transport: follower.clone(),
            last_contacts: LastContacts::default(),
            transferring: watch::channel(false).1,
        };
        let link = network.new_client(2, &ManagerNode::default()).await;
        (follower, link)
    }

    fn id(index: u64) -> LogId {
        log_id(1, 1, index)
    }

    /// Sends the entries 11 to 20.
    async fn send(link: &mut Link) -> Option<AppendReply> {
        let entry = |index| Entry {
            log_id: id(index),
            payload: EntryPayload::Blank,
        };
        let rpc = AppendEntriesRequest::<Types> {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(10)),
            entries: (11..=20).map(entry).collect(),
            leader_commit: None,
        };
        link.send_entries(&rpc).await.ok()
    }

    #[tokio::test]
    async fn a_follower_is_not_sent_what_it_has() {
        for (has, answer, sent) in [
            (9, AppendReply::Conflict, 0),
            (10, AppendReply::Success, 10),
            (17, AppendReply::PartialSuccess(Some(id(16))), 0),
            (19, AppendReply::PartialSuccess(Some(id(19))), 0),
            (20, AppendReply::Success, 0),
        ] {
            let (follower, mut link) = follower(has, usize::MAX).await;
            assert_eq!(send(&mut link).await, Some(answer), "{has}");
            assert_eq!(follower.sent.load(SeqCst), sent, "{has}");
        }
    }

    #[tokio::test]
    async fn entries_that_exceed_a_message_are_sent_singly() {
        let entry = |index| Entry {
            log_id: id(index),
            payload: EntryPayload::Normal(Request::new(create_large("large")).unwrap()),
        };
        let rpc = AppendEntriesRequest::<Types> {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(10)),
            entries: vec![entry(11), entry(12)],
            leader_commit: None,
        };

        let (follower, mut link) = follower(10, usize::MAX).await;
        let reply = link.send_entries(&rpc).await.ok();
        assert_eq!(reply, Some(AppendReply::PartialSuccess(Some(id(11)))));
        assert_eq!(follower.sent.load(SeqCst), 1);
    }

    #[tokio::test]
    async fn a_follower_that_has_no_time_for_all_questions_is_sent_the_entries() {
        const IN_TIME: usize = 3;
        let (follower, mut link) = follower(10, IN_TIME).await;
        assert_eq!(send(&mut link).now_or_never(), None);
        follower.answers.store(IN_TIME, SeqCst);
        assert_eq!(send(&mut link).now_or_never(), Some(Some(AppendReply::Success)));
    }
}
