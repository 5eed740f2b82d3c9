//! Where a file's bytes are in its file system.

use fiemap::{Fiemap, FiemapExtentFlags};
use rustix::fs::{IFlags, ioctl_getflags};
use std::fs::File;
use std::ops::Range;

/// A file with more extents is not tracked.
const MAX_EXTENTS: usize = 100_000;

/// Written blocks, in bytes.
struct Extent {
    logical: u64,
    physical: u64,
    length: u64,
}

#[derive(Default)]
pub(super) struct Layout {
    size: u64,
    /// Sorted by physical offset, without overlaps.
    written: Vec<Extent>,
    /// Delayed, preallocated and inline extents. Their content can come and go without a write to their blocks.
    unwritten: Vec<Range<u64>>,
}

impl Layout {
    /// None if the file's data go through the journal, or if its extents moved so that the answer contradicts itself.
    pub fn read(file: &File, size: u64) -> Option<Self> {
        if ioctl_getflags(file).ok()?.contains(IFlags::JOURNALING) {
            return None;
        }
        let (mut layout, mut end) = (
            Self {
                size,
                ..Self::default()
            },
            0,
        );
        for extent in Fiemap::new(file) {
            let extent = extent.ok()?;
            let (logical, physical, length) = (extent.fe_logical, extent.fe_physical, extent.fe_length);
            if logical < end || layout.extents() >= MAX_EXTENTS {
                return None;
            }
            end = logical.checked_add(length)?;
            match (FiemapExtentFlags::LAST | FiemapExtentFlags::MERGED).contains(extent.fe_flags) {
                true => layout.written.push(Extent {
                    logical,
                    physical,
                    length,
                }),
                false => layout.unwritten.push(logical..end),
            }
        }
        layout.written.sort_unstable_by_key(|extent| extent.physical);
        let is_disjoint = layout
            .written
            .is_sorted_by(|first, next| first.physical + first.length <= next.physical);
        is_disjoint.then_some(layout)
    }

    pub fn extents(&self) -> usize {
        self.written.len() + self.unwritten.len()
    }

    /// The parts of the file that are stored in these bytes of the file system.
    pub fn stored_in(&self, physical: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let Range { start, end } = physical;
        let first = self
            .written
            .partition_point(|extent| extent.physical + extent.length <= start);
        let extents = self
            .written
            .iter()
            .skip(first)
            .take_while(move |extent| extent.physical < end);
        extents.map(move |extent| {
            let (from, to) = (
                start.saturating_sub(extent.physical),
                extent.length.min(end - extent.physical),
            );
            extent.logical + from..extent.logical + to
        })
    }

    /// The parts of the file for which writes to the blocks of the `earlier` layout don't tell all changes.
    pub fn changes_since(&self, earlier: &Self) -> Vec<Range<u64>> {
        // Among extents with the same displacement, the sorted ends pair up to the ranges that only one layout has.
        let mut ends = Vec::new();
        for extent in self.written.iter().chain(&earlier.written) {
            let displacement = extent.physical.wrapping_sub(extent.logical);
            ends.extend([
                (displacement, extent.logical),
                (displacement, extent.logical + extent.length),
            ]);
        }
        ends.sort_unstable();
        let (pairs, _) = ends.as_chunks::<2>();
        let moved = pairs.iter().map(|&[(_, start), (_, end)]| start..end);
        let unwritten = self.unwritten.iter().chain(&earlier.unwritten).cloned();
        let grown = std::iter::once(earlier.size..self.size);
        moved
            .chain(unwritten)
            .chain(grown)
            .filter(|range| range.start < range.end)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changed_blocks::ranges::normalize;

    fn layout(size: u64, extents: &[(u64, u64, u64)]) -> Layout {
        let written = extents.iter().map(|&(logical, physical, length)| Extent {
            logical,
            physical,
            length,
        });
        Layout {
            size,
            written: written.collect(),
            unwritten: Vec::new(),
        }
    }

    #[test]
    fn a_write_is_mapped_to_each_extent_that_it_touches() {
        let layout = layout(60, &[(50, 100, 10), (0, 120, 10), (10, 200, 10)]);
        assert_eq!(layout.stored_in(105..123).collect::<Vec<_>>(), [55..60, 0..3]);
        assert_eq!(layout.stored_in(110..120).count(), 0);
    }

    #[test]
    fn moved_dropped_unwritten_and_new_parts_count_but_a_split_does_not() {
        let earlier = layout(80, &[(0, 100, 50)]);
        let mut later = layout(90, &[(0, 100, 5), (5, 105, 5), (20, 120, 20), (10, 300, 10)]);
        later.unwritten.push(60..70);
        let mut changes = later.changes_since(&earlier);
        normalize(&mut changes, 90);
        assert_eq!(changes, [10..20, 40..50, 60..70, 80..90]);
    }
}
