//! Turns a disk into a data disk.

use crate::blocking;
use crate::content::PARTITION_PREFIX;
use crate::device::Device;
use fsutil::program;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

/// The programs that formatting needs, and their Debian packages.
const PROGRAMS: [(&str, &str); 4] = [
    ("sfdisk", "fdisk"),
    ("partx", "util-linux"),
    ("mkfs.ext4", "e2fsprogs"),
    ("e2fsck", "e2fsprogs"),
];
const TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// The size of a mark of the capacity check.
const BLOCK: u64 = 4096;
/// Marks that are spread evenly over the disk.
const MARKS: u64 = 64;

/// Refuses to begin what a missing program would leave half done.
pub(crate) fn check_programs() -> Result<(), String> {
    match PROGRAMS.iter().find(|(name, _)| program::find(name).is_none()) {
        Some((name, package)) => Err(format!(
            "{name} is not installed on this board: apt-get install {package}"
        )),
        None => Ok(()),
    }
}

/// Keeps udev from reading the partition table again, which would remove the partition's node for a moment.
pub(crate) async fn lock(device: &Device) -> Result<File, String> {
    let device = device.clone();
    blocking(move || File::open(device.path()).and_then(|disk| disk.lock().map(|()| disk))).await
}

async fn run(name: &str, words: &[&str], input: &str) -> Result<(), String> {
    let ran = program::run(name, words, input, TIMEOUT).await;
    ran.map(drop).map_err(|error| error.to_string())
}

/// Erases the disk, and gives it one partition with ext4.
pub(crate) async fn format(device: &Device, cluster: &str) -> Result<(), String> {
    let own = device.clone();
    let checked = blocking(move || {
        let disk = own.open_exclusively(true)?;
        if !own.is_present() {
            return Err(io::Error::other("it was unplugged"));
        }
        check_capacity(&disk, own.size)?;
        Ok(own.path())
    });
    let disk = checked.await?;
    let table = format!("label: gpt\ntype=linux, name=\"{PARTITION_PREFIX}{cluster}\"\n");
    run(
        "sfdisk",
        &[
            "--quiet",
            "--wipe",
            "always",
            "--wipe-partitions",
            "always",
            &disk,
        ],
        &table,
    )
    .await?;
    // For a kernel that has not taken the table. Whether it has the partition now is checked below.
    let _ = run("partx", &["--update", &disk], "").await;
    let own = device.clone();
    let partition = blocking(move || match &*own.partitions() {
        [partition] => Ok(own.node(&partition.name)),
        _ => Err(io::Error::other("the kernel does not show its new partition")),
    });
    // Discards hang some USB enclosures. The system writes nothing here, so no space is reserved for root.
    let options = [
        "-q",
        "-F",
        "-L",
        "bramble",
        "-m",
        "0",
        "-E",
        "nodiscard,lazy_itable_init=1,lazy_journal_init=1",
    ];
    let partition = partition.await?;
    run("mkfs.ext4", &[&options[..], &[&partition]].concat(), "").await
}

/// Marks a data disk as one of this cluster.
pub(crate) async fn relabel(device: &Device, cluster: &str) -> Result<(), String> {
    let name = format!("{PARTITION_PREFIX}{cluster}");
    run(
        "sfdisk",
        &[
            "--quiet",
            "--no-tell-kernel",
            "--part-label",
            &device.path(),
            "1",
            &name,
        ],
        "",
    )
    .await
}

/// The places of the marks. A forged disk drops what is written beyond its real size, or ignores the upper bits of addresses: a power of two is then the
/// same place as 0.
fn offsets(size: u64) -> BTreeSet<u64> {
    let last = (size / BLOCK).saturating_sub(1);
    let even = (0..=MARKS).map(|mark| last / MARKS * mark);
    let powers = (8..u64::BITS)
        .map(|power| 1 << power)
        .take_while(|block| *block < last);
    even.chain(powers)
        .chain([last])
        .map(|block| block * BLOCK)
        .collect()
}

/// The first place that does not keep its mark.
fn first_lost(size: u64, salt: u64, disk: &mut impl Blocks) -> io::Result<Option<u64>> {
    let mark = |offset: u64| (!offset ^ salt).to_le_bytes().repeat(BLOCK as usize / 8);
    // Downwards, so that the lost marks are those beyond the real size.
    for offset in offsets(size).into_iter().rev() {
        disk.put(offset, &mark(offset))?;
    }
    disk.drop_cache()?;
    for offset in offsets(size) {
        if disk.get(offset)? != mark(offset) {
            return Ok(Some(offset));
        }
    }
    Ok(None)
}

/// Refuses a disk that is smaller than it says, or does not keep what is written.
pub(crate) fn check_capacity(mut disk: &File, size: u64) -> io::Result<()> {
    let salt = model::Timestamp::now().as_microsecond().unsigned_abs();
    let Some(offset) = first_lost(size, salt, &mut disk)? else {
        return Ok(());
    };
    Err(io::Error::other(format!(
        "it claims {}, but loses what is written at {}: it is forged or broken",
        model::size_in_words(size),
        model::size_in_words(offset)
    )))
}

trait Blocks {
    fn put(&mut self, offset: u64, block: &[u8]) -> io::Result<()>;
    fn get(&mut self, offset: u64) -> io::Result<Vec<u8>>;
    fn drop_cache(&mut self) -> io::Result<()>;
}

impl Blocks for &File {
    fn put(&mut self, offset: u64, block: &[u8]) -> io::Result<()> {
        self.write_all_at(block, offset)
    }

    fn get(&mut self, offset: u64) -> io::Result<Vec<u8>> {
        let mut block = vec![0; BLOCK as usize];
        self.read_exact_at(&mut block, offset).map(|()| block)
    }

    fn drop_cache(&mut self) -> io::Result<()> {
        self.sync_all()?;
        Ok(posix_fadvise(
            *self,
            0,
            0,
            PosixFadviseAdvice::POSIX_FADV_DONTNEED,
        )?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    const GIB: u64 = 1 << 30;

    /// A disk that stores each block where a function says.
    struct Forged(fn(u64) -> Option<u64>, BTreeMap<u64, Vec<u8>>);

    impl Blocks for Forged {
        fn put(&mut self, offset: u64, block: &[u8]) -> io::Result<()> {
            self.1.extend(self.0(offset).map(|real| (real, block.to_vec())));
            Ok(())
        }

        fn get(&mut self, offset: u64) -> io::Result<Vec<u8>> {
            Ok(self.0(offset)
                .and_then(|real| self.1.get(&real).cloned())
                .unwrap_or_default())
        }

        fn drop_cache(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_disk_that_is_smaller_than_it_says_is_found_out() {
        let lost = |place| first_lost(2000 * GIB, 7, &mut Forged(place, BTreeMap::new())).unwrap();
        assert_eq!(lost(Some), None);
        assert_eq!(lost(|offset| Some(offset % (32 * GIB))), Some(32 * GIB));
        assert!(lost(|offset| (offset < 1999 * GIB).then_some(offset)).is_some());
        assert_eq!(lost(|_| None), Some(0));
    }
}
