//! Runs the command in a child process, so that after Ctrl-C the prompt returns only when the machine is tidy.
//!
//! The child just dies. Janitors then remove its labs, and dpkg finishes an installation that it has begun.
//! This process adopts them all, and waits for them.

use std::{
    collections::HashSet,
    env, fs,
    io::{Write, stderr},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use anyhow::{Context, Result};
use nix::{
    errno::Errno,
    sys::{
        prctl,
        signal::{SigSet, Signal, kill, raise},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::{Pid, getsid},
};

use crate::ownership;

/// The variable with the supervisor's process ID.
const SUPERVISOR: &str = "BRAMBLE_LAB_SUPERVISOR";
/// The time that processes get to tidy up by themselves.
const GRACE_SECONDS: f64 = 5.0;
const TIDY_TIMEOUT: Duration = Duration::from_secs(120);

/// This program, also after a newer build has replaced its file.
pub fn running_program() -> String {
    format!("/proc/{}/exe", Pid::this())
}

/// The program's file while that exists: it gives the process its name, and an emulator can't open the link in `/proc`.
fn own_program() -> PathBuf {
    let file = env::current_exe().ok().filter(|file| file.exists());
    file.unwrap_or_else(|| running_program().into())
}

/// Runs `work` in a copy of this process, which has the lab's programs on its PATH.
pub fn supervise(work: impl FnOnce() -> Result<ExitCode>) -> Result<ExitCode> {
    if env::var(SUPERVISOR).is_ok_and(|pid| pid == Pid::parent().to_string()) {
        prctl::set_pdeathsig(Signal::SIGKILL)?;
        return work();
    }

    // qemu-user lacks this call. Janitors still tidy up there, but nobody waits for them.
    let _ = prctl::set_child_subreaper(true);
    let child = verdict::target_command(own_program())
        .args(env::args_os().skip(1))
        .env(SUPERVISOR, Pid::this().to_string())
        .env("PATH", lab::programs::path())
        .spawn()
        .context("cannot start the lab's program")?;
    let child = Pid::from_raw(child.id().try_into()?);

    // Only now, or the child would inherit the mask.
    let signals = SigSet::from_iter([Signal::SIGCHLD, Signal::SIGHUP, Signal::SIGINT, Signal::SIGTERM]);
    signals.thread_block()?;
    let fatal = loop {
        match reap()? {
            WaitStatus::Exited(pid, code) if pid == child => {
                ownership::restore();
                return Ok(u8::try_from(code)?.into());
            }
            WaitStatus::Signaled(pid, signal, _) if pid == child => break signal,
            WaitStatus::StillAlive => match signals.wait()? {
                Signal::SIGCHLD => {}
                signal => kill(child, signal)?,
            },
            _ => {}
        }
    };

    // The reader of a pipe may have been interrupted too.
    let _ = writeln!(stderr(), "\ninterrupted by {fatal}: tidying up");
    let since = lab::Stopwatch::now();
    let mut asked = HashSet::new();
    lab::wait_for("the end of the command's processes", TIDY_TIMEOUT, || {
        for pid in uninterrupted_orphans()?
            .into_iter()
            .filter(|pid| since.seconds() > GRACE_SECONDS && asked.insert(*pid))
        {
            let _ = kill(pid, Signal::SIGTERM);
        }
        loop {
            match reap() {
                Err(Errno::ECHILD) => return Ok(Some(())),
                Ok(WaitStatus::StillAlive) => return Ok(None),
                other => other?,
            };
        }
    })?;
    ownership::restore();

    // A shell stops its script only if the command has died of the signal.
    signals.thread_unblock()?;
    raise(fatal)?;
    Ok(ExitCode::FAILURE)
}

/// Adopted processes that have outlived Ctrl-C, such as a script's background job, or a unit test's containerd
/// in its own process group. Janitors and dpkg are left out, as they have their own sessions.
fn uninterrupted_orphans() -> Result<Vec<Pid>> {
    let parent_line = format!("\nPPid:\t{}\n", Pid::this());
    let is_adopted = |pid: &Pid| {
        fs::read_to_string(format!("/proc/{pid}/status")).is_ok_and(|status| status.contains(&parent_line))
    };
    let shares_session = |pid: &Pid| getsid(Some(*pid)) == getsid(None);

    let entries = fs::read_dir("/proc")?.flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Ok(pids
        .map(Pid::from_raw)
        .filter(shares_session)
        .filter(is_adopted)
        .collect())
}

fn reap() -> nix::Result<WaitStatus> {
    waitpid(None, Some(WaitPidFlag::WNOHANG))
}
