//! Readings that change while a board runs.

use crate::board::Space;
use crate::board::disk::Disk;
use crate::board::facts::memory;
use crate::board::files::Files;
use crate::board::power::{self, either};
use crate::board::thermal;
use serde::Serialize;
use serde_with::skip_serializing_none;
use std::path::Path;

/// The file in which the image's initramfs counts the forced repairs of the data partition.
pub(super) const FORCED_REPAIRS: &str = "data/forced-repairs";

/// Values of a board's sensors and counters; absent: not known here. Names say the unit.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Readings {
    /// Of the processor.
    pub temperature_celsius: Option<f64>,
    /// From where on this board is hot.
    pub hot_from_celsius: Option<f64>,
    /// True if the supply gives too little now.
    pub under_voltage: Option<bool>,
    /// True if it did since the start, as far as readings were taken ([`Readings::after`]).
    pub under_voltage_since_boot: Option<bool>,
    /// True if the firmware limits the clock now.
    pub frequency_capped: Option<bool>,
    /// True if the firmware slows the processor down now.
    pub throttled: Option<bool>,
    /// True if one of the two, or the soft limit, was so since the start, as far as readings were taken.
    pub throttled_since_boot: Option<bool>,
    /// True if the firmware's soft limit of temperature is reached.
    pub soft_temperature_limit: Option<bool>,
    /// The current that the supply says it can give (Pi 5).
    pub supply_milliamperes: Option<u32>,
    /// The fan's turns a minute.
    pub fan_rpm: Option<u32>,
    /// The processor's clock.
    pub clock_megahertz: Option<u32>,
    /// Its highest.
    pub clock_maximum_megahertz: Option<u32>,
    /// Processes that run or wait for the disk, over one minute.
    pub load1: Option<f64>,
    /// Over five.
    pub load5: Option<f64>,
    /// Over fifteen.
    pub load15: Option<f64>,
    /// The part of the last ten seconds in which some process waited for a processor.
    pub cpu_pressure_percent: Option<f64>,
    /// For memory.
    pub memory_pressure_percent: Option<f64>,
    /// For a disk.
    pub io_pressure_percent: Option<f64>,
    /// All memory.
    pub memory_total_bytes: Option<u64>,
    /// The part of it that can be had without swapping.
    pub memory_available_bytes: Option<u64>,
    /// Since the board's start.
    pub uptime_seconds: Option<f64>,
    /// The partition that the data is on.
    pub data_device: Option<String>,
    /// True if nothing can be written to it.
    pub data_read_only: Option<bool>,
    /// Its size.
    pub data_total_bytes: Option<u64>,
    /// The part of it that is free.
    pub data_free_bytes: Option<u64>,
    /// Faults that its file system found.
    pub data_errors: Option<u64>,
    /// The boots that had to repair it by force, which may take files away and resets that count.
    pub data_repairs: Option<u64>,
    /// Written to it in its life.
    pub data_lifetime_written_bytes: Option<u64>,
    /// Read from its disk since the start.
    pub disk_read_bytes: Option<u64>,
    /// Written to its disk since the start.
    pub disk_written_bytes: Option<u64>,
    /// Failed commands and damaged transfers of its card since the start.
    pub card_errors: Option<u64>,
    /// The part of the card's life that is used, rounded up to tens; over 100: more than it was made for.
    pub card_life_used_percent: Option<u64>,
    /// The card's spare blocks: 1 enough, 2 four fifths used, 3 all but used.
    pub card_spare_level: Option<u64>,
}

impl Readings {
    /// Reads them. `data`: where the board keeps its data; `space`: what that file system has ([`Space::of`]).
    pub fn read(files: &Files, data: &Path, space: Option<Space>) -> Self {
        let load = files.text("proc/loadavg").unwrap_or_default();
        let load: Vec<Option<f64>> = load
            .split_whitespace()
            .map(|word| word.parse().ok())
            .take(3)
            .collect();
        let load = |at: usize| load.get(at).copied().flatten();
        let clock = |name: &str| {
            let kilohertz: u32 = files.number(&format!("sys/devices/system/cpu/cpufreq/policy0/{name}"))?;
            Some(kilohertz / 1000)
        };
        let uptime = files.text("proc/uptime").unwrap_or_default();
        let mut readings = Self {
            temperature_celsius: thermal::celsius(files),
            hot_from_celsius: thermal::hot_from(files),
            fan_rpm: thermal::fan(files),
            clock_megahertz: clock("scaling_cur_freq"),
            clock_maximum_megahertz: clock("cpuinfo_max_freq"),
            load1: load(0),
            load5: load(1),
            load15: load(2),
            cpu_pressure_percent: pressure(files, "cpu"),
            memory_pressure_percent: pressure(files, "memory"),
            io_pressure_percent: pressure(files, "io"),
            memory_total_bytes: memory(files, "MemTotal"),
            memory_available_bytes: memory(files, "MemAvailable"),
            uptime_seconds: uptime
                .split_whitespace()
                .next()
                .and_then(|word| word.parse().ok()),
            data_total_bytes: space.map(|space| space.total),
            data_free_bytes: space.map(|space| space.free),
            ..Self::default()
        };
        readings.data_repairs = files.number(FORCED_REPAIRS);
        power::read(files, &mut readings);
        if let Some(disk) = Disk::of(files, data) {
            disk.read(files, &mut readings);
        }
        readings
    }

    /// Takes from earlier readings what holds for the whole time since the start.
    #[must_use]
    pub fn after(self, before: &Self) -> Self {
        Self {
            under_voltage_since_boot: either(self.under_voltage_since_boot, before.under_voltage_since_boot),
            throttled_since_boot: either(self.throttled_since_boot, before.throttled_since_boot),
            ..self
        }
    }
}

/// `some avg10=0.12 …` of `/proc/pressure`.
fn pressure(files: &Files, of: &str) -> Option<f64> {
    let text = files.text(&format!("proc/pressure/{of}"))?;
    let some = text.lines().find_map(|line| line.strip_prefix("some "))?;
    some.split(' ')
        .find_map(|word| word.strip_prefix("avg10=")?.parse().ok())
}
