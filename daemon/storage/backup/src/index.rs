//! Reading and repairing the index. The headers of packs have all that it says, so nothing is lost with an index file.

use crate::cache::PackSummary;
use crate::cipher::id_of;
use crate::error::Error;
use crate::kind::Kind;
use crate::parallel::{self, SMALL_REQUESTS};
use crate::repository::Opened;
use crate::storage::Listing;
use rustic_core::repofile::{IndexFile, IndexPack};
use rustic_core::{FileType, Id, ReadBackend as _};
use std::collections::BTreeSet;

/// Blobs in one index file: restic keeps those below 8 MiB.
const MAX_BLOBS: usize = 50_000;

impl Opened {
    /// Calls `visit` with one index file after the other. Returns the files that can't be read.
    pub(crate) fn each_index(
        &self,
        mut visit: impl FnMut(Id, IndexFile) -> Result<(), Error>,
    ) -> Result<Listing, Error> {
        let mut unreadable = Vec::new();
        for (id, size) in self.storage.list_and_prefetch(Kind::Index)? {
            match self.repository.get_file(&id.into()) {
                Ok(file) => visit(id, file)?,
                Err(_) => {
                    self.storage.tolerate()?;
                    unreadable.push((id, size));
                }
            }
        }
        Ok(unreadable)
    }

    /// The packs that the index lists, and the index files that can't be read. A job parses each file once for this.
    pub(crate) fn indexed_packs(&self) -> Result<(Vec<PackSummary>, Listing), Error> {
        let (storage, mut packs, mut unreadable) = (&*self.storage, Vec::new(), Vec::new());
        for (id, size) in storage.list_and_prefetch(Kind::Index)? {
            if storage.cache.summary(&id).is_none() && storage.read_full(FileType::Index, &id).is_err() {
                storage.tolerate()?;
            }
            match storage.cache.summary(&id) {
                Some(summary) => packs.extend_from_slice(&summary),
                None => unreadable.push((id, size)),
            }
        }
        Ok((packs, unreadable))
    }

    /// Packs that no readable index file lists, and the unreadable index files.
    fn unindexed(&self) -> Result<(Vec<IndexPack>, Listing), Error> {
        let (known, unreadable) = self.indexed_packs()?;
        let known: BTreeSet<Id> = known.into_iter().map(|pack| pack.id).collect();
        let mut unknown = self.storage.list(Kind::Pack)?;
        unknown.retain(|(id, _)| !known.contains(id));
        let packs = parallel::map(unknown, SMALL_REQUESTS, |(id, size)| {
            match self.read_header(id, size) {
                None if !self.storage.is_reachable() => Err(self
                    .storage
                    .error("it became unreachable while its index was being rebuilt")),
                pack => Ok(pack),
            }
        })?;
        Ok((packs.into_iter().flatten().collect(), unreadable))
    }

    /// Lets this process work with a damaged index, without a change to the repository.
    pub(crate) fn patch_index_in_memory(&self) -> Result<(), Error> {
        let (mut packs, unreadable) = self.unindexed()?;
        let (replaced, replacements) = self.prefer_intact_copies()?;
        packs.extend(replacements);
        let extra = self.cipher.seal_json(&IndexFile {
            packs,
            ..IndexFile::default()
        })?;
        let mut overlay = self.storage.overlay.lock();
        overlay.hidden_indexes = unreadable.into_iter().map(|(id, _)| id).chain(replaced).collect();
        overlay.extra_index = Some((id_of(&extra), extra.into()));
        Ok(())
    }

    pub(crate) fn add_to_index(&self, packs: Vec<IndexPack>) -> Result<(), Error> {
        let (mut file, mut blobs) = (IndexFile::default(), 0);
        let mut packs = packs.into_iter().peekable();
        while let Some(pack) = packs.next() {
            blobs += pack.blobs.len();
            file.packs.push(pack);
            if blobs >= MAX_BLOBS || packs.peek().is_none() {
                self.add_json(Kind::Index, &std::mem::take(&mut file))?;
                blobs = 0;
            }
        }
        Ok(())
    }

    /// Indexes the packs of damaged index files and of interrupted backups. Returns the index files that can't be read.
    pub(crate) fn index_loose_packs(&self) -> Result<Listing, Error> {
        let (packs, unreadable) = self.unindexed()?;
        self.add_to_index(packs).map(|()| unreadable)
    }

    /// Indexes loose packs, and removes damaged index files. Needs the exclusive lock.
    pub(crate) fn complete_index(&self) -> Result<(), Error> {
        let unreadable = self.index_loose_packs()?;
        self.discard_damaged(Kind::Index, &unreadable)
    }

    /// Replaces damaged packs by packs with their intact blobs. The others leave the index, so the next backup saves them again. Needs the
    /// exclusive lock.
    pub(crate) fn replace_packs(&self, damaged: &BTreeSet<Id>) -> Result<(), Error> {
        let replaced = self.each_index(|id, mut file| {
            let bad: Vec<IndexPack> = file
                .packs
                .extract_if(.., |pack| damaged.contains(&pack.id))
                .collect();
            if bad.is_empty() {
                return Ok(());
            }
            for pack in &bad {
                file.packs.extend(self.salvage(pack)?);
            }
            self.add_json(Kind::Index, &file)?;
            // The packs go first: a crash then leaves entries for missing packs, which the next check finds without reading any data.
            for pack in &bad {
                self.storage.discard(Kind::Pack, &pack.id)?;
            }
            self.storage.discard(Kind::Index, &id)
        });
        replaced.map(drop)
    }
}
