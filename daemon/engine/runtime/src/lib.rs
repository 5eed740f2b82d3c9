//! Containers of this board in containerd: runs them for tasks, and answers users' requests about them.
//!
//! ```text
//!  Runtime ── container (a task's) ── standalone (started by users, too)
//!     │            └──────────┬───────────┘
//!     └── local ───────────── engine ── containerd, images, volumes, logs, events, network
//!         (docker ps, exec, cp …)
//! ```
//! Every step can be repeated after a crash; "not found" on removal is success. Containers and their shims outlive this daemon, which finds
//! them again. This crate must not know Raft or services' policies.

mod cgroup;
mod config;
mod container;
mod container_files;
mod copied_configs;
mod creations;
mod docker_layout;
mod engine;
mod errors;
mod exec_store;
mod executor;
mod exit_status;
mod facts;
mod failing_images;
mod given_devices;
mod hangs;
mod health;
mod health_status;
mod holds;
mod layers;
mod local;
mod locks;
mod logs;
pub mod memory;
mod oci;
mod oci_runtime;
mod oom;
mod oom_score;
mod pause_counts;
mod paused;
mod probe;
mod recovery;
mod resolv_confs;
mod route_hosts;
mod seccomp_cache;
mod secrets;
mod shims;
mod sleep;
mod standalone;
mod starts;
mod usage;
mod versions;

pub use config::{ChangingLabels, Config};
pub use executor::{OpenError, Runtime};
pub use given_devices::{DeviceChange, GivenDevices, UsbInterface};
pub use hangs::Hung;
pub use holds::has_ended;
pub use local::{Held, Local, credentials};
pub use paused::PausedNote;
pub use versions::Versions;
