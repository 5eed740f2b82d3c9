//! Names where the planned app differs from the old containers. The file may have been edited since, or have taken values from a shell. Pure.

use super::adapt::{entry, project};
use super::danger;
use super::old::{Container, OldProject, destination};
use crate::api::{items, members, text};
use crate::check::Check;
use crate::problem::Problem;
use crate::secrets;
use crate::source::{Source, Value};
use model::first_names;
use serde_json::Value as Json;

pub(super) fn differences(old: &OldProject, check: &Check) -> Vec<Problem> {
    project(check).map_or_else(Vec::new, |project| of_project(old, &project, &check.source))
}

pub(super) fn of_project(old: &OldProject, project: &Json, source: &Source) -> Vec<Problem> {
    let mut problems = Vec::new();
    for container in &old.containers {
        let (name, service) = (container.name(), &project["services"][container.service()]);
        if service.is_null() {
            let state = if container.is_running() {
                "is stopped, and stays"
            } else {
                "does not run, and stays"
            };
            problems.push(danger(format!(
                "The container {name} is not in the app. It {state} behind with its data."
            )));
            continue;
        }
        problems.extend(of_environment(container, service, source));
        problems.extend(of_program(container, service, source));
        problems.extend(of_mounts(container, service, old));
    }

    let services = members(&project["services"]).map(|(key, _)| key);
    let new: Vec<String> = services
        .filter(|key| old.container(key).is_none())
        .cloned()
        .collect();
    if !new.is_empty() {
        let names = first_names(&new);
        problems.push(danger(format!(
            "The old server has no container for {names}, but the app will run it."
        )));
    }
    problems.dedup();
    problems
}

/// A text of the loaded project, with the values of its secret variables.
fn reveal(text: &str, source: &Source) -> String {
    secrets::replace_tokens(
        text,
        &str::to_owned,
        &mut |name| match source.variables.get(name) {
            Some(Value::Secret(text)) => text.reveal().clone(),
            _ => String::new(),
        },
    )
}

fn of_program(container: &Container, service: &Json, source: &Source) -> Option<Problem> {
    let words = |value: &Json| -> Vec<String> {
        let all = value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice);
        all.iter()
            .map(|word| reveal(text(word), source))
            .filter(|word| !word.is_empty())
            .collect()
    };
    let keys = [
        ("entrypoint", "Entrypoint"),
        ("command", "Cmd"),
        ("user", "User"),
        ("working_dir", "WorkingDir"),
    ];
    let differs = |(key, field): &(&str, &str)| {
        let planned = match &service[key] {
            // Another entrypoint drops the image's command.
            Json::Null if *key == "command" && !service["entrypoint"].is_null() => &Json::Null,
            Json::Null => &container.image["Config"][field],
            planned => planned,
        };
        words(planned) != words(&container.details["Config"][field])
    };

    let changed: Vec<&str> = keys.into_iter().filter(differs).map(|(key, _)| key).collect();
    (!changed.is_empty() && !container.image.is_null()).then(|| {
        danger(format!(
            "{}: the container has another {} than the file. The app follows the file.",
            container.service(),
            changed.join(" and ")
        ))
    })
}

fn of_environment(container: &Container, service: &Json, source: &Source) -> Vec<Problem> {
    let (actual, planned) = (container.environment(), &service["environment"]);

    let set = members(planned).filter_map(|(name, value)| Some((name, reveal(value.as_str()?, source))));
    let changed = set.filter(|(name, value)| actual.get(name.as_str()) != Some(&value.as_str()));
    let changed: Vec<String> = changed.map(|(name, _)| name.clone()).collect();

    let of_image = items(&container.image["Config"]["Env"]);
    let is_lost = |(name, value): &(&&str, &&str)| {
        planned[**name].is_null() && !of_image.contains(&format!("{name}={value}").into()) && **name != "PATH"
    };
    let lost: Vec<String> = actual
        .iter()
        .filter(is_lost)
        .map(|(name, _)| (*name).to_owned())
        .collect();

    let key = container.service();
    let sentences = [
        (
            changed,
            "has other values than the file for",
            "If they came from a shell, give them with --env",
        ),
        (
            lost,
            "has variables that the file lacks:",
            "Add them to a copy of the file, and name it with --file",
        ),
    ];
    let found = sentences.into_iter().filter(|(names, ..)| !names.is_empty());
    found
        .map(|(names, fact, remedy)| {
            danger(format!(
                "{key}: the container {fact} {}. {remedy}.",
                names.join(", ")
            ))
        })
        .collect()
}

fn of_mounts(container: &Container, service: &Json, old: &OldProject) -> Vec<Problem> {
    let (key, mut problems) = (container.service(), Vec::new());
    for mount in container.mounts() {
        let (Some(entry), at) = (entry(service, mount), destination(mount)) else {
            continue;
        };
        if (entry["read_only"] == true) != (mount["RW"] == false) {
            let mode = if mount["RW"] == false {
                "writable"
            } else {
                "read-only"
            };
            problems.push(danger(format!(
                "{key}: {at} becomes {mode}, unlike in the container."
            )));
        }

        // Other apps share a folder outside the project by its path, so a wrong path would mix their files.
        let (planned, actual) = (text(&entry["source"]), text(&mount["Source"]));
        let relative = crate::paths::relative(planned);
        let is_shared = relative.as_deref().is_none_or(crate::paths::is_shared);
        let is_other = old
            .locate(relative.as_deref().unwrap_or(planned))
            .is_some_and(|path| std::path::Path::new(&path) != std::path::Path::new(actual));
        if entry["type"] == "bind" && mount["Type"] == "bind" && old.board.is_none() && is_other {
            let text = format!(
                "{key}: the container has {actual} at {at}, but the file names {planned}. Give the path's variables with --env, or \
                 correct a copy of the file, and name it with --file."
            );
            problems.push(if is_shared {
                Problem::error(None, text)
            } else {
                danger(text)
            });
        }
    }

    let is_mounted = |at: &str| {
        container
            .mounts()
            .any(|mount| destination(mount) == at.trim_end_matches('/'))
    };
    let data = items(&service["volumes"])
        .iter()
        .filter(|entry| entry["type"] != "tmpfs");
    for at in data
        .map(|entry| text(&entry["target"]))
        .filter(|at| !is_mounted(at))
    {
        problems.push(danger(format!(
            "{key}: the file has a mount at {at}, which the container lacks. Nothing is copied there."
        )));
    }
    problems
}
