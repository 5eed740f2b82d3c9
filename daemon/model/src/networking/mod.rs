//! Addresses, routes, and the ways into a cluster.

pub(crate) mod discovery;
pub mod dual_stack;
pub(crate) mod floating;
pub mod household;
pub mod https;
pub(crate) mod lan;
pub mod network_map;
pub mod remote;
pub mod route;
pub mod sign_in;
pub mod subnet;
pub mod wireguard;
