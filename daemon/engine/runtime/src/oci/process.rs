//! The first process of a container: its program, environment, user and capabilities.

use super::{Parts, SysInfo, defaults, hostname, limits};
use exec::Error;
use images::ImageConfig;
use model::{ContainerSpec, GenericResource, Task};
use oci_spec::runtime::{
    Box as ConsoleSize, BoxBuilder, Capabilities, Capability, LinuxCapabilities, Process, User,
};
use std::collections::BTreeMap;
use std::path::Path;

/// The path of the init process in a container (Docker's).
pub(super) const INIT: &str = "/sbin/docker-init";

/// Builds the process.
///
/// # Errors
/// [`Error::Fatal`] if it has no program, or can't have what it asks for.
pub(super) fn process(parts: &Parts<'_>, container: &ContainerSpec) -> Result<Process, Error> {
    let request = parts.task.origin.standalone.as_ref();
    let request = request.and_then(|standalone| standalone.request.as_ref());
    // An empty list does without the image's, as `entrypoint: []` of a compose file.
    let entrypoint = request.and_then(|request| request.entrypoint.as_ref());
    let cleared = entrypoint.is_some_and(|words| words.0.is_empty());
    let args = arguments(parts.image, container, cleared);
    if args.is_empty() {
        return Err(Error::Fatal(
            "no command specified: neither the image nor the service defines one".to_owned(),
        ));
    }
    let args = match init(parts, container)? {
        Some(_) => [vec![INIT.to_owned(), "--".to_owned()], args].concat(),
        None => args,
    };
    // An empty one counts as missing.
    let directories = [&container.dir, &parts.image.config.working_dir];
    let directory = directories.into_iter().flatten().find(|dir| !dir.is_empty());
    let privileges = container.privileges.as_ref();
    let privileges = privileges.and_then(|privileges| privileges.no_new_privileges);
    let terminal = container.tty.unwrap_or(false);
    let size = parts.task.host_config().filter(|_| terminal);
    let size = size.and_then(|host| console_size(host.console_size));
    let score = oom_score_adj(Some(container), parts.sysinfo);
    // The crate's defaults are a process of its own: all that they set is set here.
    let mut process = Process::default();
    process
        .set_terminal(Some(terminal))
        .set_console_size(size)
        .set_user(user(&parts.user))
        .set_args(Some(args))
        .set_env(Some(environment(parts, container)))
        .set_cwd(directory.map_or("/", String::as_str).into())
        .set_capabilities(Some(all_sets(&capabilities(parts, container)?)?))
        .set_rlimits(Some(limits::rlimits(container, parts.sysinfo)?))
        .set_no_new_privileges(Some(privileges.unwrap_or(false)))
        // The kernel refuses what is out of its range.
        .set_oom_score_adj(Some(i32::try_from(score).unwrap_or(i32::MAX)));
    Ok(process)
}

/// The OOM score adjustment of a container's processes: never below the daemon's own.
pub fn oom_score_adj(container: Option<&ContainerSpec>, sysinfo: SysInfo) -> i64 {
    let asked = container.and_then(|container| container.oom_score_adj);
    asked.unwrap_or(0).max(sysinfo.oom_score_adj)
}

/// A user as the spec has it.
pub fn user(user: &crate::oci::users::User) -> User {
    let mut written = User::default();
    written
        .set_uid(user.uid)
        .set_gid(user.gid)
        .set_additional_gids(Some(user.groups.clone()));
    written
}

/// A terminal's rows and columns, if they are given.
pub fn console_size((height, width): (u64, u64)) -> Option<ConsoleSize> {
    let size = BoxBuilder::default().height(height).width(width).build();
    size.ok().filter(|_| height > 0 && width > 0)
}

/// The board's init program, if the container is to have one.
pub(super) fn init<'a>(parts: &Parts<'a>, container: &ContainerSpec) -> Result<Option<&'a Path>, Error> {
    match (container.init, parts.init) {
        (Some(true), None) => Err(Error::Fatal(
            "this board has no init program for --init: install the package tini".to_owned(),
        )),
        (Some(true), init) => Ok(init),
        _ => Ok(None),
    }
}

/// The arguments by Docker's rule: the service's command takes the entry point's place and drops the image's arguments.
fn arguments(image: &ImageConfig, container: &ContainerSpec, no_entrypoint: bool) -> Vec<String> {
    let given = |list: &Option<Vec<String>>| list.clone().filter(|list| !list.is_empty());
    let (command, args) = (given(&container.command), given(&container.args));
    let replaced = command.is_some();
    let mut all = command
        .or_else(|| image.config.entrypoint.clone().filter(|_| !no_entrypoint))
        .unwrap_or_default();
    all.extend(args.unwrap_or_else(|| {
        if replaced {
            Vec::new()
        } else {
            image.config.cmd.clone().unwrap_or_default()
        }
    }));
    all
}

fn environment(parts: &Parts<'_>, container: &ContainerSpec) -> Vec<String> {
    let mut env: Vec<(String, String)> = vec![
        ("PATH".to_owned(), defaults::PATH.to_owned()),
        ("HOSTNAME".to_owned(), hostname(parts, container)),
    ];
    if container.tty.unwrap_or(false) {
        env.push(("TERM".to_owned(), "xterm".to_owned()));
    }
    let mut set = |line: &str| {
        let (name, value) = match line.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (line, None),
        };
        env.retain(|(known, _)| known != name);
        // A name alone takes away what the image sets.
        if let Some(value) = value {
            env.push((name.to_owned(), value.to_owned()));
        }
    };
    parts.image.config.env.iter().flatten().for_each(|line| set(line));
    container.env.iter().flatten().for_each(|line| set(line));
    generic_resources(parts.task).iter().for_each(|line| set(line));
    if let Some(home) = parts
        .user
        .home
        .clone()
        .filter(|_| !env.iter().any(|(name, _)| name == "HOME"))
    {
        env.push(("HOME".to_owned(), home));
    }
    env.into_iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect()
}

/// `DOCKER_RESOURCE_GPU=a,b` for the generic resources that a task was given.
fn generic_resources(task: &Task) -> Vec<String> {
    let mut kinds: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for GenericResource {
        named_resource_spec,
        discrete_resource_spec,
    } in task.assigned_generic_resources.iter().flatten()
    {
        let named = named_resource_spec
            .iter()
            .map(|named| (&named.kind, named.value.clone()));
        let counted = discrete_resource_spec
            .iter()
            .map(|counted| (&counted.kind, counted.value.to_string()));
        for (kind, value) in named.chain(counted) {
            kinds.entry(kind.to_uppercase()).or_default().push(value);
        }
    }
    let line = |(kind, values): (String, Vec<String>)| format!("DOCKER_RESOURCE_{kind}={}", values.join(","));
    kinds.into_iter().map(line).collect()
}

/// All capabilities that can be given here.
pub fn every_capability(sysinfo: SysInfo) -> Vec<String> {
    let numbered = model::CAPABILITIES.into_iter().enumerate();
    numbered
        .filter(|(number, _)| sysinfo.withheld >> number & 1 == 0)
        .map(|(_, name)| name.to_owned())
        .collect()
}

/// The names of a container's capabilities: Docker's default ones, with those that the service adds and without those that it drops.
///
/// # Errors
/// [`Error::Fatal`] for an unknown capability.
pub(super) fn capabilities(parts: &Parts<'_>, container: &ContainerSpec) -> Result<Vec<String>, Error> {
    let every = || every_capability(parts.sysinfo);
    if parts.options.privileged {
        return Ok(every());
    }
    let full = |names: &Option<Vec<String>>| {
        let all = names.iter().flatten().map(|name| model::capability(name));
        all.collect::<Result<Vec<String>, String>>().map_err(Error::Fatal)
    };
    let (added, dropped) = (
        full(&container.capability_add)?,
        full(&container.capability_drop)?,
    );
    let all = |names: &[String]| names.iter().any(|name| name == "ALL");
    let mut caps: Vec<String> = match (all(&added), all(&dropped)) {
        (true, _) => every(),
        (false, true) => Vec::new(),
        (false, false) => defaults::CAPABILITIES.map(str::to_owned).into(),
    };
    caps.retain(|name| !dropped.contains(name));
    caps.extend(added.into_iter().filter(|name| name != "ALL"));
    caps.sort();
    caps.dedup();
    Ok(caps)
}

/// Puts capabilities into those of a process's sets that Docker fills.
///
/// # Errors
/// [`Error::Fatal`] for an unknown capability.
pub fn all_sets(names: &[String]) -> Result<LinuxCapabilities, Error> {
    let known = |name: &String| {
        let short = name.strip_prefix("CAP_").unwrap_or(name);
        short
            .parse::<Capability>()
            .map_err(|_| Error::Fatal(format!("unknown capability: {name}")))
    };
    let all = Some(names.iter().map(known).collect::<Result<Capabilities, Error>>()?);
    let mut sets = LinuxCapabilities::default();
    sets.set_bounding(all.clone())
        .set_effective(all.clone())
        .set_permitted(all)
        .set_inheritable(None)
        .set_ambient(None);
    Ok(sets)
}
