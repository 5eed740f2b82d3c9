//! A job's share of the processors and disks: small, unless containers are waiting for the job.
//!
//! Disks are shared by weight. The idle I/O class would also work with the `mq-deadline` scheduler, but a
//! busy app could then stall a backup indefinitely.

use crate::job::{CONTROL_GROUP, WARNING};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use rustix::process::setpriority_process;
use std::fs::File;
use std::io::{Error, Result, Write as _};
use std::path::{Path, PathBuf};

/// The weight that every container has.
const USUAL_WEIGHT: u32 = 100;
const IDLE_WEIGHT: u32 = 5;
/// The niceness only counts within a control group, and the weights between groups.
const IDLE_NICENESS: i32 = 19;
/// The weights of the BFQ scheduler and of the iocost controller. Raspberry Pi's kernel has only BFQ.
const DISK_WEIGHTS: [&str; 2] = ["io.bfq.weight", "io.weight"];

/// Moves this process into the jobs' control group, at idle priority.
pub(crate) fn enter_background() {
    change_group(|group| write(group, &["cgroup.procs"], std::process::id()));
    become_idle();
}

/// For work that decides how long containers are paused. New threads inherit this thread's priority.
pub(crate) fn at_usual_priority<T>(work: impl FnOnce() -> T) -> T {
    let _ = setpriority_process(None, 0);
    let hold = change_group(hold_weights);
    change_group(|group| set_weights(group, USUAL_WEIGHT));

    let result = work();

    drop(hold);
    become_idle();
    result
}

fn become_idle() {
    let _ = setpriority_process(None, IDLE_NICENESS);
    change_group(lower_weights);
}

/// A failure is only a warning, because a backup at the wrong priority is better than no backup.
fn change_group<T>(change: impl FnOnce(&Path) -> Result<T>) -> Option<T> {
    let group = PathBuf::from(std::env::var_os(CONTROL_GROUP)?);
    let result = change(&group);

    if let Err(error) = &result {
        let _ = writeln!(
            std::io::stderr(),
            "{WARNING}setting the priority in {} failed, so backups may slow apps down: {error}",
            group.display()
        );
    }
    result.ok()
}

/// All jobs share one group. No job lowers the group's weights until the returned file is closed.
fn hold_weights(group: &Path) -> Result<File> {
    let folder = File::open(group)?;
    flock(&folder, FlockOperation::LockShared)?;
    Ok(folder)
}

fn lower_weights(group: &Path) -> Result<()> {
    let folder = File::open(group)?;
    match flock(&folder, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => set_weights(group, IDLE_WEIGHT),
        // The job that has the lock lowers the weights when it is done.
        Err(Errno::WOULDBLOCK) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn set_weights(group: &Path, weight: u32) -> Result<()> {
    let processors = write(group, &["cpu.weight"], weight);
    let disks = write(group, &DISK_WEIGHTS, weight);
    processors.and(disks)
}

/// Writes each of the files that the kernel has. Fails if the kernel has none of them.
fn write(group: &Path, files: &[&str], value: u32) -> Result<()> {
    let present: Vec<_> = files.iter().filter(|file| group.join(file).exists()).collect();
    if present.is_empty() {
        return Err(Error::other(format!("the kernel has no {}", files.join(" or "))));
    }

    for file in present {
        std::fs::write(group.join(file), value.to_string())
            .map_err(|error| Error::other(format!("writing {file}: {error}")))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tempfile::TempDir;

    const RASPBERRY_PI: [&str; 2] = ["cpu.weight", "io.bfq.weight"];

    fn group_with(files: &[&str]) -> TempDir {
        let group = TempDir::new().unwrap();
        for file in files {
            std::fs::write(group.path().join(file), "100").unwrap();
        }
        group
    }

    fn read(group: &TempDir, file: &str) -> String {
        std::fs::read_to_string(group.path().join(file)).unwrap()
    }

    #[test]
    fn disk_weight_is_lowered_without_iocost() {
        let group = group_with(&RASPBERRY_PI);

        lower_weights(group.path()).unwrap();

        assert_eq!(RASPBERRY_PI.map(|file| read(&group, file)), ["5", "5"]);
    }

    #[test]
    fn kernel_without_disk_weights_is_reported() {
        let group = group_with(&["cpu.weight"]);

        let error = lower_weights(group.path()).unwrap_err();

        assert_eq!(error.to_string(), "the kernel has no io.bfq.weight or io.weight");
        assert_eq!(read(&group, "cpu.weight"), "5");
    }

    #[test]
    fn second_job_keeps_the_weights_while_containers_are_paused() {
        let group = group_with(&RASPBERRY_PI);
        let _hold = hold_weights(group.path()).unwrap();

        lower_weights(group.path()).unwrap();

        assert_eq!(RASPBERRY_PI.map(|file| read(&group, file)), ["100", "100"]);
    }
}
