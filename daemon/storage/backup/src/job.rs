//! Work on a repository in a process of its own: `bramble backup-job`, which the daemon starts.
//!
//! The process returns its memory when it exits, is the OOM killer's first choice, and runs at idle priority unless containers are
//! waiting for it. The job is the first line of standard input. When the daemon closes that, or dies, the process releases its lock and
//! exits. Standard output carries lines of JSON, or a file's content. Errors go to standard error.

use crate::check::Depth;
use crate::error::Error;
use crate::folder::Folder;
use crate::kind::Kind;
use crate::place::{Place, Way};
use crate::progress::Report;
use crate::repository::{create, files, open, open_prepared, prepare};
use crate::save::Saving;
use crate::ssh::Ssh;
use crate::storage::Storage;
use rustix::process::{getpid, nice};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

/// Processors that a job uses at most. For each it reads and compresses a part of a file in memory.
const PROCESSORS: usize = 2;

/// A job. It contains the repository's key, so it can't be logged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// The repository.
    pub place: Place,
    /// Its key.
    pub key: String,
    /// The work to do there.
    pub work: Work,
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
    /// Saves a folder.
    Save(Saving),
    /// Looks for damage, and repairs what can be repaired.
    Check(Depth),
    /// Removes all snapshots but the last of each day for so many days, and those with these ids.
    Forget(usize, Vec<String>),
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
    },
    /// Writes the content of one file to standard output.
    File {
        /// The snapshot's id.
        snapshot: String,
        /// The file's path.
        path: String,
    },
    /// Lists one folder.
    Folder {
        /// The snapshot's id.
        snapshot: String,
        /// The folder's path.
        path: String,
    },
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
    // Containers are paused while a snapshot replaces an earlier pass.
    let is_urgent = matches!(&job.work, Work::Save(saving) if saving.instead_of.is_some());
    yield_to_others(is_urgent);
    match carry_out(&job)? {
        Some(result) => write_line(&json!({ "aux": result })),
        None => Ok(()),
    }
}

/// Ends the process once standard input is closed.
fn exit_with_daemon(storage: Arc<Storage>) {
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        storage.abandon_lock();
        std::process::exit(1);
    });
}

fn carry_out(job: &Job) -> Result<Option<Value>, Error> {
    // These writes fail only when the daemon is gone, which ends the process anyway.
    let report = Report::new(|current, total| {
        let _ = write_line(&json!({ "progressDetail": { "current": current, "total": total } }));
    });
    let report = report.on_waiting(|reason| drop(write_line(&json!({ "waiting": reason }))));
    let open_with = |report| {
        let prepared = prepare(&job.place, report)?;
        exit_with_daemon(prepared.0.clone());
        open_prepared(prepared, &job.key)
    };
    let opened = || open_with(report.clone());
    Ok(Some(match &job.work {
        Work::Create => match open(&job.place, &job.key, Report::default()) {
            Err(Error::NoRepository(_)) => {
                create(&job.place, &job.key)?;
                let is_risky = match &job.place.way {
                    Way::Folder(folder) => Folder::new(folder).is_on_system_disk(),
                    Way::Rest(..) | Way::S3(_) | Way::Sftp(_) => false,
                };
                json!({ "Created": true, "Opens": true, "OnSystemDisk": is_risky })
            }
            Err(Error::WrongKey(_)) => json!({ "Created": false, "Opens": false }),
            there => there.map(|_| json!({ "Created": false, "Opens": true }))?,
        },
        Work::Access => access(&job.place).map_err(|error| Error::Storage {
            place: job.place.name.clone(),
            reason: error.to_string(),
        })?,
        Work::List => json!(opened()?.snapshots()?),
        Work::Save(saving) => json!(opened()?.save(saving)?),
        Work::Check(depth) => json!(opened()?.check(*depth)?),
        Work::Forget(days, protected) => json!(opened()?.forget(*days, protected)?),
        Work::Restore {
            snapshot,
            path,
            folder,
            alone,
        } => json!(
            opened()?
                .content(snapshot)?
                .restore(path, folder, *alone, &report)?
        ),
        Work::Folder { snapshot, path } => open_with(Report::default())?.content(snapshot)?.folder(path)?,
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

/// None of this is needed for the job itself.
fn yield_to_others(is_urgent: bool) {
    if !is_urgent {
        let _ = nice(19);
    }
    let _ = std::fs::write("/proc/self/oom_score_adj", "900");
    if let Ok(all) = sched_getaffinity(Some(getpid())) {
        let mut some = CpuSet::new();
        // The last ones: interrupts keep the first busy.
        let last = (0..CpuSet::MAX_CPU).rev().filter(|cpu| all.is_set(*cpu));
        last.take(PROCESSORS).for_each(|cpu| some.set(cpu));
        let _ = sched_setaffinity(Some(getpid()), &some);
    }
}
