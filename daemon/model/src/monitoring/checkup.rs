//! What a board measures for `bramble doctor`. Boards only report numbers; the command judges them.

use crate::{BoardReport, Timestamp};
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// The reply for the part `hardware`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HardwareCheckup {
    /// The board before the trials.
    pub board: BoardReport,
    /// Absent if the kernel reports no voltage.
    pub power: Option<PowerTrial>,
    /// The trial of the data partition.
    pub card: CardTrial,
    /// The hardware watchdog.
    pub watchdog: WatchdogStatus,
    /// The source and target of each mount that lets a container run the daemon's program as `/bramble`.
    pub program_mounts: Vec<(String, String)>,
    /// The daemon's last log lines.
    pub log: Vec<String>,
}

/// The supply while all cores were busy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PowerTrial {
    /// True if the voltage fell too low.
    pub under_voltage: bool,
    /// True if the firmware slowed the processor down.
    pub throttled: bool,
    /// The temperature at the end.
    pub celsius: Option<f64>,
}

/// Writing to the data partition and reading back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct CardTrial {
    /// Why the trial failed; the numbers are 0 then.
    pub error: Option<String>,
    /// Bytes a second, in synced pieces of 1 MiB.
    pub write_speed: u64,
    /// Bytes a second, without the page cache.
    pub read_speed: u64,
    /// The median time of a synced write of 4 KiB, in microseconds.
    pub usual_sync: u64,
    /// The longest such time.
    pub slowest_sync: u64,
}

/// The daemon's use of the hardware watchdog.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct WatchdogStatus {
    /// True if the settings ask for it.
    pub wanted: bool,
    /// Why the last feeding failed or was withheld.
    pub error: Option<String>,
    /// True if a part of the daemon hangs, so that the watchdog will reset the board.
    pub starving: bool,
    /// The time after the last feeding at which it resets the board, if the hardware says.
    pub timeout_seconds: Option<u64>,
    /// True if the kernel says that it runs.
    pub armed: Option<bool>,
}

/// The reply for the part `clock`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ClockCheckup {
    /// The board's time.
    pub now: Timestamp,
    /// True if a time server has set the clock; absent without systemd-timesyncd.
    pub synchronized: Option<bool>,
}

/// The reply for the part `line`: the home's connection to the internet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct LineCheckup {
    /// The address at which the internet sees the home.
    pub public_address: Option<Ipv4Addr>,
    /// Why that address is unknown.
    pub error: Option<String>,
    /// The router's own outer address: absent unless it answers by UPnP, and `0.0.0.0` if it has none.
    pub router_address: Option<Ipv4Addr>,
    /// The IPv4 addresses of the name that was given.
    pub name_addresses: Vec<Ipv4Addr>,
}

/// The path between a board and one other. The reply for the part `paths` is a list of these.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PathTrial {
    /// The other board's name, or else its address.
    pub other: String,
    /// Why no connection to its cluster port was made.
    pub error: Option<String>,
    /// The time for a TCP handshake, in microseconds.
    pub round_trip: u64,
    /// The percentage of its datagrams that arrived at the overlay's port; absent if it sent none.
    pub arrived_percent: Option<u8>,
    /// True if its datagrams arrived at the port of encrypted networks.
    pub wireguard: bool,
    /// The largest packet that arrived, in bytes; 1500 at most.
    pub mtu: u16,
}
