//! Use of this machine's processors.

use std::{fmt, fs};

/// Processor time, in the kernel's ticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Used {
    /// Of what runs ahead of compilers.
    ahead: u64,
    /// Of what runs behind all others.
    behind: u64,
    /// Time that nobody used.
    idle: u64,
}

impl Used {
    /// The time since the machine was started.
    pub fn now() -> Self {
        Used::of(&fs::read_to_string("/proc/stat").unwrap_or_default())
    }

    /// The first line of `/proc/stat`: `cpu`, then user, nice, system, idle, iowait, irq, softirq, steal.
    fn of(stat: &str) -> Self {
        let line = stat.lines().next().unwrap_or_default();
        let all = line.split_whitespace().skip(1).take(8);
        let all: Vec<u64> = all.map_while(|number| number.parse().ok()).collect();
        let sum = |places: &[usize]| places.iter().filter_map(|at| all.get(*at)).sum::<u64>();
        Used {
            ahead: sum(&[0, 2, 5, 6, 7]),
            behind: sum(&[1]),
            idle: sum(&[3, 4]),
        }
    }

    /// The part of it after `before`.
    pub fn since(self, before: Used) -> Self {
        Used {
            ahead: self.ahead.saturating_sub(before.ahead),
            behind: self.behind.saturating_sub(before.behind),
            idle: self.idle.saturating_sub(before.idle),
        }
    }
}

impl fmt::Display for Used {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = (self.ahead + self.behind + self.idle).max(1);
        let percent = |part: u64| part * 100 / all;
        write!(
            f,
            "processors: {} % in use, {} % at the lowest priority, {} % idle",
            percent(self.ahead),
            percent(self.behind),
            percent(self.idle)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_at_the_lowest_priority_is_counted_apart() {
        let before = Used::of("cpu  100 50 20 1000 5 0 3 2 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n");
        let expected = Used {
            ahead: 125,
            behind: 50,
            idle: 1005,
        };
        assert_eq!(before, expected);
        let compiling = Used::of("cpu  140 120 25 1010 6 0 3 2 0 0\n").since(before);
        assert_eq!(
            compiling.to_string(),
            "processors: 35 % in use, 55 % at the lowest priority, 8 % idle"
        );
    }
}
