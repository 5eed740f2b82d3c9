//! Adoption: a board that nobody uses asks to join, and an administrator of a cluster confirms that with the board's secret.
//!
//! ```text
//!  adopter, on a member                     newcomer
//!    lists it  ←──────── mDNS ───────────── announces which proof it needs
//!    Greet     ───────────────────────────→ the salt of Imager's hash, if that is its secret
//!    Pair      ←──────── SPAKE2 ──────────→ confirms that it has the secret
//!    Adopt     ── confirmation, join key ─→ writes its card, and restarts its daemon
//! ```
//! The card is the commit point. From there on the board joins like any other, also after a power cut.

mod adopter;
mod arrivals;
mod newcomer;
mod release;
mod wish;

pub use adopter::Adopter;
pub use newcomer::{Newcomer, follow};

use appliance::card_file;
use card::Card;
use node::Node;

/// The settings on this board's card. Blocks.
fn own_card(node: &Node) -> Card {
    let bytes = node
        .config
        .card
        .as_deref()
        .and_then(|path| card_file::read(path).ok()?);
    card::read_bytes(&bytes.unwrap_or_default()).card
}
