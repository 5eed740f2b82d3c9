//! Pairs the old containers' mounts with the app's volumes, and names the data that stays behind. Pure.

use super::danger;
use super::old::{OldProject, destination};
use crate::api::text;
use crate::check::Check;
use crate::cluster::{mount_label, mounts, subpath, volume_name};
use crate::problem::{Problem, Severity};
use model::{FOLDER_LABEL, Labels, Mount, STACK_LABEL};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::path::Path;

/// A volume or folder of the old host, and the volume that gets its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// A volume's name, or a folder's absolute path.
    pub from: String,
    /// The volume on the cluster.
    pub volume: String,
    /// The labels that the app would give that volume.
    pub labels: Labels,
}

/// What becomes of a project's data.
#[derive(Debug, Default)]
pub struct Data {
    /// The copies to make.
    pub transfers: Vec<Transfer>,
    /// The boards of the existing volumes that the app takes as they are.
    pub boards: BTreeSet<String>,
    /// What is not copied.
    pub problems: Vec<Problem>,
}

fn origin(mount: &Json) -> &str {
    match text(&mount["Type"]) {
        "volume" => volume_name(mount),
        _ => text(&mount["Source"]),
    }
}

pub(super) fn is_skipped(mount: &Json, old: &OldProject, skipped: &[String]) -> bool {
    let from = origin(mount);
    skipped.iter().any(|name| {
        name == from
            || old
                .locate(name)
                .is_some_and(|path| Path::new(&path) == Path::new(from))
    })
}

/// Decides on each mount. `skipped`: volumes and folders that the user leaves behind. `own`: the volumes of an earlier attempt.
pub fn transfers(check: &Check, old: &OldProject, skipped: &[String], own: &BTreeSet<String>) -> Data {
    let mut data = Data::default();
    for name in skipped {
        data.report(
            match old
                .mounts()
                .any(|mount| is_skipped(mount, old, std::slice::from_ref(name)))
            {
                true => Problem::new(
                    Severity::Note,
                    None,
                    format!("{name} stays behind, as you have asked."),
                ),
                false => Problem::error(
                    None,
                    format!("--skip {name}: {} mounts no such volume or folder.", old.name),
                ),
            },
        );
    }
    for service in &check.wanted.services {
        let containers = old
            .containers
            .iter()
            .filter(|container| container.service() == service.key);
        let of_service = containers.flat_map(|container| container.mounts());
        for mount in of_service.filter(|mount| !is_skipped(mount, old, skipped)) {
            let new = mounts(&service.spec).find(|new| new.target.as_deref() == Some(destination(mount)));
            match new.filter(|new| new.kind.as_deref() == Some("volume")) {
                Some(new) => data.add(check, old, own, origin(mount), new),
                // A path on the board stays where it is.
                None if new.is_some() && old.board.is_some() => {}
                None => data.problems.extend(without_volume(check, old, mount)),
            }
        }
    }
    data
}

fn without_volume(check: &Check, old: &OldProject, mount: &Json) -> Option<Problem> {
    let from = origin(mount);
    let is_origin = |path: &&String| old.locate(path).as_deref() == Some(from);
    if let Some(path) = check.wanted.mounted.iter().find(is_origin) {
        let file = check.source.files.get(path)?;
        let is_binary = !file.is_secret() && file.text().is_none_or(|text| text.contains('\0'));
        return (is_binary && mount["RW"] == true).then(|| {
            danger(format!("{from} comes along as it is now, and is read-only. If it is a database, mount its folder on the old host first."))
        });
    }
    Some(match from.starts_with('/') && spec::folder(from).is_none() {
        true => Problem::new(
            Severity::Note,
            None,
            format!("{from} belongs to the system, so the app gets that of its board."),
        ),
        false => danger(format!(
            "{from} stays behind: the app has no volume at {}.",
            destination(mount)
        )),
    })
}

impl Data {
    fn report(&mut self, problem: Problem) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    fn add(&mut self, check: &Check, old: &OldProject, own: &BTreeSet<String>, from: &str, new: &Mount) {
        let volume = new.source.clone().unwrap_or_default();
        let options = new.volume_options.clone().unwrap_or_default();
        let has_driver = options.driver_config.is_some_and(|driver| {
            driver.options.is_some_and(|options| !options.is_empty())
                || driver.name.is_some_and(|name| name != "local")
        });
        let existing = check
            .cluster
            .listed_volumes
            .iter()
            .find(|listed| volume_name(listed) == volume);
        let is_taken = check.cluster.volumes.contains(&volume) && !own.contains(&volume);
        let is_shared = mount_label(new, FOLDER_LABEL).is_some() || mount_label(new, STACK_LABEL).is_none();
        let is_in_place = old.board.is_some() && from == volume;
        // A folder inside a shared folder arrives with the outer one.
        let is_part = from.starts_with('/') && !subpath(new).is_empty();
        if is_taken && !has_driver {
            let board = existing
                .map(|listed| text(&listed["Status"]["Board"]))
                .filter(|board| !board.is_empty());
            self.boards.extend(board.map(str::to_owned));
        }
        let earlier = self.transfers.iter().find(|earlier| earlier.volume == volume);
        let problem = match earlier {
            _ if is_in_place => Problem::new(
                Severity::Note,
                None,
                format!("The app takes over the volume {volume} as it is."),
            ),
            _ if has_driver => danger(format!(
                "{from} is not copied: its driver or options say where its files are. The boards need access to that place."
            )),
            _ if is_taken && is_shared => danger(format!(
                "{from} is not copied: the app gets the cluster's volume {volume} as it is."
            )),
            _ if is_taken => Problem::error(
                None,
                format!(
                    "The cluster has a volume {volume} already. Remove that volume, use it with --skip {from}, or choose another --name."
                ),
            ),
            _ if is_part => return,
            Some(earlier) if earlier.from == from => return,
            None if !volume.contains("{{") => {
                let labels = options.labels.unwrap_or_default();
                return self.transfers.push(Transfer {
                    from: from.to_owned(),
                    volume,
                    labels,
                });
            }
            _ => danger(format!(
                "{from} stays behind: the volumes of single replicas are not copied."
            )),
        };
        self.report(problem);
    }
}
