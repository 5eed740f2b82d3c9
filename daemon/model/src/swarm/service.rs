//! Services: what the user wants to run.

use crate::{
    ContainerSpec, Driver, Endpoint, EndpointMode, EndpointSpec, Labels, Meta, NetworkAttachmentConfig,
    Platform, ResourceRequirements, ServiceId, Standalone, Timestamp, UpdateConfig, UpdateStatus, Version,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A service.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Service {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: ServiceId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The user's specification.
    pub spec: ServiceSpec,
    /// The specification before this one, for `rollback`.
    pub previous_spec: Option<ServiceSpec>,
    /// Addresses and ports.
    pub endpoint: Endpoint,
    /// The status of the last update.
    pub update_status: Option<UpdateStatus>,
    /// Only with `?status=true`: filled in for the API, never stored.
    pub service_status: Option<ServiceStatus>,
    /// Of a job.
    pub job_status: Option<JobStatus>,
    /// The store's index when the spec last changed in a way that concerns tasks; tasks carry the one they
    /// were made from (Swarm: `spec_version`).
    #[serde(rename = "BrambleSpecVersion")]
    pub spec_version: Option<Version>,
    /// The version since which its spec is as it is; written by `state` when a transaction is applied. Absent of services whose spec
    /// was last changed under an older release.
    #[serde(rename = "BrambleSpecSince")]
    pub spec_since: Option<Version>,
    /// Credentials for the registry of its image: `X-Registry-Auth` as the user sent it. In no API answer
    /// (see [`Service::public`]) and in no task.
    #[serde(rename = "BrambleRegistryAuth")]
    pub registry_auth: Option<crate::Hidden<String>>,
    /// The same for the image of the previous spec, if that is of another registry.
    #[serde(rename = "BramblePreviousRegistryAuth")]
    pub previous_registry_auth: Option<crate::Hidden<String>>,
    /// The state of the updates that the label `bramble.update` asks for; absent until the tag has had a newer image.
    #[serde(rename = "BrambleUpdates")]
    pub updates: Option<Box<crate::AppUpdates>>,
    /// The bytes of memory that one task usually needs while it is awake; absent for new and tiny programs. An earlier release drops the field, and
    /// the cluster learns it again.
    #[serde(rename = "BrambleUsualMemory")]
    pub usual_memory: Option<u64>,
    /// Set of a standalone container, which the store keeps as a service. No API answer about services shows those.
    #[serde(rename = "BramblePlain")]
    pub standalone: Option<Standalone>,
}

impl Service {
    /// The name of its app: that of its stack or Compose project, or else its own.
    pub fn app(&self) -> &str {
        let project = || {
            let labels = self.spec.task_template.container_spec.as_ref()?.labels.as_ref()?;
            labels.get(PROJECT_LABEL).map(String::as_str)
        };
        match self.standalone {
            Some(_) => project(),
            None => self.spec.stack(),
        }
        .unwrap_or(&self.spec.name)
    }

    /// True if nothing but the usual size has changed since an earlier version. Users don't see that as an update.
    pub fn is_only_resized(&self, old: &Self) -> bool {
        self.usual_memory != old.usual_memory
            && *old
                == Self {
                    usual_memory: old.usual_memory,
                    spec_since: old.spec_since,
                    meta: old.meta.clone(),
                    ..self.clone()
                }
    }

    /// Keeps each login with its registry. Call it before `next` becomes the spec, and the spec the previous one.
    pub fn switch_registry_auth(&mut self, next: &ServiceSpec) {
        let earlier = self.previous_registry_auth.take();
        if next.registry() != self.spec.registry() {
            let previous = self.previous_spec.as_ref();
            let fits = previous.is_some_and(|previous| previous.registry() == next.registry());
            self.previous_registry_auth =
                std::mem::replace(&mut self.registry_auth, earlier.filter(|_| fits));
        }
    }

    /// True if its spec is still what it was at `version`: a user's change does not conflict with the progress of an update.
    pub fn has_spec_of(&self, version: Version) -> bool {
        self.meta.has_spec_of(version, self.spec_since)
    }
}

/// The user's specification.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceSpec {
    /// Its name, unique among services.
    pub name: String,
    /// Labels of the service.
    pub labels: Labels,
    /// The specification of each task.
    pub task_template: TaskSpec,
    /// The mode, with the number of tasks.
    pub mode: ServiceMode,
    /// The rules of an update.
    pub update_config: Option<UpdateConfig>,
    /// The rules of a rollback.
    pub rollback_config: Option<UpdateConfig>,
    /// Networks of old clients (before API 1.25); newer ones write them in the task template.
    pub networks: Option<Vec<NetworkAttachmentConfig>>,
    /// Its ports, and the way in which its name is resolved.
    pub endpoint_spec: Option<EndpointSpec>,
}

/// The specification of each task.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TaskSpec {
    /// Its container.
    pub container_spec: Option<ContainerSpec>,
    /// A plugin in place of a container.
    pub plugin_spec: Option<PluginSpec>,
    /// A standalone container's attachment in place of a container.
    pub network_attachment_spec: Option<NetworkAttachmentSpec>,
    /// Its resources.
    pub resources: Option<ResourceRequirements>,
    /// Its restart policy.
    pub restart_policy: Option<RestartPolicy>,
    /// Its placement.
    pub placement: Option<Placement>,
    /// Networks that it is in.
    pub networks: Option<Vec<NetworkAttachmentConfig>>,
    /// The driver that takes its logs.
    pub log_driver: Option<Driver>,
    /// Counted up to replace tasks though nothing else changed.
    pub force_update: u64,
    /// `container`.
    pub runtime: Option<String>,
}

/// A plugin in place of a container; refused by the manager's validation.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PluginSpec {
    /// Its name.
    pub name: Option<String>,
    /// The source.
    pub remote: Option<String>,
}

/// A standalone container's attachment.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NetworkAttachmentSpec {
    /// The container.
    #[serde(rename = "ContainerID")]
    pub container_id: Option<String>,
}

/// The mode of a service: exactly one of the fields is set.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceMode {
    /// A number of tasks.
    pub replicated: Option<Replicated>,
    /// One on each board.
    pub global: Option<Empty>,
    /// A number of runs.
    pub replicated_job: Option<ReplicatedJob>,
    /// One run on each board.
    pub global_job: Option<Empty>,
}

/// `{}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Empty {}

/// A number of tasks.
#[skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Replicated {
    /// The number of tasks; 1 if absent.
    pub replicas: Option<u64>,
}

/// A number of runs.
#[skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ReplicatedJob {
    /// At the same time; 1 if absent.
    pub max_concurrent: Option<u64>,
    /// In all; as many as at the same time if absent.
    pub total_completions: Option<u64>,
}

/// The label by which `docker stack` marks what belongs to a stack.
pub const STACK_LABEL: &str = "com.docker.stack.namespace";
/// The label of the containers, networks and volumes of `docker compose`.
pub const PROJECT_LABEL: &str = "com.docker.compose.project";

impl TaskSpec {
    /// The volumes that its container mounts by their names.
    pub fn volumes(&self) -> impl Iterator<Item = &str> {
        let container = self.container_spec.iter();
        let mounts = container.flat_map(|container| container.mounts.iter().flatten());
        let volumes = mounts.filter(|mount| mount.kind.as_deref() == Some("volume"));
        volumes.filter_map(|mount| mount.source.as_deref().filter(|name| !name.is_empty()))
    }

    /// True if its container mounts the volume of this name.
    pub fn mounts_volume(&self, name: &str) -> bool {
        self.volumes().any(|mounted| mounted == name)
    }
}

impl ServiceSpec {
    /// Sets the IDs of its secrets and configs by their names. An unknown name gets an empty ID, which the leader refuses.
    pub fn resolve_references(
        &mut self,
        secret_id: &dyn Fn(&str) -> Option<String>,
        config_id: &dyn Fn(&str) -> Option<String>,
    ) {
        let Some(container) = &mut self.task_template.container_spec else {
            return;
        };
        for used in container.secrets.iter_mut().flatten() {
            used.secret_id = secret_id(&used.secret_name).unwrap_or_default().into();
        }
        for used in container.configs.iter_mut().flatten() {
            used.config_id = config_id(&used.config_name).unwrap_or_default().into();
        }
    }

    /// The registry of its image.
    pub fn registry(&self) -> &str {
        crate::split_registry(self.image()).0
    }

    /// The stack that the service belongs to.
    pub fn stack(&self) -> Option<&str> {
        self.labels.get(STACK_LABEL).map(String::as_str)
    }

    /// True if it goes by this name: its own, or the one that it has within its stack (`db` of `home_db`).
    pub fn called(&self, name: &str) -> bool {
        let within = || self.name.strip_prefix(self.stack()?)?.strip_prefix('_');
        self.name == name || within() == Some(name)
    }

    /// The networks of its tasks: those in the template, or where old clients write them.
    pub fn networks(&self) -> &[NetworkAttachmentConfig] {
        let in_template = self.task_template.networks.as_deref().unwrap_or_default();
        if in_template.is_empty() {
            self.networks.as_deref().unwrap_or_default()
        } else {
            in_template
        }
    }

    /// Its ports, and the way in which its name is resolved.
    pub fn endpoint_mode(&self) -> EndpointMode {
        let endpoint = self.endpoint_spec.as_ref();
        endpoint.and_then(|endpoint| endpoint.mode).unwrap_or_default()
    }

    /// Wanted number of replicas; none for other modes.
    pub fn replicas(&self) -> Option<u64> {
        self.mode.replicated.map(|mode| mode.replicas.unwrap_or(1))
    }

    /// True for one task a board.
    pub fn is_global(&self) -> bool {
        self.mode.global.is_some() || self.mode.global_job.is_some()
    }

    /// True for work that ends.
    pub fn is_job(&self) -> bool {
        self.mode.replicated_job.is_some() || self.mode.global_job.is_some()
    }
}

/// The restart policy of tasks. Durations are nanoseconds.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct RestartPolicy {
    /// The condition for starting it again; `any` if absent.
    pub condition: Option<RestartCondition>,
    /// Pause before; 5 s if absent.
    pub delay: Option<i64>,
    /// The most restarts; 0: without end.
    pub max_attempts: Option<u64>,
    /// In which time attempts are counted; 0: ever.
    pub window: Option<i64>,
}

impl RestartPolicy {
    /// The same policy, with the fields that Docker always shows.
    pub fn with_defaults(self) -> Self {
        Self {
            condition: Some(self.condition.unwrap_or_default()),
            max_attempts: Some(self.max_attempts.unwrap_or(0)),
            ..self
        }
    }
}

/// The condition for starting a task again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestartCondition {
    /// Never.
    None,
    /// If it failed.
    OnFailure,
    /// However it ended.
    #[default]
    #[serde(alias = "")]
    Any,
}

/// The placement of tasks.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Placement {
    /// All must hold: `spec::Constraint`.
    pub constraints: Option<Vec<String>>,
    /// Over what to spread, the first counts most.
    pub preferences: Option<Vec<PlacementPreference>>,
    /// At most so many of the service on one board; 0: any number.
    pub max_replicas: Option<u64>,
    /// The platforms of the image.
    pub platforms: Option<Vec<Platform>>,
}

/// Over what to spread.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PlacementPreference {
    /// A label.
    pub spread: Option<SpreadOver>,
}

/// A label to spread over.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SpreadOver {
    /// `node.labels.NAME` or `engine.labels.NAME`.
    pub spread_descriptor: String,
}

/// Counts that `docker service ls` shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceStatus {
    /// Tasks that run.
    pub running_tasks: u64,
    /// Tasks that should.
    pub desired_tasks: u64,
    /// Runs of a job that are done, or replicas that have [finished](crate::Task::has_finished).
    pub completed_tasks: u64,
}

/// Of a job.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct JobStatus {
    /// Counted up by each update; a job's tasks carry the one they belong to.
    pub job_iteration: Version,
    /// The time of its last start; absent while a job with a schedule waits for its first time.
    pub last_execution: Option<Timestamp>,
    /// Of a job with a schedule (`bramble.schedule`).
    #[serde(rename = "BrambleSchedule")]
    pub schedule: Option<ScheduleStatus>,
}

/// The status of a job with a schedule; kept by the plan.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ScheduleStatus {
    /// The schedule that `due` was worked out from.
    pub schedule: String,
    /// The time of its next start; never, if absent.
    pub due: Option<Timestamp>,
    /// Runs that were left out or missed, in words.
    pub message: Option<String>,
}
