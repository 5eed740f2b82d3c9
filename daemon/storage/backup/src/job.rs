//! Work on a repository in a process of its own: `bramble backup-job`, which the daemon starts.
//!
//! The process returns its memory when it exits, is the OOM killer's first choice, and runs at idle priority unless containers are
//! waiting for it. The job is the first line of standard input, and messages follow, each after its length in four bytes. When the daemon
//! closes the input, or dies, the process releases its lock and exits.
//! Standard output carries lines of JSON, or a file's content. Errors go to standard error.

use crate::check::Depth;
use crate::error::Error;
use crate::folder::Folder;
use crate::kind::Kind;
use crate::moment::Moment;
use crate::place::{Place, Way};
use crate::priority::{at_usual_priority, enter_background};
use crate::progress::Report;
use crate::repository::{create, files, open, open_prepared, prepare};
use crate::restore::{OpenSpare, Reuse, StagedRestore};
use crate::retention::Retention;
use crate::save::{Saved, Saving};
use crate::ssh::Ssh;
use crate::storage::Storage;
use rustic_core::jiff::Timestamp;
use rustix::process::{Resource, getpid, getrlimit, setrlimit};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::{Cursor, Read, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// Processors that a job uses at most. For each it reads and compresses a part of a file in memory.
const PROCESSORS: usize = 2;
/// Walks recurse once for each folder of a path, which may have 2,000. Only the used part of a stack takes memory.
const STACK_SIZE: usize = 64 << 20;
/// The variable with the folder of the control group that a job moves into.
pub const CONTROL_GROUP: &str = "BRAMBLE_JOB_CGROUP";
/// The exit code after [`Error::Unreachable`]: `EX_TEMPFAIL` of sysexits.h.
pub const EXIT_UNREACHABLE: u8 = 75;
/// The prefix of a line on standard error that is meant for the daemon's log, and is not a failure's reason.
pub const WARNING: &str = "job warning: ";

/// A job. It contains the repository's key, so it can't be logged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// The repository.
    pub place: Place,
    /// Its key.
    pub key: String,
    /// The other place of backups with its key, from which a restore fetches what is damaged.
    #[serde(default)]
    pub spare: Option<(Place, String)>,
    /// The folder on the card for the small files of old repositories.
    #[serde(default)]
    pub cache: Option<PathBuf>,
    /// The work to do there.
    pub work: Work,
}

impl Job {
    /// The cache is for work that is repeated, on a server. A restore needs the card's room, and the repository's own files.
    fn cache(&self) -> Option<&std::path::Path> {
        let is_repeated = matches!(
            self.work,
            Work::ListCached
                | Work::Save(_)
                | Work::SaveMoment(_)
                | Work::SaveStream(_)
                | Work::Check(_)
                | Work::NightlyCheck(_)
                | Work::Forget(_)
        );
        let is_remote = !matches!(self.place.way, Way::Folder(_));
        self.cache.as_deref().filter(|_| is_repeated && is_remote)
    }
}

/// Work on a repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Makes it, or checks if one that is there opens with the key.
    Create,
    /// Gets the host key of the repository's server. If the cluster has that already, checks that it can log in there.
    Access,
    /// Lists snapshots.
    List,
    /// The same with the cache, so a snapshot may be listed whose file is damaged. No restore must be chosen by this list.
    ListCached,
    /// Saves a folder.
    Save(Saving),
    /// Saves folders at one moment. After their first pass, each message is an [`Order`], and is answered.
    SaveMoment(Vec<Saving>),
    /// Saves the messages as one file, up to an empty message.
    SaveStream(Saving),
    /// Looks for damage, and repairs what can be repaired.
    Check(Depth),
    /// Checks today's share of the repository, with priority for the snapshots that a retention keeps.
    NightlyCheck(Option<Retention>),
    /// Removes old snapshots.
    Forget(Retention),
    /// Copies the whole repository into a folder. The result is the number of bytes that were written.
    CopyTo(PathBuf),
    /// Removes the snapshots with these IDs.
    Remove(Vec<String>),
    /// Writes what is below a snapshot's path into an empty folder.
    Restore {
        /// The snapshot's id.
        snapshot: String,
        /// The path.
        path: String,
        /// The folder.
        folder: PathBuf,
        /// True if its file system is that volume's alone: nothing there has to stay free for others.
        #[serde(default)]
        alone: bool,
        /// With this, the folder may have the files of an earlier attempt, and the result is a [`crate::Staged`].
        #[serde(default)]
        staging: Option<Reuse>,
    },
    /// Writes the file, link or folder at a snapshot's path into an empty folder, under its own name.
    RestoreEntry {
        /// The snapshot's id.
        snapshot: String,
        /// The path.
        path: String,
        /// The folder.
        folder: PathBuf,
        /// As in [`Work::Restore`].
        alone: bool,
    },
    /// Finds out whether restores can succeed, without writing anything.
    Measure(Vec<StagedRestore>),
    /// Writes the content of one file to standard output.
    File {
        /// The snapshot's id.
        snapshot: String,
        /// The file's path.
        path: String,
    },
    /// Lists the files in or below some entries of a folder.
    Inventory {
        /// The snapshot's id.
        snapshot: String,
        /// The folder's path.
        path: String,
        /// The names of the entries.
        names: std::collections::BTreeSet<String>,
    },
    /// Lists one folder.
    Folder {
        /// The snapshot's id.
        snapshot: String,
        /// The folder's path.
        path: String,
    },
}

impl From<StagedRestore> for Work {
    fn from(restore: StagedRestore) -> Self {
        Self::Restore {
            snapshot: restore.snapshot,
            path: restore.path,
            folder: restore.folder,
            alone: restore.alone,
            staging: Some(restore.reuse),
        }
    }
}

/// The next call of a [`Moment`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// [`Moment::catch_up`]
    CatchUp,
    /// [`Moment::prepare`]
    Prepare,
    /// [`Moment::read_paused`]
    ReadPaused,
    /// [`Moment::audit`]
    Audit,
    /// [`Moment::store`]
    Store,
    /// [`Moment::finish`]. Its answer is the job's result.
    Finish(Vec<String>),
}

/// The answer to the other orders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The folders that have changed during the last pass.
    pub changed: Vec<String>,
    /// [`Moment::falls_short`]
    pub falls_short: bool,
    /// [`Moment::obstacle`]
    pub obstacle: Option<String>,
}

/// Does the job that standard input has.
///
/// # Errors
/// The reason why it can't be done.
pub fn run() -> Result<(), Error> {
    let mut job = String::new();
    let read = std::io::stdin().read_line(&mut job);
    read.map_err(|error| Error::Failed(format!("reading the job: {error}")))?;
    let job: Job = serde_json::from_str(&job).map_err(|error| {
        Error::Failed(format!(
            "bramble backup-job is meant to be started by the daemon: {error}"
        ))
    })?;
    yield_to_others();
    allow_more_open_files();
    let result = std::thread::scope(|scope| {
        let worker = std::thread::Builder::new().stack_size(STACK_SIZE);
        let worker = worker.spawn_scoped(scope, || carry_out(&job));
        let worker = worker.map_err(|error| Error::Failed(format!("starting the job's thread: {error}")))?;
        worker
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    });
    match result? {
        Some(result) => write_line(&json!({ "aux": result })),
        None => Ok(()),
    }
}

/// Passes the daemon's messages on, and ends the process once standard input is closed.
fn follow_daemon(storage: Arc<Storage>, messages: SyncSender<Vec<u8>>) {
    std::thread::spawn(move || {
        let (mut input, mut length) = (std::io::stdin().lock(), [0; 4]);
        while input.read_exact(&mut length).is_ok() {
            let (length, mut message) = (u64::from(u32::from_be_bytes(length)), Vec::new());
            match (&mut input).take(length).read_to_end(&mut message) {
                Ok(read) if read as u64 == length => drop(messages.send(message)),
                _ => break,
            }
        }
        storage.abandon_lock();
        std::process::exit(1);
    });
}

/// The daemon's messages as a stream, which an empty message ends.
struct Messages(Option<Receiver<Vec<u8>>>, Cursor<Vec<u8>>);

impl Read for Messages {
    fn read(&mut self, bytes: &mut [u8]) -> std::io::Result<usize> {
        loop {
            let read = self.1.read(bytes)?;
            let Some(messages) = self.0.as_ref().filter(|_| read == 0 && !bytes.is_empty()) else {
                return Ok(read);
            };
            self.1 = Cursor::new(messages.recv().map_err(std::io::Error::other)?);
            self.0.take_if(|_| self.1.get_ref().is_empty());
        }
    }
}

fn obey(mut moment: Moment, orders: &Receiver<Vec<u8>>) -> Result<Vec<Saved>, Error> {
    let mut changed = Vec::new();
    loop {
        let (falls_short, obstacle) = (moment.falls_short(), moment.obstacle().map(str::to_owned));
        write_line(&json!({ "aux": Standing { changed, falls_short, obstacle } }))?;
        let order = serde_json::from_slice(&orders.recv().unwrap_or_default());
        changed =
            match order.map_err(|error| Error::Failed(format!("reading the daemon's order: {error}")))? {
                Order::CatchUp => moment.catch_up()?,
                Order::Prepare => at_usual_priority(|| moment.prepare()).map(|()| Vec::new())?,
                Order::ReadPaused => at_usual_priority(|| moment.read_paused()),
                Order::Audit => moment.audit(),
                Order::Store => moment.store().map(|()| Vec::new())?,
                Order::Finish(reasons) => return moment.finish(&reasons),
            };
    }
}

fn create_or_open(job: &Job) -> Result<Value, Error> {
    let (opened, is_new) = match open(&job.place, &job.key, Report::default()) {
        Err(Error::NoRepository(_)) => (create(&job.place, &job.key)?, true),
        Err(Error::WrongKey(_)) => return Ok(json!({ "Created": false, "Opens": false })),
        there => (there?, false),
    };
    let is_risky = match &job.place.way {
        Way::Folder(_) if model::ShareLocation::parse(&job.place.name).is_some() => false,
        Way::Folder(folder) => is_new && Folder::new(folder).is_on_system_disk(),
        Way::Rest(..) | Way::S3(_) | Way::Sftp(_) => false,
    };
    // The probe fails on a read-only disk, which is still good for restores.
    let is_append_only = matches!(opened.refusal_to_delete(), Ok(Some(_)));
    Ok(json!({
        "Created": is_new, "Opens": true, "OnSystemDisk": is_risky, "Id": opened.id(), "AppendOnly": is_append_only,
    }))
}

fn carry_out(job: &Job) -> Result<Option<Value>, Error> {
    // These writes fail only when the daemon is gone, which ends the process anyway.
    let report = Report::new(|current, total| {
        let _ = write_line(&json!({ "progressDetail": { "current": current, "total": total } }));
    });
    let report = report.on_waiting(|reason| drop(write_line(&json!({ "waiting": reason }))));
    let report = report.on_begin(|path| drop(write_line(&json!({ "id": model::data_name(path) }))));
    let (sender, messages) = sync_channel(1);
    let open_with = |report| {
        let prepared = prepare(&job.place, report)?;
        follow_daemon(prepared.0.clone(), sender.clone());
        let opened = open_prepared(prepared, &job.key)?;
        Ok::<_, Error>(match job.cache() {
            Some(folder) => opened.cached_in(folder),
            None => opened,
        })
    };
    let opened = || open_with(report.clone());
    let spare = || {
        let (place, key) = job.spare.clone()?;
        Some(Box::new(move || open(&place, &key, Report::default())) as OpenSpare)
    };
    Ok(Some(match &job.work {
        Work::Create => create_or_open(job)?,
        Work::Access => access(&job.place).map_err(|error| Error::Storage {
            place: job.place.name.clone(),
            reason: error.to_string(),
        })?,
        Work::List | Work::ListCached => json!(opened()?.snapshots()?),
        Work::Save(saving) => json!(opened()?.save(saving)?),
        Work::SaveMoment(savings) => json!(obey(opened()?.begin_moment(savings.clone())?, &messages)?),
        // The daemon reads no progress while it writes the stream.
        Work::SaveStream(saving) => json!(
            open_with(Report::default())?.save_stream(saving, Messages(Some(messages), Cursor::default()))?
        ),
        Work::CopyTo(folder) => json!(opened()?.copy_to(&Folder::new(folder))?),
        Work::Remove(ids) => json!(opened()?.remove(ids)?),
        Work::Check(depth) => json!(opened()?.check(*depth)?),
        Work::NightlyCheck(retention) => {
            json!(opened()?.check_nightly(retention.as_ref(), Timestamp::now())?)
        }
        Work::Forget(retention) => json!(opened()?.forget(retention, Timestamp::now())?),
        Work::Restore {
            snapshot,
            path,
            folder,
            alone,
            staging,
        } => {
            let content = opened()?.content_with(snapshot, spare())?;
            match staging.clone() {
                None => json!(content.restore(path, folder, *alone, &report)?),
                Some(reuse) => {
                    let restore = StagedRestore {
                        snapshot: snapshot.clone(),
                        path: path.clone(),
                        folder: folder.clone(),
                        alone: *alone,
                        reuse,
                    };
                    json!(content.stage(&restore, &report)?)
                }
            }
        }
        Work::RestoreEntry {
            snapshot,
            path,
            folder,
            alone,
        } => {
            json!(
                opened()?
                    .content_with(snapshot, spare())?
                    .restore_entry(path, folder, *alone, &report)?
            )
        }
        Work::Measure(restores) => json!(opened()?.measure(restores, spare())?),
        Work::Folder { snapshot, path } => open_with(Report::default())?.content(snapshot)?.folder(path)?,
        Work::Inventory {
            snapshot,
            path,
            names,
        } => {
            open_with(Report::default())?.content(snapshot)?.inventory(
                path,
                names,
                &mut std::io::stdout(),
            )?;
            return Ok(None);
        }
        Work::File { snapshot, path } => {
            open_with(Report::default())?
                .content(snapshot)?
                .file(path, &mut std::io::stdout())?;
            return Ok(None);
        }
    }))
}

fn access(place: &Place) -> std::io::Result<Value> {
    match &place.way {
        Way::Sftp(address) if place.access.private_key.is_empty() => {
            Ok(json!(Ssh::new(address, &place.access)?.introduce()?))
        }
        _ => files(place)?.list(Kind::Config).map(|_| json!({})),
    }
}

/// Writes a line to standard output.
fn write_line(line: &Value) -> Result<(), Error> {
    let mut out = std::io::stdout().lock();
    let written = writeln!(out, "{line}").and_then(|()| out.flush());
    written.map_err(|error| Error::Failed(format!("reporting to the daemon: {error}")))
}

/// A backup keeps the busy files of all its volumes open.
fn allow_more_open_files() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    let _ = setrlimit(Resource::Nofile, limit);
}

/// None of this is needed for the job itself.
fn yield_to_others() {
    enter_background();
    let _ = std::fs::write("/proc/self/oom_score_adj", "900");
    if let Ok(all) = sched_getaffinity(Some(getpid())) {
        let mut some = CpuSet::new();
        // The last ones: interrupts keep the first busy.
        let last = (0..CpuSet::MAX_CPU).rev().filter(|cpu| all.is_set(*cpu));
        last.take(PROCESSORS).for_each(|cpu| some.set(cpu));
        let _ = sched_setaffinity(Some(getpid()), &some);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_is_chosen_from_the_snapshots_that_the_server_has() {
        let job = |work| Job {
            place: Place {
                name: "nas".to_owned(),
                way: Way::Rest("http://nas/".to_owned(), None),
                access: Default::default(),
            },
            key: String::new(),
            spare: None,
            cache: Some("cache".into()),
            work,
        };
        assert!(job(Work::List).cache().is_none());
        assert!(job(Work::ListCached).cache().is_some());
    }
}
