//! What a container shares with its board and with other containers.
//!
//! Services set these options by `bramble.` labels. `docker run` stores the same labels, which the scheduler and the checks of roles read,
//! and its request, for the options that have no label. [`HostOptions::of`] merges the two.

use crate::{Device, LabelOptions};
use model::{CONTAINER_MODE, Task};

/// A container's access to its board. Changing one of these options replaces a service's tasks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostOptions {
    /// `bramble.devices`, `--device`.
    pub devices: Vec<Device>,
    /// `bramble.privileged`, `--privileged`: all capabilities, all devices, no confinement.
    pub privileged: bool,
    /// `bramble.shm_size`, `--shm-size`: the size of `/dev/shm`, in bytes.
    pub shm_size: Option<u64>,
    /// `bramble.pid`, `--pid`.
    pub pid: NamespaceMode,
    /// `bramble.ipc`, `--ipc`.
    pub ipc: NamespaceMode,
    /// `--uts`.
    pub uts: NamespaceMode,
    /// `--cgroupns`.
    pub cgroupns: NamespaceMode,
}

/// Whose namespace a container uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NamespaceMode {
    /// Not specified.
    #[default]
    Default,
    /// Its own.
    Private,
    /// Its own, which other containers may join.
    Shareable,
    /// Its own, without `/dev/shm` (`--ipc none`).
    Disabled,
    /// The board's.
    Host,
    /// That of the container with this ID.
    Container(String),
}

impl NamespaceMode {
    fn parse(mode: &str) -> Self {
        match (mode, mode.strip_prefix(CONTAINER_MODE)) {
            (_, Some(id)) => Self::Container(id.to_owned()),
            ("private", _) => Self::Private,
            ("shareable", _) => Self::Shareable,
            ("none", _) => Self::Disabled,
            ("host", _) => Self::Host,
            _ => Self::Default,
        }
    }
}

impl HostOptions {
    /// The options of a task's container.
    pub fn of(task: &Task) -> Self {
        let labels = LabelOptions::checked(&task.origin.service_labels).host;
        let Some(request) = task.host_config() else {
            return labels;
        };
        let merge = |label, mode: &str| match NamespaceMode::parse(mode) {
            // Only the label grants the board's namespace: roles are checked against the labels.
            NamespaceMode::Host | NamespaceMode::Default => label,
            mode => mode,
        };
        Self {
            pid: merge(labels.pid, &request.pid_mode),
            ipc: merge(labels.ipc, &request.ipc_mode),
            uts: NamespaceMode::parse(&request.uts_mode),
            cgroupns: NamespaceMode::parse(&request.cgroupns_mode),
            ..labels
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn labels_and_the_stored_request_are_merged() {
        let options = |labels: serde_json::Value| {
            let host = json!({ "PidMode": "host", "IpcMode": "container:abc", "UTSMode": "host" });
            let origin = json!({ "ServiceLabels": labels, "Plain": { "Request": { "HostConfig": host } } });
            HostOptions::of(&serde_json::from_value(json!({ "BrambleOrigin": origin })).unwrap())
        };
        let expected = HostOptions {
            shm_size: Some(1024),
            pid: NamespaceMode::Host,
            ipc: NamespaceMode::Container("abc".to_owned()),
            uts: NamespaceMode::Host,
            ..HostOptions::default()
        };
        assert_eq!(
            options(json!({ "bramble.pid": "host", "bramble.shm_size": "1024" })),
            expected
        );
        assert_eq!(options(json!({})).pid, NamespaceMode::Default);
    }
}
