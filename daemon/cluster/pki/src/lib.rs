//! Identities: the cluster's certificate authority, join tokens, a node's identity, TLS settings, proof of the
//! join key, and sealed data.
//!
//! It proves who is on the other side of a connection, and leaves it to callers what that node may do. Everything is synchronous. This crate
//! must not know sockets, Raft or services.
//!
//! `daemon/docs/design/state.md#keys` lists all keys with their use, place and rotation.

pub mod access;
pub mod board;
pub mod ca;
mod chain;
pub mod clock;
pub mod error;
mod files;
mod given_ca;
pub mod identity;
pub mod lock;
mod names;
pub mod pairing;
mod pem;
pub mod proof;
pub mod routes;
pub mod seal;
mod sealing_key;
mod secret;
pub mod tls;
pub mod token;

pub use board::{BoardKey, is_proven};
pub use ca::{Ca, DEFAULT_VALIDITY, MIN_VALIDITY, Subject};
pub use clock::{Clock, build_time};
pub use error::Error;
pub use identity::{Identity, new_key};
pub use names::Role;
pub use proof::{JoinKey, Side, derived_secret, exporter, join_key_id, new_join_key, proof, verify};
pub use seal::Sealer;
pub use tls::{Barred, Expected, OnExpired, Peer, PeerCertificate, Trust};
pub use token::{Digest, Token};
