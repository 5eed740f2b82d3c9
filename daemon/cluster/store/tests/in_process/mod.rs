//! Stores of one process, which reach each other without a network. Tests of other crates include this file by its path.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use async_trait::async_trait;
use bytes::Bytes;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use store::{Member, Seal, Store, Transport, TransportError, Verb};

/// Leaves the bytes as they are: what seals is tested where it is made.
pub struct PlainSeal;

impl Seal for PlainSeal {
    fn seal(&self, _: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        Some(plain.to_vec())
    }

    fn open(&self, _: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        Some(sealed.to_vec())
    }
}

/// Carries messages to the stores that are in it, by their numbers in Raft. No other can be reached.
#[derive(Clone, Default)]
pub struct LocalTransport(pub Arc<Mutex<HashMap<u64, Store>>>);

#[async_trait]
impl Transport for LocalTransport {
    async fn call(
        &self,
        peer: &Member,
        verb: Verb,
        body: Bytes,
        _: Duration,
    ) -> Result<Bytes, TransportError> {
        let store = self.0.lock().unwrap().get(&peer.id).cloned();
        let store = store.ok_or_else(|| TransportError::Unreachable("nobody is there".to_owned()))?;
        let answer = store.handle(verb, body).await;
        answer.map_err(|error| TransportError::Unreachable(error.to_string()))
    }
}
