//! Containers on a board: how they are requested, run and reported.

pub(crate) mod container_id;
pub mod create_request;
pub mod host_config;
pub(crate) mod host_devices;
pub mod kernel;
pub(crate) mod last_message;
pub mod local;
pub(crate) mod local_exec;
pub mod log;
pub mod one_off;
pub(crate) mod sleep;
pub mod standalone;
pub(crate) mod start_wait;
