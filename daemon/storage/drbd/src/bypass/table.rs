//! The device mapper's table for a file: which ranges go to the partition, and which through the file. Pure.

use std::cmp::Reverse;
use std::fmt::Write as _;

const SECTOR: u64 = 512;
/// This much at both ends of a run goes through the file. Direct writes then never share a page of the partition's cache with ext4's
/// metadata, and every table has the file's loop device, whose flushes commit the first writes.
const MARGIN: u64 = 64 << 10;
/// The partition's loop device begins here. With the superblock, udev would find the partition's label twice.
pub(super) const PARTITION_OFFSET: u64 = MARGIN;
/// Runs begin and end at multiples of this, so that a log that grows slowly rarely changes the table.
const GRAIN: u64 = 256 << 10;
/// The number of runs in a table. Linux before 6.11 sends every flush once for each line.
const MAX_RUNS: usize = 128;

/// Bytes that are consecutive both in the file and in the partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Run {
    pub in_file: u64,
    pub in_partition: u64,
    pub length: u64,
}

impl Run {
    fn end(self) -> u64 {
        self.in_file + self.length
    }

    fn continues(self, before: Self) -> bool {
        self.in_file == before.end() && self.in_partition == before.in_partition + before.length
    }

    /// The part of the run that may be written directly.
    fn inner(self) -> Option<Self> {
        let begin = (self.in_file + MARGIN).next_multiple_of(GRAIN);
        let end = self.end().checked_sub(MARGIN)? / GRAIN * GRAIN;
        (begin < end).then(|| Self {
            in_file: begin,
            in_partition: self.in_partition + (begin - self.in_file),
            length: end - begin,
        })
    }
}

/// Joins a file's written extents, which come in the file's order, and keeps the inner parts of the longest runs.
pub(super) fn long_runs(extents: impl Iterator<Item = Run>) -> Vec<Run> {
    let keep_longest = |runs: &mut Vec<Run>| {
        runs.sort_by_key(|run| (Reverse(run.length), run.in_file));
        runs.truncate(MAX_RUNS);
    };
    let (mut runs, mut extents) = (Vec::new(), extents.peekable());
    while let Some(mut run) = extents.next() {
        while let Some(next) = extents.next_if(|next| next.continues(run)) {
            run.length += next.length;
        }
        runs.extend(run.inner());
        if runs.len() >= 2 * MAX_RUNS {
            keep_longest(&mut runs);
        }
    }
    keep_longest(&mut runs);
    runs.sort_by_key(|run| run.in_file);
    runs
}

/// A device's size, and the runs that bypass its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Table {
    size: u64,
    runs: Vec<Run>,
}

impl Table {
    /// `runs` are those of [`long_runs`].
    pub fn new(sectors: u64, mut runs: Vec<Run>) -> Self {
        let size = sectors * SECTOR;
        runs.retain(|run| run.end() <= size);
        Self { size, runs }
    }

    pub fn has_runs(&self) -> bool {
        !self.runs.is_empty()
    }

    /// The input for `dmsetup`, given the loop devices of the file and of the partition.
    pub fn text(&self, file: &str, partition: &str) -> String {
        let mut text = String::new();
        let mut line = |begin: u64, end: u64, device: &str, offset: u64| {
            if begin < end {
                let [begin, length, offset] = [begin, end - begin, offset].map(|bytes| bytes / SECTOR);
                // Writing to a string can't fail.
                let _ = writeln!(text, "{begin} {length} linear {device} {offset}");
            }
        };
        let mut done = 0;
        for run in &self.runs {
            line(done, run.in_file, file, done);
            line(
                run.in_file,
                run.end(),
                partition,
                run.in_partition - PARTITION_OFFSET,
            );
            done = run.end();
        }
        line(done, self.size, file, done);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const BLOCK: u64 = 4096;
    const MIB: u64 = 1 << 20;

    fn run(in_file: u64, in_partition: u64, length: u64) -> Run {
        Run {
            in_file,
            in_partition,
            length,
        }
    }

    fn text(size: u64, extents: &[Run]) -> String {
        Table::new(size / SECTOR, long_runs(extents.iter().copied())).text("file", "partition")
    }

    #[test]
    fn a_file_that_was_never_written_has_one_line() {
        assert_eq!(text(MIB, &[]), "0 2048 linear file 0\n");
    }

    #[test]
    fn adjacent_extents_are_one_run_without_its_edges() {
        let extents = [run(0, 100 * MIB, MIB), run(MIB, 101 * MIB, MIB)];
        assert_eq!(
            text(4 * MIB, &extents),
            "0 512 linear file 0\n512 3072 linear partition 205184\n3584 4608 linear file 3584\n"
        );
    }

    #[test]
    fn a_fragmented_file_keeps_its_longest_runs() {
        let short = (0..1000).map(|index| run(index * 2 * MIB, index * 3 * MIB, MIB));
        let runs = long_runs(short.chain([run(5000 * MIB, 9000 * MIB, 64 * MIB)]));
        assert_eq!(runs.len(), MAX_RUNS);
        assert!(runs[MAX_RUNS - 1].length > 63 * MIB);
    }

    proptest! {
        #[test]
        fn every_block_goes_through_the_file_or_to_its_own_place(
            pieces in prop::collection::vec((0..2_u64, 0..2_u64, 1..400_u64), 1..30),
        ) {
            // The place in the partition of each of the file's blocks that was written.
            let (mut places, mut extents, mut next) = (Vec::new(), Vec::new(), 0);
            for (unwritten, skipped, blocks) in pieces {
                places.extend((0..unwritten).map(|_| None));
                next += unwritten + skipped;
                extents.push(run(places.len() as u64 * BLOCK, next * BLOCK, blocks * BLOCK));
                places.extend((next..next + blocks).map(Some));
                next += blocks;
            }
            let text = text(places.len() as u64 * BLOCK, &extents);
            prop_assert!(text.lines().next().unwrap().contains("file"));
            let mut block = 0;
            for line in text.lines() {
                let words: Vec<&str> = line.split(' ').collect();
                let [begin, length, offset] = [0, 1, 4].map(|index| words[index].parse::<u64>().unwrap() / 8);
                prop_assert_eq!(begin, block);
                for within in 0..length {
                    match words[3] {
                        "file" => prop_assert_eq!(offset + within, block),
                        _ => prop_assert_eq!(Some(PARTITION_OFFSET / BLOCK + offset + within), places[block as usize]),
                    }
                    block += 1;
                }
            }
            prop_assert_eq!(block, places.len() as u64);
        }
    }
}
