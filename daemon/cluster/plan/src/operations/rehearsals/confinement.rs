//! What a rehearsal's copy may keep of its original's rights, and what it therefore lacks.

use crate::apps::anonymous::mounts;
use crate::draft::Draft;
use crate::new_task;
use crate::review::DEFAULT_CAPABILITIES;
use management::REHEARSE_LABEL;
use model::{
    ContainerSpec, Mount, NetworkAttachmentConfig, ResourceRequirements, Service, Task, TaskState, Ulimit,
};
use spec::{NamespaceMode, capability_name};
use std::net::IpAddr;
use std::sync::Arc;

/// The limits that grant neither a priority over other programs nor pinned memory.
const ULIMITS: [&str; 11] = [
    "core",
    "cpu",
    "data",
    "fsize",
    "locks",
    "nofile",
    "nproc",
    "rss",
    "rttime",
    "sigpending",
    "stack",
];
/// Files of the board that only set the time zone.
const TIME_ZONE: [&str; 3] = ["/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo"];
/// Images that are healthy only while they are connected to their makers' servers. Installed apps may lack the label that says so.
const ONLINE_IMAGES: [&str; 2] = ["tailscale/tailscale", "cloudflare/cloudflared"];

fn is_harmless(capability: &str) -> bool {
    DEFAULT_CAPABILITIES.contains(&capability_name(capability.trim()).as_str())
}

pub(super) fn capabilities(mut added: Vec<String>) -> Vec<String> {
    added.retain(|name| is_harmless(name));
    added
}

pub(super) fn ulimits(mut limits: Vec<Ulimit>) -> Vec<Ulimit> {
    limits.retain(|limit| ULIMITS.contains(&limit.name.as_str()));
    limits
}

/// Generic resources stand for devices, which the app itself needs.
pub(super) fn resources(mut resources: ResourceRequirements) -> ResourceRequirements {
    if let Some(reserved) = &mut resources.reservations {
        reserved.generic_resources = None;
    }
    resources
}

/// A mount of an image or a tmpfs, which ends with the container.
pub(super) fn temporary_mount(mount: &Mount) -> Mount {
    let mut tmpfs_options = mount.tmpfs_options.clone();
    if let Some(options) = tmpfs_options.as_mut().and_then(|tmpfs| tmpfs.options.as_mut()) {
        options.retain(|option| *option != ["dev"]);
    }
    Mount {
        kind: mount.kind.clone(),
        source: mount.source.clone(),
        target: mount.target.clone(),
        read_only: mount.read_only,
        image_options: mount.image_options.clone(),
        tmpfs_options,
        ..Mount::default()
    }
}

/// True if a member is known to be unhealthy while it is cut off.
fn needs_outside(draft: &Draft<'_>, member: &Service) -> bool {
    let container = member.spec.task_template.container_spec.as_ref();
    let label = container.and_then(|container| container.labels.as_ref()?.get(REHEARSE_LABEL));
    let tagged = member.spec.image().split('@').next().unwrap_or_default();
    let untagged = tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    let repository = untagged.map_or(tagged, |(repository, _)| repository);
    label.is_some_and(|value| value == "false")
        || draft.label_options(&member.id).is_tunnel
        || ONLINE_IMAGES.iter().any(|image| repository.ends_with(image))
}

/// True of a member whose copy is not expected to become healthy, so that its app is not rehearsed on schedule.
pub(super) fn is_exempt(draft: &Draft<'_>, member: &Service) -> bool {
    needs_outside(draft, member) || !draft.label_options(&member.id).host.devices.is_empty()
}

/// True of a service of the role `deploy` that no board has given its volumes. Boards deny such a service reserved volumes, and its copy
/// would get their files.
pub(super) fn may_be_denied(draft: &Draft<'_>, member: &Service) -> bool {
    let names = |task: &Task| Vec::from_iter(spec::data_mounts(task).map(|mount| mount.name));
    let wanted = names(&new_task::sample(draft, member));
    let had_them = |task: &Arc<Task>| {
        (TaskState::Ready..=TaskState::Complete).contains(&task.status.state) && names(task) == wanted
    };
    spec::is_confined(&member.spec.labels) && !wanted.is_empty() && !draft.tasks_of(&member.id).any(had_them)
}

/// What a member's copy lacks beside data, as phrases. `copied`: all members that have a copy.
pub(super) fn lacks(draft: &Draft<'_>, member: &Service, copied: &[Arc<Service>]) -> Vec<String> {
    let (options, template) = (draft.label_options(&member.id), &member.spec.task_template);
    let reserved = template
        .resources
        .as_ref()
        .and_then(|resources| resources.reservations.as_ref());
    let has_generic =
        reserved.is_some_and(|reserved| reserved.generic_resources.iter().flatten().next().is_some());
    let rights = [
        (needs_outside(draft, member), "access to other networks"),
        (options.host.privileged, "the privileged mode"),
        (!options.host.devices.is_empty(), "its devices"),
        (has_generic, "its generic resources"),
        (options.host.pid == NamespaceMode::Host, "the board's processes"),
        (
            options.host.ipc == NamespaceMode::Host,
            "the board's shared memory",
        ),
    ];
    let rights = rights.into_iter().filter(|(has, _)| *has);
    let mut all: Vec<String> = rights.map(|(_, phrase)| phrase.to_owned()).collect();
    all.extend(template.container_spec.iter().flat_map(of_container));
    all.extend(mounts(member).filter_map(of_system_mount));
    all.extend(
        member
            .spec
            .networks()
            .iter()
            .filter_map(|network| of_network(draft, member, network)),
    );
    let awaited = options.depends_on.iter();
    let absent = awaited.filter(|name| !copied.iter().any(|other| other.spec.called(name)));
    all.extend(absent.map(|name| format!("the service {name}")));
    all
}

fn of_container(container: &ContainerSpec) -> Vec<String> {
    let capabilities = container
        .capability_add
        .iter()
        .flatten()
        .filter(|name| !is_harmless(name));
    let limits = container
        .ulimits
        .iter()
        .flatten()
        .filter(|limit| !ULIMITS.contains(&limit.name.as_str()));
    let hosts = container.hosts.iter().flatten().filter_map(|line| {
        let mut words = line.split_whitespace();
        let is_own = words
            .next()?
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback() || address.is_unspecified());
        words.next().filter(|_| !is_own)
    });
    let privileges = container.privileges.as_ref();
    let seccomp = privileges.and_then(|privileges| privileges.seccomp.as_ref()?.mode.as_deref());
    capabilities
        .map(|name| format!("the capability {}", capability_name(name)))
        .chain(limits.map(|limit| format!("the ulimit {}", limit.name)))
        .chain(hosts.map(|name| format!("access to the host {name}")))
        .chain(
            seccomp
                .filter(|mode| *mode != "default")
                .map(|_| "its seccomp profile".to_owned()),
        )
        .collect()
}

/// A socket, or a part of the board's system. Other folders are data.
fn of_system_mount(mount: &Mount) -> Option<String> {
    let source = mount.source.as_deref()?;
    let is_bind = matches!(mount.kind.as_deref(), Some("bind" | "") | None);
    let is_data = spec::folder(source).is_some() && !source.contains("{{");
    (is_bind && !is_data && !TIME_ZONE.iter().any(|path| source.starts_with(path)))
        .then(|| format!("the board's {source}"))
}

fn of_network(draft: &Draft<'_>, member: &Service, network: &NetworkAttachmentConfig) -> Option<String> {
    let target = network.target();
    if target == "host" {
        return Some("the board's network".to_owned());
    }
    if network.container().is_some() {
        return Some("the network of another container".to_owned());
    }
    let name = &draft
        .network(&target.into())
        .filter(|_| !network.is_local())?
        .spec
        .name;
    let is_neighbour = |other: &Arc<Service>| {
        other.app() != member.app() && other.spec.networks().iter().any(|other| other.target() == target)
    };
    draft
        .services()
        .iter()
        .any(is_neighbour)
        .then(|| format!("the other apps in the network {name}"))
}
