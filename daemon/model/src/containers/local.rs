//! The containers and images of a board, as its runtime knows them. Not stored, not sent: the API renders them.

use crate::{CreateRequest, Labels, Task, Timestamp};
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;
use std::path::PathBuf;

/// The state of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LocalState {
    /// Made, never started.
    #[default]
    Created,
    /// Its first process lives.
    Running,
    /// All its processes are frozen.
    Paused,
    /// Its first process has ended, and its restart policy starts it again in a while. Only standalone containers.
    Restarting,
    /// Its first process has ended.
    Exited,
    /// Its board does not answer. Only standalone containers, which managers know.
    Dead,
}

impl LocalState {
    /// Reads Docker's word for it.
    pub fn parse(word: &str) -> Option<Self> {
        let all = [
            Self::Created,
            Self::Running,
            Self::Paused,
            Self::Restarting,
            Self::Exited,
            Self::Dead,
        ];
        all.into_iter().find(|state| state.as_str() == word)
    }

    /// Docker's word for it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Restarting => "restarting",
            Self::Exited => "exited",
            Self::Dead => "dead",
        }
    }
}

/// A container on this board: always a task's, if only a standalone container's.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LocalContainer {
    /// 64 hexadecimal digits.
    pub id: String,
    /// Its task, as it was when the container was made.
    pub task: Task,
    /// Its creation time.
    pub created: Timestamp,
    /// Digest of its image's config: the image's id.
    pub image_id: String,
    /// Its image's settings for containers, in the form of a request that makes one.
    pub image_config: Box<CreateRequest>,
    /// Its state.
    pub state: LocalState,
    /// Its app sleeps: the container counts as running or paused, but has no process.
    pub is_asleep: bool,
    /// Process id of its first process; 0 if it does not run.
    pub pid: u32,
    /// The code that it ended with; 128 + signal for one that was killed.
    pub exit_code: i64,
    /// The reason why its last start failed; empty if it did not.
    pub error: String,
    /// The kernel killed a process of it for want of memory.
    pub oom_killed: bool,
    /// The reason why the limits of its last change could not be applied.
    pub refused_limits: Option<String>,
    /// The number of times that its restart policy has started it again; only of standalone containers.
    pub restarts: u64,
    /// The time of its last start, if it was started.
    pub started: Option<Timestamp>,
    /// The time of its end, if it has ended.
    pub finished: Option<Timestamp>,
    /// The outcome of its health check, if it has one.
    pub health: Option<LocalHealth>,
    /// Its command, with all arguments.
    pub args: Vec<String>,
    /// Its environment, `NAME=value`.
    pub env: Vec<String>,
    /// The working directory of its process.
    pub dir: String,
    /// The name that it has inside.
    pub hostname: String,
    /// True if it has a terminal.
    pub terminal: bool,
    /// Its mounts, beyond those that every container has.
    pub mounts: Vec<LocalMount>,
    /// Ports of the board that lead to it.
    pub ports: Vec<LocalPort>,
    /// Its place on the board's bridge, while it has one.
    pub network: Option<LocalNetwork>,
    /// Folders of the board that hold what it sees as its root.
    pub layers: LocalLayers,
    /// Folders of the board: what lasts of it, and what goes with a reboot.
    pub folders: (PathBuf, PathBuf),
    /// Commands that are run in it now.
    pub execs: Vec<String>,
}

/// The outcome of a container's health check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalHealth {
    /// `starting`, `healthy` or `unhealthy`.
    pub status: &'static str,
    /// Bad checks since the last good one.
    pub failing: u32,
    /// The last checks, oldest first.
    pub log: Vec<LocalProbe>,
}

/// One health check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalProbe {
    /// The time at which it began.
    pub start: Timestamp,
    /// The time at which it ended.
    pub end: Timestamp,
    /// Its exit code; -1 if it took too long.
    pub code: i64,
    /// Its output.
    pub output: String,
}

/// Something mounted in a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct LocalMount {
    /// `bind`, `volume`, `image` or `tmpfs`.
    pub kind: String,
    /// The name of a volume or an image.
    pub name: String,
    /// The path on the board, or an image's id.
    pub source: String,
    /// The path in the container.
    pub target: String,
    /// True if it can be written to.
    pub writable: bool,
    /// The propagation of mounts below it.
    pub propagation: String,
}

/// A port of the board that leads to a container's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalPort {
    /// `tcp`, `udp` or `sctp`.
    pub protocol: &'static str,
    /// In the container.
    pub target: u16,
    /// On the board; none if it is only exposed.
    pub published: Option<u16>,
    /// The one address of boards that it is published at; none for all of them.
    pub host_ip: Option<Ipv4Addr>,
}

/// A container's place on the board's bridge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalNetwork {
    /// Its network namespace.
    pub namespace: PathBuf,
    /// Its address.
    pub address: Ipv4Addr,
    /// Length of the prefix, in bits.
    pub prefix: u8,
    /// The bridge's address.
    pub gateway: Ipv4Addr,
}

/// Folders that make up a root file system.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalLayers {
    /// The image's layers, topmost first.
    pub lower: Vec<String>,
    /// The folder of the container's changes.
    pub upper: String,
    /// The kernel's own.
    pub work: String,
}

/// Options of unpacking an archive into a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LocalUnpack {
    /// A folder is never replaced by something else, nor the other way round.
    pub keep_kinds: bool,
    /// All of it becomes the container's user's.
    pub to_user: bool,
}

/// The labels of a task's container: Swarm's, and those that the service gives it. A standalone container has its user's only.
pub fn container_labels(task: &Task) -> Labels {
    let spec = task.spec.container_spec.as_ref();
    let mut labels = spec.and_then(|spec| spec.labels.clone()).unwrap_or_default();
    if task.is_standalone() {
        return labels;
    }
    let node = task.node_id.as_ref().map(ToString::to_string).unwrap_or_default();
    for (name, value) in [
        ("node.id", node),
        ("service.id", task.service_id.to_string()),
        ("service.name", task.origin.service_name.clone()),
        ("task", String::new()),
        ("task.id", task.id.to_string()),
        ("task.name", task.name()),
    ] {
        labels.insert(format!("com.docker.swarm.{name}"), value);
    }
    labels
}

/// The resources that a container has used up to a moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalSample {
    /// The moment.
    pub at: Timestamp,
    /// Processor time in nanoseconds: all, in the kernel, in programs.
    pub cpu: (u64, u64, u64),
    /// Processor time on each processor, where the kernel tells it.
    pub per_cpu: Vec<u64>,
    /// Periods, periods held back, nanoseconds held back.
    pub throttled: (u64, u64, u64),
    /// Processor time of the whole board, idle time included, in nanoseconds.
    pub board_cpu: u64,
    /// Processors of the board.
    pub processors: u64,
    /// Memory in bytes: in use, the most so far where the kernel tells it, the limit.
    pub memory: (u64, Option<u64>, u64),
    /// The kernel's figures of its memory.
    pub memory_stats: std::collections::BTreeMap<String, u64>,
    /// Processes and threads, and the most that there may be.
    pub pids: (u64, Option<u64>),
    /// Its interfaces: name, and bytes, packets, errors and drops received and sent.
    pub networks: Vec<(String, [u64; 8])>,
    /// Bytes moved: major and minor number of the device, `read` or `write`, how many.
    pub blocks: Vec<(u64, u64, String, u64)>,
}

/// The processes in a container, as `ps` lists them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalProcesses {
    /// Names of columns.
    pub titles: Vec<String>,
    /// A line a process.
    pub rows: Vec<Vec<String>>,
}

/// A file or folder at a path of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalPath {
    /// Its name.
    pub name: String,
    /// In bytes.
    pub size: u64,
    /// As Go's `os.FileMode` writes it.
    pub mode: u32,
    /// The time of its last change.
    pub modified: Timestamp,
    /// The target, if it is a link.
    pub link: String,
}

/// Something that a container changed of its root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalChange {
    /// Its path.
    pub path: String,
    /// 0: changed, 1: added, 2: removed.
    pub kind: u8,
}

/// The end of waiting for a container: `condition` of the Engine API's `wait`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitCondition {
    /// It does not run (any more).
    NotRunning,
    /// It ends the next time.
    NextExit,
    /// It is removed.
    Removed,
}
