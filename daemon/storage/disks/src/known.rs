//! The data disks that the board has taken into use: for each a link ([`fsutil::data_disks`]) and a record, in `STATE/disks`.

use fsutil::data_disks::{self, FOLDER, KnownDisk};
use model::{DataDisk, DiskState};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};

const FORGOTTEN: &str = "forgotten.json";
const MAX_FORGOTTEN: usize = 64;

/// What the board remembers of a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    /// The cluster that the disk was marked for. The board may have joined another one since, and does not know its cluster early in a boot.
    pub cluster: String,
    pub model: String,
    pub serial: String,
    pub size: u64,
    /// If a user has ejected the disk, its [`crate::device::Device::plug`] at that time.
    pub ejected: Option<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Known {
    state: PathBuf,
    run: PathBuf,
}

impl Known {
    pub fn new(state: &Path, run: &Path) -> Self {
        Self {
            state: state.to_owned(),
            // The table of mounts has no links.
            run: run.canonicalize().unwrap_or_else(|_| run.to_owned()).join(FOLDER),
        }
    }

    pub fn all(&self) -> impl Iterator<Item = KnownDisk> {
        data_disks::all(&self.state)
    }

    pub fn any(&self) -> bool {
        self.all().next().is_some()
    }

    /// The path by which users reach a disk.
    fn path(&self, name: &str) -> PathBuf {
        self.state.join(FOLDER).join(name)
    }

    /// The link that exists while a disk is open.
    pub fn link(&self, name: &str) -> PathBuf {
        self.run.join(name)
    }

    fn file(&self, name: &str) -> PathBuf {
        self.path(name).with_extension("json")
    }

    /// The record of a known disk; an empty one if it is damaged.
    pub fn record(&self, name: &str) -> Option<Record> {
        data_disks::find(&self.state, name)?;
        Some(
            atomicfile::read_json(&self.file(name))
                .ok()
                .flatten()
                .unwrap_or_default(),
        )
    }

    /// Writes to the card only if something has changed.
    pub fn save(&self, name: &str, record: &Record) -> io::Result<()> {
        if self.record(name).as_ref() != Some(record) {
            std::fs::create_dir_all(self.state.join(FOLDER))?;
            atomicfile::write_json(&self.file(name), record)?;
        }
        data_disks::set_link(&self.path(name), &self.link(name))
    }

    /// Changes [`Record::ejected`] of a known disk.
    pub fn set_ejected(&self, name: &str, plug: String) -> io::Result<()> {
        let ejected = Some(plug);
        self.record(name)
            .map_or(Ok(()), |record| self.save(name, &Record { ejected, ..record }))
    }

    pub fn forget(&self, name: &str) -> io::Result<()> {
        let mut forgotten = self.forgotten();
        forgotten.retain(|known| known != name);
        forgotten.insert(0, name.to_owned());
        forgotten.truncate(MAX_FORGOTTEN);
        // A full card must not keep a user from forgetting a disk.
        let _ = atomicfile::write_json(&self.state.join(FOLDER).join(FORGOTTEN), &forgotten);
        atomicfile::remove(&self.path(name))?;
        atomicfile::remove(&self.file(name))
    }

    /// The names of the disks that the board has used and forgotten, the latest first.
    pub fn forgotten(&self) -> Vec<String> {
        let read = atomicfile::read_json(&self.state.join(FOLDER).join(FORGOTTEN));
        read.ok().flatten().unwrap_or_default()
    }

    /// Adds the known disks that are not plugged in to a list, and the paths of all known ones.
    pub fn complete(&self, mut disks: Vec<DataDisk>) -> Vec<DataDisk> {
        for KnownDisk { name, .. } in self.all() {
            let path = Some(self.path(&name).display().to_string());
            if let Some(plugged) = disks.iter_mut().find(|disk| disk.name.as_ref() == Some(&name)) {
                plugged.path = path;
                continue;
            }
            let record = self.record(&name).unwrap_or_default();
            disks.push(DataDisk {
                name: Some(name),
                state: record.ejected.map_or(DiskState::Missing, |_| DiskState::Ejected),
                model: record.model,
                serial: record.serial,
                size: record.size,
                path,
                ..DataDisk::default()
            });
        }
        disks
    }
}
