//! Adds what a compose file needs on the cluster in a second file, so that the owner's file stays as it is.

use super::old::{Container, OldProject, destination};
use super::transfers::is_skipped;
use crate::api::{items, members, text};
use crate::check::Check;
use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::source::{File, Source};
use crate::{OVERRIDE_PREFIX, board_paths, paths};
use client::ApiClient;
use model::errdefs::Error;
use serde_json::{Value as Json, json};

/// The app's folder that stands for the old host's root.
pub(super) const HOST_FOLDER: &str = "old-host";

fn project(check: &Check) -> Option<Json> {
    check.kept.project.as_ref()?.loaded(&check.name)?.project
}

/// True if each service of a check has a container. Compose does not record the active profiles in any other way.
pub fn has_only_old_services(check: &Check, old: &OldProject) -> bool {
    project(check)
        .is_some_and(|project| members(&project["services"]).all(|(key, _)| old.container(key).is_some()))
}

/// Names the images that were built, and gives all data a volume. `check`: the source's preview. Returns a note of the change.
///
/// # Errors
/// The API's error.
pub async fn adapt(
    api: &ApiClient,
    source: &mut Source,
    check: &Check,
    old: &OldProject,
    skipped: &[String],
) -> Result<Option<Problem>, Error> {
    let cluster = Cluster::read(api, &check.name).await?;
    let is_volume = |folder: &str| {
        board_paths::is_volume(&cluster, &check.name, folder) && !paths::looks_like_file(folder)
    };
    let changes = changes(&project(check).unwrap_or_default(), old, skipped, &is_volume);
    let keys: Vec<String> = members(&changes["services"])
        .map(|(key, _)| key.clone())
        .collect();
    if keys.is_empty() {
        return Ok(None);
    }
    let name = format!("{OVERRIDE_PREFIX}import.yaml");
    let note = format!(
        "The app gets the file {name}, with images, volumes or a board for {}.",
        model::first_names(&keys)
    );
    source
        .files
        .insert(name, File::new(super::rebuild::yaml(&changes)));
    Ok(Some(Problem::new(Severity::Note, None, note)))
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
        let mut mounts = image_volumes(service, container);
        for mount in container
            .mounts()
            .filter(|mount| !is_skipped(mount, old, skipped))
        {
            let Some(entry) = entry(service, mount) else {
                continue;
            };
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

/// The entry of a service's `volumes` that has led to a container's mount.
fn entry<'a>(service: &'a Json, mount: &Json) -> Option<&'a Json> {
    items(&service["volumes"])
        .iter()
        .find(|entry| text(&entry["target"]).trim_end_matches('/') == destination(mount))
}

/// The absolute path that an entry mounts, unless that path belongs to the system.
fn host_path(project: &Json, entry: &Json) -> Option<String> {
    let options = &project["volumes"][text(&entry["source"])]["driver_opts"];
    match text(&entry["type"]) {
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
