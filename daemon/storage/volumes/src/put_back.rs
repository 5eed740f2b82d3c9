//! The folder in which a restored file or folder waits until it is moved into its volume.

use super::remove::{UNFINISHED, discard};
use super::{Volumes, anonymous_id};
use exec::UNFINISHED_RESTORE;
use model::errdefs::Error;
use std::path::{Path, PathBuf};

impl Volumes {
    /// Makes an empty folder on a volume's file system, outside its files; for a share, on the board. The next start or mount removes a folder that a power cut has left.
    ///
    /// # Errors
    /// If the volume's files are on a device, or the folder can't be made.
    pub fn begin_put_back(&self, name: &str) -> Result<PathBuf, Error> {
        let folder = if self.is_replicated(name) {
            self.folder(name).join(UNFINISHED_RESTORE)
        } else if self.share(name).is_none()
            && self.metadata(name).map_err(Error::internal)?.options.is_some()
        {
            return Err(Error::Conflict(format!(
                "{name} stores its files externally: restore the backup under another name (bramble restore --as), and copy the folder"
            )));
        } else {
            self.home(name)
                .join(format!("{UNFINISHED}{}", anonymous_id(name, "put back")))
        };
        let made = discard(&folder).and_then(|()| std::fs::create_dir(&folder));
        made.map_err(|error| Error::Internal(format!("creating a folder for the files of {name}: {error}")))?;
        Ok(folder)
    }

    /// Removes that folder, with all that is left in it.
    pub fn end_put_back(&self, folder: &Path) {
        if let Err(error) = discard(folder) {
            tracing::warn!(%error, folder = %folder.display(), "removing the rest of a restored folder failed");
        }
    }
}
