//! Metrics of the board itself.

use self::Reading::{Count, Counter, Flag, Number, Percent};
use super::flag;
use appliance::board::Readings;
use appliance::sensors::Hardware;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;

/// A reading, by the way in which it becomes a metric. Bytes and counts are exact up to 2^53, which is more than any disk has.
enum Reading {
    /// A monotonic counter.
    Counter(fn(&Readings) -> Option<u64>),
    /// 1 or 0.
    Flag(fn(&Readings) -> Option<bool>),
    /// Shown as a ratio.
    Percent(fn(&Readings) -> Option<f64>),
    Count(fn(&Readings) -> Option<u64>),
    Number(fn(&Readings) -> Option<f64>),
}

/// The name of each metric, its help, and its reading.
const METRICS: &[(&str, &str, Reading)] = &[
    (
        "disk_read_bytes",
        "Bytes read from the data partition's disk since boot",
        Counter(|of| of.disk_read_bytes),
    ),
    (
        "disk_written_bytes",
        "Bytes written to the data partition's disk since boot",
        Counter(|of| of.disk_written_bytes),
    ),
    (
        "data_lifetime_written_bytes",
        "Bytes written to the data partition over its lifetime",
        Counter(|of| of.data_lifetime_written_bytes),
    ),
    (
        "card_errors",
        "Failed commands and corrupt transfers of the card since boot",
        Counter(|of| of.card_errors),
    ),
    (
        "temperature_celsius",
        "CPU temperature",
        Number(|of| of.temperature_celsius),
    ),
    (
        "hot_from_celsius",
        "Temperature at or above which the board gets no new tasks",
        Number(|of| of.hot_from_celsius),
    ),
    (
        "under_voltage",
        "Whether the supply voltage is too low",
        Flag(|of| of.under_voltage),
    ),
    (
        "under_voltage_since_boot",
        "Whether the supply voltage has been too low since boot",
        Flag(|of| of.under_voltage_since_boot),
    ),
    (
        "frequency_capped",
        "Whether the firmware is capping the CPU frequency",
        Flag(|of| of.frequency_capped),
    ),
    (
        "throttled",
        "Whether the firmware is throttling the CPU",
        Flag(|of| of.throttled),
    ),
    (
        "throttled_since_boot",
        "Whether the firmware has capped or throttled the CPU since boot",
        Flag(|of| of.throttled_since_boot),
    ),
    (
        "soft_temperature_limit",
        "Whether the firmware's soft temperature limit is reached",
        Flag(|of| of.soft_temperature_limit),
    ),
    (
        "supply_amperes",
        "Maximum current advertised by the power supply",
        Number(|of| of.supply_milliamperes.map(|of| f64::from(of) / 1e3)),
    ),
    (
        "fan_rpm",
        "Fan speed in revolutions per minute",
        Number(|of| of.fan_rpm.map(f64::from)),
    ),
    (
        "clock_hertz",
        "CPU clock frequency",
        Number(|of| of.clock_megahertz.map(|of| f64::from(of) * 1e6)),
    ),
    ("load1", "One-minute load average", Number(|of| of.load1)),
    (
        "cpu_pressure_ratio",
        "Fraction of the last ten seconds in which a process stalled on CPU",
        Percent(|of| of.cpu_pressure_percent),
    ),
    (
        "memory_pressure_ratio",
        "Fraction of the last ten seconds in which a process stalled on memory",
        Percent(|of| of.memory_pressure_percent),
    ),
    (
        "io_pressure_ratio",
        "Fraction of the last ten seconds in which a process stalled on I/O",
        Percent(|of| of.io_pressure_percent),
    ),
    ("memory_bytes", "Total memory", Count(|of| of.memory_total_bytes)),
    (
        "memory_available_bytes",
        "Memory available without swapping",
        Count(|of| of.memory_available_bytes),
    ),
    (
        "uptime_seconds",
        "Time since boot",
        Number(|of| of.uptime_seconds),
    ),
    (
        "data_read_only",
        "Whether the data partition is read-only",
        Flag(|of| of.data_read_only),
    ),
    (
        "data_bytes",
        "Size of the data partition",
        Count(|of| of.data_total_bytes),
    ),
    (
        "data_free_bytes",
        "Free space on the data partition",
        Count(|of| of.data_free_bytes),
    ),
    (
        "data_file_system_errors",
        "Errors detected by the data partition's file system",
        Count(|of| of.data_errors),
    ),
    (
        "card_life_used_ratio",
        "Fraction of the card's lifetime used",
        Percent(|of| of.card_life_used_percent.map(|of| of as f64)),
    ),
    (
        "card_spare_level",
        "Spare blocks of the card: 1 enough, 2 80% used, 3 nearly exhausted",
        Count(|of| of.card_spare_level),
    ),
];

/// Adds what the board's sensors and counters say.
pub(super) fn add(all: &mut Registry, hardware: &Hardware, unfit: bool) {
    let all = all.sub_registry_with_prefix("bramble_board");
    if let Some(model) = hardware.facts.model.clone() {
        all.register("model", "The board", Info::new([("model", model)]));
    }
    let readings = &hardware.readings;
    for (name, help, reading) in METRICS {
        let value = match reading {
            Counter(read) => {
                if let Some(value) = read(readings) {
                    all.register(*name, *help, ConstCounter::new(value));
                }
                continue;
            }
            Flag(read) => read(readings).map(|is| f64::from(u8::from(is))),
            Percent(read) => read(readings).map(|percent| percent / 100.0),
            Count(read) => read(readings).map(|count| count as f64),
            Number(read) => read(readings),
        };
        if let Some(value) = value {
            all.register(*name, *help, ConstGauge::new(value));
        }
    }
    flag(
        all,
        "unfit",
        "Whether the board gets no new tasks because it is unhealthy",
        unfit,
    );
}

#[cfg(test)]
mod tests {
    use super::super::tests::text;
    use super::*;

    #[test]
    fn unknown_readings_have_no_metric() {
        let mut hardware = Hardware::default();
        hardware.readings.temperature_celsius = Some(44.65);
        hardware.readings.under_voltage = Some(false);
        hardware.readings.disk_written_bytes = Some(4096);
        let mut all = Registry::default();
        add(&mut all, &hardware, false);
        let text = text(&all);
        for line in [
            "bramble_board_temperature_celsius 44.65",
            "bramble_board_under_voltage 0",
            "bramble_board_disk_written_bytes_total 4096",
            "bramble_board_unfit 0",
            "# TYPE bramble_board_temperature_celsius gauge",
        ] {
            assert!(text.contains(line), "{line} in {text}");
        }
        assert!(!text.contains("throttled"), "{text}");
        assert!(text.ends_with("# EOF\n"));
    }
}
