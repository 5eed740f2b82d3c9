//! The floating address: the boards of a LAN elect one that adds the address to its interface. They need no quorum for that.
//!
//! | module | job |
//! |---|---|
//! | `election` | decides who holds the address; pure |
//! | `claim` | the authenticated datagrams of the election |
//! | `arp` | probes for conflicts, and announces the holder |
//! | `dhcp` | leases the address |
//! | `links` | the board's interfaces, and the choice among them |
//! | `kernel` | the address on the interface |
//! | `own_mac` | the cluster's MAC address for the address's frames |
//! | `participant` | connects the election to these effects |
//!
//! This crate must not know the store, sessions or containers.

mod arp;
mod claim;
mod dhcp;
mod election;
mod kernel;
mod links;
mod own_mac;
mod participant;
mod problem;

pub use arp::Mac;
pub use links::{Link, links};
pub use participant::{Board, Config, Status, Stop, check, run};
pub use problem::Problem;
