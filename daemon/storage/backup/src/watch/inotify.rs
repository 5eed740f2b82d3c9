//! Events by inotify, which works on any file system and without root. It takes a watch for each folder, and tells only names.

use super::{Change, Event, FolderKey, Identity};
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;
use std::ffi::OsStr;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// Each watch keeps its folder's inode in the kernel's memory.
const MAX_WATCHES: u32 = 200_000;
/// Programs may write faster than events are read. The kernel's queue is shorter than this, so all earlier events are read.
const MAX_EVENTS: usize = 200_000;

/// The watches of all volumes of this job.
static WATCHES: AtomicU32 = AtomicU32::new(0);

pub(super) struct Inotify {
    events: OwnedFd,
    watches: u32,
    limit: u32,
}

impl Inotify {
    pub fn new() -> Option<Self> {
        let allowed = std::fs::read_to_string("/proc/sys/fs/inotify/max_user_watches").ok()?;
        Some(Self {
            events: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok()?,
            watches: 0,
            // The daemon and the containers need watches of the same user.
            limit: MAX_WATCHES.min(allowed.trim().parse::<u32>().ok()? / 2),
        })
    }

    pub fn add(&mut self, folder: &Path) -> Result<FolderKey, Errno> {
        if WATCHES.load(Relaxed) >= self.limit {
            return Err(Errno::NOSPC);
        }
        let contents = WatchFlags::MODIFY | WatchFlags::ATTRIB | WatchFlags::CLOSE_WRITE;
        let names = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE;
        let flags = contents | names | WatchFlags::DONT_FOLLOW | WatchFlags::ONLYDIR;
        // The kernel numbers new watches from 1 up.
        let id = inotify::add_watch(&self.events, folder, flags)?.unsigned_abs();
        WATCHES.fetch_add(id.saturating_sub(self.watches), Relaxed);
        self.watches = self.watches.max(id);
        Ok(id.into())
    }

    pub fn drain(&self, note: &mut impl FnMut(Event<'_>)) {
        let mut buffer = [MaybeUninit::uninit(); 8192];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        for _ in 0..MAX_EVENTS {
            let event = match reader.next() {
                Ok(event) => event,
                Err(Errno::INTR) => continue,
                Err(Errno::AGAIN) => return,
                Err(_) => return note(Event::Lost),
            };
            let flags = event.events();
            if flags.intersects(ReadFlags::QUEUE_OVERFLOW | ReadFlags::UNMOUNT) {
                note(Event::Lost);
            }
            // A folder's own events also reach its parent, with its name.
            let Some(name) = event.file_name() else { continue };
            let change = match (
                flags.contains(ReadFlags::ISDIR),
                flags.contains(ReadFlags::CLOSE_WRITE),
            ) {
                (true, _) if !flags.intersects(ReadFlags::ATTRIB | ReadFlags::MODIFY) => Change::Whole,
                (_, true) => Change::Possible,
                _ => Change::Entry,
            };
            let moves = ReadFlags::DELETE | ReadFlags::MOVED_FROM | ReadFlags::MOVED_TO;
            note(Event::Name {
                folder: event.wd().unsigned_abs().into(),
                name: OsStr::from_bytes(name.to_bytes()),
                change,
                identity: match change == Change::Whole || flags.intersects(moves) {
                    true => Identity::Unknown,
                    false => Identity::ByName,
                },
            });
        }
    }
}

impl Drop for Inotify {
    fn drop(&mut self) {
        WATCHES.fetch_sub(self.watches, Relaxed);
    }
}
