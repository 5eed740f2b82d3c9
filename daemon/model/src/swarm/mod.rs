//! The objects of Swarm mode, and the parts of their specs.

pub mod cluster;
pub mod config;
pub mod container;
pub(crate) mod driver;
pub(crate) mod endpoint;
pub(crate) mod event;
pub mod id;
pub(crate) mod ipam;
pub(crate) mod log_driver;
pub mod meta;
pub(crate) mod mount;
pub mod network;
pub mod node;
pub(crate) mod platform;
pub(crate) mod port_range;
pub mod ratio;
pub(crate) mod resources;
pub(crate) mod restart;
pub mod secret;
pub mod service;
pub mod takeover;
pub(crate) mod task;
pub(crate) mod update;
pub mod volume;
pub(crate) mod volume_driver;
