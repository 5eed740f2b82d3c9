//! Containers as `docker ps` and `docker inspect` show them. Pure.

mod config;
mod display;
mod network;
mod request;

pub(crate) use display::image;
pub use network::networks;
pub(crate) use request::labels;
pub use request::of_its_image;

use model::{LocalContainer, LocalMount, LocalPort, LocalState, Timestamp};
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// A container as `docker inspect` shows it. `groups` is the version of the board's control groups.
pub fn inspect(container: &LocalContainer, groups: &str) -> Value {
    let request = request::of(container);
    let (folder, run) = &container.folders;
    let file = |name: &str| run.join(name).display().to_string();
    let (program, args) = container
        .args
        .split_first()
        .map_or(("", &[][..]), |(first, rest)| (first, rest));
    let layers = &container.layers;
    json!({
        "Id": container.id,
        "Created": container.created.to_string(),
        "Path": program,
        "Args": args,
        "State": state(container),
        "Image": container.image_id,
        "ResolvConfPath": file("resolv.conf"),
        "HostnamePath": file("hostname"),
        "HostsPath": file("hosts"),
        "LogPath": folder.join("log").display().to_string(),
        "Name": format!("/{}", container.task.name()),
        "RestartCount": container.restarts,
        "Driver": "overlayfs",
        "Platform": "linux",
        "MountLabel": "",
        "ProcessLabel": "",
        "AppArmorProfile": "",
        "ExecIDs": if container.execs.is_empty() { Value::Null } else { json!(container.execs) },
        "HostConfig": config::host_config(container, &request, groups),
        "GraphDriver": {
            "Name": "overlayfs",
            "Data": { "LowerDir": layers.lower.join(":"), "UpperDir": layers.upper, "WorkDir": layers.work },
        },
        "Mounts": mounts(container),
        "Config": config::config(container, &request),
        "NetworkSettings": network::settings(container),
    })
}

fn state(container: &LocalContainer) -> Value {
    let mut state = json!({
        "Status": container.state.as_str(),
        "Running": crate::is_live(container.state),
        "Paused": container.state == LocalState::Paused,
        "Restarting": container.state == LocalState::Restarting,
        "OOMKilled": container.oom_killed,
        "Dead": false,
        "Pid": container.pid,
        "ExitCode": container.exit_code,
        "Error": container.error,
        "StartedAt": model::time_or_none(container.started),
        "FinishedAt": model::time_or_none(container.finished),
    });
    if let Some(health) = &container.health {
        let log = health.log.iter().map(|probe| {
            json!({
                "Start": probe.start.to_string(),
                "End": probe.end.to_string(),
                "ExitCode": probe.code,
                "Output": probe.output,
            })
        });
        state["Health"] = json!({
            "Status": health.status,
            "FailingStreak": health.failing,
            "Log": log.collect::<Vec<_>>(),
        });
    }
    state
}

/// The mounts as Docker shows them: those of `--tmpfs` are in `HostConfig` alone, and `--volume` has options of its own.
fn mounts(container: &LocalContainer) -> Vec<Value> {
    let host = container.task.host_config();
    let own = |target: &str, mount: &LocalMount| target.trim_end_matches('/') == mount.target;
    let in_memory = |mount: &LocalMount| {
        let mut asked = host.into_iter().flat_map(|host| host.tmpfs.iter().flatten());
        mount.kind == "tmpfs" && asked.any(|(target, _)| own(target, mount))
    };
    let options = |mount: &LocalMount| {
        let binds = host?.binds.iter().flatten();
        let mut binds = binds.filter_map(|bind| bind.split_once(':')?.1.split_once(':'));
        binds.find_map(|(target, options)| own(target, mount).then(|| options.to_owned()))
    };
    let shown = container.mounts.iter().filter(|mount| !in_memory(mount));
    let with_options = |one: &LocalMount| {
        let mut shown = mount(one);
        if let Some(options) = options(one) {
            shown["Mode"] = options.into();
        }
        shown
    };
    shown.map(with_options).collect()
}

fn mount(mount: &LocalMount) -> Value {
    let mut shown = json!({
        "Type": mount.kind,
        "Source": mount.source,
        "Destination": mount.target,
        "Mode": "",
        "RW": mount.writable,
        "Propagation": mount.propagation,
    });
    if !mount.name.is_empty() {
        shown["Name"] = mount.name.as_str().into();
    }
    if mount.kind == "volume" {
        shown["Driver"] = "local".into();
        shown["Mode"] = "z".into();
    }
    shown
}

/// A line of `docker ps`.
pub fn summary(container: &LocalContainer, now: Timestamp) -> Value {
    let health = container.health.as_ref();
    let mut shown = json!({
        "Id": container.id,
        "Names": [format!("/{}", container.task.name())],
        "Image": display::image(container),
        "ImageID": container.image_id,
        "Command": display::command(&container.args),
        "Created": container.created.as_second(),
        "Ports": network::ports(container).map(port).collect::<Vec<_>>(),
        "Labels": request::labels(container),
        "State": container.state.as_str(),
        "Status": display::status(container, now),
        // For programs: what the status says in words.
        "BrambleState": {
            "StartedAt": container.started,
            "FinishedAt": container.finished,
            "ExitCode": container.exit_code,
            "Health": container.health.as_ref().map(|health| health.status),
        },
        "Health": {
            "Status": health.map_or(json!("none"), |health| json!(health.status)),
            "FailingStreak": health.map_or(0, |health| health.failing),
        },
        "HostConfig": { "NetworkMode": network::mode(container) },
        "NetworkSettings": { "Networks": network::networks(container) },
        "Mounts": mounts(container),
    });
    if let Some(annotations) = container
        .task
        .host_config()
        .and_then(|host| host.annotations.as_ref())
    {
        shown["HostConfig"]["Annotations"] = json!(annotations);
    }
    shown
}

/// A port of the board is one of its IPv4 addresses: tasks have no others.
fn port(port: &LocalPort) -> Value {
    let mut shown = json!({ "PrivatePort": port.target, "Type": port.protocol });
    if let Some(published) = port.published {
        shown["IP"] = json!(port.host_ip.unwrap_or(Ipv4Addr::UNSPECIFIED));
        shown["PublicPort"] = published.into();
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_that_is_hardly_known_is_shown_all_the_same() {
        let shown = inspect(&LocalContainer::default(), "2");
        assert_eq!(shown["State"]["Status"], "created");
        assert_eq!(shown["State"]["FinishedAt"], "0001-01-01T00:00:00Z");
        assert_eq!(shown["HostConfig"]["NetworkMode"], "default");
        assert_eq!(
            shown["HostConfig"]["LogConfig"],
            json!({ "Type": "json-file", "Config": {} })
        );
        assert_eq!(shown["Path"], "");
    }

    #[test]
    fn a_line_has_the_state_in_words_and_as_values() {
        let container = LocalContainer {
            state: LocalState::Running,
            started: Some(Timestamp::UNIX_EPOCH),
            health: Some(model::LocalHealth {
                status: "unhealthy",
                ..model::LocalHealth::default()
            }),
            ..LocalContainer::default()
        };
        let line = summary(&container, Timestamp::from_second(300).unwrap());
        assert_eq!(line["Status"], "Up 5 minutes (unhealthy)");
        assert_eq!(
            line["BrambleState"],
            json!({ "StartedAt": "1970-01-01T00:00:00Z", "FinishedAt": null, "ExitCode": 0, "Health": "unhealthy" })
        );
    }

    #[test]
    fn mounts_are_shown_with_the_options_that_they_were_asked_for_with() {
        let mount = |kind: &str, target: &str| LocalMount {
            kind: kind.to_owned(),
            target: target.to_owned(),
            ..LocalMount::default()
        };
        let host = json!({ "Binds": ["/srv:/a:ro", "v:/b"], "Tmpfs": { "/tmp": "size=1m" } });
        let request = json!({ "BrambleOrigin": { "Plain": { "Request": { "HostConfig": host } } } });
        let container = LocalContainer {
            task: serde_json::from_value(request).unwrap(),
            mounts: vec![
                mount("bind", "/a"),
                mount("volume", "/b"),
                mount("tmpfs", "/tmp"),
                mount("tmpfs", "/t"),
            ],
            ..LocalContainer::default()
        };
        let shown = mounts(&container);
        let shown: Vec<_> = shown
            .iter()
            .map(|one| (&one["Destination"], &one["Mode"]))
            .collect();
        assert_eq!(json!(shown), json!([["/a", "ro"], ["/b", "z"], ["/t", ""]]));
    }
}
