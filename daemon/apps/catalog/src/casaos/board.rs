//! What an app expects of its host: folders, devices and other programs.

use super::service::Service;
use super::yaml::{items, members, text};
use super::{App, slug};
use serde_json::{Value as Json, json};

/// CasaOS's folder with a folder for each app. The rest of `/DATA` is shared, as all absolute folders are.
const APP_DATA: &str = "/DATA/AppData/";
/// The path of a volume on the author's computer, which an export has left in the file.
const DOCKER_VOLUMES: &str = "/var/lib/docker/volumes/";
/// The video libraries of 32-bit Raspberry Pi OS.
const VIDEO_LIBRARIES: &str = "/opt/vc/lib";
const TIME_ZONE: [&str; 2] = ["/etc/localtime", "/etc/timezone"];
/// Media servers list these for any hardware that a host may have. Here a service would wait for a board that has them all.
const VIDEO_DEVICES: [&str; 7] = [
    "/dev/dri",
    "/dev/dvb",
    "/dev/vchiq",
    "/dev/vcsm",
    "/dev/video10",
    "/dev/video11",
    "/dev/video12",
];

/// The host's side of a mount or a device.
fn source(mount: &Json) -> &str {
    let short = mount.as_str().and_then(|mount| mount.split(':').next());
    short.or(mount["source"].as_str()).unwrap_or_default()
}

/// The reason why no board can run a service.
pub(super) fn obstacle(service: &Service) -> Option<String> {
    let reserved = items(&service.rest["deploy"]["resources"]["reservations"]["devices"]);
    if service.rest["runtime"] == "nvidia" || reserved.iter().any(|device| device["driver"] == "nvidia") {
        return Some("it needs an NVIDIA graphics card".to_owned());
    }
    let is_foreign_socket = |path: &&str| {
        path.trim_start_matches("/var").starts_with("/run/")
            && path.ends_with("sock")
            && !path.ends_with("/docker.sock")
    };
    let socket = items(&service.rest["volumes"])
        .iter()
        .map(source)
        .find(is_foreign_socket)?;
    Some(format!(
        "it needs a program on the board that listens at {socket}"
    ))
}

pub(super) fn adapt(app: &mut App) {
    for service in &mut app.services {
        let mounts = items(&service.rest["volumes"])
            .iter()
            .filter(|mount| source(mount) != VIDEO_LIBRARIES);
        service.rest["volumes"] = mounts
            .map(|mount| adapt_mount(&app.name, &service.name, mount))
            .collect();
        app.steps.extend(drop_video_devices(service));
    }
    let sources = || {
        app.services
            .iter()
            .flat_map(|service| items(&service.rest["volumes"]))
            .map(source)
    };
    // A shared folder may be on a board already.
    if sources().any(|path| !path.starts_with('/')) && !sources().any(|path| path.starts_with("/DATA")) {
        for service in &mut app.services {
            let deploy = &mut service.rest["deploy"];
            if (deploy.is_object() || deploy.is_null()) && members(&deploy["placement"]).next().is_none() {
                deploy["placement"] = json!({ "constraints": ["${BOARD:+node.hostname == ${BOARD}}"] });
            }
        }
    }
}

/// Returns the step that tells the owner.
fn drop_video_devices(service: &mut Service) -> Option<String> {
    let devices = items(&service.rest["devices"]).iter().cloned();
    let (dropped, kept): (Vec<Json>, Vec<Json>) = devices.partition(|device| {
        VIDEO_DEVICES
            .iter()
            .any(|video| source(device).starts_with(video))
    });
    service.rest["devices"] = kept.into();
    let paths: Vec<&str> = dropped.iter().map(source).collect();
    (!paths.is_empty()).then(|| {
        format!(
            "The service {} runs without video hardware ({}). If a board has such a device, add it under devices in the app's file.",
            service.name,
            paths.join(", ")
        )
    })
}

/// A bind mount gets the short form if it has no further options: only that form creates a missing folder, as CasaOS does.
fn adapt_mount(app: &str, service: &str, mount: &Json) -> Json {
    let (short, path) = (text(mount), source(mount));
    let mut parts = short.splitn(3, ':').skip(1);
    let target = parts.next().or(mount["target"].as_str());
    let Some(target) = target.filter(|_| path.starts_with('/')) else {
        return mount.clone();
    };
    let is_read_only = mount["read_only"] == true || TIME_ZONE.contains(&path);
    let options = if is_read_only { Some("ro") } else { parts.next() };
    let path = match path.starts_with(DOCKER_VOLUMES) && path.ends_with("/_data") {
        true => format!("./{}", slug(&format!("{service} {target}"))),
        false => own_folder(app, path).unwrap_or_else(|| path.to_owned()),
    };
    if members(&mount["bind"]).any(|(key, _)| key != "create_host_path") {
        let mut mount = mount.clone();
        mount["source"] = path.into();
        return mount;
    }
    Vec::from_iter([path.as_str(), target].into_iter().chain(options))
        .join(":")
        .into()
}

/// The relative folder for a path below [`APP_DATA`]. Its volume then belongs to the app, and a store's app can't name another app's data.
fn own_folder(app: &str, path: &str) -> Option<String> {
    let mut parts = path
        .strip_prefix(APP_DATA)?
        .split('/')
        .filter(|part| !["", ".", ".."].contains(part));
    let top = match slug(parts.next()?) {
        owner if owner == app => "./data".to_owned(),
        other => format!("./data-{other}"),
    };
    Some(parts.fold(top, |path, part| path + "/" + part))
}
