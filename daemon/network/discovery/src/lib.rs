//! mDNS: boards announce `_bramble._tcp` on the LAN and find each other.
//!
//! Another board is a [`Peer`]: an address to try, which this crate must not trust. [`founding`] decides whether a board joins a cluster,
//! waits or founds one, [`merging`] which cluster stays where several were founded; both are pure. Boards also announce their host
//! names, such as `kitchen.local`, and one of them the cluster's (`home.local`).

mod addresses;
mod announcement;
mod cluster_name;
pub mod founding;
mod host;
mod mdns;
pub mod merging;
mod peers;
mod query;
mod responder;

pub use announcement::{Announcement, Role};
pub use cluster_name::ClusterName;
pub use host::label;
pub use mdns::{Discovery, DiscoveryError, DuplicateAddresses};
pub use peers::Peer;
