//! Folders outside a project, which apps share: `/srv/media`, `../media`, `~/media`. Pure.
//!
//! The translation gives each folder a volume. Here, a folder inside an existing volume becomes a subpath of that volume, and existing
//! volumes inside a folder are mounted at their places. A folder that has a volume keeps it, so no files ever have to move.

mod home;
mod inner;
mod known;
#[cfg(test)]
mod tests;

use crate::cluster::{self, Cluster, mount_label, mounts, subpath};
use crate::problem::{Problem, Severity};
use crate::source::Source;
use crate::translate::{Wanted, WantedService};
use crate::{data, lines, paths};
use known::SharedFolder;
use model::{FOLDER_LABEL, Mount, STACK_LABEL, Service, ServiceSpec, first_names};
use std::collections::BTreeSet;
use std::path::Path;

/// A folder's mounts: the index of the service, and the mount as it was translated.
type Uses = Vec<(usize, Mount)>;

/// An app's services while their shared folders get volumes.
struct Sharing<'a> {
    app: &'a str,
    source: &'a Source,
    cluster: &'a Cluster,
    services: &'a mut [WantedService],
    known: Vec<SharedFolder>,
    /// The volumes that the app has written to, also if it was removed.
    written: BTreeSet<String>,
    problems: Vec<Problem>,
}

/// True if a read-only folder around the app's other folders gets a volume. An app of an earlier release keeps its mounts.
pub(crate) fn can_nest(app: &str, cluster: &Cluster) -> bool {
    let mut current = cluster
        .services_of(app)
        .flat_map(|service| mounts(&service.spec))
        .peekable();
    current.peek().is_none() || current.any(is_labelled)
}

/// Mounts other apps' volumes where the file means their folders. Returns what the plan says about these folders.
pub(crate) fn share(app: &str, source: &Source, wanted: &mut Wanted, cluster: &Cluster) -> Vec<Problem> {
    let mut folders: Vec<(SharedFolder, Uses)> = Vec::new();
    for (path, volume) in wanted.folders.iter().filter(|(path, _)| paths::is_shared(path)) {
        let mut uses = Uses::new();
        for (index, service) in wanted.services.iter().enumerate() {
            // The mount of an external volume has no labels.
            let own = mounts(&service.spec)
                .filter(|mount| is_of(mount, volume) && mount_label(mount, STACK_LABEL).is_some());
            uses.extend(own.map(|mount| (index, mount.clone())));
        }
        let location = source
            .place
            .as_ref()
            .and_then(|place| paths::located(place, path));
        folders.push((
            SharedFolder {
                path: path.clone(),
                location,
                volume: volume.clone(),
            },
            uses,
        ));
    }
    if folders.is_empty() {
        return Vec::new();
    }
    let mut known = known::all(cluster);
    known.extend(
        folders
            .iter()
            .filter_map(|(folder, _)| known::of_neighbour(&folder.path, cluster)),
    );
    let mut sharing = Sharing {
        app,
        source,
        cluster,
        services: &mut wanted.services,
        known,
        written: data::places(app, cluster)
            .into_values()
            .flat_map(|places| places.into_values())
            .collect(),
        problems: Vec::new(),
    };
    for (folder, uses) in &folders {
        let home = sharing.choose_home(folder, uses);
        for (index, mount) in uses {
            sharing.mount_home(*index, mount, folder, &home);
        }
        sharing.describe(folder, &home, uses);
        wanted.folders.insert(folder.path.clone(), home.volume);
    }
    // Only now is it known which boards the services need.
    for (folder, uses) in &folders {
        for (index, mount) in uses {
            sharing.mount_inner(*index, mount, folder);
        }
    }
    sharing.problems
}

fn is_of(mount: &Mount, volume: &str) -> bool {
    mount.source.as_deref() == Some(volume)
}

fn is_labelled(mount: &Mount) -> bool {
    mount_label(mount, FOLDER_LABEL).is_some()
}

fn target(mount: &Mount) -> &str {
    mount.target.as_deref().unwrap_or_default()
}

fn mounts_mut(spec: &mut ServiceSpec) -> &mut Vec<Mount> {
    let container = spec.task_template.container_spec.get_or_insert_default();
    container.mounts.get_or_insert_default()
}

/// Removes a mount whose files the surrounding mount has at that very place. Programs can't rename or link files across mounts.
/// Call this after the image's volumes are added, which would take the mount's place.
pub(crate) fn drop_repetitions(spec: &mut ServiceSpec) {
    let all: Vec<Mount> = mounts(spec).cloned().collect();
    let is_repeated = |inner: &Mount| {
        let around = all
            .iter()
            .filter_map(|outer| Some((outer, paths::below(target(outer), target(inner))?)));
        is_labelled(inner)
            && around
                .min_by_key(|(_, rest)| rest.len())
                .is_some_and(|(outer, rest)| {
                    (&outer.source, outer.read_only) == (&inner.source, inner.read_only)
                        && Path::new(subpath(outer)).join(rest) == Path::new(subpath(inner))
                })
    };
    if all.iter().any(is_repeated) {
        mounts_mut(spec).retain(|mount| !is_repeated(mount));
    }
}

impl<'a> Sharing<'a> {
    fn report(&mut self, severity: Severity, folder: &SharedFolder, text: String) {
        let problem = Problem::new(severity, lines::with(&self.source.file, &folder.path), text);
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    /// The mount that a running service has at a path.
    fn current(&self, index: usize, at: &str) -> Option<&'a Mount> {
        mounts(&self.cluster.service(&self.services[index].spec.name)?.spec).find(|mount| target(mount) == at)
    }

    /// The services of other apps that mount a volume.
    fn users(&self, volume: &str) -> Vec<&'a Service> {
        let all = self.cluster.services.iter();
        all.filter(|service| service.app() != self.app && service.spec.task_template.mounts_volume(volume))
            .collect()
    }

    /// `the volume media of jellyfin`.
    fn title(&self, volume: &str) -> String {
        let apps: BTreeSet<String> = self
            .users(volume)
            .iter()
            .map(|user| user.app().to_owned())
            .collect();
        match apps.is_empty() {
            true => format!("the volume {volume}"),
            false => format!("the volume {volume} of {}", first_names(&Vec::from_iter(apps))),
        }
    }

    /// The board that has a volume's files; none for a share.
    fn board(&self, volume: &str) -> Option<&'a str> {
        let listed = cluster::named(&self.cluster.listed_volumes, volume)?;
        listed["Status"]["Board"]
            .as_str()
            .filter(|board| !board.is_empty() && listed["Status"]["IsShare"] != true)
    }

    /// The reason why a service can't mount one more volume, with the remedy.
    fn obstacle(&self, index: usize, volume: &str) -> Option<String> {
        let WantedService { key, spec: new, .. } = &self.services[index];
        let current = self.cluster.service(&new.name).map(|service| &service.spec);
        let is_locked_out = |user: &&Service| {
            spec::is_confined(&user.spec.labels) && spec::is_privileged(&new.task_template, &new.labels)
        };
        if let Some(user) = self.users(volume).into_iter().find(is_locked_out) {
            return Some(format!(
                "{key} has root access to its board, so {}, a service of the role deploy, would be denied that volume. Take that access away",
                user.spec.name
            ));
        }
        let board = self.board(volume)?;
        let mut needed = current
            .into_iter()
            .chain([new])
            .flat_map(|one| one.task_template.volumes());
        if let Some(other) = needed.find_map(|name| self.board(name).filter(|other| *other != board)) {
            return Some(format!(
                "that volume is on {board}, and {key} has data on {other}. Run bramble volume move {volume} {other}"
            ));
        }
        let node = self
            .cluster
            .nodes
            .iter()
            .find(|node| node.description.hostname == board)?;
        (!spec::fits(&new.task_template, &new.labels, node))
            .then(|| format!("that volume is on {board}, where {key} may not run. Bring both to one board with bramble volume move"))
    }

    /// True if the running service has a folder's own volume, or its substitute, without a label.
    fn is_of_earlier_release(&self, index: usize, translated: &Mount) -> bool {
        let own = translated.source.as_ref();
        let substitute = self
            .cluster
            .current_version()
            .and_then(|version| version.source.volumes.get(own?));
        self.current(index, target(translated))
            .is_some_and(|old| old.source.as_ref() == substitute.or(own) && !is_labelled(old))
    }

    /// A note, or a warning if the app gets a volume only because two projects are assumed to be neighbours.
    fn report_shared(&mut self, folder: &SharedFolder, other: &SharedFolder, text: String) {
        let is_new = !self
            .cluster
            .services_of(self.app)
            .any(|own| own.spec.task_template.mounts_volume(&other.volume));
        if is_new && (folder.is_at_unknown_place() || other.is_at_unknown_place()) {
            let text = format!(
                "{text} If the apps are not meant to share these files, use a path that begins with ./ instead."
            );
            return self.report(Severity::Warning, folder, text);
        }
        self.report(Severity::Note, folder, text);
    }
}
