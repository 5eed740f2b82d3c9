//! A manager's work: the leader's loop, sessions with nodes, membership, and committing users' requests.
//!
//! ```text
//!  users ─ controlapi ┐                          ┌── dispatcher ─ nodes
//!                     ├── store (watch, commit) ─┤
//!  plan ─── leader ───┘                          └── reported_state (what nodes last reported)
//! ```
//! Every manager has a [`Manager`]; its loops run while this node leads. Decisions are made by `plan` and `controlapi`. This crate must not
//! know HTTP.

pub mod adoption;
mod api_proxy;
mod authors;
mod best_clock;
mod callers;
mod certificates;
mod cluster_view;
pub mod copied_card;
mod current_manager;
mod decisions;
mod dispatcher;
mod force_new_cluster;
mod leader;
mod manager;
mod membership;
mod operations;
mod pace;
mod planner;
mod propose;
mod reachability;
mod reported_state;
mod requests;
mod role_manager;
mod root_rotation;
mod server;
mod standalone_containers;
mod standing;
mod step_down;
mod transport;
mod witnesses;

pub use api_proxy::{Body, EngineApi};
pub use callers::Callers;
pub use controlapi::ClusterView;
pub use controlapi::authority::tls_info;
pub use controlapi::backup_places;
pub use controlapi::founding::{FIRST_RAFT_ID, Founded, Founding, found};
pub use controlapi::key_rotation::join_key_update;
pub use controlapi::{single_node, standby, takeover};
pub use current_manager::CurrentManager;
pub use force_new_cluster::force_new_cluster;
pub use manager::Manager;
pub(crate) use manager::ManagerContext;
pub use membership::{LocalNode, Promises, context};
pub use plan::{
    RecoveryInput, RecoveryWay, RestoringBoard, complete_recovery, is_swap, place_volumes, prepare_recovery,
};
pub use server::{generation, services};
pub use standing::{MAX_REMOVED, standing};
pub use state::View;
pub use transport::{Addresses, RaftTransport, Removed, Superseded};

#[cfg(test)]
mod tests;
