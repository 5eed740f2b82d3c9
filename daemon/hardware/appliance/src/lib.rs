//! A board as an appliance: set up by its SD card, watched by its sensors, updated as a whole.
//!
//! ```text
//!  SD card ── setup ──→ host name, network, ssh, time zone        before the network is up
//!             card_file ←── the daemon takes secrets off the card
//!  from_cluster ──→ the settings that win over the card's         handed in by the daemon
//!  sensors ──→ labels, conditions ──→ the managers (no new tasks for an unfit board)
//!  uplink ──→ a condition that says why the board has no network
//!  led, status_file, watchdog ←── the node's state and conditions  handed in by the daemon
//!  slot, confirm ──→ which of the card's two systems starts
//! ```
//! This crate must not know clusters. The daemon passes in what the LED shows and whether the watchdog is fed.

pub mod board;
pub mod card_file;
pub mod conditions;
pub mod confirm;
pub mod from_cluster;
pub mod hostname;
pub mod led;
pub mod name_servers;
mod other_files;
pub mod report;
pub mod sensors;
pub mod serial;
pub mod setup;
pub mod slot;
pub mod slots;
pub mod status_file;
pub mod system;
pub mod system_move;
pub mod trials;
pub mod uplink;
pub mod watchdog;
pub mod wifi;
