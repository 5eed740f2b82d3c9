//! The processor time, wake-ups and writes of a lab's boards over some time.

use anyhow::Result;
use lab::{Lab, Stopwatch};
use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::path::PathBuf;

use crate::measure::{cpu, process_name, written};

/// A counter's first and last reading, with the part of the system that it belongs to.
struct Counter {
    part: &'static str,
    first: f64,
    last: f64,
}

/// Counters by their files in /proc. Threads come and go, so their counters are sampled.
#[derive(Default)]
struct Counters(HashMap<PathBuf, Counter>);

impl Counters {
    /// A counter that appears after the first sample has begun at zero.
    fn note(&mut self, file: PathBuf, part: &'static str, reading: Option<f64>, is_first: bool) {
        let Some(last) = reading else { return };
        let first = if is_first { last } else { 0.0 };
        self.0.entry(file).or_insert(Counter { part, first, last }).last = last;
    }

    /// The increases of each part, divided by `unit`.
    fn by_part(&self, unit: f64) -> BTreeMap<&'static str, f64> {
        let mut sums = BTreeMap::new();
        for counter in self.0.values() {
            *sums.entry(counter.part).or_default() += (counter.last - counter.first) / unit;
        }
        sums
    }
}

pub struct Activity<'a> {
    lab: &'a Lab,
    since: Stopwatch,
    cpu_before: f64,
    nanoseconds: Counters,
    wake_ups: Counters,
    bytes: Counters,
}

impl<'a> Activity<'a> {
    pub fn begin(lab: &'a Lab) -> Result<Self> {
        let mut activity = Self {
            lab,
            since: Stopwatch::now(),
            cpu_before: cpu(lab)?,
            nanoseconds: Counters::default(),
            wake_ups: Counters::default(),
            bytes: Counters::default(),
        };
        activity.read(true);
        Ok(activity)
    }

    pub fn sample(&mut self) {
        self.read(false);
    }

    fn read(&mut self, is_first: bool) {
        for board in self.lab.boards() {
            for pid in board.processes() {
                let part = match process_name(pid).as_str() {
                    "containerd" => "containerd",
                    "containerd-shim" => "shims",
                    "bramble-names" | "bramble-proxy" | "dockerd" => "daemon",
                    _ if Some(pid) == board.daemon_pid() => "daemon",
                    _ => continue,
                };
                let process = PathBuf::from(format!("/proc/{pid}"));
                self.bytes
                    .note(process.clone(), part, written(pid).ok(), is_first);

                for thread in fs::read_dir(process.join("task")).into_iter().flatten().flatten() {
                    let number_after = |file: &str, label: &str| {
                        let text = fs::read_to_string(thread.path().join(file)).ok()?;
                        text.split_once(label)?.1.split_whitespace().next()?.parse().ok()
                    };
                    let wake_ups = number_after("status", "\nvoluntary_ctxt_switches:");
                    self.wake_ups.note(thread.path(), part, wake_ups, is_first);
                    self.nanoseconds
                        .note(thread.path(), part, number_after("schedstat", ""), is_first);
                }
            }
        }
    }

    /// The cells of a table, with their rows. The boards' whole processor time includes short processes, such as health checks.
    pub fn figures(&self) -> Result<[(&'static str, String); 3]> {
        let seconds = self.since.seconds();
        let whole = (cpu(self.lab)? - self.cpu_before) * 1e3 / seconds;
        let mut milliseconds = self.nanoseconds.by_part(1e6 * seconds);
        milliseconds.insert("others", (whole - milliseconds.values().sum::<f64>()).max(0.0));

        Ok([
            ("CPU-ms a second", cell(&milliseconds)),
            ("wake-ups a second", cell(&self.wake_ups.by_part(seconds))),
            ("kB written", cell(&self.bytes.by_part(1e3))),
        ])
    }
}

fn cell(parts: &BTreeMap<&str, f64>) -> String {
    let each: Vec<String> = parts
        .iter()
        .map(|(part, value)| format!("{part} {value:.1}"))
        .collect();
    format!("{:.1} ({})", parts.values().sum::<f64>(), each.join(", "))
}
