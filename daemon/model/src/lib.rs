//! The objects of a cluster: services, tasks, nodes, networks and the rest, and the network map that nodes get.
//!
//! Every type serializes to the JSON of the Docker Engine API, in requests, between machines and on disk, so nothing is converted. A spec
//! comes back from `inspect` as its user sent it: a field that was absent stays absent, which is why most of them are an `Option`.
//!
//! Bramble keeps more than that in fields of its own (`Task::origin`, `Node::membership`, `Cluster::keys`), which the docker command
//! ignores.
//!
//! Each field has one writer:
//!
//! | field | writer |
//! |---|---|
//! | every `spec` | the user, through `controlapi` |
//! | `Task::desired_state`, `Task::node_id`, existence of tasks | the leader's plan (`draft/src/writers.rs`: by which planner) |
//! | `Task::status` | the agent of the task's node (up to `assigned`: the plan) |
//! | `Service::update_status`, `Service::endpoint`, `Service::usual_memory` | the leader's plan |
//! | `Service::updates` | the leader's plan; dismissing a failure: the user, through `controlapi` |
//! | `Network::driver_state`, `Network::ipam_options`, `Task::networks_attachments`, `Node::places` | the leader's plan |
//! | `Meta::version`, `Node::spec_version`, `Service::spec_since` | `state`, when it applies a transaction |
//! | `Node::status`, `Node::description`, `Node::lan_since` | the leader, from the node's session |
//! | `Node::membership`, `Cluster::keys` | the leader's `role_manager` |
//! | `ReplicatedVolume::copies`, `::writer`, `::epoch` … | the leader's plan; that a copy is outdated: also the leader, for the writer |
//! | `LocalVolume` | the leader's plan, from inventories and tasks; which copy counts: also the user, through `controlapi` |
//! | `Alerting::log` | the leader's alerts; its list of targets: also `controlapi`, with the spec |
//! | `RemoteAccess` | the user, through `controlapi`; its `record` and the devices' last contacts: the leader's loops |
//! | `Certificate`, `HttpsSettings::authority`, `::account` | the leader's `certificates`; requests for a replacement: the user, through `controlapi` |
//!
//! This crate must not know clocks, sockets or logs.
#![deny(missing_docs)]

pub mod access;
pub mod alert;
pub mod any_case;
mod app_update;
mod backoff;
pub mod backup_key;
mod backup_place;
pub mod board;
mod checkup;
pub mod cluster;
mod condition;
pub mod config;
pub mod container;
mod container_id;
mod copy_files;
pub mod create_request;
mod data_disk;
mod data_name;
mod discovery;
mod disk;
pub mod distribution;
mod driver;
pub mod dual_stack;
pub mod duration;
mod endpoint;
pub mod errdefs;
mod event;
mod exclusions;
pub mod file;
mod floating;
mod gone_volume;
mod groups;
mod held_snapshots;
pub mod hidden;
mod history;
pub mod host_config;
mod host_devices;
pub mod household;
pub mod https;
pub mod id;
mod image_name;
mod ipam;
pub mod json;
mod keep;
pub mod kernel;
mod key_rotation;
mod lan;
mod last_known;
mod last_message;
mod list_reader;
pub mod local;
mod local_exec;
mod local_image;
mod local_volume;
pub mod log;
mod log_driver;
pub mod meta;
mod mount;
pub mod network;
pub mod network_map;
pub mod node;
pub mod null;
pub mod one_off;
pub mod password;
mod path;
mod platform;
mod port_range;
mod protocol;
mod push;
pub mod ratio;
mod redact;
mod reference;
pub mod remote;
mod replicated_volume;
mod resources;
mod restart;
pub mod route;
#[cfg(feature = "schema")]
mod schema;
pub mod secret;
pub mod service;
pub mod settings;
pub mod sign_in;
mod size;
mod size_baselines;
mod sleep;
mod snapshot;
pub mod standalone;
mod start_wait;
pub mod subnet;
pub mod takeover;
mod task;
pub mod trust;
mod update;
mod url;
pub mod usage;
pub mod usage_history;
pub mod volume;
mod volume_driver;
mod volume_files;
pub mod wireguard;

pub use access::*;
pub use app_update::*;
pub use backoff::Backoff;
pub use backup_place::BackupPlace;
pub use board::{Ailment, BoardReport, BoardSeen, BoardState, BoardSystem, BoardTasks, Unfit, WifiSettings};
pub use checkup::*;
pub use cluster::*;
pub use condition::{
    Condition, ConditionKind, Remedy, RemedyAction, Severity, Subject, SubjectKind, first_names,
};
pub use config::*;
pub use container::*;
pub use container_id::{anonymous_volume_name, container_id, is_short_id};
pub use copy_files::CopyFilesState;
pub use create_request::*;
pub use data_disk::*;
pub use data_name::{check_data_name, data_name, data_overlaps, snapshot_path};
pub use discovery::{DiscoveryEntry, DiscoverySource};
pub use disk::DiskFault;
pub use driver::Driver;
pub use dual_stack::DualStack;
pub use endpoint::*;
pub use event::Event;
pub use exclusions::Exclusions;
pub use file::{FileKey, UnknownKind};
pub use floating::{FLOATING_LABEL, FloatingHolder, FloatingSetting, FloatingStatus};
pub use gone_volume::GoneVolume;
pub use groups::connected_groups;
pub use held_snapshots::{HeldSnapshot, HeldSnapshots};
pub use hidden::Hidden;
pub use history::*;
pub use host_config::*;
pub use host_devices::*;
pub use id::*;
pub use image_name::*;
pub use ipam::*;
pub use jiff::Timestamp;
pub use keep::Keep;
pub use kernel::{CAPABILITIES, ULIMITS, capability, is_namespaced, signal};
pub use key_rotation::{JoinKeyUpdate, KeyStatus, NodeKeyStatus, ReplacedJoinKey};
pub use lan::*;
pub use last_known::{KnownApp, LastKnown};
pub use last_message::LastMessage;
pub use list_reader::ListReader;
pub use local::*;
pub use local_exec::*;
pub use local_image::*;
pub use local_volume::*;
pub use log::{LogLine, LogOptions, LogSelector};
pub use log_driver::LogDriver;
pub use meta::*;
pub use mount::*;
pub use network::*;
pub use node::*;
pub use null::null_is_default;
pub use path::path_parts;
pub use port_range::*;
pub use protocol::{
    Protocol, RELEASES_URL, SYSTEM_LABEL, TRIAL_LABEL, UPDATE_FAILED_LABEL, UPDATE_IMPOSSIBLE_LABEL,
    VERSION_LINE,
};
pub use push::*;
pub use ratio::{Ratio, failure_ratio};
pub use redact::Redactor;
pub use reference::*;
pub use replicated_volume::*;
pub use resources::*;
pub use restart::{Restart, RestartName};
pub use secret::*;
pub use service::*;
pub use size::size_in_words;
pub use size_baselines::{SavedSize, SizeBaseline, SizeBaselines, SizedBackup};
pub use sleep::{SLEEP_LABEL, SleepPolicy};
pub use snapshot::*;
pub use standalone::{CONTAINER_NAME_LENGTH, ContainerImage, Standalone, StandaloneChange};
pub use start_wait::StartWait;
pub use subnet::{BOARD_SUBNET, NAME_SERVER, Subnet, SubnetError};
pub use takeover::TakeoverStatus;
pub use task::*;
pub use trust::TrustedWorkers;
pub use update::*;
pub use url::{percent_encoded, url_without_secrets};
pub use volume::*;
pub use volume_driver::VolumeDriver;
pub use volume_files::*;
pub use wireguard::{NoWireguardKey, WireguardKey, WireguardPair};

/// Labels: what a user wrote beside an object, sorted by key.
pub type Labels = std::collections::BTreeMap<String, String>;
