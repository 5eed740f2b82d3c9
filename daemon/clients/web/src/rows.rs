//! Services and standalone containers as the page shows them, one row each. Pure.

use crate::addresses;
use crate::boards::Level;
use crate::cluster::{ClusterState, Container, ContainerPort};
use crate::order;
use crate::waits;
use management::diagnosis::{Diagnosis, TaskRemedy, short_image};
use management::{OperationState, Phase};
use model::errdefs::Reason;
use model::https::RouteStatus;
use model::{
    ConditionKind, Node, PortConfig, PortProtocol, Service, ServiceSpec, ServiceStatus, StartWait, Task,
    TaskState, Timestamp, UpdateState,
};
use spec::{LabelOptions, ServicePage};
use std::collections::BTreeSet;
use std::net::Ipv6Addr;

/// Most boards to list by name in a row.
const NAMED: usize = 4;
/// How long a failed task's error is shown as the reason why its service is not running, in seconds.
const RECENT: i64 = 600;
/// The state of a service whose start goes as it should.
pub(crate) const STARTING: &str = "starting";
/// For what has lasted less than a minute.
const JUST_NOW: &str = "just now";

/// A service or a container.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Row {
    /// Names it in the Engine API.
    pub id: String,
    pub name: String,
    pub image: String,
    pub level: Level,
    /// Such as `2 of 3 running`.
    pub state: String,
    /// True if any of its containers runs.
    pub is_running: bool,
    /// The boards that it runs on.
    pub place: String,
    /// Such as `for 3 hours`.
    pub since: String,
    /// The names of its routes, with their URLs.
    pub routes: Vec<(String, String)>,
    pub ports: Vec<Port>,
    /// Errors, and updates in progress.
    pub notes: Vec<String>,
    /// The part of its image that has arrived, and the whole.
    pub download: Option<model::Download>,
    /// The next step, if it fails. The last note is the cause then.
    pub remedy: Option<TaskRemedy>,
}

/// A published port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Port {
    /// The page behind it, if there is likely to be one.
    pub url: Option<String>,
    /// Such as `8080` or `53/udp`.
    pub text: String,
}

/// The row of a service. `host`: the name by which the browser reaches this board.
pub(crate) fn of_service(state: &ClusterState, service: &Service, host: &str, now: Timestamp) -> Row {
    // For a job, only the tasks of its last run.
    let run = service.job_status.as_ref().map(|job| job.job_iteration);
    let mut tasks: Vec<&Task> = state
        .tasks
        .iter()
        .filter(|task| task.service_id == service.id && task.job_iteration == run && !task.origin.is_archived)
        .collect();
    tasks.sort_by_key(|task| task.status.timestamp);
    let runs = |task: &&&Task| task.status.state == TaskState::Running && task.is_wanted();
    let running: Vec<&Task> = tasks.iter().filter(runs).copied().collect();
    let boards: BTreeSet<&str> = running
        .iter()
        .filter_map(|task| Some(board_of(&state.nodes, task)?.description.hostname.as_str()))
        .collect();
    let status = service.service_status.unwrap_or_default();
    let (mut level, mut text) = runs_of(service, status, &tasks);
    let update = update_of(service);
    let update_level = update.as_ref().map(|(level, _)| *level);
    let mut notes: Vec<String> = update.into_iter().map(|(_, text)| text).collect();
    let (mut remedy, mut download) = (None, None);
    if level == Level::Warm {
        let wait = tasks.iter().find_map(|task| start_wait(state, task, now));
        if running.is_empty() && is_half_restored(state, service) {
            (level, text) = (Level::Bad, "half restored".to_owned());
        } else if running.is_empty() && state.conditions.iter().any(is_low_battery) {
            (level, text) = (Level::Quiet, "waits for power".to_owned());
        } else if let Some(failure) = last_failure(state, &tasks, now) {
            (level, remedy) = (Level::Bad, Some(failure.remedy));
            notes.push(state.names.say(&failure.notice));
        } else if wait.is_some() || tasks.iter().any(|task| is_starting(task)) {
            level = Level::Quiet;
            let (note, numbers) = tasks.iter().find_map(|task| waits::preparation(task)).unzip();
            let wait = wait.map(|wait| format!("Starting: {}.", state.names.say(&wait.notice())));
            notes.extend(note.or(wait));
            download = numbers.flatten();
            if running.is_empty() {
                STARTING.clone_into(&mut text);
            }
        } else if let Some(stalled) = tasks.iter().find_map(|task| waits::wait(task)) {
            notes.push(stalled);
        } else if update_level == Some(Level::Quiet) {
            // Between the end of one task and the start of the next.
            level = Level::Quiet;
        }
    } else if level == Level::Well && update_level == Some(Level::Warm) {
        level = Level::Warm;
    } else if level == Level::Well && is_held(state, service) {
        (level, text) = (Level::Quiet, "updating".to_owned());
        notes.push("The old image runs until the new one is pulled, and any backup is made.".to_owned());
    }
    Row {
        id: service.id.to_string(),
        name: short_name(&service.spec),
        image: short_image(service.spec.image()),
        level,
        state: text,
        is_running: !running.is_empty(),
        place: named(&boards),
        since: running
            .first()
            .map(|task| lasting(task.status.timestamp, now))
            .unwrap_or_default(),
        routes: routes(state, host, |route| route.service_id == service.id),
        ports: ports_of(state, service, &running, host),
        notes,
        download,
        remedy,
    }
}

/// True while an update has yet to replace the service's tasks. The API names only the app of a user's change.
fn is_held(state: &ClusterState, service: &Service) -> bool {
    state.operations.iter().any(|one| {
        one.status.state == OperationState::Running
            && !matches!(one.status.phase, Phase::Watching | Phase::RollingBack)
            && (one.change().is_some_and(|change| change.app == service.app())
                || one.updated_services().any(|id| *id == service.id))
    })
}

fn is_low_battery(condition: &model::Condition) -> bool {
    condition.kind == model::ConditionKind::OnBattery && condition.severity == model::Severity::Critical
}

fn is_half_restored(state: &ClusterState, service: &Service) -> bool {
    let mut conditions = state.conditions.iter();
    conditions.any(|one| one.kind == ConditionKind::RestoreUnfinished && one.subject.name == service.app())
}

/// The cause of the newest recent failure, with the time of the next try. `tasks`: the oldest first.
fn last_failure(state: &ClusterState, tasks: &[&Task], now: Timestamp) -> Option<Diagnosis> {
    // The next run of a job may be a day away.
    let recent = |task: &&&Task| {
        let age = now.as_second() - task.status.timestamp.as_second();
        task.is_wanted() || task.is_job() || age < RECENT
    };
    let mut failure = tasks
        .iter()
        .rev()
        .filter(recent)
        .filter(|task| start_wait(state, task, now).is_none())
        .find_map(|task| Diagnosis::of(task, &state.conditions))?;
    if let Some(next) = waits::next_try(tasks, now) {
        failure.notice = failure.notice.and(" ").and(next);
    }
    Some(failure)
}

fn routes(state: &ClusterState, host: &str, is_own: impl Fn(&RouteStatus) -> bool) -> Vec<(String, String)> {
    let all = state
        .https
        .iter()
        .flat_map(|https| addresses::for_browser(&https.routes, host));
    let own = all.filter(|route| is_own(route));
    own.map(|route| (route.name.clone(), addresses::url(route)))
        .collect()
}

/// The normal wait of a starting task.
pub(crate) fn start_wait<'a>(state: &ClusterState, task: &'a Task, now: Timestamp) -> Option<StartWait<'a>> {
    let awaits_volume = task.status.reason == Some(Reason::WaitsForData)
        && state.conditions.iter().any(|one| {
            one.kind == ConditionKind::WaitsForData
                && !one.is_warning()
                && one.subject.id == task.service_id.as_str()
        });
    // The leader also knows whether the awaited service is stopped.
    let is_failing = || {
        state
            .conditions
            .iter()
            .any(|one| one.kind == ConditionKind::TasksFailing && one.subject.id == task.service_id.as_str())
    };
    StartWait::of(task, &task.status, now)
        .filter(|wait| !(matches!(wait, StartWait::Service(_) | StartWait::UnnamedService) && is_failing()))
        .or(awaits_volume.then_some(StartWait::Volume))
}

/// True of a task that is on its way, and has nothing to report.
fn is_starting(task: &Task) -> bool {
    task.is_wanted()
        && task.status.state < TaskState::Running
        && task.status.err.as_deref().is_none_or(str::is_empty)
}

/// A service's name, or its stack's if it only repeats that: `pi-hole` for `pi-hole_pihole`.
fn short_name(spec: &ServiceSpec) -> String {
    let letters = |text: &str| -> String { text.chars().filter(char::is_ascii_alphanumeric).collect() };
    let own = |stack: &str| spec.name.strip_prefix(stack)?.strip_prefix('_').map(letters);
    let stack = spec.stack().filter(|stack| own(stack) == Some(letters(stack)));
    stack.unwrap_or(&spec.name).to_owned()
}

/// A service's published ports: those on every board, and those only on its tasks' boards.
fn ports_of(state: &ClusterState, service: &Service, running: &[&Task], host: &str) -> Vec<Port> {
    let folded = |ports: &Option<Vec<PortConfig>>| model::fold_ports(ports.as_deref().unwrap_or_default());
    let published = folded(&service.endpoint.ports).into_iter();
    let published: Vec<PortConfig> = published.filter(|port| port.is_of_mesh()).collect();
    // A device does not reach the boards' own addresses. The holder of the floating address passes their ports on.
    let address = |task: &Task| match addresses::is_away(host) {
        true => Some(host),
        false => board_of(&state.nodes, task)?.status.addr.as_deref(),
    };
    let host_of = |port: &PortConfig| own_host(&state.nodes, &service.spec, port).unwrap_or(host);
    let mut ports: Vec<Port> = published
        .iter()
        .filter_map(|port| Port::of(port, host_of(port)))
        .collect();
    for task in running {
        let own = task
            .status
            .port_status
            .iter()
            .flat_map(|status| folded(&status.ports));
        ports.extend(own.filter_map(|port| Port::of(&port, address(task)?)));
    }
    ports.dedup();
    if running.is_empty() {
        for port in &mut ports {
            port.url = None;
        }
        return ports;
    }
    let LabelOptions { page, routes, .. } = LabelOptions::checked(&service.spec.labels);
    if let Some(page) = page {
        let everywhere = published.iter().find(|port| {
            port.published_span()
                .is_some_and(|span| span.numbers().contains(&page.port))
        });
        let is_published = service
            .spec
            .ports()
            .iter()
            .any(|port| port.publishes(model::PortProtocol::Tcp, page.port));
        let at = match everywhere {
            Some(port) => Some(host_of(port)),
            // Without the port, only a route leads to the page.
            None if !is_published && !routes.is_empty() => routes
                .first()
                .filter(|_| page.port == 80)
                .map(|route| route.name.as_str()),
            None => running.first().and_then(|task| address(task)),
        };
        lead_to_page(&mut ports, &page, at);
    }
    ports
}

/// The board's name in a variable such as `DOMAIN=https://home-1.local:8443`, if the URL has this port. A program that is given its own URL
/// issues its certificate, cookies and links for that name only.
fn own_host<'a>(nodes: &[Node], spec: &'a ServiceSpec, port: &PortConfig) -> Option<&'a str> {
    let published = port.published()?;
    let variables = spec.task_template.container_spec.as_ref()?.env.as_ref()?;
    variables.iter().find_map(|variable| {
        let (_, url) = variable.split_once("://")?;
        let (host, port) = url.split('/').next()?.split_once(':')?;
        let board = host.strip_suffix(".local")?;
        let is_board = |node: &Node| node.description.hostname.eq_ignore_ascii_case(board);
        (port.parse() == Ok(published) && nodes.iter().any(is_board)).then_some(host)
    })
}

/// Puts the page from the service's label first, and unlinks the other ports.
fn lead_to_page(ports: &mut Vec<Port>, page: &ServicePage, host: Option<&str>) {
    let text = page.port.to_string();
    ports.retain(|port| port.text != text);
    for port in &mut *ports {
        port.url = None;
    }
    if let Some(host) = host {
        let url = Some(page.at(in_url(host)));
        ports.insert(0, Port { url, text });
    }
}

pub(crate) fn board_of<'a>(nodes: &'a [Node], task: &Task) -> Option<&'a Node> {
    nodes.iter().find(|node| Some(&node.id) == task.node_id.as_ref())
}

/// A service's state from its task counts. `tasks`: for a job, those of its last run.
fn runs_of(service: &Service, status: ServiceStatus, tasks: &[&Task]) -> (Level, String) {
    let (running, desired, completed) = (status.running_tasks, status.desired_tasks, status.completed_tasks);
    if service.spec.is_job() {
        let total = match service.spec.mode.replicated_job {
            Some(job) => job.total_completions.or(job.max_concurrent).unwrap_or(1),
            // A global job must complete on each board.
            None => tasks
                .iter()
                .map(|task| &task.node_id)
                .collect::<BTreeSet<_>>()
                .len() as u64,
        };
        return match (running, completed) {
            (0, 0) if tasks.is_empty() => (Level::Quiet, "not run yet".to_owned()),
            (0, _) if completed < total => (Level::Warm, "incomplete".to_owned()),
            (0, _) => (Level::Quiet, "completed".to_owned()),
            _ => (Level::Well, "running".to_owned()),
        };
    }
    match (running, desired.saturating_sub(completed)) {
        (0, 0) if completed > 0 => (Level::Quiet, "completed".to_owned()),
        (0, 0) => (Level::Quiet, "stopped".to_owned()),
        (_, 0) => (Level::Quiet, "stopping".to_owned()),
        (1, 1) => (Level::Well, "running".to_owned()),
        (0, 1) => (Level::Warm, "not running".to_owned()),
        (_, desired) => {
            let level = if running < desired {
                Level::Warm
            } else {
                Level::Well
            };
            (level, format!("{running} of {desired} running"))
        }
    }
}

/// An update that is in progress or has failed.
fn update_of(service: &Service) -> Option<(Level, String)> {
    let status = service.update_status.as_ref()?;
    let text = match status.state {
        UpdateState::Updating => return Some((Level::Quiet, "Updating".to_owned())),
        UpdateState::RollbackStarted => {
            return Some((Level::Quiet, "Rolling back to the previous version".to_owned()));
        }
        UpdateState::Paused => "Update paused",
        UpdateState::RollbackPaused => "Rollback paused",
        UpdateState::Completed | UpdateState::RollbackCompleted => return None,
    };
    let text = match status.message.as_str() {
        "" => text.to_owned(),
        message => format!("{text}: {message}"),
    };
    Some((Level::Warm, text))
}

pub(crate) fn of_container(state: &ClusterState, container: &Container, host: &str, now: Timestamp) -> Row {
    let names = || container.names.iter().map(|name| name.trim_start_matches('/'));
    let (level, text) = match container.state.as_str() {
        "running" if container.details.health.as_deref() == Some("unhealthy") => (Level::Warm, "unhealthy"),
        "running" => (Level::Well, "running"),
        "paused" => (Level::Quiet, "paused"),
        "created" => (Level::Quiet, "not started"),
        "restarting" => (Level::Bad, "restarting repeatedly"),
        "dead" => (Level::Bad, "board offline"),
        _ => (Level::Quiet, "stopped"),
    };
    let published: Vec<PortConfig> = container.ports.iter().map(ContainerPort::config).collect();
    let mut ports: Vec<Port> = model::fold_ports(&published)
        .iter()
        .filter_map(|port| Port::of_container(port, host))
        .collect();
    ports.dedup();
    Row {
        id: container.id.clone(),
        name: container.name().to_owned(),
        image: short_image(&container.image),
        level,
        state: text.to_owned(),
        place: names()
            .find_map(|name| Some(name.split_once('/')?.0))
            .unwrap_or_default()
            .to_owned(),
        is_running: container.state == "running",
        since: since(container, now),
        routes: routes(state, host, |route| names().any(|name| name == route.service)),
        ports,
        download: None,
        notes: Vec::new(),
        remedy: None,
    }
}

/// How long a container has been running, or when and how it exited.
fn since(container: &Container, now: Timestamp) -> String {
    let details = &container.details;
    let time = match container.state.as_str() {
        "running" | "paused" => details.started_at.map(|at| lasting(at, now)),
        "restarting" | "exited" => details.finished_at.map(|at| match details.exit_code {
            0 => ago(at, now),
            code => format!("exit code {code}, {}", ago(at, now)),
        }),
        _ => None,
    };
    time.unwrap_or_default()
}

impl Port {
    fn of(port: &PortConfig, host: &str) -> Option<Self> {
        let protocol = port.protocol.unwrap_or(PortProtocol::Tcp).to_string();
        let span = port.published_span()?;
        let mut shown = Self::new(span.first, port.target_port, &protocol, host);
        if port.is_range() {
            shown.url = None;
            shown.text = shown.text.replacen(
                &span.first.to_string(),
                &format!("{}-{}", span.first, span.last),
                1,
            );
        }
        Some(shown)
    }

    /// A port published on one address is reachable only there; on a loopback address, only from the boards.
    fn of_container(port: &PortConfig, host: &str) -> Option<Self> {
        let single = port.host_ip.filter(|address| !address.is_unspecified());
        let host = single.map_or_else(|| host.to_owned(), |address| address.to_string());
        let mut shown = Self::of(port, &host)?;
        if single.is_some_and(|address| address.is_loopback()) {
            shown.url = None;
        }
        Some(shown)
    }

    pub fn new(published: u16, target: u16, protocol: &str, host: &str) -> Self {
        let page = ServicePage::guess(published, target).filter(|_| protocol == "tcp");
        Self {
            url: page.map(|page| page.at(in_url(host))),
            text: match protocol {
                "tcp" => published.to_string(),
                _ => format!("{published}/{protocol}"),
            },
        }
    }
}

/// An IPv6 address has brackets in a URL.
pub(crate) fn in_url(host: &str) -> String {
    match host.parse::<Ipv6Addr>() {
        Ok(address) => format!("[{address}]"),
        Err(_) => host.to_owned(),
    }
}

fn named(boards: &BTreeSet<&str>) -> String {
    let mut sorted: Vec<&str> = boards.iter().copied().collect();
    sorted.sort_by_cached_key(|name| order::key(name));
    sorted.truncate(NAMED);
    let mut text = sorted.join(", ");
    if boards.len() > NAMED {
        text.push_str(&format!(" and {} more", boards.len() - NAMED));
    }
    text
}

/// The time since `from`, in the largest unit, so that the text rarely changes.
pub(crate) fn lasting(from: Timestamp, now: Timestamp) -> String {
    match whole(from, now) {
        Some(time) => format!("for {time}"),
        None => JUST_NOW.to_owned(),
    }
}

/// The same for an event in the past.
pub(crate) fn ago(at: Timestamp, now: Timestamp) -> String {
    format!("{} ago", whole(at, now).as_deref().unwrap_or("a moment"))
}

/// A time in words; none if it is less than a minute.
fn whole(from: Timestamp, now: Timestamp) -> Option<String> {
    let minutes = (now.as_second() - from.as_second()).max(0) / 60;
    let (count, unit) = match minutes {
        0 => return None,
        1..60 => (minutes, "minute"),
        60..2880 => (minutes / 60, "hour"),
        _ => (minutes / 1440, "day"),
    };
    let plural = if count == 1 { "" } else { "s" };
    Some(format!("{count} {unit}{plural}"))
}

#[cfg(test)]
#[path = "rows_tests.rs"]
mod tests;
