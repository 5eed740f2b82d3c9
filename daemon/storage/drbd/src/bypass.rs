//! Lets the blocks of a copy's file that were written before bypass the card's file system.
//!
//! ```text
//!  DRBD ── device mapper ─┬─ written blocks ── loop device ─────────────────── partition
//!                         └─ all others ────── loop device ── file ── ext4 ──┘
//! ```
//! A write through the file changes its times, so the next flush commits the journal of the card's file system: 12 KB more, and another
//! wait for the card. The first write of a block needs that commit, which marks the block as written. Later writes don't.
//!
//! The file stays a plain image that any release can open, and nothing about the bypass is stored. Writing below a mounted file system is safe
//! because a written block never moves: ext4 overwrites in place, the file's loop device refuses discards, and as long as the bypass exists, that
//! device keeps the file open, even if somebody deletes it. [`extents`] rejects the files for which that does not hold.

mod extents;
mod table;

use crate::loop_device::LoopDevice;
use crate::program::{SHORT_TIMEOUT, run, run_with_input};
use exec::Error;
use extents::Written;
use fsutil::threads::run_blocking;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use std::fs::File;
use std::path::{Path, PathBuf};
use table::{PARTITION_OFFSET, Table};

/// udev must neither probe these devices nor be waited for.
const WITHOUT_UDEV: [&str; 2] = ["--noudevsync", "--noudevrules"];

/// The bypass of a file.
#[derive(Debug)]
pub(crate) struct Bypass {
    file: PathBuf,
    /// The table in force, if this daemon has loaded it.
    loaded: Option<Table>,
}

impl Bypass {
    pub fn new(file: PathBuf) -> Self {
        Self { file, loaded: None }
    }

    /// The path of the device to use for the file: that of its loop device, where a bypass is impossible.
    pub async fn open(&mut self, below: &LoopDevice) -> String {
        if below.mapped_by().is_none()
            && let Err(error) = self.create(below).await
        {
            tracing::info!(%error, file = %self.file.display(), "all writes to this copy go through the card's file system");
        }
        below.mapped_by().unwrap_or_else(|| below.path())
    }

    async fn create(&mut self, below: &LoopDevice) -> Result<(), Error> {
        let written = self.written(below).await?;
        run("modprobe", &["dm_mod"], SHORT_TIMEOUT).await?;
        self.load("create", below, Some(written)).await
    }

    /// Brings an open bypass up to date with the file's size and with the blocks that were written since.
    pub async fn update(&mut self) -> Result<(), Error> {
        let Some(below) = LoopDevice::find(&self.file).filter(|below| below.mapped_by().is_some()) else {
            return Ok(());
        };
        let written = self.written(&below).await.ok();
        self.load("load", &below, written).await
    }

    /// Removes the bypass, which DRBD must not use any more.
    pub async fn close(&mut self, below: &LoopDevice) -> Result<(), Error> {
        self.loaded = None;
        if below.mapped_by().is_none() {
            return Ok(());
        }
        dmsetup(&["remove", "--retry", &name(below)], "").await?;
        // Pages that were read through the file's cache have missed the writes that went past it.
        let file = self.file.clone();
        let dropped = run_blocking(move || -> std::io::Result<()> {
            let advice = PosixFadviseAdvice::POSIX_FADV_DONTNEED;
            Ok(posix_fadvise(File::open(file)?, 0, 0, advice)?)
        });
        dropped.await?.map_err(|error| failed(&self.file, &error))
    }

    async fn written(&self, below: &LoopDevice) -> Result<Written, Error> {
        if !below.is_transparent() {
            return Err(failed(
                &self.file,
                &"its loop device has a cache, or takes discards",
            ));
        }
        let file = self.file.clone();
        let written = run_blocking(move || extents::written(&file)).await?;
        written.map_err(|error| failed(&self.file, &error))
    }

    /// Puts a table into force with a `command` of `dmsetup`, unless it is in force.
    async fn load(
        &mut self,
        command: &str,
        below: &LoopDevice,
        written: Option<Written>,
    ) -> Result<(), Error> {
        let sectors = below.sectors();
        let sectors = sectors.ok_or_else(|| failed(&self.file, &"its loop device has no size"))?;
        let (partition, runs) = written.map(|written| (written.partition, written.runs)).unzip();
        let table = Table::new(sectors, runs.unwrap_or_default());
        if command != "create" && self.loaded.as_ref() == Some(&table) {
            return Ok(());
        }
        let partition = match partition.filter(|_| table.has_runs()) {
            Some(partition) => Some(self.open_partition(&partition).await?),
            None => None,
        };
        let direct = partition.as_ref().map(LoopDevice::path).unwrap_or_default();
        let loaded = dmsetup(&[command, &name(below)], &table.text(&below.path(), &direct)).await;
        if let Some(partition) = partition {
            // The device then lasts as long as the table.
            partition.detach().await?;
        }
        loaded?;
        // One call waits for the requests under way and swaps the tables, so a daemon that is killed leaves no device suspended.
        dmsetup(&["resume", "--nolockfs", &name(below)], "").await?;
        self.loaded = Some(table);
        Ok(())
    }

    /// A loop device for the file's partition, which the device mapper can't open while it is mounted.
    async fn open_partition(&self, partition: &str) -> Result<LoopDevice, Error> {
        // After a power cut, a block that ext4 has not durably marked as written reads as zeros.
        let file = self.file.clone();
        let synced = run_blocking(move || File::open(file)?.sync_all()).await?;
        synced.map_err(|error| failed(&self.file, &error))?;
        let offset = PARTITION_OFFSET.to_string();
        let device = LoopDevice::attach(&["--direct-io=on", "--offset", &offset, partition]).await?;
        if !device.is_transparent() {
            device.detach().await?;
            return Err(failed(&self.file, &"its partition has no direct I/O"));
        }
        Ok(device)
    }
}

fn name(below: &LoopDevice) -> String {
    format!("bramble-{}", below.name())
}

async fn dmsetup(words: &[&str], table: &str) -> Result<(), Error> {
    let words = [words, &WITHOUT_UDEV].concat();
    run_with_input("dmsetup", &words, table, SHORT_TIMEOUT)
        .await
        .map(drop)
}

fn failed(file: &Path, reason: &dyn std::fmt::Display) -> Error {
    Error::Temporary(format!("mapping the blocks of {}: {reason}", file.display()))
}
