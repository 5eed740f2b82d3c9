//! Finds the variables that a project got from a shell, or from a manager such as CasaOS, in its containers.
//!
//! Only Compose knows where a variable ends up. So the file is loaded with a marker for each variable, and the markers' places are compared
//! with the containers.

use super::adapt::{entry, project};
use super::old::{Container, OldProject};
use crate::Loader;
use crate::api::{items, members, text};
use crate::check::Check;
use crate::problem::{Problem, Severity};
use crate::source::{Source, Value};
use model::errdefs::Error;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The first marker. A number is valid as a port, a user, a tag and a part of a path.
const FIRST_MARKER: usize = 64_301;
const MAX_MARKERS: usize = 600;

/// Gives a source the values that its `preview` lacks. Returns a note if it has found any.
///
/// # Errors
/// If the loader fails.
pub async fn recover_variables(
    loader: &Loader,
    source: &mut Source,
    preview: &Check,
    old: &OldProject,
) -> Result<Option<Problem>, Error> {
    let named = preview.variables.iter().map(|variable| &variable.name);
    let mut unset: BTreeSet<&String> = named.chain(&preview.passed_on).collect();
    unset.retain(|name| !preview.source.variables.contains_key(*name));
    if unset.is_empty() {
        return Ok(None);
    }

    let as_written = project(preview).unwrap_or_default();
    let with_default = |name: &String| {
        let mut all = preview.variables.iter();
        all.any(|variable| variable.name == *name && variable.default.is_some())
    };
    let mut found = BTreeMap::new();

    // A marker is not valid everywhere. If the file does not load, only the variables without a default are tried.
    for skips_defaults in [false, true] {
        let names = unset
            .iter()
            .filter(|name| !(skips_defaults && with_default(name)));
        let markers = (FIRST_MARKER..FIRST_MARKER + MAX_MARKERS).map(|number| number.to_string());
        let markers: BTreeMap<String, String> = markers.zip(names.map(|name| (*name).clone())).collect();

        let mut marked = preview.source.clone();
        let values = markers
            .iter()
            .map(|(marker, name)| (name.clone(), Value::Plain(marker.clone())));
        marked.variables.extend(values);
        if let Some(project) = Box::pin(crate::load::load(loader, &preview.name, &marked))
            .await?
            .project
        {
            found = values_of(&project, &as_written, &markers, old);
            break;
        }
    }

    let names: Vec<String> = found.keys().cloned().collect();
    for (name, text) in found {
        let value = Value::guess(&name, text);
        source.variables.insert(name, value);
    }

    let text = format!(
        "The values of {} are taken from the containers.",
        model::first_names(&names)
    );
    Ok((!names.is_empty()).then(|| Problem::new(Severity::Note, None, text)))
}

/// The values of the `markers`' variables, where the project `as_written` differs from the containers.
pub(super) fn values_of(
    marked: &Json,
    as_written: &Json,
    markers: &BTreeMap<String, String>,
    old: &OldProject,
) -> BTreeMap<String, String> {
    let mut open = Vec::new();
    for (key, service) in members(&marked["services"]) {
        let Some(container) = old.container(key) else {
            continue;
        };
        let right = places(&as_written["services"][key], container, old);
        let is_wrong = |place: &Place| {
            !right
                .iter()
                .any(|other| other.name == place.name && other.planned == other.actual)
        };
        open.extend(places(service, container, old).into_iter().filter(is_wrong));
    }

    // A place with two markers is solved once another place has given one of them.
    let mut found: BTreeMap<&String, String> = BTreeMap::new();
    while let Some((marker, value)) = open.iter().find_map(|place| place.solve(markers)) {
        for place in &mut open {
            place.planned = place.planned.replace(marker, &value);
        }
        if found.insert(marker, value).is_some() {
            break;
        }
    }
    found
        .into_iter()
        .map(|(marker, value)| (markers[marker].clone(), value))
        .collect()
}

/// A setting of a service, as the file and the container have it.
struct Place {
    name: String,
    planned: String,
    actual: String,
}

impl Place {
    /// The only marker, and the text that the container has in its stead.
    fn solve<'m>(&self, markers: &'m BTreeMap<String, String>) -> Option<(&'m String, String)> {
        let mut present = markers.keys().filter(|marker| self.planned.contains(*marker));
        let marker = present.next().filter(|_| present.next().is_none())?;

        let (before, after) = self.planned.split_once(marker.as_str())?;
        let value = self.actual.strip_prefix(before)?.strip_suffix(after)?;
        Some((marker, value.to_owned()))
    }
}

fn places(service: &Json, container: &Container, old: &OldProject) -> Vec<Place> {
    let (config, mut all) = (&container.details["Config"], Vec::new());
    let mut add = |name: String, planned: &str, actual: &str| {
        all.push(Place {
            name,
            planned: planned.to_owned(),
            actual: actual.to_owned(),
        });
    };

    for (name, actual) in container.environment() {
        if let Some(planned) = service["environment"][name].as_str() {
            add(format!("environment {name}"), planned, actual);
        }
    }
    for (name, actual) in members(&config["Labels"]) {
        if let Some(planned) = service["labels"][name].as_str() {
            add(format!("label {name}"), planned, text(actual));
        }
    }

    for (key, field) in [("image", "Image"), ("user", "User"), ("hostname", "Hostname")] {
        add(key.to_owned(), text(&service[key]), text(&config[field]));
    }
    if let Some((user, group)) = text(&service["user"]).split_once(':')
        && let Some(actual) = text(&config["User"]).split_once(':')
    {
        add("user ID".to_owned(), user, actual.0);
        add("group ID".to_owned(), group, actual.1);
    }
    for (at, (planned, actual)) in items(&service["command"])
        .iter()
        .zip(items(&config["Cmd"]))
        .enumerate()
    {
        add(format!("command {at}"), text(planned), text(actual));
    }

    for port in items(&service["ports"]) {
        let target = format!("{}/{}", port["target"], text(&port["protocol"]));
        let binding = &container.details["HostConfig"]["PortBindings"][&target][0];
        if let Some(actual) = binding["HostPort"].as_str() {
            add(format!("port {target}"), text(&port["published"]), actual);
        }
    }

    for mount in container.mounts().filter(|mount| mount["Type"] == "bind") {
        let Some(entry) = entry(service, mount) else {
            continue;
        };
        let (name, planned) = (
            format!("mount {}", text(&entry["target"])),
            text(&entry["source"]),
        );
        let actual = text(&mount["Source"]);

        // A variable at the start of a path may stand for an absolute path.
        let is_whole = planned
            .trim_start_matches("./")
            .starts_with(|first: char| first.is_ascii_digit());
        match old.locate(planned).filter(|_| !is_whole) {
            Some(located) => add(name, &located, actual),
            None => add(name, planned.trim_start_matches("./"), actual),
        }
    }
    all
}
