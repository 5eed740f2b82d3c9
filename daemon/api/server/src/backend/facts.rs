//! This board and its part in the cluster, for `/info` and `/_ping`.

use model::{Cluster, NodeDescription, Timestamp};

/// This board and its part in the cluster.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The board's own id.
    pub id: String,
    /// Its description as a node.
    pub description: NodeDescription,
    /// The kernel's release.
    pub kernel: String,
    /// The operating system's name.
    pub operating_system: String,
    /// The folder of its state.
    pub root: String,
    /// `1` or `2`.
    pub cgroup_version: String,
    /// Limits of containers that its kernel can set.
    pub limits: KernelLimits,
    /// Containers here: running, stopped.
    pub containers: (usize, usize),
    /// containerd's version and commit, and runc's version; empty if they did not say.
    pub containerd: (String, String),
    /// See `containerd`.
    pub runc: String,
    /// crun's version; empty unless containers are started with crun.
    pub crun: String,
    /// The operating system's version.
    pub os_version: String,
    /// Registries that may have any certificate, or no TLS.
    pub insecure_registries: Vec<String>,
    /// The registry that is asked first, as a URL.
    pub registry_mirror: Option<String>,
    /// Docker's fields about the HTTP proxy, without credentials.
    pub proxy: Vec<(&'static str, String)>,
    /// The part of the data partition, in percent, from which on unused images go by themselves; 0: they don't.
    pub image_cleanup: u8,
    /// This board's time.
    pub now: Timestamp,
    /// `inactive`, `pending`, `active`, `locked` or `error`.
    pub state: String,
    /// True of a manager.
    pub manager: bool,
    /// True where this board answers for the cluster: on managers, and on workers that they trust.
    pub control: bool,
    /// Its node id, of a member, and of a board that is in no swarm and has containers.
    pub node_id: String,
    /// The address by which others reach it.
    pub address: String,
    /// The reason why it is not in the state that it is to be in.
    pub error: String,
    /// Managers, as (node id, address).
    pub managers: Vec<(String, String)>,
    /// Numbers of nodes and managers, where `control` is true.
    pub counts: (usize, usize),
    /// The cluster, where `control` is true; without tokens.
    pub cluster: Option<Cluster>,
}

/// Limits of containers that a kernel can set: it may be built or started without some.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KernelLimits {
    /// Of memory.
    pub memory: bool,
    /// Of swap.
    pub swap: bool,
    /// Of processor time, by shares.
    pub cpu_shares: bool,
    /// Of the processors that are used.
    pub cpuset: bool,
}
