//! The lab: a cluster of boards on one machine, each with its own network, host name, mounts and control groups, joined by a
//! virtual switch, and each running the real daemon with real containers.
//!
//! Tests and benches use it ([`Lab`], [`Board`]), and `cargo lab` gives the same to people. The lab writes a configuration file, starts
//! the daemon and talks to the Engine API. It must build without protoc and without any of the daemon's crates, because it installs what
//! they need.
//!
//! `tests/lab/README.md` describes the parts of a board, and what each command does to it.

pub mod acme;
mod apt;
pub mod ask;
mod backups;
mod board;
pub mod cargo;
mod cgroups;
mod claim;
pub mod clients;
mod clock;
mod command;
mod config;
mod create;
pub mod cross;
pub mod data_disk;
mod docker;
pub mod docker_releases;
mod down;
mod engine;
mod faketime;
pub mod faults;
mod flow;
pub mod history;
mod http;
pub mod images;
pub mod inboxes;
mod install;
mod janitor;
mod lab;
mod load;
mod logs;
mod machine;
mod net;
mod nut;
pub mod packages;
mod parts;
mod paths;
mod postgres;
mod prerequisites;
pub mod programs;
mod ready;
pub mod ready_images;
mod registry;
mod sandbox;
pub mod setup;
mod silence;
mod ssh_server;
pub mod stores;
mod system;
mod timeout;

pub use backups::Repository;
pub use board::Board;
pub use cgroups::join_lab;
pub use claim::Claim;
pub use clock::{Stopwatch, must_become, patience, pause, wait_for};
pub use command::{CommandOutput, call, run, run_with, typed, typed_words};
pub use create::must_be_free;
pub use docker::{Running, with_time_limit, without_user_settings};
pub use docker_releases::docker_command;
pub use down::{down, power_off};
pub use engine::engine;
pub use faults::address::OtherHost;
pub use flow::{Flows, Heard};
pub use http::Response;
pub use install::install;
pub use janitor::{Janitor, watch_owner};
pub use lab::{Lab, Options};
pub use load::{Load, Style, Tally, fetch, in_turn, inside};
pub use logs::{kept_logs, tail};
pub use net::MOST_BOARDS;
pub use net::REGISTRY;
pub use nut::Nut;
pub use paths::{Name, repository};
pub use postgres::Postgres;
pub use ready::Readiness;
pub use ssh_server::SshServer;
pub use timeout::Timeout;
