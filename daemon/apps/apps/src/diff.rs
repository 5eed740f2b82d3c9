//! The differences between two specs of a service, in the words of compose files. Pure.

use crate::api::{items, members, text};
use crate::translate::keys::{self, take};
use crate::translate::{ESCAPED_BRACES, VARIABLE_TARGET};
use model::{PortConfig, STACK_LABEL, ServiceSpec};
use serde_json::Value as Json;
use std::collections::BTreeMap;

pub use management::compose::Change;

/// Names for the beginnings of fields that no table of the translation has.
const NAMES: [(&str, &str); 13] = [
    ("Args", "command"),
    ("Command", "entrypoint"),
    ("Healthcheck.Test", "healthcheck.test"),
    ("Hosts", "extra_hosts"),
    ("LogDriver.Options.", "log option "),
    ("Mode.Replicated.Replicas", "replicas"),
    ("Mode.ReplicatedJob.MaxConcurrent", "runs at once"),
    ("Mode.ReplicatedJob.TotalCompletions", "runs of the job"),
    ("Placement.Constraints", "placement"),
    ("Privileges.NoNewPrivileges", "no-new-privileges"),
    ("RestartPolicy.Condition", "restart"),
    ("Sysctls.", "sysctl "),
    ("Ulimits", "ulimits"),
];
/// Values that the API or the translation sets where a file has none.
const DEFAULTS: [(&str, &str); 5] = [
    ("Healthcheck.StartPeriod", "10m"),
    ("EndpointSpec.Mode", "vip"),
    ("Config.FailureAction", "pause"),
    ("Config.Order", "stop-first"),
    ("RestartPolicy.MaxAttempts", "0"),
];

type Settings = BTreeMap<String, String>;

/// The changes from `old` to `new`. Both name their networks, and don't give their IDs.
pub(crate) fn changes(old: Option<&ServiceSpec>, new: &ServiceSpec) -> Vec<Change> {
    let (mut old, new) = (old.map(settings).unwrap_or_default(), settings(new));
    let mut changes: Vec<Change> = new
        .into_iter()
        .map(|(what, new)| Change {
            old: old.remove(&what),
            new: Some(new),
            what,
        })
        .collect();
    changes.extend(old.into_iter().map(|(what, old)| Change {
        what,
        old: Some(old),
        new: None,
    }));
    changes.retain(|change| change.old != change.new);
    changes.sort_by_key(|change| change.what != "image");
    changes
}

fn settings(spec: &ServiceSpec) -> Settings {
    let (mut all, mut json) = (Settings::new(), serde_json::to_value(spec).unwrap_or_default());
    for known in [
        "Name",
        "Networks",
        "TaskTemplate.Networks",
        "TaskTemplate.Placement.Platforms",
        "TaskTemplate.ForceUpdate",
        "EndpointSpec.Ports",
    ] {
        take(&mut json, known);
    }
    for network in spec.networks() {
        let names = network.aliases.as_deref().unwrap_or_default().join(", ");
        all.insert(
            format!("network {}", network.target()),
            if names.is_empty() {
                "joined".to_owned()
            } else {
                format!("as {names}")
            },
        );
    }
    for port in model::fold_ports(spec.ports()) {
        let (what, value) = published(&port);
        all.entry(what)
            .and_modify(|known| *known = format!("{known}, {value}"))
            .or_insert(value);
    }
    if !take(&mut json, "Mode.Global").is_null() || !take(&mut json, "Mode.GlobalJob").is_null() {
        all.insert(
            "mode".to_owned(),
            if spec.is_job() { "global-job" } else { "global" }.to_owned(),
        );
    }
    for (path, prefix) in [
        ("Labels", "label"),
        ("TaskTemplate.ContainerSpec.Labels", "container label"),
    ] {
        let labels = take(&mut json, path);
        let own = members(&labels)
            .filter(|(name, _)| ![STACK_LABEL, crate::translate::IMAGE_LABEL].contains(&name.as_str()));
        all.extend(own.map(|(name, value)| (format!("{prefix} {name}"), shown(value))));
    }
    let secrets = container(&mut json["TaskTemplate"]["ContainerSpec"], &mut all);
    walk(String::new(), &json, &mut all);
    for value in all.values_mut() {
        for (placeholder, name) in &secrets {
            *value = value.replace(placeholder, &format!("(secret {name})"));
        }
        *value = value.replace(ESCAPED_BRACES, "{{");
    }
    all
}

fn published(port: &PortConfig) -> (String, String) {
    let span = |span: model::PortSpan| match span.first == span.last {
        true => span.first.to_string(),
        false => format!("{}-{}", span.first, span.last),
    };
    let number = port
        .published_span()
        .map_or_else(|| "any free port".to_owned(), span);
    let boards = if port.is_of_mesh() {
        "every board"
    } else {
        "its own board"
    };
    (
        format!(
            "port {}/{}",
            span(port.target_span()),
            port.protocol.unwrap_or_default().as_str()
        ),
        format!("{number} on {boards}"),
    )
}

/// Takes the lists out of a container's spec. Returns the names of secrets by their placeholders.
fn container(json: &mut Json, all: &mut Settings) -> Vec<(String, String)> {
    let image = shown(&take(json, "Image"));
    let short =
        model::tag_and_digest(&image).map(|(tag, digest)| format!("{tag} ({})", model::short_digest(digest)));
    all.insert("image".to_owned(), short.unwrap_or(image));
    for line in items(&take(json, "Env")).iter().map(text) {
        let (name, value) = line.split_once('=').unwrap_or((line, ""));
        all.insert(format!("variable {name}"), value.to_owned());
    }
    for mut mount in items(&take(json, "Mounts")).iter().cloned() {
        let [kind, source, target, ..] =
            ["Type", "Source", "Target", "VolumeOptions.Labels"].map(|key| shown(&take(&mut mount, key)));
        let kind = if kind == "bind" { "the board's" } else { &kind };
        all.insert(
            format!("mount {target}"),
            with_options(format!("{kind} {source}").trim(), &mount),
        );
    }
    let mut secrets = Vec::new();
    for kind in ["Config", "Secret"] {
        for used in items(&take(json, &format!("{kind}s"))) {
            let (file, name) = (&used["File"], text(&used[format!("{kind}Name")]));
            let target = text(&file["Name"]);
            if let Some(variable) = target.strip_prefix(VARIABLE_TARGET) {
                secrets.push((spec::template::secret_placeholder(target), name.to_owned()));
                all.insert(format!("secret {variable}"), name.to_owned());
                continue;
            }
            let (user, group, mode) = (
                text(&file["UID"]),
                text(&file["GID"]),
                file["Mode"].as_u64().unwrap_or(0),
            );
            all.insert(
                format!("file {target}"),
                format!(
                    "{} {name}, owner {user}:{group}, mode {mode:o}",
                    kind.to_lowercase()
                ),
            );
        }
    }
    secrets
}

fn with_options(mount: &str, rest: &Json) -> String {
    let mut options = Settings::new();
    walk(String::new(), rest, &mut options);
    let option =
        |(path, value): (String, String)| match (path.rsplit('.').next().unwrap_or_default(), value.as_str())
        {
            ("read_only", _) => ", read-only".to_owned(),
            ("Name", "local") => ", local".to_owned(),
            ("CreateMountpoint", _) => ", created if missing".to_owned(),
            ("NoCopy", _) => ", without the image's files".to_owned(),
            (name, value) => format!(", {name}={value}"),
        };
    options
        .into_iter()
        .map(option)
        .fold(mount.to_owned(), |all, option| all + &option)
}

/// Adds each field that has a value.
fn walk(path: String, value: &Json, all: &mut Settings) {
    match value {
        Json::Object(fields) => {
            for (key, value) in fields {
                walk(
                    if path.is_empty() {
                        key.clone()
                    } else {
                        format!("{path}.{key}")
                    },
                    value,
                    all,
                );
            }
        }
        Json::Null | Json::Bool(false) => {}
        _ if shown(value).is_empty()
            || DEFAULTS
                .iter()
                .any(|(end, usual)| path.ends_with(end) && with_unit(&path, value) == *usual) => {}
        _ => {
            let field = path
                .trim_start_matches("TaskTemplate.")
                .trim_start_matches("ContainerSpec.");
            let known = NAMES
                .iter()
                .find_map(|(start, name)| Some([*name, field.strip_prefix(start)?].concat()));
            all.insert(
                known.unwrap_or_else(|| keys::of_field(field).unwrap_or(field).to_owned()),
                with_unit(field, value),
            );
        }
    }
}

fn with_unit(field: &str, value: &Json) -> String {
    let is_time = ["Interval", "Period", "Timeout", "Delay", "Window", "Monitor"]
        .iter()
        .any(|end| field.ends_with(end));
    match value.as_i64() {
        Some(nanos) if is_time => format!("{:#}", jiff::SignedDuration::from_nanos(nanos)),
        Some(bytes) if field.ends_with("Bytes") && bytes % (1 << 20) == 0 => format!("{} MiB", bytes >> 20),
        Some(nanos) if field.ends_with("NanoCPUs") => (nanos as f64 / 1e9).to_string(),
        _ => shown(value),
    }
}

/// A value as text. Words with spaces are quoted, so that different lists look different.
fn shown(value: &Json) -> String {
    let word = |item: &Json| match shown(item) {
        word if word.is_empty() || word.replace("{{secret ", "").contains(' ') => format!("'{word}'"),
        word => word,
    };
    match value {
        Json::Null => String::new(),
        Json::String(text) => text.clone(),
        Json::Array(items) => items.iter().map(word).collect::<Vec<_>>().join(" "),
        other => other.to_string(),
    }
}
