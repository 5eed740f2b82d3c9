//! Services defined by the role `deploy`, and the volumes that their tasks are denied.
//!
//! The leader refuses such a service if it names a reserved volume (`plan/src/review/access.rs`). A task's board has the last word
//! (`runtime/src/container/reserved_volumes.rs`): names may be templates, and volumes may be created later.

use crate::{LabelOptions, NamespaceMode, has_local_options};
use model::{BUILDKIT, Labels, TaskSpec};

/// The label of such a service; only the leader sets and removes it. It is a label, and not one of `bramble.`, because managers and boards
/// of earlier releases drop unknown fields and refuse unknown options.
pub const CONFINED: &str = "io.bramble.confined";

/// The value of [`CONFINED`] for a tunnel that the role `deploy` has set up, and may therefore remove.
pub const OWN_TUNNEL: &str = "own-tunnel";

/// Capabilities with which a container can leave its confinement.
const ROOT_CAPABILITIES: [&str; 6] = [
    "ALL",
    "BPF",
    "DAC_READ_SEARCH",
    "SYS_ADMIN",
    "SYS_MODULE",
    "SYS_RAWIO",
];

/// True of the labels of a service whose tasks get no reserved volume.
pub fn is_confined(labels: &Labels) -> bool {
    labels.contains_key(CONFINED)
}

/// True of the labels of a tunnel that the role `deploy` has set up.
pub fn is_own_tunnel(labels: &Labels) -> bool {
    labels.get(CONFINED).is_some_and(|value| value == OWN_TUNNEL)
}

/// A capability as the kernel's headers name it, without `CAP_`.
pub fn capability_name(written: &str) -> String {
    written.to_ascii_uppercase().trim_start_matches("CAP_").to_owned()
}

/// True if a container effectively has root on its board. An ordinary bind mount or device doesn't count: a container that copies a
/// volume to a folder must not lock the volume's service out.
pub fn is_privileged(spec: &TaskSpec, labels: &Labels) -> bool {
    let options = LabelOptions::checked(labels).host;
    let container = spec.container_spec.iter();
    let mut capabilities = container
        .clone()
        .flat_map(|container| container.capability_add.iter().flatten());
    let mounts = container.flat_map(|container| container.mounts.iter().flatten());
    let binds = mounts.filter(|mount| mount.kind.as_deref() == Some("bind"));
    let mut sources = binds.filter_map(|mount| mount.source.as_deref());
    let has_engine = |source: &str| {
        source.ends_with("/docker.sock") || matches!(source.trim_end_matches('/'), "" | "/run" | "/var/run")
    };
    options.privileged
        || options.pid == NamespaceMode::Host
        || capabilities.any(|name| ROOT_CAPABILITIES.contains(&capability_name(name).as_str()))
        || sources.any(has_engine)
}

/// The reason why a volume is for administrators only.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReservedVolume {
    /// It is a folder or disk of the board, or is on a server.
    Device,
    /// It is BuildKit's cache, which goes into administrators' images.
    BuildCache,
    /// The privileged service or container of this name uses it.
    Privileged(String),
}

impl ReservedVolume {
    /// Classifies a volume by its name, its options and its privileged user; `None` if the role `deploy` may mount it.
    pub fn of(name: &str, options: Option<&Labels>, privileged_user: Option<&str>) -> Option<Self> {
        if options.is_some_and(has_local_options) {
            return Some(Self::Device);
        }
        // Reserved even before the first build, which would otherwise use whatever a service left there.
        if name.starts_with(BUILDKIT) {
            return Some(Self::BuildCache);
        }
        privileged_user.map(|user| Self::Privileged(user.to_owned()))
    }

    /// The refusal for the user.
    pub fn refusal(&self, name: &str) -> String {
        let reason = match self {
            Self::Device => "has the options type, o or device".to_owned(),
            Self::BuildCache => "is the cache of builds".to_owned(),
            Self::Privileged(user) => format!("is used by {user}, which has root access to its board"),
        };
        format!(
            "access denied: volume {name} {reason}. A service that mounts it needs the role admin: use another volume, or have \
             an administrator create or change the service"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_containers_with_root_access_count_as_privileged() {
        let bind = |source: &str| json!({ "Mounts": [{ "Type": "bind", "Source": source, "Target": "/x" }] });
        for (labels, container, expected) in [
            (json!({ "bramble.privileged": "true" }), json!({}), true),
            (json!({ "bramble.pid": "host" }), json!({}), true),
            (json!({}), json!({ "CapabilityAdd": ["cap_sys_admin"] }), true),
            (json!({}), bind("/var/run/docker.sock"), true),
            (json!({}), bind("/"), true),
            (json!({}), bind("/mnt/backups"), false),
            (json!({}), json!({ "CapabilityAdd": ["NET_ADMIN"] }), false),
            (json!({ "bramble.devices": "/dev/ttyUSB0" }), json!({}), false),
        ] {
            let spec = serde_json::from_value(json!({ "ContainerSpec": container })).unwrap();
            let labels = serde_json::from_value(labels).unwrap();
            assert_eq!(is_privileged(&spec, &labels), expected, "{labels:?} {container}");
        }
    }
}
