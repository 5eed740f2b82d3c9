//! What becomes of the absolute paths that a compose file mounts. Pure.
//!
//! Guides write paths such as `/opt/app/data` for a PC, where Docker creates them. On Bramble's image, such a folder can't be created, or
//! would be in memory. It becomes a volume instead, which all apps that name the path share.

use crate::cluster::Cluster;
use crate::names;
use model::{Node, Service};
use std::path::Path;

/// The image's persistent folders.
const PERSISTENT: [&str; 5] = [
    "/data",
    "/mnt/usb",
    "/root",
    "/var/lib/bramble",
    "/var/lib/containerd",
];

/// The folders with the image's own programs, settings and runtime files.
const SYSTEM: [&str; 15] = [
    "/bin",
    "/boot",
    "/etc",
    "/lib",
    "/lib64",
    "/run",
    "/sbin",
    "/tmp",
    "/usr",
    "/var/lib/dbus",
    "/var/lib/dpkg",
    "/var/lib/systemd",
    "/var/lock",
    "/var/log",
    "/var/tmp",
];

/// True if Bramble's image keeps the files below this path.
pub(crate) fn is_persistent(folder: &str) -> bool {
    PERSISTENT.iter().any(|top| Path::new(folder).starts_with(top))
}

/// True if Bramble's image has nothing at this path, and could keep nothing there.
fn is_absent(folder: &str) -> bool {
    let is_related =
        |known: &&str| Path::new(folder).starts_with(known) || Path::new(known).starts_with(folder);
    !PERSISTENT.iter().chain(&SYSTEM).any(is_related)
}

/// The name of the volume that stands in for an absolute folder.
pub(crate) fn volume(folder: &str) -> String {
    names::folder_volume("folder", folder.trim_start_matches('/'))
}

/// True if a volume stands in for this path, which is in the form of [`spec::folder`]. Existing data decides first: the answer must not
/// change when a NAS joins or leaves.
pub(crate) fn is_volume(cluster: &Cluster, app: &str, folder: &str) -> bool {
    let binds = |service: &Service| spec::data_sources(&service.spec).any(|source| source == folder);
    if !is_absent(folder) || cluster.services_of(app).any(binds) {
        return false;
    }
    let mut workers = cluster
        .nodes
        .iter()
        .filter(|node| !node.description.witness)
        .peekable();
    let all_run_image = workers.peek().is_some() && workers.all(Node::runs_image);
    if all_run_image || cluster.volumes.contains(&volume(folder)) {
        return true;
    }
    let was_bound = crate::data::places(app, cluster)
        .values()
        .any(|places| places.values().any(|source| source == folder));
    let mut outer = Path::new(folder).ancestors().filter_map(Path::to_str);
    !was_bound && outer.any(|outer| cluster.volumes.contains(&volume(outer)))
}
