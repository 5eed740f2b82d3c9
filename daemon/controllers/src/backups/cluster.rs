//! Saving the cluster itself: this manager's membership, with a store from which it can continue alone.

use super::Repository;
use super::process::run;
use crate::ClusterAccess;
use crate::lines::Lines;
use backup::job::Work;
use backup::{Saved, Saving};
use fsutil::threads::run_blocking;
use model::{CLUSTER_PATH, ImageName, SnapshotTag};
use node::Node;
use serde_json::json;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The cluster's name in answers.
const ID: &str = "cluster";
/// The folder for the copy, below the state folder.
const FOLDER: &str = "cluster-copy";
/// Its files and folders.
const ENTRIES: [&str; 8] = [
    "about.json",
    "board.json",
    FORMATS,
    IMAGES,
    "node.json",
    "raft",
    "seal.key",
    "tls",
];
/// The file by which a release knows whether it can read the others.
pub(super) const FORMATS: &str = "formats.json";
/// The file with the names that users have given to images: the copy of the store lacks them.
pub(super) const IMAGES: &str = "images.json";

/// The cluster that is to be saved.
pub(super) struct SavingCluster {
    node: Arc<Node>,
    folder: PathBuf,
    images: Vec<ImageName>,
    tags: Vec<String>,
    repository: Repository,
}

impl SavingCluster {
    /// Reads the number of services, for the list of backups, and the images' names.
    pub fn new(cluster: &ClusterAccess, repository: Repository, mut tags: Vec<String>) -> Self {
        let seen = cluster.manager().ok().map(|manager| manager.seen());
        let services = seen.iter().flat_map(|seen| seen.view.services());
        tags.push(SnapshotTag::Services.with(services.count()));

        let names = seen.iter().flat_map(|seen| seen.view.image_names());
        Self {
            images: names.map(|name| (**name).clone()).collect(),
            tags,
            node: cluster.node.clone(),
            folder: cluster.node.config.state_dir.join(FOLDER),
            repository,
        }
    }

    /// Writes a copy, saves and removes it.
    pub async fn run(self, lines: &Lines) -> Result<(), String> {
        let job = self.repository.job(Work::Save(Saving {
            name: CLUSTER_PATH.to_owned(),
            folder: self.folder.clone(),
            entries: ENTRIES.map(str::to_owned).to_vec(),
            excluded: model::Exclusions::default(),
            host: self.node.config.hostname.clone(),
            is_twin: false,
            tags: self.tags,
            ..Saving::default()
        }));
        let (node, folder) = (self.node, self.folder.clone());
        let copied = run_blocking(move || {
            empty(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
            node::write_cluster_copy(&node, &folder)
                .map_err(|error| format!("copying the cluster: {error:#}"))?;
            let written = atomicfile::write_json(&folder.join(IMAGES), &self.images);
            written.map_err(|error| format!("copying the cluster: {error}"))
        });
        let copied = copied.await.map_err(|error| error.to_string())?;
        let saved = match copied {
            Ok(()) => run::<Saved>(&job, ID, lines).await,
            Err(error) => Err(error),
        };
        let folder = self.folder;
        // It contains the cluster's keys in plaintext.
        let removed = run_blocking(move || atomicfile::remove_folder(&folder)).await;
        removed
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        lines.send(&json!({ "id": ID, "aux": saved? })).await
    }
}

/// Removes the copy of a daemon before this one that ended during a backup or a restore.
pub(super) async fn remove_left_copy(state: &Path) {
    for folder in [FOLDER, super::disaster_recovery::FOLDER] {
        match tokio::fs::remove_dir_all(state.join(folder)).await {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                tracing::warn!(%error, "removing a backup's leftover copy of the cluster state failed");
            }
            _ => {}
        }
    }
}

pub(super) fn empty(folder: &Path) -> std::io::Result<()> {
    atomicfile::remove_folder(folder)?;
    std::fs::DirBuilder::new().mode(0o700).create(folder)
}
