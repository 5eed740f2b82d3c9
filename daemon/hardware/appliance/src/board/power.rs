//! Under-voltage and throttling: by the driver `raspberrypi-hwmon`, and by the firmware's word for all of it, which is a file.
//! Raspberry Pi's own kernel has both. Debian's has neither, and there is no other way to ask: nothing is known there.
//!
//! The word has flags for "since the start" too, but that driver clears them every two seconds: they tell of the last two seconds,
//! and the daemon must remember them ([`Readings::after`]).

use crate::board::Readings;
use crate::board::files::Files;

/// The firmware's word (the Pi's documentation, `vcgencmd get_throttled`).
const UNDER_VOLTAGE: u64 = 1;
const FREQUENCY_CAPPED: u64 = 1 << 1;
const THROTTLED: u64 = 1 << 2;
const SOFT_LIMIT: u64 = 1 << 3;
/// A flag for now is so many bits below the same flag for the time since the flags were cleared.
const LATELY: u32 = 16;

/// The file in which Raspberry Pi's own kernel shows the firmware's word.
const WORDS: [&str; 2] = [
    "sys/devices/platform/soc/soc:firmware/get_throttled",
    "sys/devices/platform/soc@107c000000/soc@107c000000:firmware/get_throttled",
];

/// Adds the state of the power supply.
pub(crate) fn read(files: &Files, readings: &mut Readings) {
    let word = WORDS.iter().find_map(|path| files.hex(path));
    let bit = |bit: u64| word.map(|word| word & bit != 0);
    let lately = |bits: u64| word.map(|word| word & (bits | (bits << LATELY)) != 0);
    let alarm = alarm(files);
    readings.under_voltage = either(alarm, bit(UNDER_VOLTAGE));
    readings.under_voltage_since_boot = either(alarm, lately(UNDER_VOLTAGE));
    readings.frequency_capped = bit(FREQUENCY_CAPPED);
    readings.throttled = bit(THROTTLED);
    readings.throttled_since_boot = lately(FREQUENCY_CAPPED | THROTTLED | SOFT_LIMIT);
    readings.soft_temperature_limit = bit(SOFT_LIMIT);
    readings.supply_milliamperes = supply(files);
}

/// True if one of them is; none if neither is known.
pub(crate) fn either(one: Option<bool>, other: Option<bool>) -> Option<bool> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one || other),
        (known, None) | (None, known) => known,
    }
}

/// The driver's alarm: under-voltage now, or within its last two seconds.
fn alarm(files: &Files) -> Option<bool> {
    let chip = crate::board::thermal::chip(files, &["rpi_volt"])?;
    Some(files.number::<u8>(&format!("{chip}/in0_lcrit_alarm"))? != 0)
}

/// A big-endian number that the Pi 5's firmware leaves in the device tree.
fn supply(files: &Files) -> Option<u32> {
    let bytes = files.bytes("proc/device-tree/chosen/power/max_current")?;
    Some(u32::from_be_bytes(bytes.try_into().ok()?)).filter(|milliamperes| *milliamperes > 0)
}
