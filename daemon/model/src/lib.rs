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
//! | `BoardSettings` | the user, through `controlapi`; the commit of a proposal, `failures`, and the exceptions of removed nodes: the leader's plan |
//! | `RemoteAccess` | the user, through `controlapi`; its `record` and the devices' last contacts: the leader's loops |
//! | `Certificate`, `HttpsSettings::authority`, `::account` | the leader's `certificates`; requests for a replacement: the user, through `controlapi` |
//!
//! This crate must not know clocks, sockets or logs.
#![deny(missing_docs)]

mod backoff;
mod backups;
pub mod board_settings;
mod containers;
pub mod errdefs;
mod formats;
mod groups;
mod images;
mod monitoring;
mod networking;
mod protocol;
#[cfg(feature = "schema")]
mod schema;
mod security;
pub mod settings;
mod storage;
mod swarm;

pub use backoff::Backoff;
pub use groups::connected_groups;
pub use jiff::Timestamp;
pub use protocol::{
    Protocol, RELEASES_URL, SYSTEM_LABEL, TRIAL_LABEL, UPDATE_FAILED_LABEL, UPDATE_FAILED_VERSION_LABEL,
    UPDATE_IMPOSSIBLE_LABEL, VERSION_LINE,
};

pub use swarm::cluster::*;
pub use swarm::config::*;
pub use swarm::container::*;
pub use swarm::driver::Driver;
pub use swarm::endpoint::*;
pub use swarm::event::Event;
pub use swarm::id::*;
pub use swarm::ipam::*;
pub use swarm::log_driver::LogDriver;
pub use swarm::meta::*;
pub use swarm::mount::*;
pub use swarm::network::*;
pub use swarm::node::*;
pub use swarm::port_range::*;
pub use swarm::ratio::{Ratio, failure_ratio};
pub use swarm::resources::*;
pub use swarm::restart::{Restart, RestartName};
pub use swarm::secret::*;
pub use swarm::service::*;
pub use swarm::takeover::TakeoverStatus;
pub use swarm::task::*;
pub use swarm::update::*;
pub use swarm::volume::*;
pub use swarm::volume_driver::VolumeDriver;
pub use swarm::{
    cluster, config, container, id, meta, network, node, ratio, secret, service, takeover, volume,
};

pub use containers::container_id::{anonymous_volume_name, container_id, is_short_id};
pub use containers::create_request::*;
pub use containers::host_config::*;
pub use containers::host_devices::*;
pub use containers::kernel::{CAPABILITIES, ULIMITS, capability, is_namespaced, signal};
pub use containers::last_message::LastMessage;
pub use containers::local::*;
pub use containers::local_exec::*;
pub use containers::log::{LogLine, LogOptions, LogSelector};
pub use containers::sleep::{SLEEP_LABEL, SleepPolicy, SleepReport, SleepUse};
pub use containers::standalone::{CONTAINER_NAME_LENGTH, ContainerImage, Standalone, StandaloneChange};
pub use containers::start_wait::StartWait;
pub use containers::{create_request, host_config, kernel, local, log, one_off, standalone};

pub use images::distribution;
pub use images::image_name::*;
pub use images::local_image::*;
pub use images::push::*;
pub use images::reference::*;

pub use storage::copy_files::CopyFilesState;
pub use storage::data_disk::*;
pub use storage::data_mark::*;
pub use storage::data_name::{check_data_name, data_contains, data_name, data_overlaps, snapshot_path};
pub use storage::disk::DiskFault;
pub use storage::exclusions::Exclusions;
pub use storage::gone_volume::GoneVolume;
pub use storage::local_volume::*;
pub use storage::replicated_volume::*;
pub use storage::set_aside::*;
pub use storage::share::*;
pub use storage::share_source::*;
pub use storage::volume_files::*;

pub use backups::app_update::*;
pub use backups::backup_key;
pub use backups::backup_place::BackupPlace;
pub use backups::keep::Keep;
pub use backups::rotten::{RottenFile, RottenFiles};
pub use backups::share_location::ShareLocation;

pub use backups::snapshot::*;

pub use networking::discovery::{DiscoveryEntry, DiscoverySource};
pub use networking::dual_stack::DualStack;
pub use networking::floating::{FLOATING_LABEL, FloatingHolder, FloatingSetting, FloatingStatus};
pub use networking::lan::*;
pub use networking::subnet::{BOARD_SUBNET, NAME_SERVER, Subnet, SubnetError};
pub use networking::wireguard::{NoWireguardKey, WireguardKey, WireguardPair};
pub use networking::{dual_stack, household, https, network_map, remote, route, sign_in, subnet, wireguard};

pub use security::access::*;
pub use security::hidden::Hidden;
pub use security::key_rotation::{JoinKeyUpdate, KeyStatus, NodeKeyStatus, ReplacedJoinKey};
pub use security::redact::Redactor;
pub use security::trust::TrustedWorkers;
pub use security::{access, hidden, imager_password, password, trust};

pub use monitoring::board::{
    Ailment, BoardReport, BoardSeen, BoardState, BoardSystem, BoardTasks, Unfit, WifiSettings,
};
pub use monitoring::checkup::*;
pub use monitoring::condition::{
    Condition, ConditionKind, Remedy, RemedyAction, Severity, Subject, SubjectKind, first_names,
};
pub use monitoring::history::*;
pub use monitoring::last_known::{KnownApp, LastKnown};
pub use monitoring::notice::{Mention, MentionKind, Notice};
pub use monitoring::{alert, board, ups, usage, usage_history};

pub use formats::file::{FileKey, UnknownKind};
pub use formats::list_reader::ListReader;
pub use formats::null::null_is_default;
pub use formats::path::path_parts;
pub use formats::size::size_in_words;
pub use formats::url::{percent_encoded, url_without_secrets};
pub use formats::{any_case, duration, file, json, null};

/// Labels: what a user wrote beside an object, sorted by key.
pub type Labels = std::collections::BTreeMap<String, String>;
