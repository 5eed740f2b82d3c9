//! Damaged packs that an append-only server can't remove.
//!
//! An index file without packs names them in a field that restic ignores. Backups store their blobs again, restores prefer those copies, and
//! the first repair or prune that may delete replaces the packs.

use crate::error::Error;
use crate::kind::Kind;
use crate::repository::Opened;
use rustic_core::Id;
use rustic_core::repofile::IndexPack;
use serde_json::json;
use std::collections::BTreeSet;

impl Opened {
    /// Quarantines packs. The caller has read the index.
    pub(crate) fn quarantine(&self, packs: &BTreeSet<Id>) -> Result<(), Error> {
        if !packs.is_subset(&self.storage.cache.quarantined()) {
            self.add_json(Kind::Index, &json!({ "packs": [], "quarantined": packs }))?;
        }
        Ok(())
    }

    /// The index files that list quarantined packs, and their entries without the quarantined blobs that another pack has too. The caller
    /// has read the index.
    pub(crate) fn prefer_intact_copies(&self) -> Result<(Vec<Id>, Vec<IndexPack>), Error> {
        let quarantined = self.storage.cache.quarantined();
        let (mut files, mut packs) = (Vec::new(), Vec::<IndexPack>::new());
        if quarantined.is_empty() {
            return Ok((files, packs));
        }
        let is_suspect = |pack: &IndexPack| quarantined.contains(&*pack.id);
        self.each_index(|id, file| {
            if file.packs.iter().any(is_suspect) {
                files.push(id);
                packs.extend(file.packs);
            }
            Ok(())
        })?;
        let suspects = packs
            .iter()
            .filter(|pack| is_suspect(pack))
            .flat_map(|pack| &pack.blobs);
        let mut only_copies = BTreeSet::from_iter(suspects.map(|blob| (blob.tpe, *blob.id)));
        self.each_index(|_, file| {
            let intact = file.packs.iter().filter(|pack| !is_suspect(pack));
            for blob in intact.flat_map(|pack| &pack.blobs) {
                only_copies.remove(&(blob.tpe, *blob.id));
            }
            Ok(())
        })?;
        for pack in packs.iter_mut().filter(|pack| is_suspect(pack)) {
            pack.size = Some(pack.pack_size());
            pack.blobs
                .retain(|blob| only_copies.contains(&(blob.tpe, *blob.id)));
        }
        packs.retain(|pack| !pack.blobs.is_empty());
        Ok((files, packs))
    }
}
