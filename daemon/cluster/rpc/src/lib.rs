//! The protocol between the machines of a cluster, and their connections.
//!
//! - [`proto`]: the messages (proto/bramble.proto says what they mean)
//! - [`serve`]: the one listener: TLS, then HTTP/2; a handler learns who calls from [`Caller`]
//! - [`dial`], [`Dialer`], [`Pool`]: the other end
//! - [`probe`]: checks whether a board answers
//! - [`ask_protocol`]: the protocol version of a board
//! - [`parts`]: messages of a session that are too long to be sent whole
//! - [`api_proxy`]: an HTTP request as pieces, for followers that pass theirs to the leader
//!
//! Services check who may call them by [`Caller::manager`] and [`Caller::member`]. This crate must not know the store or the plan.

pub mod api_proxy;
mod caller;
mod connection;
mod dial;
mod logs;
mod pace;
pub mod parts;
mod pool;
mod probe;
mod protocol;
mod reserved;
mod segments;
mod server;

use bytes::Bytes;
use serde::Serialize;

pub use caller::Caller;
pub use connection::{DialError, Dialed, OwnAddresses, handshake};
pub use dial::{Dialer, dial};
pub use pace::Pace;
pub use pool::{Pool, PoolError};
pub use probe::{Probed, probe};
pub use protocol::ask_protocol;
pub use server::{Limits, Listeners, serve};

/// Generated from proto/bramble.proto.
#[allow(missing_docs, clippy::all, clippy::pedantic)]
pub mod proto {
    tonic::include_proto!("bramble.v1");
}

/// Encodes an object for a field of a message, as JSON.
pub fn encode(object: &(impl Serialize + ?Sized)) -> Bytes {
    // Strings, numbers, lists and maps with string keys always serialize.
    serde_json::to_vec(object).unwrap_or_default().into()
}

/// Largest message, in bytes, either way: a transaction or a piece of a snapshot with room to spare.
pub const MAX_MESSAGE: usize = 4 << 20;

/// Calls at the same time on one connection.
pub const MAX_STREAMS: u32 = 256;
/// A call's data that may wait for its reader, in bytes, either way.
pub const STREAM_WINDOW: u32 = 256 << 10;
/// The same of a whole connection: as much as all its calls may have waiting, so that one that nobody reads holds up no other.
pub const CONNECTION_WINDOW: u32 = MAX_STREAMS * STREAM_WINDOW;

/// Between two heartbeats, which both sides of a session send, at the usual [`Pace`].
pub const HEARTBEAT: std::time::Duration = std::time::Duration::from_millis(400);
/// More than two missed heartbeats: then the other side is probed.
pub const SILENCE: std::time::Duration = std::time::Duration::from_millis(900);

/// ALPN of the one protocol spoken.
pub const ALPN: &[u8] = b"h2";

/// Metadata of a refusal: where the leader is, `address:port`.
pub const LEADER_HEADER: &str = "bramble-leader";
