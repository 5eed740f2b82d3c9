//! Proves on a scratch file that each tracepoint fires and maps to the right bytes. Tracepoints are not a stable interface of the kernel.

use super::device;
use super::layout::Layout;
use super::ranges::normalize;
use super::tracer::Tracer;
use crate::syscalls::count_dirty_pages;
use rustix::fs::{Mode, OFlags, fcntl_setfl};
use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

/// A multiple of the size of a page, and of a block.
const UNIT: u64 = 16 << 10;
const SIZE: u64 = 8 * UNIT;

/// Direct I/O needs aligned memory.
#[repr(align(4096))]
pub(super) struct Aligned(pub [u8; UNIT as usize]);

/// `number`: the device of the tracer's file system.
pub(super) fn passes(tracer: &Tracer, number: u64) -> bool {
    // Lost events can spoil an attempt.
    (0..2).any(|_| scratch_file(number).and_then(|file| attempt(tracer, &file)) == Some(true))
}

/// A file without a name, in any writable mount of the file system.
fn scratch_file(number: u64) -> Option<File> {
    let (mounts, name) = (std::fs::read("/proc/self/mountinfo").ok()?, device::name(number));
    let mounts = String::from_utf8_lossy(&mounts);
    mounts.lines().find_map(|line| {
        let mut fields = line.split(' ');
        fields.nth(2).filter(|device| *device == name)?;
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(fields.nth(1)?, flags, Mode::RUSR | Mode::WUSR).ok()?);
        (file.metadata().ok()?.dev() == number).then_some(file)
    })
}

fn attempt(tracer: &Tracer, file: &File) -> Option<bool> {
    let data = Aligned([1; UNIT as usize]);
    let (buffered, direct, truncated) = (0, 3 * UNIT, SIZE - UNIT);
    file.set_len(SIZE).ok()?;
    file.write_all_at(&data.0, buffered).ok()?;
    let is_dirty = count_dirty_pages(file, &(0..UNIT)).ok()? > 0;
    file.sync_data().ok()?;
    // With the same layout before and after, only events can report the changes.
    let (subscription, layout) = (tracer.subscribe(file)?, Layout::read(file, SIZE)?);
    file.write_all_at(&data.0, buffered).ok()?;
    file.sync_data().ok()?;
    fcntl_setfl(file, OFlags::DIRECT).ok()?;
    file.write_all_at(&data.0, direct).ok()?;
    file.set_len(truncated).ok()?;
    let mut changed = subscription.take(layout)?;
    normalize(&mut changed, SIZE);
    let is_reported = |start: u64| {
        changed
            .iter()
            .any(|range| range.start <= start && start + UNIT <= range.end)
    };
    Some(is_dirty && changed.len() == 3 && [buffered, direct, truncated].into_iter().all(is_reported))
}
