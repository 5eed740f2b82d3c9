//! The processor time of the whole machine. The runner's own accounts lack the boards, which are not its child processes.

use std::{fmt, fs};

/// The unit of `/proc/stat` (`USER_HZ`).
const TICKS_PER_SECOND: u64 = 100;

/// Ticks of all cores together.
#[derive(Debug, Clone, Copy, Default)]
pub struct ProcessorTime {
    busy: u64,
    /// The share of `busy` at a low priority: mostly the compiler beside clusters.
    niced: u64,
    idle: u64,
}

impl ProcessorTime {
    /// The time since the machine's start; zero on a system without `/proc/stat`.
    pub fn now() -> Self {
        let stat = fs::read_to_string("/proc/stat").unwrap_or_default();
        Self::parse(&stat).unwrap_or_default()
    }

    /// The time between an earlier reading and this reading.
    pub fn since(self, earlier: Self) -> Self {
        ProcessorTime {
            busy: self.busy.saturating_sub(earlier.busy),
            niced: self.niced.saturating_sub(earlier.niced),
            idle: self.idle.saturating_sub(earlier.idle),
        }
    }

    fn parse(stat: &str) -> Option<Self> {
        let words = stat.strip_prefix("cpu ")?.split_whitespace();
        let ticks: Vec<u64> = words.map_while(|word| word.parse().ok()).collect();
        let [user, niced, system, idle, iowait, irq, softirq] = *ticks.first_chunk()?;
        Some(ProcessorTime {
            busy: user + niced + system + irq + softirq,
            niced,
            idle: idle + iowait,
        })
    }
}

impl fmt::Display for ProcessorTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [busy, niced, idle] = [self.busy, self.niced, self.idle].map(|ticks| ticks / TICKS_PER_SECOND);
        write!(
            f,
            "all cores: {busy} s busy ({niced} s at low priority), {idle} s idle"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_readings_give_the_seconds_between_them() {
        let before = ProcessorTime::parse("cpu  100 100 100 100 0 0 0 0\ncpu0 1 2").unwrap();
        let after = ProcessorTime::parse("cpu  600 400 200 200 100 0 100 900\ncpu0 3 4").unwrap();
        assert_eq!(
            after.since(before).to_string(),
            "all cores: 10 s busy (3 s at low priority), 2 s idle"
        );
        assert!(ProcessorTime::parse("cpu  1 2").is_none());
    }
}
