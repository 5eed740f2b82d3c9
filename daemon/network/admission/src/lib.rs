//! Admission control for the daemon's listeners: how many connections each address may have, for how long, and how much they may send.
//!
//! ```text
//!  accept ──→ Pool of strangers ──(certificate, session)──→ Pool of trusted clients
//! ```
//! Each connection holds a [`Ticket`] for a seat in one [`Pool`], and moves to another pool once its client is authenticated. So strangers
//! never occupy the seats of members. A [`Limited`] stream enforces its ticket. This crate must not know protocols.

mod guesses;
mod lan;
mod limited;
mod pool;
mod source;
mod table;

pub use guesses::SignInThrottle;
pub use lan::is_on_lan;
pub use limited::Limited;
pub use pool::{Pool, Refusal, Ticket};
pub use source::Source;
pub use table::{Full, Limits, Overflow};
