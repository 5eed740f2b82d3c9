//! The shared folders that a cluster's volumes stand for.

use crate::cluster::{self, Cluster};
use crate::{board_paths, names, paths};
use model::{FOLDER_LABEL, Labels, STACK_LABEL};
use std::collections::BTreeMap;

/// The label of a volume with [`SharedFolder::location`].
const LOCATION_LABEL: &str = "com.bramble.volume.location";
/// The most words in a volume's name whose separators are searched for.
const MAX_WORDS: usize = 5;

/// A folder outside a project, and the volume that has its files at the top.
#[derive(Clone)]
pub(super) struct SharedFolder {
    /// The path in a compose file.
    pub path: String,
    /// The absolute form of a path with `..`, if the project's place is known.
    pub location: Option<String>,
    pub volume: String,
}

impl SharedFolder {
    /// The path of another folder in this one; empty if they are the same. Projects at unknown places count as neighbours.
    pub fn path_to<'a>(&self, inner: &'a Self) -> Option<&'a str> {
        let locations = self.location.as_ref().zip(inner.location.as_ref());
        let (outer, inner) = locations.unwrap_or((&self.path, &inner.path));
        // Labels are users' text.
        let is_plain = |rest: &&str| rest.split('/').all(|part| !["", ".", ".."].contains(&part));
        (outer == inner)
            .then_some("")
            .or_else(|| paths::below(outer, inner).filter(is_plain))
    }

    pub fn is_at_unknown_place(&self) -> bool {
        self.path.starts_with("..") && self.location.is_none()
    }

    pub fn labels(&self) -> Labels {
        let mut labels = Labels::from([(FOLDER_LABEL.to_owned(), self.path.clone())]);
        labels.extend(
            self.location
                .clone()
                .map(|location| (LOCATION_LABEL.to_owned(), location)),
        );
        labels
    }
}

/// The folders of all volumes that exist, or that a service will create.
pub(super) fn all(cluster: &Cluster) -> Vec<SharedFolder> {
    let keys = [FOLDER_LABEL, LOCATION_LABEL, STACK_LABEL];
    let listed = cluster.listed_volumes.iter();
    let listed = listed.map(|volume| {
        (
            cluster::volume_name(volume),
            keys.map(|key| cluster::label(volume, key)),
        )
    });
    let mounts = cluster
        .services
        .iter()
        .flat_map(|service| cluster::mounts(&service.spec));
    let mounted = mounts.filter_map(|mount| {
        Some((
            mount.source.as_deref()?,
            keys.map(|key| cluster::mount_label(mount, key)),
        ))
    });
    let mut labels: BTreeMap<&str, [Option<&str>; 3]> = BTreeMap::new();
    for (volume, found) in mounted.chain(listed) {
        for (known, found) in labels.entry(volume).or_default().iter_mut().zip(found) {
            *known = known.or(found);
        }
    }
    let folders = labels.into_iter().filter_map(|(volume, [path, location, app])| {
        Some(SharedFolder {
            path: path.map(str::to_owned).or_else(|| path_by_name(volume, app))?,
            location: location.map(str::to_owned),
            volume: volume.to_owned(),
        })
    });
    folders
        .filter(|folder| !folder.path.is_empty() && paths::is_shared(&folder.path))
        .collect()
}

/// The folder of the app `get` that has a path such as `../get/downloads/done`.
pub(super) fn of_neighbour(path: &str, cluster: &Cluster) -> Option<SharedFolder> {
    let (app, rest) = path.strip_prefix("../")?.split_once('/')?;
    let outer = std::path::Path::new(rest)
        .ancestors()
        .filter_map(|outer| outer.to_str());
    let mut folders = outer.map(|outer| SharedFolder {
        path: format!("../{app}/{outer}"),
        location: None,
        volume: names::folder_volume(app, outer),
    });
    // A named volume can have the same name. Only the mounts of folders spell out that the image's files are copied.
    let is_folder = |mount: &&model::Mount| {
        mount
            .volume_options
            .as_ref()
            .is_some_and(|options| options.no_copy == Some(false))
    };
    let mounts = cluster
        .services_of(app)
        .flat_map(|service| cluster::mounts(&service.spec));
    let volumes: Vec<&String> = mounts
        .filter(is_folder)
        .filter_map(|mount| mount.source.as_ref())
        .collect();
    folders.find(|folder| volumes.contains(&&folder.volume))
}

/// The folder of a volume without labels, as earlier releases made them. A name has the path's words, and a hash unless the path is plain.
fn path_by_name(volume: &str, app: Option<&str>) -> Option<String> {
    let absolute = volume.strip_prefix("folder_");
    let rest = absolute.or_else(|| volume.strip_prefix(app?)?.strip_prefix('_'))?;
    let is_hash = |text: &str| text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let Some((words, _)) = rest.rsplit_once('-').filter(|(_, hash)| is_hash(hash)) else {
        return absolute.map(|plain| format!("/{}", plain.replace('.', "/")));
    };
    let mut words = words.splitn(MAX_WORDS, '-');
    let first = words.next()?;
    let tops: &[&str] = if absolute.is_some() {
        &["/"]
    } else {
        &["../", "../../", "~/"]
    };
    let mut candidates: Vec<String> = tops.iter().map(|top| format!("{top}{first}")).collect();
    for word in words {
        let longer = |path: &String| ['/', '-', ' ', '.'].map(|separator| format!("{path}{separator}{word}"));
        candidates = candidates.iter().flat_map(longer).collect();
    }
    candidates.into_iter().find(|path| match absolute {
        Some(_) => board_paths::volume(path) == volume,
        None => names::folder_volume(app.unwrap_or_default(), path) == volume,
    })
}
