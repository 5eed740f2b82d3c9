//! Events by fanotify, for root on ext4 and XFS. One mark covers a file system, and events tell a file's inode beside its name.

use super::{Change, Event, FolderKey, Identity, short};
use crate::syscalls::{fanotify_group, file_handle, mark_file_system};
use nix::libc;
use rustix::fs::{fstatfs, fstatvfs};
use rustix::io::Errno;
use std::collections::BTreeMap;
use std::ffi::{CStr, OsStr};
use std::fs::File;
use std::hash::{BuildHasher as _, RandomState};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;

const NAMES: u64 = libc::FAN_CREATE | libc::FAN_DELETE | libc::FAN_MOVE;
const EVENTS: u64 = NAMES | libc::FAN_MODIFY | libc::FAN_ATTRIB | libc::FAN_CLOSE_WRITE | libc::FAN_ONDIR;
const READ_SIZE: usize = 16 << 10;
/// Programs may write faster than events are read. The kernel's queue takes fewer reads than this, so all earlier events are read.
const MAX_READS: usize = 1000;
/// The size of `fanotify_event_metadata`.
const HEADER_SIZE: usize = 24;

#[derive(Default)]
pub(super) struct Fanotify {
    group: Option<OwnedFd>,
    /// By device number, the ID of each file system; None if it can't be marked.
    file_systems: BTreeMap<u64, Option<u64>>,
    hasher: RandomState,
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk::<N>().copied()
}

/// The handles of ext4 and XFS begin with the lower half of the inode.
fn inode_of(handle: &[u8]) -> Option<u32> {
    field(handle, 0).map(u32::from_ne_bytes)
}

impl Fanotify {
    /// None if fanotify can't watch this folder.
    pub fn add(&mut self, folder: &File) -> Option<FolderKey> {
        let facts = folder.metadata().ok()?;
        let file_system = (*self
            .file_systems
            .entry(facts.dev())
            .or_insert_with(|| mark(&mut self.group, folder)))?;
        let handle = file_handle(folder).ok()?;
        (inode_of(&handle)? == short(facts.ino())).then(|| self.key(file_system, &handle))
    }

    fn key(&self, file_system: u64, handle: &[u8]) -> FolderKey {
        self.hasher.hash_one((file_system, handle))
    }

    pub fn drain(&self, note: &mut impl FnMut(Event<'_>)) {
        let Some(group) = &self.group else { return };
        let mut buffer = [0_u8; READ_SIZE];
        for _ in 0..MAX_READS {
            let parsed = match rustix::io::read(group, buffer.as_mut_slice()) {
                Ok(length) => buffer.get(..length).and_then(|events| self.parse(events, note)),
                Err(Errno::INTR) => continue,
                Err(Errno::AGAIN) => return,
                Err(_) => return note(Event::Lost),
            };
            if parsed.is_none() {
                note(Event::Lost);
            }
        }
    }

    /// Each event is a `fanotify_event_metadata`, followed by records.
    fn parse(&self, mut events: &[u8], note: &mut impl FnMut(Event<'_>)) -> Option<()> {
        while !events.is_empty() {
            let (event, later) = events.split_at_checked(u32::from_ne_bytes(field(events, 0)?) as usize)?;
            let mask = u64::from_ne_bytes(field(event, 8)?);
            if *event.get(4)? != libc::FANOTIFY_METADATA_VERSION || mask & libc::FAN_Q_OVERFLOW != 0 {
                return None;
            }
            let mut records = event.get(HEADER_SIZE..)?;
            while !records.is_empty() {
                let (record, rest) =
                    records.split_at_checked(usize::from(u16::from_ne_bytes(field(records, 2)?)))?;
                note(self.parse_record(mask, record)?);
                records = rest;
            }
            events = later;
        }
        Some(())
    }

    /// A record is a `fanotify_event_info_fid`: its type, the file system's ID, a `file_handle`, and perhaps a name.
    fn parse_record<'r>(&self, mask: u64, record: &'r [u8]) -> Option<Event<'r>> {
        let id = Some(u64::from_ne_bytes(field(record, 4)?));
        let file_system = (*self.file_systems.values().find(|marked| **marked == id)?)?;
        let length = u32::from_ne_bytes(field(record, 12)?) as usize;
        let (handle, name) = record.get(20..)?.split_at_checked(length)?;
        let name = match *record.first()? {
            libc::FAN_EVENT_INFO_TYPE_FID => return inode_of(handle).map(Event::File),
            libc::FAN_EVENT_INFO_TYPE_DFID_NAME => CStr::from_bytes_until_nul(name).ok()?,
            libc::FAN_EVENT_INFO_TYPE_DFID => c".",
            _ => return None,
        };
        let folder = self.key(file_system, handle);
        if name == c"." {
            return Some(Event::Folder(folder));
        }
        // The kernel merges events, so a mask can have several.
        let change = match mask {
            libc::FAN_CLOSE_WRITE => Change::Possible,
            _ if mask & libc::FAN_ONDIR != 0 && mask & NAMES != 0 => Change::Whole,
            _ => Change::Entry,
        };
        Some(Event::Name {
            folder,
            name: OsStr::from_bytes(name.to_bytes()),
            change,
            identity: Identity::Reported,
        })
    }
}

/// Marks a folder's file system, and returns its ID. The first mark creates the group.
fn mark(group: &mut Option<OwnedFd>, folder: &File) -> Option<u64> {
    if ![libc::EXT4_SUPER_MAGIC, libc::XFS_SUPER_MAGIC].contains(&fstatfs(folder).ok()?.f_type) {
        return None;
    }
    if group.is_none() {
        *group = fanotify_group().ok();
    }
    let id = fstatvfs(folder).ok()?.f_fsid;
    mark_file_system(group.as_ref()?, folder, EVENTS).ok()?;
    Some(id)
}
