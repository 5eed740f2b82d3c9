//! The room that staged restores need, and the files that their snapshots have lost. Nothing is written.
//!
//! A snapshot does not say where its files have holes. Zeros compress, so the stored size of a blob is a lower bound of its room. Blobs are
//! only read if the free space lies between the bounds.

use super::local::{self, Extent};
use super::manifest::RECORD_SIZE;
use super::steps::Step;
use super::walk::{Entry, SavedFile, Walk};
use super::writer::{HOLE, MAX_LOST};
use super::{Content, OpenSpare, StagedRestore, fetch};
use crate::error::Error;
use crate::problems::Problems;
use crate::repository::Opened;
use crate::target::Target;
use fsutil::root::Root;
use fsutil::space::Space;
use rustic_core::DataId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The files whose blobs are read together.
const MAX_PENDING: usize = 4096;

/// What stands in the way of some restores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measured {
    /// For each restore, the files that its snapshot is known to have lost.
    pub lost: Vec<Vec<String>>,
    /// The file systems that are too small.
    pub shortages: Vec<Shortage>,
}

/// A file system that has no room for its restores. Sizes are in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shortage {
    /// The restores, by their positions.
    pub restores: Vec<usize>,
    /// The room that they need.
    pub needed: u64,
    /// The room that is free.
    pub free: u64,
    /// The part of the free room that must stay free.
    pub reserve: u64,
}

/// The file system of a staged folder.
#[derive(Clone, Copy)]
pub(crate) struct Disk {
    pub device: u64,
    pub block: u64,
    pub free: u64,
    pub reserve: u64,
}

impl Disk {
    fn of(restore: &StagedRestore) -> Option<Self> {
        let folder = restore.folder.ancestors().find(|folder| folder.exists())?;
        let (stat, space) = (rustix::fs::statvfs(folder).ok()?, Space::of(folder)?);
        let (free, reserve) = match restore.alone {
            // The volume may have been full when it was saved, including the blocks that are kept for root.
            true => (stat.f_bfree.saturating_mul(stat.f_frsize), 0),
            false => (space.free, space.reserve()),
        };
        Some(Self {
            device: folder.metadata().ok()?.dev(),
            block: stat.f_frsize.max(1),
            free,
            reserve,
        })
    }
}

/// Bounds of the bytes that have to be written.
#[derive(Clone, Copy, Default)]
struct Need {
    least: u64,
    most: u64,
}

impl Need {
    fn add(&mut self, least: u64, most: u64) {
        self.least = self.least.saturating_add(least);
        self.most = self.most.saturating_add(most);
    }
}

impl Opened {
    /// Measures restores that are to be staged at the same time.
    ///
    /// # Errors
    /// If a snapshot is missing, or the repository can't be read.
    pub fn measure(self, restores: &[StagedRestore], other: Option<OpenSpare>) -> Result<Measured, Error> {
        self.measure_on(restores, other, Disk::of)
    }

    pub(crate) fn measure_on(
        self,
        restores: &[StagedRestore],
        other: Option<OpenSpare>,
        disk_of: impl Fn(&StagedRestore) -> Option<Disk>,
    ) -> Result<Measured, Error> {
        let Some(first) = restores.first() else {
            return Ok(Measured::default());
        };
        let mut content = self.content_with(&first.snapshot, other)?;
        let (mut measured, mut disks) = (Measured::default(), BTreeMap::new());
        for (position, restore) in restores.iter().enumerate() {
            let unknown = || Error::Failed(format!("the free space for {} is unknown", restore.path));
            let disk = disk_of(restore).ok_or_else(unknown)?;
            let (need, lost) = Tally::run(&mut content, restore, disk.block, false)?;
            let (_, sum, positions) = disks
                .entry(disk.device)
                .or_insert((disk, Need::default(), Vec::new()));
            sum.add(need.least, need.most);
            positions.push(position);
            measured.lost.push(lost);
        }
        for (disk, need, positions) in disks.into_values() {
            let (room, mut needed) = (disk.free.saturating_sub(disk.reserve), need.most);
            if need.least <= room && room < need.most {
                needed = 0;
                for restore in positions.iter().filter_map(|position| restores.get(*position)) {
                    needed += Tally::run(&mut content, restore, disk.block, true)?.0.most;
                }
            }
            measured.shortages.extend((needed > room).then_some(Shortage {
                restores: positions,
                needed,
                free: disk.free,
                reserve: disk.reserve,
            }));
        }
        Ok(measured)
    }
}

/// Adds up the entries of one restore.
struct Tally<'a> {
    content: &'a Content,
    restore: &'a StagedRestore,
    staged: Option<Root>,
    live: Option<Root>,
    block: u64,
    /// True if blobs that may have holes are read.
    is_exact: bool,
    /// The files to be written that are not counted yet, with the bytes of their drafts.
    pending: Vec<(Vec<Extent>, u64)>,
    need: Need,
    lost: Problems,
}

impl Tally<'_> {
    fn run(
        content: &mut Content,
        restore: &StagedRestore,
        block: u64,
        is_exact: bool,
    ) -> Result<(Need, Vec<String>), Error> {
        content.select(&restore.snapshot)?;
        let mut tally = Tally {
            content,
            restore,
            staged: Root::at(&restore.folder).ok(),
            live: restore.live_root(),
            block,
            is_exact,
            pending: Vec::new(),
            need: Need::default(),
            lost: Problems::up_to(MAX_LOST),
        };
        for entry in Walk::new(tally.content, &restore.path, None)? {
            match entry? {
                Entry::File(file) => tally.add_file(&file)?,
                Entry::Other(Step::Lost { name, .. }) => tally.lost.note(name),
                Entry::Other(Step::Enter(path)) if tally.find_staged(&path).is_none() => {
                    tally.need.add(block, block);
                }
                Entry::Other(_) => {}
            }
        }
        tally.count_pending()?;
        Ok((tally.need, tally.lost.lines()))
    }

    fn find_staged(&self, path: &Path) -> Option<Target> {
        let target = Target::of(self.staged.as_ref()?, path).ok()?;
        target.path.symlink_metadata().is_ok().then_some(target)
    }

    fn add_file(&mut self, file: &SavedFile) -> Result<(), Error> {
        let Some(extents) = self.content.extents(&self.restore.path, file) else {
            self.lost.note(file.path.display().to_string());
            return Ok(());
        };
        let length = local::length(&extents);
        let is_staged = |staged: Target| local::links_if_alike(&staged, file, length).is_some();
        let is_shared = |live: Target| local::may_share(&live, file, length);
        if self.find_staged(&file.path).is_some_and(is_staged)
            || local::counterpart(self.live.as_ref(), &file.path).is_some_and(is_shared)
        {
            let record = RECORD_SIZE + file.path.as_os_str().len() as u64;
            self.need.add(record, record);
            return Ok(());
        }
        // Only files of several blobs get a draft.
        let draft = (extents.len() > 1).then(|| self.restore.draft(&file.path));
        let draft = draft.and_then(|draft| draft.symlink_metadata().ok());
        self.pending
            .push((extents, draft.map_or(0, |draft| draft.blocks() * 512)));
        match self.is_exact && self.pending.len() < MAX_PENDING {
            true => Ok(()),
            false => self.count_pending(),
        }
    }

    fn count_pending(&mut self) -> Result<(), Error> {
        let exact = match self.is_exact {
            true => self.outside_of_holes()?,
            false => HashMap::new(),
        };
        let block = self.block;
        for (extents, written) in self.pending.drain(..) {
            let mut need = Need::default();
            for (extent, least) in lower_bounds(&extents) {
                let most = exact.get(&extent.id).copied();
                need.add(least.into(), most.unwrap_or(u64::from(extent.length)));
            }
            let rest = |bytes: u64| bytes.next_multiple_of(block).saturating_sub(written);
            self.need.add(rest(need.least), rest(need.most));
        }
        Ok(())
    }

    /// Reads the pending blobs that may have holes, and returns their other bytes.
    fn outside_of_holes(&self) -> Result<HashMap<DataId, u64>, Error> {
        let (mut seen, mut bytes) = (HashSet::new(), HashMap::new());
        let ids = self
            .pending
            .iter()
            .flat_map(|(extents, _)| lower_bounds(extents))
            .filter(|(extent, least)| (extent.length - least) as usize >= HOLE)
            .map(|(extent, _)| extent.id)
            .filter(|id| seen.insert(*id));
        fetch::parts(self.content.blobs(), ids, |id, data| {
            let data = data.cloned().unwrap_or_default();
            let blocks = data.chunks(HOLE).filter(|block| *block != [0; HOLE]);
            bytes.insert(id, blocks.map(|block| block.len() as u64).sum::<u64>());
            Ok(())
        })?;
        Ok(bytes)
    }
}

/// A file's extents, each with the least room that it takes. A long hole is one blob many times over.
fn lower_bounds(extents: &[Extent]) -> impl Iterator<Item = (&Extent, u32)> {
    let mut previous = None;
    extents.iter().map(
        move |extent| match previous.replace(extent.id) == Some(extent.id) {
            true => (extent, 0),
            false => (extent, extent.stored.min(extent.length)),
        },
    )
}
