//! The connection to another manager: one message, one answer.

use crate::codec;
use crate::error::TransportError;
use crate::reply::Reply;
use crate::transport::{Transport, Verb};
use crate::types::{LogId, Member};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The time of each peer's last answer.
pub(crate) type LastContacts = Arc<Mutex<HashMap<u64, Instant>>>;

/// The connection to another manager.
pub(crate) struct Link {
    pub me: u64,
    pub peer: Member,
    pub transport: Arc<dyn Transport>,
    pub last_contacts: LastContacts,
    /// True while this manager gives its lead to another.
    pub transferring: watch::Receiver<bool>,
    /// False if the last message did not get through.
    pub reached: bool,
    /// An entry that the peer has, while it lacks one after it: it is sent what comes next without a question. None if that is not known.
    pub taken: Option<LogId>,
}

impl Link {
    /// Sends a message and reads the answer, which is a sign of life.
    pub async fn call<A: DeserializeOwned>(
        &mut self,
        verb: Verb,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Reply<A>, TransportError> {
        self.reached = false;
        let answer = self.transport.call(&self.peer, verb, body, timeout).await?;
        let answer =
            codec::decode(&answer).map_err(|error| TransportError::Unreachable(error.to_string()))?;
        self.reached = true;
        self.last_contacts.lock().insert(self.peer.id, Instant::now());
        Ok(answer)
    }
}
