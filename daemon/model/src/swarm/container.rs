//! The specification of a container: the `ContainerSpec` of a service.

use crate::{Labels, Mount};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The specification of a container. Durations are nanoseconds, sizes bytes.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ContainerSpec {
    /// The image's reference.
    pub image: Option<String>,
    /// Labels of the container.
    pub labels: Option<Labels>,
    /// Takes the place of the image's entry point.
    pub command: Option<Vec<String>>,
    /// Takes the place of the image's arguments.
    pub args: Option<Vec<String>>,
    /// Host name; may hold templates.
    pub hostname: Option<String>,
    /// `NAME=value`, or `NAME` alone to unset what the image sets.
    pub env: Option<Vec<String>>,
    /// Working directory.
    pub dir: Option<String>,
    /// `user[:group]`, names or numbers.
    pub user: Option<String>,
    /// Supplementary groups.
    pub groups: Option<Vec<String>>,
    /// Credentials, SELinux, seccomp, AppArmor.
    pub privileges: Option<Privileges>,
    /// Signal that asks the container to end.
    pub stop_signal: Option<String>,
    /// True if it has a terminal.
    #[serde(rename = "TTY")]
    pub tty: Option<bool>,
    /// True if its standard input stays open.
    pub open_stdin: Option<bool>,
    /// True if its root file system is read-only.
    pub read_only: Option<bool>,
    /// Its mounts.
    pub mounts: Option<Vec<Mount>>,
    /// The time that it may take to end before it is killed.
    pub stop_grace_period: Option<i64>,
    /// Its health check.
    pub healthcheck: Option<HealthConfig>,
    /// Lines for `/etc/hosts`: `address name…`.
    pub hosts: Option<Vec<String>>,
    /// Name resolution.
    #[serde(rename = "DNSConfig")]
    pub dns_config: Option<DnsConfig>,
    /// Secrets that it may read.
    pub secrets: Option<Vec<SecretReference>>,
    /// Configs that it may read.
    pub configs: Option<Vec<ConfigReference>>,
    /// Only of Windows; `default` here.
    pub isolation: Option<String>,
    /// True if a small init process runs in front.
    pub init: Option<bool>,
    /// Kernel settings of its namespaces.
    pub sysctls: Option<Labels>,
    /// Capabilities beyond the default.
    pub capability_add: Option<Vec<String>>,
    /// Capabilities of the default to do without.
    pub capability_drop: Option<Vec<String>>,
    /// Limits per process.
    pub ulimits: Option<Vec<Ulimit>>,
    /// The readiness with which the kernel kills it when memory runs out.
    pub oom_score_adj: Option<i64>,
}

impl ContainerSpec {
    /// Its mounts of images.
    pub fn image_mounts(&self) -> impl Iterator<Item = &Mount> {
        let mounts = self.mounts.iter().flatten();
        mounts.filter(|mount| mount.kind.as_deref() == Some("image"))
    }

    /// The names of the images that it runs and mounts.
    pub fn images(&self) -> impl Iterator<Item = &str> {
        let mounted = self.image_mounts().filter_map(|mount| mount.source.as_deref());
        self.image.as_deref().into_iter().chain(mounted)
    }
}

/// Credentials, SELinux, seccomp, AppArmor.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Privileges {
    /// Only of Windows.
    pub credential_spec: Option<CredentialSpec>,
    /// SELinux.
    #[serde(rename = "SELinuxContext")]
    pub selinux_context: Option<SeLinuxContext>,
    /// Seccomp.
    pub seccomp: Option<SeccompOptions>,
    /// AppArmor.
    pub app_armor: Option<AppArmorOptions>,
    /// True if it may never gain privileges.
    pub no_new_privileges: Option<bool>,
}

/// Only of Windows.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct CredentialSpec {
    /// Id of a config.
    pub config: Option<String>,
    /// A file.
    pub file: Option<String>,
    /// A registry key.
    pub registry: Option<String>,
}

/// SELinux labels.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SeLinuxContext {
    /// No labels at all.
    pub disable: Option<bool>,
    /// User.
    pub user: Option<String>,
    /// Role.
    pub role: Option<String>,
    /// Type.
    #[serde(rename = "Type")]
    pub kind: Option<String>,
    /// Level.
    pub level: Option<String>,
}

/// Seccomp.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SeccompOptions {
    /// `default`, `unconfined` or `custom`.
    pub mode: Option<String>,
    /// A custom profile, JSON in base 64.
    pub profile: Option<String>,
}

/// AppArmor.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct AppArmorOptions {
    /// `default` or `disabled`.
    pub mode: Option<String>,
}

/// The health check of a container. Durations are nanoseconds.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HealthConfig {
    /// `["NONE"]`, `["CMD", …]` or `["CMD-SHELL", line]`; empty: the image's.
    pub test: Option<Vec<String>>,
    /// Between two checks.
    pub interval: Option<i64>,
    /// For one check.
    pub timeout: Option<i64>,
    /// Time to start up in which failures don't count.
    pub start_period: Option<i64>,
    /// Between two checks in that time.
    pub start_interval: Option<i64>,
    /// Failures in a row that make it unhealthy.
    pub retries: Option<i64>,
}

/// Name resolution.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DnsConfig {
    /// Servers.
    pub nameservers: Option<Vec<String>>,
    /// Search domains.
    pub search: Option<Vec<String>>,
    /// Options of `resolv.conf`.
    pub options: Option<Vec<String>>,
}

/// A secret that a container may read.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SecretReference {
    /// The file that it appears as.
    pub file: Option<FileTarget>,
    /// Its id.
    #[serde(rename = "SecretID")]
    pub secret_id: crate::SecretId,
    /// Its name when the reference was made.
    pub secret_name: String,
}

/// A config that a container may read.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ConfigReference {
    /// The file that it appears as.
    pub file: Option<FileTarget>,
    /// Set instead of a file if only the runtime needs it.
    pub runtime: Option<BTreeMap<String, String>>,
    /// Its id.
    #[serde(rename = "ConfigID")]
    pub config_id: crate::ConfigId,
    /// Its name when the reference was made.
    pub config_name: String,
}

/// The file that a secret or config appears as.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct FileTarget {
    /// Its path; of secrets below `/run/secrets`.
    pub name: String,
    /// Owner.
    #[serde(rename = "UID")]
    pub uid: String,
    /// Group.
    #[serde(rename = "GID")]
    pub gid: String,
    /// Permissions.
    pub mode: u32,
}

/// A limit per process.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Ulimit {
    /// Such as `nofile`.
    pub name: String,
    /// The limit that it may raise itself to.
    pub hard: i64,
    /// The limit that it has.
    pub soft: i64,
}

/// The most that a task may use.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Limits {
    /// Processor time, in billionths of a core.
    #[serde(rename = "NanoCPUs")]
    pub nano_cpus: Option<i64>,
    /// Memory, in bytes.
    pub memory_bytes: Option<i64>,
    /// Processes.
    pub pids: Option<i64>,
}

/// The resources that tasks may use, and those that are reserved for them.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ResourceRequirements {
    /// The most that it may use.
    pub limits: Option<Limits>,
    /// The resources that are reserved for it.
    pub reservations: Option<crate::Resources>,
    /// Swap, in bytes (API 1.52).
    pub swap_bytes: Option<i64>,
    /// Readiness to swap, 0 to 100 (API 1.52).
    pub memory_swappiness: Option<i64>,
}
