//! A volume's `volume.json`.

use super::{VolumeError, Volumes};
use crate::marks::MARK_FILE;
use crate::uses::known_uses;
use model::{Labels, Timestamp};
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;

/// Its name in the volume's folder.
pub(crate) const FILE: &str = "volume.json";

/// The metadata of a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    pub created_at: Timestamp,
    pub labels: Option<Labels>,
    pub options: Option<Labels>,
    /// True while the image's files are being copied in: after a power cut in the middle that is done again.
    pub filling: bool,
    /// Set if the volume is a share of the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub share: Option<crate::shares::ShareCopy>,
}

impl Volumes {
    /// Reads the metadata of a volume.
    ///
    /// # Errors
    /// [`VolumeError::Failed`] if the file is damaged, or the disk can't be read.
    pub(crate) fn metadata(&self, name: &str) -> Result<Metadata, VolumeError> {
        let failed = |error: std::io::Error| {
            VolumeError::Failed(format!(
                "volume {name}: {error}; if the volume was created without options, delete that file"
            ))
        };
        let folder = self.folder(name);
        match atomicfile::read_json(&folder.join(FILE)) {
            Ok(read) => Ok(read.unwrap_or_else(|| self.default_metadata(name))),
            // Only a volume without options gets a mark, so nothing essential is lost.
            Err(error) if error.kind() == ErrorKind::InvalidData && folder.join(MARK_FILE).exists() => {
                self.renew_metadata(name).map_err(failed)
            }
            Err(error) => Err(failed(error)),
        }
    }

    /// Replaces the damaged metadata of a volume without options. Its labels are taken from a container that uses it.
    fn renew_metadata(&self, name: &str) -> std::io::Result<Metadata> {
        let containers = std::fs::read_dir(&self.shared.containers)
            .into_iter()
            .flatten()
            .flatten();
        let mut uses = containers.flat_map(|container| known_uses(&container.path()));
        let used = uses.find(|used| used.name == name);
        let metadata = Metadata {
            labels: used.and_then(|used| used.new_volume().labels),
            ..self.default_metadata(name)
        };
        atomicfile::write_json(&self.folder(name).join(FILE), &metadata)?;

        let what = format!("{FILE} of the volume {name} was damaged, and was written anew");
        match self.disk_of(name) {
            Some(disk) => tracing::error!(%disk, "{what}"),
            None => fsutil::repairs::record(&self.shared.state, &what),
        }
        Ok(metadata)
    }

    /// Reads the metadata on a best-effort basis, for callers that neither remove the volume nor write to it.
    pub(crate) fn known_metadata(&self, name: &str) -> Metadata {
        self.metadata(name).unwrap_or_else(|error| {
            // Users of the volume get the error. Only debug level here, as this runs every few seconds.
            tracing::debug!(%error, "reading the options of a volume failed");
            self.default_metadata(name)
        })
    }

    /// The metadata of a volume created by an older release, or by hand.
    fn default_metadata(&self, name: &str) -> Metadata {
        let modified = std::fs::symlink_metadata(self.entry(name)).and_then(|facts| facts.modified());
        Metadata {
            created_at: modified
                .ok()
                .and_then(|at| Timestamp::try_from(at).ok())
                .unwrap_or_default(),
            ..Metadata::default()
        }
    }
}
