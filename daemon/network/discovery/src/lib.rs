//! How boards find each other: they announce `_bramble._tcp` by mDNS, and call the addresses in their [`contacts`].
//!
//! Another board is a [`Peer`]: an address to try, which this crate must not trust. [`founding`] decides whether a board joins a cluster,
//! waits or founds one, [`merging`] which cluster stays where several were founded; both are pure. Boards also announce their host
//! names, such as `kitchen.local`, and one of them the cluster's (`home.local`).

mod addresses;
mod announcement;
mod cluster_name;
mod combined;
pub mod contacts;
pub mod coverage;
pub mod founding;
mod host;
mod mdns;
pub mod merging;
mod peers;
mod query;
mod responder;
mod router;

pub use announcement::{Announcement, Role};
pub use cluster_name::ClusterName;
pub use combined::combine;
pub use host::label;
pub use mdns::{Discovery, DuplicateAddresses, Scope};
pub use peers::Peer;
pub use router::router_address;
