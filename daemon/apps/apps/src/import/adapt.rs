//! Adds what a compose file needs on the cluster in a second file, so that the owner's file stays as it is.

use super::old::{Container, OldProject, destination};
use super::transfers::is_skipped;
use crate::api::{items, members, text};
use crate::check::Check;
use crate::cluster::{Cluster, volume_name};
use crate::problem::{Problem, Severity};
use crate::source::{File, Source};
use crate::{OVERRIDE_PREFIX, board_paths, paths};
use client::ApiClient;
use model::errdefs::Error;
use serde_json::{Value as Json, json};

/// The app's folder that stands for the old host's root.
pub(super) const HOST_FOLDER: &str = "old-host";
/// Docker keeps data there, although the path belongs to the system.
const DOCKER_VOLUMES: &str = "/var/lib/docker/volumes/";

pub(super) fn project(check: &Check) -> Option<Json> {
    check.kept.project.as_ref()?.loaded(&check.name)?.project
}

/// True if the services that a profile adds to a check are active on the old server. Compose does not record the profiles in any other way.
pub fn has_only_active_services(with_profile: &Check, without: &Check, old: &OldProject) -> bool {
    let known = project(without).unwrap_or_default();
    project(with_profile).is_some_and(|project| {
        let mut keys = members(&project["services"]).map(|(key, _)| key);
        keys.all(|key| !known["services"][key].is_null() || is_wanted(key, old))
    })
}

/// False of a service that the owner has stopped, or that has run once long ago. A task that others wait for runs at each start.
fn is_wanted(key: &str, old: &OldProject) -> bool {
    let needs = |other: &Container| other.dependencies().any(|(needed, _)| needed == key);
    old.is_active(key) || old.container(key).is_some() && old.containers.iter().any(needs)
}

/// Names the images that were built, and gives all data a volume. `check`: the source's preview. Returns notes of the changes.
///
/// # Errors
/// The API's error.
pub async fn adapt(
    api: &ApiClient,
    source: &mut Source,
    check: &Check,
    old: &OldProject,
    skipped: &[String],
) -> Result<Vec<Problem>, Error> {
    let cluster = Cluster::read(api, &check.name).await?;
    let is_volume = |folder: &str| {
        board_paths::is_volume(&cluster, &check.name, folder) && !paths::looks_like_file(folder)
    };
    let changes = changes(&project(check).unwrap_or_default(), old, skipped, &is_volume);
    let keys: Vec<String> = members(&changes["services"])
        .map(|(key, _)| key.clone())
        .collect();
    if changes == json!({}) {
        return Ok(Vec::new());
    }
    let name = format!("{OVERRIDE_PREFIX}import.yaml");
    let note = format!(
        "The app gets the file {name}, with what the compose file does not say of {}.",
        if keys.is_empty() {
            "its volumes".to_owned()
        } else {
            model::first_names(&keys)
        }
    );
    source
        .files
        .insert(name, File::new(super::rebuild::yaml(&changes)));

    let stopped = members(&changes["services"]).filter(|(_, service)| service["deploy"]["replicas"] == 0);
    let stopped = stopped.map(|(key, _)| {
        format!("{key} does not run on the old server, so it gets no replica. To start it: docker service scale {}_{key}=1", check.name)
    });
    Ok(stopped
        .chain([note])
        .map(|text| Problem::new(Severity::Note, None, text))
        .collect())
}

/// `is_volume` tells whether an absolute path becomes a volume anyway.
pub(super) fn changes(
    project: &Json,
    old: &OldProject,
    skipped: &[String],
    is_volume: &dyn Fn(&str) -> bool,
) -> Json {
    let mut file = json!({});
    for (key, service) in members(&project["services"]) {
        let Some(container) = old.container(key) else {
            continue;
        };
        if text(&service["image"]).is_empty() {
            file["services"][key]["image"] = container.image_name().into();
        }
        if !is_wanted(key, old) {
            file["services"][key]["deploy"]["replicas"] = 0.into();
        }
        if is_called_by_name(container, service, old) {
            for (network, _) in members(&service["networks"]) {
                file["services"][key]["networks"][network]["aliases"] = json!([container.name()]);
            }
        }

        let mut mounts = image_volumes(service, container);
        for mount in container
            .mounts()
            .filter(|mount| !is_skipped(mount, old, skipped))
        {
            let Some(entry) = entry(service, mount) else {
                continue;
            };

            // Without its options, an external volume on a NAS would be copied to a card.
            let volume = text(&entry["source"]);
            let settings = old.volume_settings(volume_name(mount));
            let settings = settings.filter(|settings| !text(&settings["driver_opts"]["o"]).contains("bind"));
            if let Some(mut settings) = settings.filter(|_| project["volumes"][volume]["external"] == true) {
                settings["external"] = false.into();
                file["volumes"][volume] = settings;
            }

            let Some(path) =
                host_path(project, entry).filter(|path| entry["type"] != "bind" || !is_volume(path))
            else {
                continue;
            };
            match container.details["Node"]["Name"]
                .as_str()
                .filter(|_| old.board.is_some())
            {
                Some(board) => {
                    file["services"][key]["deploy"]["placement"]["constraints"] =
                        json!([format!("node.hostname=={board}")])
                }
                None => mounts.push(json!({
                    "type": "bind",
                    "source": format!("./{HOST_FOLDER}{path}"),
                    "target": entry["target"],
                    "read_only": entry["read_only"] == true,
                })),
            }
        }
        if !mounts.is_empty() {
            file["services"][key]["volumes"] = mounts.into();
        }
    }
    file
}

/// True if another container's settings have the name that Compose has given this container, such as `shop_db_1`.
fn is_called_by_name(container: &Container, service: &Json, old: &OldProject) -> bool {
    let name = container.name();
    let mentions = |other: &Container| {
        let config = &other.details["Config"];
        items(&config["Env"])
            .iter()
            .chain(items(&config["Cmd"]))
            .any(|word| text(word).contains(name))
    };
    name != container.service() && service["container_name"].is_null() && old.containers.iter().any(mentions)
}

/// The entry of a service's `volumes` that has led to a container's mount.
pub(super) fn entry<'a>(service: &'a Json, mount: &Json) -> Option<&'a Json> {
    items(&service["volumes"])
        .iter()
        .find(|entry| text(&entry["target"]).trim_end_matches('/') == destination(mount))
}

/// The absolute path that an entry mounts, unless that path belongs to the system.
fn host_path(project: &Json, entry: &Json) -> Option<String> {
    let options = &project["volumes"][text(&entry["source"])]["driver_opts"];
    match text(&entry["type"]) {
        "bind" if text(&entry["source"]).starts_with(DOCKER_VOLUMES) => {
            Some(text(&entry["source"]).to_owned())
        }
        "bind" => spec::folder(text(&entry["source"])),
        _ => spec::folder(text(&options["device"])).filter(|_| text(&options["o"]).contains("bind")),
    }
}

/// Entries for the volumes that only the image declares: the cluster can't look into an image that has yet to arrive.
fn image_volumes(service: &Json, container: &Container) -> Vec<Json> {
    let is_declared = |mount: &&Json| {
        members(&container.image["Config"]["Volumes"])
            .any(|(path, _)| path.trim_end_matches('/') == destination(mount))
    };
    let unnamed = container
        .mounts()
        .filter(|mount| service["volumes_from"].is_null() && entry(service, mount).is_none());
    unnamed
        .filter(is_declared)
        .map(|mount| json!({ "type": "volume", "target": destination(mount) }))
        .collect()
}
