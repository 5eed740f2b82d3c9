//! Tasks: one attempt at running one slot of a service.

use crate::errdefs::Reason;
use crate::{
    BRIDGE, GenericResource, HostConfig, Labels, Meta, NetworkAttachment, NetworkAttachmentConfig, NodeId,
    Notice, PortConfig, RestartCondition, ServiceId, Standalone, TaskId, TaskSpec, Timestamp, Version,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// A task. It is made once, placed once and never moves; a replacement is a new task in the same slot.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Task {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: TaskId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// Labels.
    pub labels: Labels,
    /// Its specification: its service's template when it was made.
    pub spec: TaskSpec,
    /// Its service.
    #[serde(rename = "ServiceID")]
    pub service_id: ServiceId,
    /// The number of the replica that it is, from 1; absent for global services.
    pub slot: Option<u64>,
    /// Its board, once placed.
    #[serde(rename = "NodeID")]
    pub node_id: Option<NodeId>,
    /// Generic resources given to it.
    pub assigned_generic_resources: Option<Vec<GenericResource>>,
    /// Its status, as its node reports it.
    pub status: TaskStatus,
    /// The state that managers want it to have.
    pub desired_state: TaskState,
    /// Its networks.
    pub networks_attachments: Option<Vec<NetworkAttachment>>,
    /// Of a job.
    pub job_iteration: Option<Version>,
    /// The properties of its service that its node needs.
    #[serde(rename = "BrambleOrigin")]
    pub origin: TaskOrigin,
}

impl Task {
    /// `service.slot.id`, or `service.node.id` for global services (Swarm's naming, and the container's name). A standalone container is
    /// called what its user called it.
    pub fn name(&self) -> String {
        if self.is_standalone() {
            return self.origin.service_name.clone();
        }
        let place = match (self.slot, &self.node_id) {
            (Some(slot), _) => slot.to_string(),
            (None, Some(node)) => node.to_string(),
            (None, None) => "0".to_owned(),
        };
        format!("{}.{place}.{}", self.origin.service_name, self.id)
    }

    /// The time at which it was made. `created_at` may be later: it says which task of a place is the newest.
    pub fn made_at(&self) -> Timestamp {
        self.origin.made_at.unwrap_or(self.meta.created_at)
    }

    /// True while it counts towards its service: wanted to run, or on its way there.
    pub fn is_wanted(&self) -> bool {
        self.desired_state <= TaskState::Running
            || (self.is_job() && self.desired_state == TaskState::Complete)
    }

    /// True of a service's task that is no job, and whose exit with 0 is final.
    pub fn may_finish(&self) -> bool {
        let condition = self
            .spec
            .restart_policy
            .as_ref()
            .and_then(|policy| policy.condition);
        condition.unwrap_or_default() != RestartCondition::Any && !self.is_job() && !self.is_standalone()
    }

    /// True if such a task has done its work, as the setup service of a compose file does.
    pub fn has_finished(&self) -> bool {
        self.status.state == TaskState::Complete && self.may_finish()
    }

    /// The tasks of one service that have finished, and have no successor.
    pub fn finished<'a>(tasks: impl Iterator<Item = &'a Self>) -> Vec<&'a Self> {
        let mut newest = BTreeMap::new();
        for task in tasks.filter(|task| task.desired_state != TaskState::Remove) {
            let board = task.node_id.as_ref().filter(|_| task.slot.is_none());
            let known: &mut &Self = newest.entry((task.slot, board)).or_insert(task);
            if task.meta.created_at > known.meta.created_at {
                *known = task;
            }
        }
        newest.into_values().filter(|task| task.has_finished()).collect()
    }

    /// Its addresses in overlay networks, as long as they are its own: until nothing of it runs any more.
    pub fn held(&self) -> &[NetworkAttachment] {
        if self.status.state.is_final() {
            return &[];
        }
        self.networks_attachments.as_deref().unwrap_or_default()
    }

    /// The networks that it was made to be in, as long as it has an address there. The routing mesh's, which nobody asks for by
    /// name, is none of them.
    pub fn joined(&self) -> impl Iterator<Item = &NetworkAttachmentConfig> {
        let configs = self.spec.networks.iter().flatten();
        configs.filter(|config| {
            let mut held = self.held().iter();
            held.any(|held| held.network.id.as_str() == config.target())
        })
    }

    /// True of a standalone container's.
    pub fn is_standalone(&self) -> bool {
        self.origin.standalone.is_some()
    }

    /// True if its container is in the network that each board has for itself, as its user sees it ([`Standalone::is_in_bridge`]). A
    /// service's is there if it is in no other one.
    pub fn is_in_bridge(&self) -> bool {
        let networks = self.spec.networks.as_deref().unwrap_or_default();
        if let Some(standalone) = &self.origin.standalone {
            return standalone.is_in_bridge(networks);
        }
        let mut attached = self.networks_attachments.iter().flatten();
        let is_alone = networks.is_empty() && attached.all(|place| place.network.is_ingress());
        is_alone || networks.iter().any(|network| network.target() == BRIDGE)
    }

    /// The hardware address that its user chose in `bridge`, if that is its first network. Only the request has it.
    pub fn mac_in_bridge(&self) -> Option<&str> {
        let first = self.spec.networks.iter().flatten().next();
        let request = self.origin.standalone.as_ref()?.request.as_ref()?;
        let endpoints = request.networking_config.endpoints_config.values().flatten();
        let mut asked =
            std::iter::once(&request.mac_address).chain(endpoints.map(|endpoint| &endpoint.mac_address));
        let chosen = asked.find(|mac| !mac.is_empty()).map(String::as_str);
        chosen.filter(|_| first.is_none_or(|first| first.target() == BRIDGE))
    }

    /// True of a standalone container in `bridge`: such containers reach each other on all boards.
    pub fn is_in_default_network(&self) -> bool {
        self.is_standalone() && self.is_in_bridge()
    }

    /// True of a standalone container that has left all its networks.
    pub fn is_disconnected(&self) -> bool {
        self.is_standalone() && self.spec.networks.as_ref().is_none_or(Vec::is_empty) && !self.is_in_bridge()
    }

    /// True if its container is on the network of its board itself (`--network host`).
    pub fn is_on_host(&self) -> bool {
        let mut networks = self.spec.networks.iter().flatten();
        networks.any(|network| network.target() == "host")
    }

    /// The task that owns this task's network namespace.
    pub fn sandbox(&self) -> &TaskId {
        self.origin.network_of.as_ref().unwrap_or(&self.id)
    }

    /// True if its service was a tunnel when the task was made.
    pub fn began_as_tunnel(&self) -> bool {
        let label = self.origin.service_labels.get(crate::route::TUNNEL_LABEL);
        label.is_some_and(|value| value == "true")
    }

    /// A standalone container's `HostConfig`: options that services have no field for.
    pub fn host_config(&self) -> Option<&HostConfig> {
        let request = self.origin.standalone.as_ref()?.request.as_ref()?;
        Some(&request.host_config)
    }

    /// True if its work ends by itself.
    pub fn is_job(&self) -> bool {
        self.job_iteration.is_some()
    }
}

/// The properties of its service that a task carries, so that its node needs nothing else.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TaskOrigin {
    /// The service's name.
    pub service_name: String,
    /// The service's labels.
    pub service_labels: Labels,
    /// The service's spec version that the task was made from.
    pub spec_version: Version,
    /// The service's ports (those of mode `host` are published by the task's board).
    pub ports: Vec<PortConfig>,
    /// The time at which it was made, if `created_at` is later: a clock that was ahead made a task before it in its place.
    pub made_at: Option<Timestamp>,
    /// Not to be started before this time (restart delay, back-off); the plan waits for it.
    pub not_before: Option<Timestamp>,
    /// The task that it takes the place of.
    pub replaces: Option<TaskId>,
    /// The number of tasks of its slot that failed in a row before it: back-off grows with it.
    pub failures: u32,
    /// Ends before it, if its restart policy allows more attempts than its slot keeps tasks.
    pub ends: Option<CountedEnds>,
    /// True if it is to take its forerunner's place on a better board: that one runs until this one is ready for it.
    pub moves: bool,
    /// Set if it is prepared while the task that it replaces still runs.
    pub handover: Option<Box<Handover>>,
    /// The task whose network namespace it runs in; chosen with its board.
    pub network_of: Option<TaskId>,
    /// Set while its app may sleep. The leader adds it to the node's assignment; the store never has it.
    pub sleep: Option<Box<crate::SleepPolicy>>,
    /// The time at which it began to run; noted when it ended, since its status then tells the end.
    pub ran_from: Option<Timestamp>,
    /// True once its app has been stopped. It is kept for its log, and its end says nothing about later tasks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_archived: bool,
    /// True if the service has credentials for its image's registry (they are never in a task).
    pub registry_auth: bool,
    /// Set of a standalone container's task.
    #[serde(rename = "Plain")]
    pub standalone: Option<Standalone>,
}

/// The running task that a new one replaces in a stop-first update, and the resources that pass between the two. The new task takes them
/// when it starts, not while it is prepared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Handover {
    /// The running task.
    pub predecessor: TaskId,
    /// Published ports of mode `host`; of a range the first.
    pub host_ports: Vec<u16>,
    /// Names of replicated volumes.
    pub volumes: Vec<String>,
}

/// Ends of tasks in a slot that count against their restart policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct CountedEnds {
    /// Their number.
    pub count: u64,
    /// The time of the first one.
    pub since: Timestamp,
}

/// The status of a task, as its node reports it.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TaskStatus {
    /// The time at which it came to this state.
    pub timestamp: Timestamp,
    /// Its state.
    pub state: TaskState,
    /// In words.
    pub message: String,
    /// The error, if there was one.
    pub err: Option<String>,
    /// The error's reason, if it has one.
    #[serde(rename = "BrambleReason")]
    pub reason: Option<Reason>,
    /// The progress of its image's download, while that takes long.
    #[serde(rename = "BrambleDownload")]
    pub download: Option<Download>,
    /// With the reason `waits-for-service`, the name of that service or job.
    #[serde(rename = "BrambleAwaited")]
    pub awaited: Option<String>,
    /// Its container.
    pub container_status: Option<ContainerStatus>,
    /// Ports published by its board.
    pub port_status: Option<PortStatus>,
}

impl TaskStatus {
    /// The error, with plain words for the usual reasons; none without an error.
    pub fn error_notice(&self) -> Option<Notice> {
        let error = self.err.as_deref().filter(|error| !error.is_empty())?;
        let code = self.container_status.as_ref().map(|status| status.exit_code);

        Some(match (self.reason, code) {
            (Some(Reason::NonZeroExit), Some(code)) => {
                Notice::term(error, &format!("the program exited with code {code}"))
            }
            (Some(Reason::OutOfMemory), _) => Notice::term(error, "the program ran out of memory"),
            (Some(Reason::Unhealthy), _) => Notice::term(error, "the health check fails"),
            (Some(Reason::NoSuitableNode), _) => Notice::term(error, "no board can run it"),
            _ => error.into(),
        })
    }
}

impl Default for TaskStatus {
    fn default() -> Self {
        Self {
            timestamp: Timestamp::UNIX_EPOCH,
            state: TaskState::New,
            message: String::new(),
            err: None,
            reason: None,
            download: None,
            awaited: None,
            container_status: None,
            port_status: None,
        }
    }
}

/// The progress of an image's download.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Download {
    /// The bytes of the image's layers that the board has.
    pub current: u64,
    /// The bytes of all layers that it pulls.
    pub total: u64,
}

impl std::fmt::Display for Download {
    /// `12 of 30 MB`
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let digits = usize::from(self.total < 10_000_000);
        let [current, total] = [self.current, self.total].map(|bytes| bytes as f64 / 1e6);
        write!(out, "{current:.digits$} of {total:.digits$} MB")
    }
}

/// A task's container.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ContainerStatus {
    /// Its id.
    #[serde(rename = "ContainerID")]
    pub container_id: Option<String>,
    /// Its first process.
    #[serde(rename = "PID")]
    pub pid: i64,
    /// Its exit code.
    pub exit_code: i64,
}

impl ContainerStatus {
    /// Stands for the process of a sleeping task, because managers of all releases send no connections to a task with 0. Users see 0.
    pub const SLEEPING_PID: i64 = 0x7fff_ffff;
}

/// Ports published by a task's board.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PortStatus {
    /// Those of mode `host`. None are absent, as in Docker's JSON.
    #[serde(skip_serializing_if = "is_none_or_empty")]
    pub ports: Option<Vec<PortConfig>>,
}

#[allow(clippy::ref_option)] // serde calls it so.
fn is_none_or_empty(ports: &Option<Vec<PortConfig>>) -> bool {
    ports.as_ref().is_none_or(Vec::is_empty)
}

/// The state of a task; Swarm's states in Swarm's order. The observed state only moves forward.
///
/// ```text
/// new → pending → assigned → accepted → preparing → ready → starting → running → complete
///                                │           │        │         │          └──→ shutdown, failed
///                                └───────────┴────────┴─────────┴─→ rejected (before starting), failed
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskState {
    /// Made.
    #[default]
    #[serde(alias = "")]
    New,
    /// Has all it needs but a board.
    Pending,
    /// Has a board.
    Assigned,
    /// The board knows of it.
    Accepted,
    /// Its image and networks are being made ready.
    Preparing,
    /// Could start at once.
    Ready,
    /// Is being started, or not yet healthy.
    Starting,
    /// Runs.
    Running,
    /// Ended well.
    Complete,
    /// Was stopped.
    Shutdown,
    /// Ended badly.
    Failed,
    /// Could not be made.
    Rejected,
    /// Only desired: to be stopped and forgotten.
    Remove,
    /// Its board has been gone for too long.
    Orphaned,
}

impl TaskState {
    /// All of them, in order.
    pub const ALL: [Self; 14] = [
        Self::New,
        Self::Pending,
        Self::Assigned,
        Self::Accepted,
        Self::Preparing,
        Self::Ready,
        Self::Starting,
        Self::Running,
        Self::Complete,
        Self::Shutdown,
        Self::Failed,
        Self::Rejected,
        Self::Remove,
        Self::Orphaned,
    ];

    /// True once nothing of the task runs any more.
    pub fn is_final(self) -> bool {
        self > Self::Running
    }

    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Pending => "pending",
            Self::Assigned => "assigned",
            Self::Accepted => "accepted",
            Self::Preparing => "preparing",
            Self::Ready => "ready",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Complete => "complete",
            Self::Shutdown => "shutdown",
            Self::Failed => "failed",
            Self::Rejected => "rejected",
            Self::Remove => "remove",
            Self::Orphaned => "orphaned",
        }
    }

    /// The state that users write so, in capitals or not.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|state| state.as_str().eq_ignore_ascii_case(text))
    }
}

impl std::fmt::Display for TaskState {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.pad(self.as_str())
    }
}
