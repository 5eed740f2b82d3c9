//! Servers that take new files but delete none: `rest-server --append-only`, or S3 with a key that may not delete.
//!
//! Pruning and repairs write a replacement before they delete a file, so each attempt would leave duplicates for good. They ask the server
//! first, every time, as its owner may change the mode on any day.

use crate::error::Error;
use crate::kind::Kind;
use crate::repository::Opened;
use rustic_core::Id;
use std::io::ErrorKind;

impl Opened {
    /// The server's reason, if it refuses to delete. The probe names files that don't exist: servers check the permission first.
    pub(crate) fn refusal_to_delete(&self) -> Result<Option<String>, Error> {
        // A bucket's policy may differ by folder.
        for kind in [Kind::Snapshot, Kind::Index, Kind::Pack] {
            let Err(error) = self.storage.files.remove(kind, &Id::default()) else {
                continue;
            };
            match error.kind() {
                ErrorKind::NotFound => {}
                ErrorKind::PermissionDenied => return Ok(Some(error.to_string())),
                _ => return Err(self.storage.error(format!("removing a file failed: {error}"))),
            }
        }
        Ok(None)
    }

    /// Fails with [`Error::AppendOnly`] if the server refuses to delete.
    pub(crate) fn check_may_delete(&self) -> Result<(), Error> {
        self.refusal_to_delete()?.map_or(Ok(()), |reason| {
            let place = self.storage.name.clone();
            Err(Error::AppendOnly { place, reason })
        })
    }
}
