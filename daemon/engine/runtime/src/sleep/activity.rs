//! Tells an idle app from an app that is in use.

use exec::Traffic;
use model::SleepUse;
use std::time::Duration;
use tokio::time::Instant;

/// Timers and garbage collectors of an idle app may take one part in this many of a processor.
const IDLE_CPU_PARTS: u32 = 20;
/// The bytes a second that an idle app may read and write.
const IDLE_DISK_RATE: f64 = 256.0 * 1024.0;

/// Counters of work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Work {
    pub cpu: Duration,
    pub disk_bytes: u64,
    /// The packets of the program's own calls.
    pub packets: u64,
}

impl Work {
    pub fn plus(self, other: Self) -> Self {
        Self {
            cpu: self.cpu.saturating_add(other.cpu),
            disk_bytes: self.disk_bytes.saturating_add(other.disk_bytes),
            packets: self.packets.saturating_add(other.packets),
        }
    }

    pub fn minus(self, other: Self) -> Self {
        Self {
            cpu: self.cpu.saturating_sub(other.cpu),
            disk_bytes: self.disk_bytes.saturating_sub(other.disk_bytes),
            packets: self.packets.saturating_sub(other.packets),
        }
    }

    /// The part of the board that this work uses more than an idle program may in `period`.
    pub fn load(self, period: Duration) -> Option<SleepUse> {
        if self.cpu > period / IDLE_CPU_PARTS {
            Some(SleepUse::Processor)
        } else {
            (self.disk_bytes as f64 > IDLE_DISK_RATE * period.as_secs_f64()).then_some(SleepUse::Disk)
        }
    }
}

/// The work that a container did during its health checks, which must not keep the app awake.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CheckWork {
    finished: Work,
    /// The container's counters when the running check began.
    running_from: Option<Work>,
}

impl CheckWork {
    pub fn begin(&mut self, counters: Work) {
        self.running_from = Some(counters);
    }

    pub fn end(&mut self, counters: Work) {
        if let Some(before) = self.running_from.take() {
            self.finished = self.finished.plus(counters.minus(before));
        }
    }

    /// The container's counters without the checks.
    pub fn deduct_from(&self, counters: Work) -> Work {
        self.running_from.unwrap_or(counters).minus(self.finished)
    }
}

/// An app's counters at one moment.
#[derive(Clone, Debug)]
pub(super) struct Sample {
    pub at: Instant,
    pub traffic: Traffic,
    pub work: Work,
    /// A command, a job, a start or a pause is under way.
    pub is_busy: bool,
}

impl Sample {
    /// What has used the app since an earlier sample; none if it has been idle.
    pub fn use_since(&self, before: &Self) -> Option<SleepUse> {
        let (work, period) = (self.work.minus(before.work), self.at - before.at);
        let servers = &self.traffic.servers;

        if self.is_busy || before.is_busy {
            Some(SleepUse::Upkeep)
        } else if self.traffic.packets != before.traffic.packets {
            Some(SleepUse::Request)
        } else if self.traffic.connections > 0 || before.traffic.connections > 0 {
            Some(SleepUse::Connection)
        } else if work.packets > 0 {
            Some(SleepUse::OwnTraffic(
                servers.first().copied().filter(|_| servers.len() == 1),
            ))
        } else {
            work.load(period)
        }
    }
}
