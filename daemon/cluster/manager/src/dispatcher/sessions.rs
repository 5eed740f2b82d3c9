//! The sessions of nodes: at most one each, the newest.

use crate::copied_card::differ;
use model::NodeId;
use parking_lot::Mutex;
use rpc::Pace;
use rpc::proto::{CardHistory, FromLeader, from_leader};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tonic::Status;

/// Messages that may wait for a slow node.
pub(super) const QUEUE: usize = 64;
/// The sender of messages to a node.
pub(super) type Out = mpsc::Sender<Result<FromLeader, Status>>;

/// Messages may still be in flight for this long when another machine connects: they don't prove that the first machine is alive.
const MESSAGE_DELAY: std::time::Duration = rpc::HEARTBEAT.checked_div(2).unwrap();
/// A node that was silent for so long is gone: it says every [`rpc::HEARTBEAT`] that it is there.
const SILENCE_TIMEOUT: std::time::Duration = rpc::HEARTBEAT.checked_mul(3).unwrap();

/// The sessions of nodes. Bounded by the number of members: only those are let in.
#[derive(Default)]
pub struct Sessions {
    entries: Mutex<HashMap<NodeId, Entry>>,
    count: AtomicU64,
}

struct Entry {
    number: u64,
    out: Out,
    /// The machines that the node's card is and was in.
    card_history: CardHistory,
    /// The node's last sign of life.
    heard: watch::Receiver<Instant>,
    /// The reason to end it; dropped when another session takes its place.
    ended: watch::Sender<Option<Status>>,
}

/// The handle of a session in the table.
pub struct SessionHandle {
    number: u64,
    heard: watch::Sender<Instant>,
    ended: watch::Receiver<Option<Status>>,
}

impl SessionHandle {
    /// The node gave a sign of life.
    pub fn note_contact(&self) {
        self.heard.send_replace(Instant::now());
    }

    /// Ends when the session is to end, or when another session of the node takes its place.
    pub async fn ended(&self) -> Status {
        let mut ended = self.ended.clone();
        let reason = ended.wait_for(Option::is_some).await.ok();
        reason
            .and_then(|reason| reason.clone())
            .unwrap_or_else(|| Status::aborted("replaced by a newer session of this node"))
    }
}

impl Sessions {
    /// Adds a session, which takes the place of the node's former one.
    pub fn register(&self, node: &NodeId, card_history: CardHistory, out: Out) -> SessionHandle {
        let number = self.count.fetch_add(1, Ordering::Relaxed);
        let (end, ended) = watch::channel(None);
        let (hear, heard) = watch::channel(Instant::now());
        self.entries.lock().insert(
            node.clone(),
            Entry {
                number,
                out,
                card_history,
                heard,
                ended: end,
            },
        );
        SessionHandle {
            number,
            heard: hear,
            ended,
        }
    }

    /// The other running machine that holds this node's session, if any. After a restart or a move of the card, the old session is silent.
    pub async fn other_machine(
        &self,
        node: &NodeId,
        newcomer: &CardHistory,
        pace: Pace,
    ) -> Option<CardHistory> {
        let timeout = pace.scale(SILENCE_TIMEOUT);
        let (card_history, mut heard) = {
            let entries = self.entries.lock();
            let entry = entries
                .get(node)
                .filter(|entry| differ(&entry.card_history, newcomer))?;
            (entry.card_history.clone(), entry.heard.clone())
        };
        if heard.borrow().elapsed() > timeout {
            return None;
        }
        let since = Instant::now() + MESSAGE_DELAY;
        let alive = heard.wait_for(|heard| *heard > since);
        let alive = tokio::time::timeout(MESSAGE_DELAY + timeout, alive).await;
        matches!(alive, Ok(Ok(_))).then_some(card_history)
    }

    /// Ends a node's session.
    pub fn end(&self, node: &NodeId, why: Status) {
        if let Some(entry) = self.entries.lock().remove(node) {
            entry.ended.send_replace(Some(why));
        }
    }

    /// Removes a session; false if another one has its place by now.
    pub fn unregister(&self, node: &NodeId, handle: &SessionHandle) -> bool {
        let mut entries = self.entries.lock();
        let mine = entries
            .get(node)
            .is_some_and(|entry| entry.number == handle.number);
        if mine {
            entries.remove(node);
        }
        mine
    }

    /// Sends a message to a node; false if it has no session or does not keep up.
    pub fn send(&self, node: &NodeId, message: from_leader::Message) -> bool {
        let out = self.entries.lock().get(node).map(|entry| entry.out.clone());
        out.is_some_and(|out| {
            out.try_send(Ok(FromLeader {
                message: Some(message),
            }))
            .is_ok()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn card_history(boot: &str) -> CardHistory {
        CardHistory {
            boot: boot.into(),
            ..CardHistory::default()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_session_that_goes_on_is_another_machines() {
        let (sessions, node) = (Sessions::default(), NodeId::from("n1"));
        assert_eq!(
            sessions
                .other_machine(&node, &card_history("2"), Pace::default())
                .await,
            None
        );
        let handle = sessions.register(&node, card_history("1"), mpsc::channel(1).0);
        assert_eq!(
            sessions
                .other_machine(&node, &card_history("1"), Pace::default())
                .await,
            None,
            "the daemon restarted"
        );
        assert_eq!(
            sessions
                .other_machine(&node, &card_history("2"), Pace::default())
                .await,
            None,
            "silent since"
        );
        handle.note_contact();
        let beats = async {
            loop {
                tokio::time::sleep(rpc::HEARTBEAT).await;
                handle.note_contact();
            }
        };
        let newcomer = card_history("2");
        let found = tokio::select! {
            found = sessions.other_machine(&node, &newcomer, Pace::default()) => found,
            () = beats => None,
        };
        assert_eq!(found, Some(card_history("1")));
        sessions.end(&node, Status::failed_precondition("a copy"));
        assert_eq!(handle.ended().await.message(), "a copy");
        assert!(!sessions.unregister(&node, &handle));
    }
}
