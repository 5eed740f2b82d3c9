//! Options that Swarm has no field for: a service's labels that begin with `bramble.`, which pass the docker
//! command and stack files unchanged. `daemon/docs/reference/docker.md#labels` lists them.
//!
//! Containers see `devices`, `privileged`, `shm_size`, `pid` and `ipc`: changing one of these replaces tasks. The others are for the
//! planner: they take effect at once and disturb no task.

mod device;
mod page;
mod route;
mod sleep;
mod update;

pub use device::{Device, is_on_every_board};
pub use page::ServicePage;
pub(crate) use route::default_port;
pub use route::{ROUTE_LABEL, RouteName, SIGN_IN_LABEL, TUNNEL_LABEL, is_tunnel, needs_ingress, routes_of};
pub use sleep::SleepLabel;
pub use update::{UpdateBackup, UpdatePolicy, UpdateWindow};

use crate::{HostOptions, NamespaceMode, Schedule, bytes};
use jiff::SignedDuration;
use model::route::Reach;
use model::{Labels, NetworkAttachmentConfig, NodeDescription, ServiceSpec};

/// The prefix of all option labels.
const PREFIX: &str = "bramble.";
/// The valid labels, for error messages.
const KNOWN: &str = "bramble.devices, bramble.privileged, bramble.shm_size, bramble.pid, bramble.ipc, \
     bramble.depends_on, bramble.network_of, bramble.strategy, bramble.rebalance, bramble.volume_affinity, bramble.start_limit, \
     bramble.schedule, bramble.page, bramble.route, bramble.reach, bramble.sign_in, bramble.sign_in.except, \
     bramble.tunnel, bramble.sleep, bramble.update and \
     bramble.update.{window,interval,min_age,healthy_time,backup}";
const NO_UPDATES: &str = "not supported for jobs, which have no rolling updates";
/// The maximum number of dependencies of a service.
const MAX_DEPENDENCIES: usize = 64;

/// A service's options, parsed from its labels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelOptions {
    /// The options that containers see.
    pub host: HostOptions,
    /// `bramble.depends_on`: names of services that have to run before a task is placed. In a stack a name is first
    /// looked for among the stack's own ([`ServiceSpec::called`]).
    pub depends_on: Vec<String>,
    /// `bramble.network_of`: the service in whose task's network namespace the tasks run. It is among [`Self::depends_on`].
    pub network_of: Option<String>,
    /// `bramble.strategy`: the rule by which the best of the suitable boards is chosen.
    pub strategy: Strategy,
    /// `bramble.rebalance`: tasks move to boards that came back or are new. Absent: only replicas without data do, if a board has several.
    pub rebalance: Option<bool>,
    /// `bramble.volume_affinity`: `false` lets tasks start without their local volumes, `true` also brings a slot without volumes back to
    /// its board. Absent: the cluster's setting.
    pub volume_affinity: Option<bool>,
    /// `bramble.start_limit`: how long a task of an update may take until it runs.
    pub start_limit: Option<SignedDuration>,
    /// `bramble.schedule`: when a job runs. Kept as text because labels are read often and [`Schedule::parse`] is slow.
    pub schedule: Option<String>,
    /// `bramble.page`: the address of the service's own page.
    pub page: Option<ServicePage>,
    /// `bramble.route`: the host names under which every board passes HTTP and HTTPS on to the service.
    pub routes: Vec<RouteName>,
    /// `bramble.reach`: the clients that the routes answer. For published ports see [`crate::PortExposure`].
    pub reach: Reach,
    /// `bramble.sign_in`: the routes ask for the cluster's password for routes.
    pub sign_in: bool,
    /// `bramble.sign_in=internet`: they ask only clients outside the LAN.
    pub lan_is_exempt: bool,
    /// `bramble.sign_in.except`: paths that need no sign-in, with all that is below them.
    pub open_paths: Vec<String>,
    /// `bramble.tunnel`: the service passes requests from the internet on to routes.
    pub is_tunnel: bool,
    /// `bramble.sleep`: whether the service's app sleeps while it is idle.
    pub sleep: Option<SleepLabel>,
    /// `bramble.update` and its settings: how the service follows its image's tag.
    pub update: UpdatePolicy,
}

/// The rule by which the best of the suitable boards is chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// The board with the fewest tasks of the service, then with the fewest tasks in total. Without the label, room counts before the total.
    #[default]
    Spread,
    /// The board with the most reserved resources, then with the most tasks.
    Binpack,
    /// A random board.
    Random,
}

/// A label that is malformed, unknown, or not applicable to this kind of service.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("label {label}: {problem}")]
pub struct LabelOptionError {
    label: String,
    problem: String,
}

impl LabelOptions {
    /// Reads a service's labels.
    ///
    /// # Errors
    /// [`LabelOptionError`] for an unknown label or an invalid value (for schedules see [`Self::of_service`]), so that typos are not
    /// silently ignored.
    pub fn of(labels: &Labels) -> Result<Self, LabelOptionError> {
        let mut options = Self::default();
        for (label, value) in labels {
            if let Some(name) = label.strip_prefix(PREFIX) {
                options
                    .read(name, value.trim())
                    .map_err(|problem| LabelOptionError {
                        label: label.clone(),
                        problem,
                    })?;
            }
        }
        let host = options.network_of.clone();
        let missing = host.filter(|host| !options.depends_on.contains(host));
        options.depends_on.extend(missing);
        Ok(options)
    }

    /// Parses a service's labels and checks that they apply to its kind of service.
    ///
    /// # Errors
    /// [`LabelOptionError`] as for [`Self::of`], and for an option that would have no effect.
    pub fn of_service(spec: &ServiceSpec) -> Result<Self, LabelOptionError> {
        let options = Self::of(&spec.labels)?;
        if let Some((label, problem)) = crate::hints::invalid(&spec.labels) {
            let label = label.to_owned();
            return Err(LabelOptionError { label, problem });
        }

        let refuse = |name: &str, problem: &str| {
            Err(LabelOptionError {
                label: format!("{PREFIX}{name}"),
                problem: problem.to_owned(),
            })
        };
        if let Some(Err(error)) = options.schedule.as_deref().map(Schedule::parse) {
            return refuse("schedule", &error.to_string());
        }
        if options.schedule.is_some() && !spec.is_job() {
            return refuse(
                "schedule",
                "only a job can be run at given times: use --mode replicated-job or global-job",
            );
        }
        if options.start_limit.is_some() && spec.is_job() {
            return refuse("start_limit", NO_UPDATES);
        }
        if !options.routes.is_empty() && spec.is_job() {
            return refuse("route", "not supported for jobs, whose tasks end");
        }
        if options.sign_in && options.routes.is_empty() {
            return refuse(
                "sign_in",
                "only routes can have a sign-in: add the label bramble.route",
            );
        }
        let lacks_network = |network: &NetworkAttachmentConfig| {
            matches!(network.target(), "host" | "none") || network.container().is_some()
        };
        if !options.routes.is_empty() && spec.networks().iter().any(lacks_network) {
            return refuse(
                "route",
                "not supported with the networks host and none, or another container's network",
            );
        }
        if options.rebalance == Some(true) && spec.mode.replicated.is_none() {
            return refuse("rebalance", "only replicas can move");
        }
        if options.rebalance == Some(true) && options.strategy != Strategy::Spread {
            return refuse(
                "rebalance",
                "only services with the strategy spread can be rebalanced",
            );
        }
        let returns = options.volume_affinity == Some(true);
        if spec.is_global() && (options.strategy != Strategy::Spread || returns) {
            let name = if returns { "volume_affinity" } else { "strategy" };
            return refuse(
                name,
                "not supported for global services, which run on every board",
            );
        }
        if options.depends_on.iter().any(|name| spec.called(name)) {
            return refuse("depends_on", "a service can't wait for itself");
        }
        let misuse = options
            .update
            .misuse(spec)
            .or_else(|| options.misuse_of_sharing(spec));
        misuse.map_or(Ok(options), |(name, problem)| refuse(name, &problem))
    }

    fn misuse_of_sharing(&self, spec: &ServiceSpec) -> Option<(&'static str, String)> {
        let host = self.network_of.as_ref()?;
        let problem = if spec.is_global() || self.rebalance == Some(true) {
            format!("the tasks run on the board of {host}, so the service can't be global or rebalanced")
        } else if !spec.networks().is_empty() || !spec.ports().is_empty() || !self.routes.is_empty() {
            format!("the service can't have networks, ports or routes of its own: give them to {host}")
        } else {
            return None;
        };
        Some(("network_of", problem))
    }

    fn read(&mut self, name: &str, value: &str) -> Result<(), String> {
        let namespace = || match value {
            "host" => Ok(NamespaceMode::Host),
            "" | "private" => Ok(NamespaceMode::Default),
            other => Err(format!("{other} is neither host nor private")),
        };
        let truth = || {
            value
                .parse::<bool>()
                .map_err(|_| format!("{value} is neither true nor false"))
        };
        match name {
            "devices" => self.host.devices = device::devices(value)?,
            "privileged" => self.host.privileged = truth()?,
            "shm_size" => {
                let size = bytes(value).filter(|size| *size > 0);
                self.host.shm_size =
                    Some(size.ok_or_else(|| format!("invalid size {value}: expected a size such as 64m"))?);
            }
            "pid" => self.host.pid = namespace()?,
            "ipc" => self.host.ipc = namespace()?,
            "depends_on" => self.depends_on = needs(value)?,
            "network_of" => self.network_of = Some(value.to_owned()).filter(|name| !name.is_empty()),
            "strategy" => self.strategy = strategy(value)?,
            "rebalance" => self.rebalance = Some(truth()?),
            "volume_affinity" => self.volume_affinity = Some(truth()?),
            "start_limit" => self.start_limit = Some(limit(value)?),
            "schedule" => self.schedule = Some(value.to_owned()),
            "page" => self.page = Some(value.parse()?),
            "route" => self.routes = route::names(value)?,
            "reach" => self.reach = route::reach(value)?,
            "sign_in" => {
                self.lan_is_exempt = value == "internet";
                self.sign_in = self.lan_is_exempt
                    || truth().map_err(|_| format!("{value} is not true, internet or false"))?;
            }
            "sign_in.except" => self.open_paths = route::paths(value)?,
            "sleep" => self.sleep = Some(value.parse()?),
            "tunnel" => self.is_tunnel = truth()?,
            "backup.include" | "backup.exclude" => {
                return Err(
                    "belongs to the container: use --container-label, or labels outside of deploy".to_owned(),
                );
            }
            _ if self.update.read(name, value)? => {}
            _ => return Err(format!("not known; the valid labels are {KNOWN}")),
        }
        Ok(())
    }

    /// Reads labels that were checked when the service was made.
    pub fn checked(labels: &Labels) -> Self {
        Self::of(labels).unwrap_or_default()
    }

    /// True if a board has everything that the options require.
    pub fn met_by(&self, board: &NodeDescription) -> bool {
        self.host.devices.iter().all(|wanted| {
            let there = board.devices.iter().flatten();
            let folder = format!("{}/", wanted.path);
            is_on_every_board(&wanted.path)
                || there
                    .into_iter()
                    .any(|path| *path == wanted.path || path.starts_with(&folder))
        })
    }
}

/// `db, cache`
fn needs(text: &str) -> Result<Vec<String>, String> {
    let names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
    let names: Vec<String> = names.map(str::to_owned).collect();
    if names.len() > MAX_DEPENDENCIES {
        return Err(format!("more than {MAX_DEPENDENCIES} services"));
    }
    Ok(names)
}

fn strategy(text: &str) -> Result<Strategy, String> {
    match text {
        "spread" => Ok(Strategy::Spread),
        "binpack" => Ok(Strategy::Binpack),
        "random" => Ok(Strategy::Random),
        other => Err(format!("{other} is none of spread, binpack and random")),
    }
}

/// `90s`, `1h30m`
fn limit(text: &str) -> Result<SignedDuration, String> {
    model::duration::parse(text)
        .filter(|limit| (SignedDuration::from_secs(1)..=SignedDuration::from_hours(24)).contains(limit))
        .ok_or_else(|| format!("invalid duration {text}: expected one second to one day, such as 90s or 10m"))
}

#[cfg(test)]
mod tests;
