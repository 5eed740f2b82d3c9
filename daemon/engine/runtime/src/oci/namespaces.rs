//! The namespaces of a container: its own, the board's, or another container's.

use super::Parts;
use oci_spec::runtime::{LinuxNamespace, LinuxNamespaceType as Kind};
use spec::NamespaceMode;
use std::path::PathBuf;

/// The processes whose namespaces a container shares.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinedNamespaces {
    /// `--pid container:…`
    pub pid: Option<u32>,
    /// `--ipc container:…`
    pub ipc: Option<u32>,
    /// The path of `/dev/shm` on the board, if it is shared: its own, or the other one's.
    pub shm: Option<PathBuf>,
}

/// The network of a container that is not on the usual one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Joined {
    /// Nothing else: it has a network of its own, or the board's.
    #[default]
    Usual,
    /// A namespace with nothing but a loopback address.
    Nothing,
    /// The namespace of another container.
    Other(Other),
}

/// A container whose network another one shares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Other {
    /// Its network namespace.
    pub namespace: PathBuf,
    /// The host name of both, inside.
    pub hostname: String,
    /// The folder of its `hosts` and `resolv.conf`.
    pub folder: PathBuf,
}

/// True if the board's host name is the container's own.
pub(super) fn uts_of_host(parts: &Parts<'_>) -> bool {
    parts.options.uts == NamespaceMode::Host
}

/// All namespaces that are not the board's.
pub(super) fn namespaces(parts: &Parts<'_>) -> Vec<LinuxNamespace> {
    let mut all = Vec::new();
    let joined = |pid: u32, name: &str| Some(format!("/proc/{pid}/ns/{name}").into());
    match parts.namespaces.pid {
        Some(pid) => all.push(namespace(Kind::Pid, joined(pid, "pid"))),
        None if parts.options.pid != NamespaceMode::Host => all.push(namespace(Kind::Pid, None)),
        None => {}
    }
    match parts.namespaces.ipc {
        Some(pid) => all.push(namespace(Kind::Ipc, joined(pid, "ipc"))),
        None if parts.options.ipc != NamespaceMode::Host => all.push(namespace(Kind::Ipc, None)),
        None => {}
    }
    if !uts_of_host(parts) {
        all.push(namespace(Kind::Uts, None));
    }
    let own_groups = match parts.options.cgroupns {
        NamespaceMode::Host => false,
        NamespaceMode::Private => true,
        // Docker's default is private with cgroup v2. With v1 the container's own groups are mounted anyway.
        _ => parts.sysinfo.cgroup_v2 && (parts.task.host_config().is_some() || !parts.options.privileged),
    };
    if own_groups {
        all.push(namespace(Kind::Cgroup, None));
    }
    all.push(namespace(Kind::Mount, None));
    if let Some(attached) = parts.network {
        all.push(namespace(Kind::Network, Some(attached.namespace.clone())));
    }
    match parts.joined {
        Joined::Usual => {}
        Joined::Nothing => all.push(namespace(Kind::Network, None)),
        Joined::Other(other) => all.push(namespace(Kind::Network, Some(other.namespace.clone()))),
    }
    all
}

/// A namespace of the container's own, or the one at a path.
fn namespace(kind: Kind, path: Option<PathBuf>) -> LinuxNamespace {
    let mut namespace = LinuxNamespace::default();
    namespace.set_typ(kind).set_path(path);
    namespace
}
