//! The way to other managers, which whoever opens the store provides.

use crate::error::TransportError;
use crate::types::Member;
use async_trait::async_trait;
use bytes::Bytes;
use std::time::Duration;

/// A message's kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Entries, or a heartbeat.
    Append,
    /// A candidate asks for a vote.
    Vote,
    /// A piece of a snapshot.
    Piece,
}

impl Verb {
    /// Its number on the wire. 3 was used by protocol 0.
    pub fn number(self) -> u32 {
        match self {
            Self::Append => 1,
            Self::Vote => 2,
            Self::Piece => 4,
        }
    }

    /// The verb of a number.
    pub fn from_number(number: u32) -> Option<Self> {
        [Self::Append, Self::Vote, Self::Piece]
            .into_iter()
            .find(|verb| verb.number() == number)
    }
}

/// Carries messages to other managers. It may know better where a peer is than the peer's address says.
#[async_trait]
pub trait Transport: Send + Sync + 'static {
    /// Sends a message and gives the answer.
    async fn call(
        &self,
        peer: &Member,
        verb: Verb,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, TransportError>;

    /// True if the peer's kernel refuses connections to it: its daemon has ended. False in every doubt.
    async fn is_closed(&self, _peer: &Member) -> bool {
        false
    }
}
