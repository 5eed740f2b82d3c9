//! Containers and the volumes that they use.

use super::remove::{discard, failed};
use super::{NewVolume, VolumeError, Volumes};
use model::{ANONYMOUS, Labels, Task};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::{Error, ErrorKind, Result};
use std::path::Path;

/// The file in a container's folder that says which volumes it uses.
pub(crate) const USES: &str = "volumes.json";
/// The file in a container's folder that is its task.
pub const TASK_FILE: &str = "task.json";

/// A container's use of a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Use {
    /// The volume.
    pub name: String,
    /// Its path in the container.
    pub target: String,
    /// True if it was made for the container, which did not name it.
    pub anonymous: bool,
    /// True if the image's files are not copied in.
    pub no_copy: bool,
    /// The part of the volume that is mounted, if not all of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subpath: Option<String>,
    /// The user and group that the volume is given to while it is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<(u32, u32)>,
    /// For a volume that is made by this use.
    pub labels: Option<Labels>,
    /// Options of the driver, for the same.
    pub options: Option<Labels>,
    /// True if it is said to be a replicated volume: a board that does not know it yet waits for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replicated: bool,
}

impl Volumes {
    /// Lists the ids of containers that use a volume.
    ///
    /// # Errors
    /// [`VolumeError::MayBeInUse`] if a container's file can't be read: it may name any volume.
    pub(crate) fn users(&self, name: &str) -> std::result::Result<Vec<String>, VolumeError> {
        let unknown = |error: Error| VolumeError::MayBeInUse {
            name: name.to_owned(),
            reason: error.to_string(),
        };
        let all = self.by_container().map_err(unknown)?.into_iter();
        let using = all.filter(|(_, uses)| uses.iter().any(|used| used.name == name));
        let mut ids: Vec<String> = using.map(|(id, _)| id).collect();
        ids.sort();
        Ok(ids)
    }

    /// Reads the stored options of a volume, and the tasks of the containers that use it, running or not.
    ///
    /// # Errors
    /// [`VolumeError::Failed`] if either can't be known.
    pub fn options_and_users(
        &self,
        name: &str,
    ) -> std::result::Result<(Option<Labels>, Vec<Task>), VolumeError> {
        let unknown = |error: &dyn std::fmt::Display| {
            VolumeError::Failed(format!("finding the containers that use volume {name}: {error}"))
        };
        let options = match self.is_replicated(name) {
            true => None,
            false => match self.share(name) {
                Some(share) => Some(share.source.public_options()),
                None => self.metadata(name)?.options,
            },
        };
        let mut tasks = Vec::new();
        for id in self.users(name).map_err(|error| unknown(&error))? {
            let task = atomicfile::read_json::<Task>(&self.shared.containers.join(id).join(TASK_FILE));
            tasks.extend(task.map_err(|error| unknown(&error))?);
        }
        Ok((options, tasks))
    }

    /// All containers, by their ids, and the volumes that they use.
    fn by_container(&self) -> Result<Vec<(String, Vec<Use>)>> {
        let folder = &self.shared.containers;
        // Made when the daemon starts: if it is gone, so is what its containers use.
        let entries = std::fs::read_dir(folder)
            .map_err(|error| Error::new(error.kind(), format!("{}: {error}", folder.display())))?;
        let mut all = Vec::new();
        for entry in entries {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                let id = entry.file_name().to_string_lossy().into_owned();
                let uses = uses(&entry.path()).map_err(|error| {
                    let short: String = id.chars().take(12).collect();
                    let text = format!("{error}; restart or remove container {short}, then try again");
                    Error::new(error.kind(), text)
                })?;
                all.push((id, uses));
            }
        }
        Ok(all)
    }

    /// Lists the volumes that a container uses, as far as that can be read.
    pub fn used_by(&self, container: &str) -> Vec<Use> {
        known_uses(&self.shared.containers.join(container))
    }

    /// Lists the names of those that containers use.
    ///
    /// # Errors
    /// If a container's file can't be read: any may be used.
    pub(crate) fn used(&self) -> Result<BTreeSet<String>> {
        let all = self.by_container()?.into_iter();
        Ok(all.flat_map(|(_, uses)| uses).map(|used| used.name).collect())
    }

    /// Ends a container's use of volumes. With `anonymous` its anonymous ones are removed, but for those that another container was
    /// given by name, or may have been.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]
    pub fn release(&self, container: &str, anonymous: bool) -> std::result::Result<(), VolumeError> {
        self.release_where(container, |_| anonymous)
    }

    /// The same, where `goes` decides on each anonymous volume that no other container uses.
    pub(crate) fn release_where(
        &self,
        container: &str,
        mut goes: impl FnMut(&Use) -> bool,
    ) -> std::result::Result<(), VolumeError> {
        let folder = self.shared.containers.join(container);
        let mut gone = Vec::new();
        let lock = self.shared.lock.lock();
        for used in known_uses(&folder) {
            if !used.anonymous {
                continue;
            }
            match self.users(&used.name) {
                Ok(users) if users.iter().any(|user| user != container) => {}
                Ok(_) if goes(&used) => gone.extend(self.put_aside(&used.name)?),
                Ok(_) => self.end_check(&used.name),
                Err(error) => tracing::warn!(%error, "removing an anonymous volume failed"),
            }
        }
        // Write an empty list instead of removing the file: a missing file could have listed any volume.
        match atomicfile::write_unsynced(&folder.join(USES), b"[]", atomicfile::PRIVATE) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(VolumeError::Failed(error.to_string()));
            }
            _ => {}
        }
        drop(lock);
        gone.iter().try_for_each(|gone| failed(container, discard(gone)))
    }
}

impl Use {
    pub(crate) fn new_volume(&self) -> NewVolume {
        let mut labels = self.labels.clone();
        if self.anonymous {
            labels
                .get_or_insert_default()
                .insert(ANONYMOUS.to_owned(), String::new());
        }
        NewVolume {
            name: self.name.clone(),
            labels,
            options: self.options.clone(),
        }
    }
}

/// Reads what the container of a folder uses.
///
/// # Errors
/// If that can't be known, because the file is damaged, missing or on a card that can't be read.
pub(crate) fn uses(folder: &Path) -> Result<Vec<Use>> {
    let path = folder.join(USES);
    match atomicfile::read_json(&path)? {
        Some(uses) => Ok(uses),
        None if mounts_volumes(folder)? => {
            let text = format!("{} is missing", path.display());
            Err(Error::new(ErrorKind::InvalidData, text))
        }
        None => Ok(Vec::new()),
    }
}

/// Reads a container's volumes on a best-effort basis, for callers that remove no other container's volume.
pub(crate) fn known_uses(folder: &Path) -> Vec<Use> {
    uses(folder).unwrap_or_else(|error| {
        tracing::warn!(%error, "reading a container's volume list failed");
        Vec::new()
    })
}

/// True if the task of a container says that it mounts volumes.
fn mounts_volumes(folder: &Path) -> Result<bool> {
    let task: Option<Task> = atomicfile::read_json(&folder.join(TASK_FILE))?;
    let spec = task.and_then(|task| task.spec.container_spec);
    let mut mounts = spec.iter().flat_map(|spec| spec.mounts.iter().flatten());
    Ok(mounts.any(|mount| mount.kind.as_deref() == Some("volume")))
}

/// Names what belongs to one container alone: 64 hexadecimal digits, the same for the same place for ever.
pub fn anonymous_id(container: &str, target: &str) -> String {
    model::anonymous_volume_name(container, target)
}
