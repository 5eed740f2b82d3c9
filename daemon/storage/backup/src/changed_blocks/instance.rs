//! A private instance of tracefs: a ring buffer with its own tracepoints, which leaves other tracing alone.

use crate::syscalls::mount_tracefs;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use std::fs::{self, File, TryLockError};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

const PREFIX: &str = "bramble-backup-";
const SETTINGS: [(&str, &str); 3] = [
    ("options/disable_on_free", "1"),
    ("options/context-info", "0"),
    // For each processor.
    ("buffer_size_kb", "1024"),
];
/// More than the kernel formats at once, so each read ends with a whole line.
const READ_SIZE: usize = 64 << 10;
const READS_PER_ROUND: usize = 64;
const MAX_ROUNDS: usize = 200;
/// A job waits half a minute for another job's removal of instances, each of which takes some tens of milliseconds.
const LOCK_ATTEMPTS: usize = 3000;
const LOCK_INTERVAL: Duration = Duration::from_millis(10);

/// The fields are dropped in this order: the kernel only removes an instance without open files.
pub(super) struct Instance {
    pipe: OwnedFd,
    /// Closing this file stops the tracing and frees the buffer, also if the job is killed.
    _free_buffer: File,
    folder: Folder,
    _mount: OwnedFd,
    /// The number of lost events at the end of the last reading.
    lost: u64,
}

struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.0);
    }
}

/// The counts of events in one processor's buffer.
#[derive(Debug, PartialEq, Eq)]
struct Counts {
    unread: u64,
    read: u64,
    lost: u64,
}

impl Counts {
    fn parse(stats: &str) -> Option<Self> {
        let count = |key: &str| {
            stats
                .lines()
                .find_map(|line| line.strip_prefix(key))?
                .trim()
                .parse::<u64>()
                .ok()
        };
        Some(Self {
            unread: count("entries:")?,
            read: count("read events:")?,
            lost: count("overrun:")? + count("commit overrun:")? + count("dropped events:")?,
        })
    }
}

/// Removes the instances of jobs that were killed. A running job, in whichever PID namespace, protects its instance by its open files.
///
/// A new instance has no open file yet, so nothing is removed while any job creates an instance.
fn remove_abandoned(instances: &Path) -> io::Result<()> {
    let lock = File::open(instances)?;
    if lock.try_lock().is_err() {
        return Ok(());
    }

    for entry in fs::read_dir(instances)?.flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX) {
            let _ = fs::remove_dir(entry.path());
        }
    }
    Ok(())
}

/// Keeps other jobs from removing instances until the file is closed. All mounts of tracefs share the folder's lock.
///
/// A retry is no alternative: if the removal races with the opening of the pipe, the kernel may open another instance's pipe.
fn hold_off_removal(instances: &Path) -> io::Result<File> {
    let lock = File::open(instances)?;
    for _ in 0..LOCK_ATTEMPTS {
        match lock.try_lock_shared() {
            Ok(()) => return Ok(lock),
            Err(TryLockError::WouldBlock) => std::thread::park_timeout(LOCK_INTERVAL),
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
    Err(io::Error::other("another job keeps the instances locked"))
}

fn create(instances: &Path) -> io::Result<(Folder, OwnedFd)> {
    let _lock = hold_off_removal(instances)?;
    let random = RandomState::new().hash_one(PREFIX);
    let folder = Folder(instances.join(format!("{PREFIX}{random:x}")));
    fs::create_dir(&folder.0)?;

    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let pipe = rustix::fs::open(folder.0.join("trace_pipe"), flags, Mode::empty())?;
    Ok((folder, pipe))
}

impl Instance {
    /// Begins to record these tracepoints, each with its filter.
    pub fn start(tracepoints: &[(&str, String)]) -> io::Result<Self> {
        let mount = mount_tracefs()?;
        let instances = PathBuf::from(format!("/proc/self/fd/{}/instances", mount.as_raw_fd()));
        remove_abandoned(&instances)?;

        let (folder, pipe) = create(&instances)?;
        let instance = Self {
            _free_buffer: File::create(folder.0.join("free_buffer"))?,
            pipe,
            folder,
            _mount: mount,
            lost: 0,
        };

        for (name, value) in SETTINGS {
            instance.set(name, value)?;
        }
        for (name, filter) in tracepoints {
            instance.set(&format!("events/{name}/filter"), filter)?;
            instance.set(&format!("events/{name}/enable"), "1")?;
        }
        Ok(instance)
    }

    fn set(&self, name: &str, value: &str) -> io::Result<()> {
        fs::write(self.folder.0.join(name), value)
            .map_err(|error| io::Error::new(error.kind(), format!("{name}: {error}")))
    }

    /// Passes on the line of each event from before this call. None if any event since the last call may be missing.
    pub fn read(&mut self, mut note: impl FnMut(&str)) -> Option<()> {
        let before = self.counts()?;
        for _ in 0..MAX_ROUNDS {
            self.read_lines(&mut note)?;
            let after = self.counts()?;
            let lost: u64 = after.iter().map(|counts| counts.lost).sum();
            if std::mem::replace(&mut self.lost, lost) != lost {
                return None;
            }
            // An empty pipe proves nothing: an interrupt's event stays hidden until the interrupted event is complete.
            if before
                .iter()
                .zip(&after)
                .all(|(before, after)| after.read >= before.read + before.unread)
            {
                let switch = fs::read_to_string(self.folder.0.join("tracing_on")).ok()?;
                return (switch.trim() == "1").then_some(());
            }
            std::thread::park_timeout(Duration::from_millis(1));
        }
        None
    }

    fn read_lines(&self, note: &mut impl FnMut(&str)) -> Option<()> {
        let mut buffer = vec![0_u8; READ_SIZE];
        for _ in 0..READS_PER_ROUND {
            match rustix::io::read(&self.pipe, buffer.as_mut_slice()) {
                Ok(0) | Err(Errno::AGAIN) => break,
                Ok(length) => {
                    let text = String::from_utf8_lossy(buffer.get(..length)?);
                    for line in text.strip_suffix('\n')?.lines() {
                        note(line);
                    }
                }
                Err(Errno::INTR) => {}
                Err(_) => return None,
            }
        }
        Some(())
    }

    fn counts(&self) -> Option<Vec<Counts>> {
        let processors = fs::read_dir(self.folder.0.join("per_cpu")).ok()?.count();
        let counts = |processor: usize| {
            let stats = self.folder.0.join(format!("per_cpu/cpu{processor}/stats"));
            // The kernel formats the text anew for each read, so the pieces of several reads may not fit together.
            let mut text = [0_u8; 1024];
            let length = rustix::io::read(File::open(stats).ok()?, text.as_mut_slice()).ok()?;
            Counts::parse(&String::from_utf8_lossy(text.get(..length)?))
        };
        (0..processors).map(counts).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_loss_is_counted() {
        let stats =
            "entries: 9\noverrun: 1\ncommit overrun: 2\nbytes: 70\ndropped events: 4\nread events: 30\n";
        assert_eq!(
            Counts::parse(stats),
            Some(Counts {
                unread: 9,
                read: 30,
                lost: 7
            })
        );
        assert_eq!(Counts::parse("entries: 9\nread events: 30\n"), None);
    }

    #[test]
    #[ignore = "needs root"]
    fn an_overflow_is_reported_once() {
        let mut instance = Instance::start(&[]).unwrap();
        fs::write(instance.folder.0.join("buffer_size_kb"), "4").unwrap();
        for _ in 0..2000 {
            fs::write(instance.folder.0.join("trace_marker"), [b'x'; 500]).unwrap();
        }
        assert_eq!(instance.read(|_| {}), None);
        assert_eq!(instance.read(|_| {}), Some(()));
    }

    #[test]
    #[ignore = "needs root"]
    fn only_abandoned_instances_are_removed() {
        let running = Instance::start(&[]).unwrap();
        let abandoned = running.folder.0.with_file_name(format!("{PREFIX}abandoned"));
        fs::create_dir(&abandoned).unwrap();

        // A start removes nothing while another test creates its instance.
        for _ in (0..100).take_while(|_| abandoned.exists()) {
            Instance::start(&[]).unwrap();
        }
        assert!(running.folder.0.exists() && !abandoned.exists());
    }

    #[test]
    #[ignore = "needs root"]
    fn an_instance_is_removed_with_its_value() {
        let (running, next) = (Instance::start(&[]).unwrap(), Instance::start(&[]).unwrap());
        let ended = running
            .folder
            .0
            .with_file_name(next.folder.0.file_name().unwrap());
        assert!(ended.exists());
        drop(next);
        assert!(!ended.exists());
    }

    #[test]
    #[ignore = "needs root"]
    fn an_instance_is_not_removed_while_another_job_creates_it() {
        let running = Instance::start(&[]).unwrap();
        let instances = running.folder.0.parent().unwrap();
        let _lock = hold_off_removal(instances).unwrap();
        let unopened = Folder(instances.join(format!("{PREFIX}unopened")));
        fs::create_dir(&unopened.0).unwrap();

        Instance::start(&[]).unwrap();
        assert!(unopened.0.exists());
    }
}
