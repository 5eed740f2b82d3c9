//! The pauses of a container as its control group shows them, and the work of Bramble's jobs during each.

use anyhow::{Context as _, Result};
use lab::ask::docker;
use lab::{Board, Stopwatch};
use std::fs;

/// The unit of processor time in /proc.
const TICKS_PER_SECOND: f64 = 100.0;

/// A clock and the jobs' counters, or their growth during a pause.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Counters {
    pub seconds: f64,
    pub cpu_seconds: f64,
    /// Bytes of system calls, whether or not the page cache served them.
    pub read: f64,
    pub written: f64,
}

impl Counters {
    /// Adds a process's counters; `None` if the process has ended.
    fn add_process(&mut self, pid: i32) -> Option<()> {
        let io = fs::read_to_string(format!("/proc/{pid}/io")).ok()?;
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let bytes = |name: &str| {
            io.lines()
                .find_map(|line| line.strip_prefix(name)?.parse::<f64>().ok())
        };
        let ticks = |field: usize| stat.split(' ').nth(field)?.parse::<f64>().ok();
        let (user, system) = (ticks(13)?, ticks(14)?);
        self.cpu_seconds += (user + system) / TICKS_PER_SECOND;
        self.read += bytes("rchar: ")?;
        self.written += bytes("wchar: ")?;
        Some(())
    }

    fn since(self, before: Self) -> Self {
        Self {
            seconds: self.seconds - before.seconds,
            cpu_seconds: self.cpu_seconds - before.cpu_seconds,
            read: self.read - before.read,
            written: self.written - before.written,
        }
    }
}

pub struct Freezer {
    state_file: String,
    clock: Stopwatch,
    /// With true if the container was frozen.
    samples: Vec<(bool, Counters)>,
}

impl Freezer {
    pub fn of(board: &Board, container: &str) -> Result<Self> {
        let pid = docker(
            board,
            &format!("container inspect --format {{{{.State.Pid}}}} {container}"),
        )?;
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
        let group = |marker: &str| groups.lines().find_map(|line| Some(line.split_once(marker)?.1));
        let state_file = group(":freezer:")
            .map(|group| format!("/sys/fs/cgroup/freezer{group}/freezer.state"))
            .or_else(|| group("0::").map(|group| format!("/sys/fs/cgroup{group}/cgroup.freeze")))
            .with_context(|| format!("the container {container} has no freezer"))?;
        Ok(Self {
            state_file,
            clock: Stopwatch::now(),
            samples: Vec::new(),
        })
    }

    pub fn sample(&mut self, jobs: &[i32]) -> Result<()> {
        let state = fs::read_to_string(&self.state_file)
            .with_context(|| format!("cannot read {}", self.state_file))?;
        let mut counters = Counters {
            seconds: self.clock.seconds(),
            ..Counters::default()
        };
        for &pid in jobs {
            counters.add_process(pid);
        }
        self.samples
            .push((!matches!(state.trim(), "THAWED" | "0"), counters));
        Ok(())
    }

    /// Each pause counts from the last sample before it to the first sample after it, so its figures are upper bounds.
    pub fn pauses(&self) -> Vec<Counters> {
        let (mut pauses, mut before, mut was_frozen) = (Vec::new(), Counters::default(), false);
        for &(is_frozen, counters) in &self.samples {
            if !is_frozen {
                if was_frozen {
                    pauses.push(counters.since(before));
                }
                before = counters;
            }
            was_frozen = is_frozen;
        }
        pauses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_spans_the_samples_around_it() {
        let after = |seconds: f64| Counters {
            seconds,
            read: 10.0 * seconds,
            ..Counters::default()
        };
        let states = [false, false, true, true, false, true, false, false];
        let freezer = Freezer {
            state_file: String::new(),
            clock: Stopwatch::now(),
            samples: states
                .into_iter()
                .zip((0..8_u8).map(f64::from).map(after))
                .collect(),
        };
        assert_eq!(freezer.pauses(), [after(3.0), after(2.0)]);
    }
}
