//! Tracking against the real kernel, on a loop device.

use super::ranges::PAGE;
use super::self_test::Aligned;
use super::*;
use crate::loop_disk::LoopDisk;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rustix::fs::{FallocateFlags, OFlags, fallocate, fcntl_setfl};
use std::os::unix::fs::FileExt as _;
use std::process::Command;

const SIZE: u64 = 4 << 20;

/// A written file on an ext4 of its own.
struct Disk {
    file: File,
    mount: LoopDisk,
}

impl Disk {
    fn new(options: &str) -> Self {
        let mount = LoopDisk::new(options);
        let file = File::create_new(mount.path().join("file")).unwrap();
        // One large write would make large folios, which are dirty as a whole.
        for page in 0..SIZE / PAGE {
            file.write_all_at(&[page as u8; PAGE as usize], page * PAGE)
                .unwrap();
        }
        file.sync_all().unwrap();
        Self { file, mount }
    }

    fn content(&self) -> Vec<u8> {
        std::fs::read(self.mount.path().join("file")).unwrap()
    }

    fn change(&self, random: &mut StdRng) {
        let (file, at) = (&self.file, random.random_range(0..SIZE - 8 * PAGE));
        let data = Aligned([random.random::<u8>(); _]);
        let near_end = SIZE - random.random_range(2..20_u64) * PAGE;
        match random.random_range(0..8_u8) {
            0 => file.sync_data().unwrap(),
            1 => fallocate(
                file,
                FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE,
                at,
                9000,
            )
            .unwrap(),
            2 => fallocate(file, FallocateFlags::ZERO_RANGE, at, 9000).unwrap(),
            3 => {
                file.set_len(near_end + at % PAGE).unwrap();
                file.set_len(SIZE).unwrap();
            }
            4 => {
                fallocate(file, FallocateFlags::COLLAPSE_RANGE, near_end - 20 * PAGE, PAGE).unwrap();
                fallocate(file, FallocateFlags::INSERT_RANGE, near_end, PAGE).unwrap();
            }
            5 => {
                fcntl_setfl(file, OFlags::DIRECT).unwrap();
                file.write_all_at(&data.0, at / PAGE * PAGE).unwrap();
                fcntl_setfl(file, OFlags::empty()).unwrap();
            }
            _ => file.write_all_at(&data.0, at).unwrap(),
        }
    }
}

fn total(ranges: &[Range<u64>]) -> u64 {
    ranges.iter().map(|range| range.end - range.start).sum()
}

#[test]
#[ignore = "needs root"]
fn small_ranges_keep_a_copy_equal_through_random_changes() {
    let (disk, mut random) = (Disk::new("data=ordered"), StdRng::seed_from_u64(1));
    let mut tracked = ChangedBlocks::new().track(&disk.file).unwrap();
    let (mut copy, mut copied) = (disk.content(), 0);
    assert_eq!(total(&tracked.take().unwrap()), 0);
    for round in 0..60 {
        (0..3).for_each(|_| disk.change(&mut random));
        let (ranges, is_paused) = (tracked.take().unwrap(), round % 2 == 1);
        if !is_paused {
            disk.change(&mut random);
        }
        copied += total(&ranges);
        for Range { start, end } in ranges {
            disk.file
                .read_exact_at(&mut copy[start as usize..end as usize], start)
                .unwrap();
        }
        assert!(!is_paused || copy == disk.content(), "round {round}");
    }
    assert!(copied / 60 < SIZE / 5, "{copied}");
}

#[test]
#[ignore = "needs root"]
fn writes_through_a_mapping_are_found_before_and_after_writeback() {
    if verdict::skip_without(&[("python3", "python3")]) {
        return;
    }
    let disk = Disk::new("data=ordered");
    let mut tracked = ChangedBlocks::new().track(&disk.file).unwrap();
    let script = "import mmap\npages = mmap.mmap(0, 0)\npages[100000] = 1\npages.flush()\npages[3000000] = 1";
    let input = disk.file.try_clone().unwrap();
    assert!(
        Command::new("python3")
            .args(["-c", script])
            .stdin(input)
            .status()
            .unwrap()
            .success()
    );
    let ranges = tracked.take().unwrap();
    assert!(
        matches!(&ranges[..], [first, second] if first.contains(&100_000) && second.contains(&3_000_000)),
        "{ranges:?}"
    );
    assert!(total(&ranges) <= 32 * PAGE, "{ranges:?}");
}

/// The caller may have read the data, though neither the disk nor the layout shows a trace of them.
#[test]
#[ignore = "needs root"]
fn data_that_came_and_went_in_a_hole_are_reported() {
    let disk = Disk::new("data=ordered");
    disk.file.set_len(3 * SIZE).unwrap();
    let mut tracked = ChangedBlocks::new().track(&disk.file).unwrap();
    disk.file.write_all_at(b"brief", 2 * SIZE).unwrap();
    disk.file.set_len(SIZE).unwrap();
    disk.file.set_len(3 * SIZE).unwrap();
    assert!(
        tracked
            .take()
            .unwrap()
            .iter()
            .any(|range| range.contains(&(2 * SIZE)))
    );
}

#[test]
#[ignore = "needs root"]
fn journaled_data_and_other_file_systems_are_not_tracked() {
    let (disk, blocks) = (Disk::new("data=journal"), ChangedBlocks::new());
    assert!(blocks.track(&disk.file).is_none());
    assert!(blocks.track(&File::open("/proc/self/status").unwrap()).is_none());
}
