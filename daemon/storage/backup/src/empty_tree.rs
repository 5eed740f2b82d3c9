//! A file with the content [`EMPTY_TREE`] has the same id as an empty folder.
//!
//! `rustic_core` tracks ids without their type when it prunes, and drops one of the two blobs as a duplicate. Both are therefore
//! written again where such a file exists.

use crate::cipher::id_of;
use crate::error::Error;
use crate::repository::Opened;
use rustic_core::Id;
use rustic_core::repofile::{ALL_BLOB_TYPES, BlobType};

/// The tree of an empty folder.
pub(crate) const EMPTY_TREE: &[u8] = b"{\"nodes\":[]}\n";

pub(crate) fn id() -> Id {
    id_of(EMPTY_TREE)
}

impl Opened {
    /// The types of blob with that id in the index.
    pub(crate) fn empty_tree_types(&self) -> Result<Vec<BlobType>, Error> {
        let (wanted, mut types) = (id(), Vec::new());
        self.each_index(|_, file| {
            let blobs = file.packs.iter().flat_map(|pack| &pack.blobs);
            types.extend(blobs.filter(|blob| *blob.id == wanted).map(|blob| blob.tpe));
            Ok(())
        })?;
        Ok(types)
    }

    /// Makes sure that the repository has the blob both as data and as a tree.
    pub(crate) fn store_empty_tree_twice(&self) -> Result<(), Error> {
        let stored = self.empty_tree_types()?;
        let missing = ALL_BLOB_TYPES.into_iter().filter(|kind| !stored.contains(kind));
        let packs = missing.map(|kind| self.add_pack(vec![self.seal_blob(kind, EMPTY_TREE)?]));
        self.add_to_index(packs.collect::<Result<_, _>>()?)
    }
}
