//! The parts of a file that have changed, found without reading the file. Needs root, ext4 and Linux 6.5.
//!
//! ext4 has neither snapshots nor reflinks, but a byte can only differ from an earlier reading in these cases:
//!
//! | case | found by |
//! |---|---|
//! | its page is dirty, or under writeback | cachestat(2) |
//! | its block was sent to the disk | the tracepoint `block_bio_queue`, mapped by FIEMAP |
//! | a direct write has ended, which may have been sent before the reading | `iomap_dio_complete` |
//! | its block is new, has moved, or is allocated but unwritten | FIEMAP |
//! | its block was dropped, even if the file's layout is the same again | `ext4_es_remove_extent` |
//!
//! A missed change would corrupt a backup. So each file system must pass a self-test, and any error or lost event makes the changes unknown.
//! After the pause, an audit checks the reports against the files themselves.

mod device;
mod events;
mod instance;
mod layout;
mod ranges;
mod self_test;
#[cfg(test)]
mod tests;
mod tracer;

use crate::job::WARNING;
use crate::syscalls::count_dirty_pages;
use device::Device;
use layout::Layout;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use tracer::{Subscription, Tracer};

/// Tracks files. Tracing of a file system begins with its first file.
#[derive(Default)]
pub(crate) struct ChangedBlocks {
    /// By device number; None for a file system that can't be traced.
    tracers: Mutex<HashMap<u64, Option<Tracer>>>,
}

impl ChangedBlocks {
    pub fn new() -> Self {
        Self::default()
    }

    /// Begins to track a file, before the caller reads it. None if the kernel or the file system can't.
    pub fn track(&self, file: &File) -> Option<TrackedFile> {
        let number = file.metadata().ok()?.dev();
        let start = || start_tracer(Device::of(file)?, number);
        let tracer = self.tracers.lock().entry(number).or_insert_with(start).clone()?;
        Some(TrackedFile {
            subscription: tracer.subscribe(file)?,
            file: file.try_clone().ok()?,
            audited: Some(Vec::new()),
        })
    }
}

/// Starts to trace the file system with this device number, or logs why that is impossible.
fn start_tracer(device: Device, number: u64) -> Option<Tracer> {
    let reason = match Tracer::start(device) {
        Ok(tracer) if self_test::passes(&tracer, number) => return Some(tracer),
        Ok(_) => "its self-test failed".to_owned(),
        Err(error) => format!("the kernel's tracepoints are unavailable ({error})"),
    };

    let name = device::name(number);
    eprintln!("{WARNING}writes to device {name} are not traced, so pauses take longer: {reason}");
    None
}

/// A file whose changes are collected, whatever happens to its name.
pub(crate) struct TrackedFile {
    file: File,
    subscription: Subscription,
    /// The changes that an audit has taken from the kernel since the last take; none if they are unknown.
    audited: Option<Vec<Range<u64>>>,
}

impl TrackedFile {
    /// A sorted superset of the bytes that have changed since the last call, up to the file's present size. None if any byte may have
    /// changed; the next call can succeed again.
    ///
    /// A page is reported for as long as it is dirty, so a sync before one call shortens the result of the next.
    pub fn take(&mut self) -> Option<Vec<Range<u64>>> {
        let audited = self.audited.replace(Vec::new());
        self.take_with(audited).map(|(changed, _)| changed)
    }

    /// True if the kernel has not reported all of these blocks, which the caller has found changed since the
    /// last take. False if that is unknown. The next take still has all changes.
    pub fn has_missed(&mut self, blocks: &[Range<u64>]) -> bool {
        // A write that is under way shows in the file before it is reported. A sync waits for that write.
        self.lacks(blocks) && self.file.sync_data().is_ok() && self.lacks(blocks)
    }

    fn lacks(&mut self, blocks: &[Range<u64>]) -> bool {
        let audited = self.audited.take();
        let Some((changed, size)) = self.take_with(audited) else {
            return false;
        };

        let is_reported = |block: &Range<u64>| {
            let next = changed.get(changed.partition_point(|range| range.end <= block.start));
            block.end > size || next.is_some_and(|range| range.start < block.end)
        };
        let lacks = !blocks.iter().all(is_reported);

        // The caller's last block changes with the size, and a truncated file may grow again.
        let mut kept = changed;
        kept.extend(blocks.iter().filter(|block| block.end > size).cloned());
        self.audited = Some(kept);
        lacks
    }

    /// The kernel's report together with `earlier` changes, and the size up to which they count.
    fn take_with(&self, earlier: Option<Vec<Range<u64>>>) -> Option<(Vec<Range<u64>>, u64)> {
        let size = self.file.metadata().ok()?.len();
        // The page cache comes first: a page that is clean by now has already left its event.
        let mut changed = ranges::find_dirty(size, |range| count_dirty_pages(&self.file, range).ok())?;
        let layout = Layout::read(&self.file, size)?;
        changed.extend(self.subscription.take(layout)?);
        changed.extend(earlier?);
        ranges::normalize(&mut changed, size);
        Some((changed, size))
    }
}
