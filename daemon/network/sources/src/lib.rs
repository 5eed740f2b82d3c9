//! Discovery sources other than mDNS: etcd, Consul, ZooKeeper, files, lists and DNS names.
//!
//! A source gives addresses to try, and nothing more. This crate must not know boards, clusters or who belongs to one.
//!
//! ```text
//! SourceUrl ──open──→ Source ──session──→ entries as text ──addresses──→ Listing
//!                     announce, watch     retries, renews the own entry  parses, bounds, resolves
//! ```
//!
//! A source that is away is not an empty source: its [`Listing`] says why it is away, and keeps the last addresses.

mod addresses;
mod consul;
mod dial;
mod etcd;
mod file;
mod listing;
mod nodes;
mod session;
mod source;
mod supervisor;
mod tls;
mod zookeeper;

pub use card::discovery::{
    HostPort, Identity, Kind, Login, MAX_ENTRIES, SourceUrl, Store, Tls, parse_duration,
};
pub use listing::{Listing, State};
pub use source::{Entries, Error, Source};
pub use supervisor::{list, supervise};
