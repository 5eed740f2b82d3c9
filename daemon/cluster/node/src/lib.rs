//! The states of a board as a node: outside of clusters, forming one, member, standalone, locked.
//!
//! [`life`] has the state machine. It owns all values that change, each with one writer. The daemon's other parts read and watch them
//! in [`Node`]. This crate must not know HTTP or containerd.
//!
//! ```text
//!  life ── quorum ── renewal ── uplink ── candidates ──┐
//!     │        └───────┴── credentials ── connections  │
//!     ├── joining                                      ├── node (all to read) ── addresses, config, …
//!     └── copied_card, clock, other_cluster ───────────┘
//!  neighbours (mDNS), survey, routes, paths, report, metrics: tasks and answers of the daemon that read the node
//!  settings, daemon_tasks: what the daemon begins with, and what it runs until its end
//! ```

pub mod addresses;
pub mod asked_addresses;
pub mod candidates;
mod clock;
mod cluster_copy;
mod cluster_name;
mod cluster_news;
mod cluster_settings;
pub mod command;
pub mod config;
pub mod connections;
mod copied_card;
mod credentials;
pub mod daemon_tasks;
pub mod floating;
pub mod gateway;
mod join_key;
pub mod join_requests;
mod joining;
mod leader;
pub mod life;
pub mod listening;
pub mod lock;
pub mod loop_inputs;
pub mod metrics;
pub mod names;
pub mod neighbours;
pub mod node;
pub mod other_cluster;
pub mod paths;
pub mod promise;
mod quorum;
mod renewal;
pub mod report;
mod route_names;
pub mod routes;
mod session;
pub mod settings;
mod standing;
pub mod statedir;
mod status;
pub mod survey;
mod takeover;
pub mod trust;
mod uplink;

pub use agent::{ClockAdvice, ClockOrigin};
pub use cluster_copy::{begin_restore, read_cluster_copy, write_cluster_copy};
pub use config::{Advertise, Config};
pub use life::Life;
pub use node::Node;
pub use pki::build_time;
pub use status::LocalNodeState;
pub use store::set_runtime as set_store_runtime;
