//! Sets aside a removed volume, or the files that are deleted or replaced in a volume, and brings both back.

use super::{FILES, PREFIX, data_in, name_of};
use crate::{VolumeError, VolumeFiles, Volumes, sync};
use fsutil::file_tree::FileTree;
use model::errdefs::Error;
use model::{AsideCause, IntendedAction, OperationId, SetAside, Timestamp};
use std::fs;
use std::path::PathBuf;

/// An entry that an action is adding files to. It is listed once this value is dropped, which blocks.
pub(crate) struct OpenEntry<'a> {
    volumes: &'a Volumes,
    entry: SetAside,
    folder: PathBuf,
}

impl OpenEntry<'_> {
    /// The path that gets a volume's folder.
    pub fn files(&self) -> PathBuf {
        self.folder.join(FILES)
    }
}

impl Drop for OpenEntry<'_> {
    fn drop(&mut self) {
        let (volumes, SetAside { id, volume, .. }) = (self.volumes, &self.entry);
        if let Some(record) = volumes.shared.set_aside.all.lock().get_mut(&name_of(id, volume)) {
            record.writers = record.writers.saturating_sub(1);
            record.entry.size = None;
        }

        if !data_in(&self.folder).exists()
            && let Err(error) = volumes.discard_set_aside(id, volume)
        {
            tracing::debug!(%error, volume, "removing an empty entry of files that are set aside failed");
        }
        volumes.announce_set_aside();
    }
}

impl Volumes {
    /// Opens an action's entry; none if the volume's files can't be set aside, and go for good.
    pub(crate) fn open_entry(&self, entry: SetAside) -> std::io::Result<Option<OpenEntry<'_>>> {
        if self
            .undo_obstacle(&entry.volume, IntendedAction::FileChange)
            .is_some()
        {
            return Ok(None);
        }

        let name = name_of(&entry.id, &entry.volume);
        let folder = self.home(&entry.volume).join(format!("{PREFIX}{name}"));
        match self.shared.set_aside.add(entry.clone(), None, 1) {
            // The card is full, and the volume is on another disk.
            Err(error) if error.kind() == std::io::ErrorKind::StorageFull => return Ok(None),
            added => added?,
        }

        let open = OpenEntry {
            volumes: self,
            entry,
            folder,
        };
        fs::create_dir_all(&open.folder)?;
        Ok(Some(open))
    }

    /// Undoes the removal of a volume, or the deletion or replacement of its files. Files that are in the way
    /// are set aside as the action `undo`.
    ///
    /// # Errors
    /// If the board has no such entry, or the volume's name or a file's path is taken.
    pub async fn return_set_aside(
        &self,
        id: &OperationId,
        volume: &str,
        undo: &OperationId,
    ) -> Result<(), Error> {
        let gone = || Error::NotFound(format!("the files of {volume} are no longer set aside"));
        let entry = self.shared.set_aside.get(id, volume).ok_or_else(gone)?.entry;

        match entry.cause.clone() {
            AsideCause::Removal { .. } => {
                let volumes = self.clone();
                let returned = fsutil::threads::run_blocking(move || volumes.return_volume(&entry));
                let returned = returned.await.map_err(Error::internal)?;
                returned.map_err(|error| Error::Conflict(error.to_string()))
            }
            AsideCause::Deletion { path } | AsideCause::Replacement { path } => {
                let undo = undo.clone();
                let files = self.files(volume).await?;
                files
                    .run(move |files| files.return_files(&entry, &undo, path))
                    .await
            }
            AsideCause::Restore { .. } | AsideCause::Other => {
                Err(Error::invalid("only an operation can undo a restore"))
            }
        }
    }

    fn return_volume(&self, entry: &SetAside) -> Result<(), VolumeError> {
        let name = &entry.volume;
        let failed = |error: std::io::Error| VolumeError::Failed(format!("bringing {name} back: {error}"));

        let _work = self.shared.set_aside.work.lock();
        let _lock = self.shared.lock.lock();
        self.check_restorable(name)?;
        if self.find(name).is_some() || self.is_replicated(name) {
            return Err(VolumeError::Invalid(format!(
                "a volume {name} exists again: remove that volume first"
            )));
        }

        let folder = self.aside_folder(&entry.id, name).map_err(failed)?;
        if !data_in(&folder).exists() {
            return Err(VolumeError::Failed(format!(
                "the disk that had {name} is missing"
            )));
        }
        fs::rename(folder.join(FILES), folder.with_file_name(name)).map_err(failed)?;
        folder.parent().map_or(Ok(()), sync).map_err(failed)?;
        self.link_if_on_disk(name).map_err(failed)?;

        tracing::info!(volume = name, "the removal of a volume was undone");
        self.publish("create", name);
        self.discard_set_aside(&entry.id, name).map_err(failed)
    }
}

impl VolumeFiles {
    /// Works on the files as [`Self::access`] does. The work gets a second tree for the entries that it deletes
    /// or replaces, unless those can't be set aside.
    ///
    /// # Errors
    /// Those of [`Self::access`], or if the entry can't be recorded.
    pub fn keeping<T>(
        &self,
        id: &OperationId,
        cause: AsideCause,
        work: impl FnOnce(&FileTree, Option<&FileTree>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let entry = SetAside::new(id, &self.name, cause, Timestamp::now());
        let Some(open) = self.volumes.open_entry(entry)? else {
            return self.access(|tree| work(tree, None));
        };

        let data = data_in(&open.folder);
        fs::create_dir_all(&data)?;
        let aside = FileTree::at(&data)?;
        let done = self.access(|tree| work(tree, Some(&aside)));

        // This succeeds only if nothing was set aside, and then ends the entry.
        let _ = fs::remove_dir(&data);
        done
    }

    fn return_files(&self, entry: &SetAside, undo: &OperationId, path: String) -> Result<(), Error> {
        let (volumes, name) = (&self.volumes, &self.name);
        let _work = volumes.shared.set_aside.work.lock();

        let folder = volumes.aside_folder(&entry.id, name)?;
        if !folder.starts_with(volumes.home(name)) || !data_in(&folder).exists() {
            return Err(Error::Conflict(format!(
                "{name} has moved to another disk since: move the volume back (bramble volume move), and try again"
            )));
        }

        let cause = AsideCause::Replacement { path };
        self.keeping(undo, cause, |tree, aside| {
            tree.take_back(&data_in(&folder), aside)
        })?;
        Ok(volumes.discard_set_aside(&entry.id, name)?)
    }
}
