//! Saving the cluster itself: this manager's membership, with a store from which it can continue alone.

use super::Repository;
use super::save::run;
use crate::Backend;
use crate::lines::Lines;
use backup::job::Work;
use backup::{Saved, Saving};
use fsutil::threads::run_blocking;
use model::is_being_filled;
use node::Node;
use serde_json::json;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The path of the cluster in snapshots.
pub const CLUSTER: &str = "/cluster";
/// Its name in answers.
const ID: &str = "cluster";
/// The folder for the copy, below the state folder.
const FOLDER: &str = "cluster-copy";
/// Its files and folders.
const ENTRIES: [&str; 8] = [
    "about.json",
    "board.json",
    FORMATS,
    "node.json",
    "raft",
    REPLICATED,
    "seal.key",
    "tls",
];
/// The file by which a release knows whether it can read the others.
pub const FORMATS: &str = "formats.json";
/// The file with the names of replicated volumes, for the restore.
pub const REPLICATED: &str = "replicated-volumes.json";

/// The cluster that is to be saved.
pub(super) struct SavingCluster {
    node: Arc<Node>,
    folder: PathBuf,
    /// Names of replicated volumes.
    replicated: Vec<String>,
    repository: Repository,
}

impl Backend {
    pub(super) fn saving_cluster(&self, repository: Repository) -> SavingCluster {
        let seen = self.manager().ok().map(|manager| manager.seen());
        let volumes = seen.iter().flat_map(|seen| seen.view.volumes());
        let names = volumes.map(|volume| volume.spec.name.clone());
        SavingCluster {
            node: self.node.clone(),
            folder: self.node.config.state_dir.join(FOLDER),
            replicated: names.filter(|name| !is_being_filled(name)).collect(),
            repository,
        }
    }
}

impl SavingCluster {
    /// Writes a copy, saves and removes it.
    pub async fn run(self, lines: &Lines) -> Result<(), String> {
        let job = self.repository.job(Work::Save(Saving {
            name: CLUSTER.to_owned(),
            folder: self.folder.clone(),
            entries: ENTRIES.map(str::to_owned).to_vec(),
            host: self.node.config.hostname.clone(),
            is_twin: false,
            needs_one_moment: false,
            instead_of: None,
        }));
        let (node, folder, replicated) = (self.node, self.folder.clone(), self.replicated);
        let copied = run_blocking(move || {
            empty(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
            node::write_cluster_copy(&node, &folder)
                .map_err(|error| format!("copying the cluster: {error:#}"))?;
            let written = atomicfile::write_json(&folder.join(REPLICATED), &replicated);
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

/// Removes the copy of a daemon before this one that ended during a backup.
pub async fn remove_left_copy(state: &Path) {
    match tokio::fs::remove_dir_all(state.join(FOLDER)).await {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            tracing::warn!(%error, "removing a backup's leftover copy of the cluster state failed");
        }
        _ => {}
    }
}

fn empty(folder: &Path) -> std::io::Result<()> {
    atomicfile::remove_folder(folder)?;
    std::fs::DirBuilder::new().mode(0o700).create(folder)
}
