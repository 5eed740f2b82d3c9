//! The card's settings: the keys of `bramble.toml` on the boot partition, read leniently, and what follows from them.
//!
//! Pure: it turns text into values, which `bramble setup` and `bramble daemon` apply. This crate must not know files or networks.
//!
//! `daemon/docs/reference/boards.md` explains the keys, all of which may be absent. `bramble setup` reads those for ssh, time zone and network, before
//! there is one; `bramble daemon` reads the others, and both read `hostname`.
//!
//! # Mistakes
//! A board comes up as far as it can. [`read`] takes every key that is right and names every mistake with its line:
//! - a line that is no TOML is left out, and a table's head that is none with all that belongs to it;
//! - a line that is no TOML only by its typing counts as it was meant: curly quotes, no-break spaces, a value without quotes, a
//!   Markdown fence. So do names in other letter case, numbers in quotes, and `yes` for `true`;
//! - the file may be UTF-8 or UTF-16. Other letters beyond ASCII are read as those of Windows-1252, and named where a value has them
//!   ([`Reading::guessed`]);
//! - an unknown key, or a value that is not allowed, is left out alone; of a list only the entry;
//! - a `[wifi]` whose passphrase may be what the mistake has hit is not taken for an open network: the board stays with what it
//!   kept of the last good card ([`Reading::wifi_spoiled`]);
//! - a `discovery` that a mistake has hit is not taken for the default, mDNS: the board would found a cluster of its own;
//! - a text with so many mistakes that it is something else counts as no card ([`Reading::whole`]): the board stays with what
//!   it kept.

#![deny(missing_docs)]

pub mod discovery;
mod encoding;
mod files;
mod fill_in;
pub mod from_cluster;
mod imager;
mod keys;
mod kinds;
mod lenient;
mod name;
mod problem;
mod read;
mod remove_secret;
mod rename;
mod settings;
mod typing;
mod values;
mod wifi;

pub use files::{AUTHORIZED_KEYS, Facts, LOCALTIME, NETWORKS, SystemFile, WIFI, ZONES, effective, files};
pub use fill_in::fill_in;
pub use imager::{FromImager, read_imager};
pub use kinds::{Card, Network, Subnet, Wifi};
pub use name::{host_name, short_serial};
pub use problem::{Problem, plain};
pub use read::{MAX_SIZE, Reading, read, read_bytes, text_of};
pub use remove_secret::{CardSecret, WithoutSecret, remove_secret};
pub use rename::{adopted, with_hostname};
pub use values::is_ssh_key;
pub use wifi::with_wifi;
