//! Pairs the old containers' mounts with the app's volumes, and names the data that stays behind. Pure.

use super::danger;
use super::old::{Container, OldProject, destination};
use crate::api::text;
use crate::check::Check;
use crate::cluster::{mount_label, mounts, subpath, volume_name};
use crate::problem::{Problem, Severity};
use crate::{board_paths, names};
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

/// A volume or folder of the old host, whose files an existing volume is expected to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reused {
    /// A volume's name, or a folder's absolute path.
    pub from: String,
    /// The volume on the cluster.
    pub volume: String,
    /// The folder in that volume; empty for its top.
    pub subpath: String,
}

/// What becomes of a project's data.
#[derive(Debug, Default)]
pub struct Data {
    /// The copies to make.
    pub transfers: Vec<Transfer>,
    /// The boards of the existing volumes that the app takes as they are.
    pub boards: BTreeSet<String>,
    /// What is not copied, since another project has brought it.
    pub reused: Vec<Reused>,
    /// The folders inside a copied folder at which the app sees another project's volume instead of the copy.
    pub covered: Vec<Reused>,
    /// The volumes for [`super::NewApp::own_folders`].
    pub own_folders: BTreeSet<String>,
    /// The volumes and folders with data that the app does not get.
    pub left_behind: BTreeSet<String>,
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
    let is_missing = |container: &&Container| {
        check
            .wanted
            .services
            .iter()
            .all(|one| one.key != container.service())
    };
    let missing = old
        .containers
        .iter()
        .filter(is_missing)
        .flat_map(Container::mounts);
    let lost = missing.chain(old.mounts().filter(|mount| is_skipped(mount, old, skipped)));
    data.left_behind
        .extend(lost.map(origin).filter(|from| is_data(from)).map(str::to_owned));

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
                Some(new) => data.add(check, old, own, mount, new),
                // A path on the board stays where it is.
                None if new.is_some() && old.board.is_some() => {}
                None => data.add_without_volume(check, old, mount),
            }
        }
        if let Some(container) = old.container(&service.key) {
            mounts(&service.spec).for_each(|new| data.add_covered(check, container, own, new));
        }
    }

    let arriving = data
        .transfers
        .iter()
        .map(|one| &one.from)
        .chain(data.reused.iter().map(|one| &one.from));
    for from in arriving {
        data.left_behind.remove(from);
    }
    data
}

/// False of a path that belongs to the system.
fn is_data(from: &str) -> bool {
    !from.starts_with('/') || spec::folder(from).is_some()
}

impl Data {
    fn report(&mut self, problem: Problem) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    fn add_without_volume(&mut self, check: &Check, old: &OldProject, mount: &Json) {
        let from = origin(mount);
        let is_origin = |path: &&String| old.locate(path).as_deref() == Some(from);
        if let Some(path) = check.wanted.mounted.iter().find(is_origin) {
            // Programs keep state in binary and in private files, such as a database or acme.json.
            let is_state = check.source.files.get(path).is_some_and(|file| {
                file.private_to.is_some()
                    || !file.is_secret() && file.text().is_none_or(|text| text.contains('\0'))
            });
            if is_state && mount["RW"] == true {
                self.report(danger(format!(
                    "{from} comes along as it is now, and is read-only. If the program writes to it, mount its folder on the old host first."
                )));
            }
        } else if is_data(from) {
            self.left_behind.insert(from.to_owned());
            self.report(danger(format!(
                "{from} stays behind: the app has no volume at {}.",
                destination(mount)
            )));
        } else {
            let text = format!("{from} belongs to the system, so the app gets that of its board.");
            self.report(Problem::new(Severity::Note, None, text));
        }
    }

    /// Plans for a mount that only the app has: another project's volume, inside one of the container's folders.
    fn add_covered(&mut self, check: &Check, container: &Container, own: &BTreeSet<String>, new: &Mount) {
        let (at, volume) = (
            new.target.as_deref().unwrap_or_default(),
            new.source.clone().unwrap_or_default(),
        );
        let around = container
            .mounts()
            .filter_map(|mount| Some((mount, Path::new(at).strip_prefix(destination(mount)).ok()?)))
            .min_by_key(|(_, rest)| rest.as_os_str().len());
        let Some((outer, rest)) =
            around.filter(|(outer, rest)| outer["Type"] == "bind" && *rest != Path::new(""))
        else {
            return;
        };
        if mount_label(new, FOLDER_LABEL).is_none()
            || !check.cluster.volumes.contains(&volume)
            || own.contains(&volume)
        {
            return;
        }

        self.need_board_of(check, &volume);
        let covered = Reused {
            from: Path::new(origin(outer)).join(rest).to_string_lossy().into_owned(),
            volume,
            subpath: subpath(new).to_owned(),
        };
        if !self.covered.contains(&covered) {
            self.covered.push(covered);
        }
    }

    fn need_board_of(&mut self, check: &Check, volume: &str) {
        let mut listed = check.cluster.listed_volumes.iter();
        let existing = listed.find(|listed| volume_name(listed) == volume);
        let board = existing.map(|listed| text(&listed["Status"]["Board"]));
        self.boards
            .extend(board.filter(|board| !board.is_empty()).map(str::to_owned));
    }

    /// Plans for a mount whose place in the app is a volume that another project has brought.
    fn reuse(&mut self, check: &Check, old: &OldProject, mount: &Json, new: &Mount) {
        let (from, volume) = (origin(mount), new.source.clone().unwrap_or_default());

        // That copy of the project's own folder is old, and was made while the project wrote to it.
        let mut paths = check.wanted.folders.keys();
        let own = paths.find(|path| old.locate(path).as_deref() == Some(from));
        if let Some(path) = own.filter(|_| mount["RW"] == true && !subpath(new).is_empty()) {
            self.own_folders.insert(if path.starts_with('/') {
                board_paths::volume(path)
            } else {
                names::folder_volume(&check.name, path)
            });
            return;
        }

        if mount["RW"] == true && old.containers.iter().any(Container::is_running) {
            self.report(danger(format!(
                "{from} has come with another project, and is not copied again. If {} writes there before it has stopped, the import goes back.",
                old.name
            )));
        }
        let reused = Reused {
            from: from.to_owned(),
            volume,
            subpath: subpath(new).to_owned(),
        };
        if !self.reused.contains(&reused) {
            self.reused.push(reused);
        }
    }

    fn add(&mut self, check: &Check, old: &OldProject, own: &BTreeSet<String>, mount: &Json, new: &Mount) {
        let from = origin(mount);
        let volume = new.source.clone().unwrap_or_default();
        let options = new.volume_options.clone().unwrap_or_default();
        let has_driver = options.driver_config.is_some_and(|driver| {
            driver.options.is_some_and(|options| !options.is_empty())
                || driver.name.is_some_and(|name| name != "local")
        });
        let is_taken = check.cluster.volumes.contains(&volume) && !own.contains(&volume);
        let is_shared = mount_label(new, FOLDER_LABEL).is_some() || mount_label(new, STACK_LABEL).is_none();
        let is_in_place = old.board.is_some() && from == volume;
        // A folder inside a shared folder arrives with the outer one.
        let is_part = from.starts_with('/') && !subpath(new).is_empty();
        if is_taken && !has_driver {
            self.need_board_of(check, &volume);
        }
        let earlier = self.transfers.iter().find(|earlier| earlier.volume == volume);
        let problem = match earlier {
            _ if is_in_place => Problem::new(
                Severity::Note,
                None,
                format!("The app takes over the volume {volume} as it is."),
            ),
            _ if has_driver => {
                self.left_behind.insert(from.to_owned());
                danger(format!(
                    "{from} is not copied: its driver or options say where its files are. The boards need access to that place."
                ))
            }
            _ if is_taken && is_shared => return self.reuse(check, old, mount, new),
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
            _ => {
                self.left_behind.insert(from.to_owned());
                danger(format!(
                    "{from} stays behind: the volumes of single replicas are not copied."
                ))
            }
        };
        self.report(problem);
    }
}
