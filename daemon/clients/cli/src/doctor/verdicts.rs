//! Judges the boards' measurements. Pure.

use super::findings::{Finding, Level};
use crate::terminal::size;
use model::{ClockCheckup, Condition, HardwareCheckup, PathTrial, Timestamp};
use std::time::Duration;

/// Half of what a card of class A1 promises, in bytes a second.
const SLOW_WRITES: u64 = 5_000_000;
/// Synced writes that are slow as a rule, and one that stalls, in microseconds. Every change to the cluster waits for one.
const SLOW_SYNC: u64 = 50_000;
const STALLED_SYNC: u64 = 1_000_000;
/// The largest harmless difference between clocks.
const MAX_SKEW: Duration = Duration::from_secs(5);
/// A path with a smaller percentage of probes is lossy.
const MIN_ARRIVED: u8 = 90;
/// A slow round trip, in microseconds.
const SLOW_ROUND_TRIP: u64 = 100_000;
const ETHERNET_MTU: u16 = 1500;

fn millis(micros: u64) -> String {
    format!("{}.{} ms", micros / 1000, micros % 1000 / 100)
}

pub fn power(board: &str, hardware: &HardwareCheckup) -> Finding {
    let Some(trial) = hardware.power else {
        return Finding::note(
            "power",
            format!("{board} was not tried: its kernel reports no voltage"),
        );
    };
    let heat = trial
        .celsius
        .map(|celsius| format!(", at {celsius:.0} °C"))
        .unwrap_or_default();
    let supply = "use a power supply made for the model, with a short cable; a Pi 5 needs 5 A";
    if trial.under_voltage {
        let text = format!("{board} has had under-voltage, with all cores busy or since its boot");
        return Finding::problem("power", text).advise(supply);
    }
    if trial.throttled {
        let text = format!("{board} has been slowed down by its firmware{heat}");
        return Finding::warning("power", text).advise("give it more air, or a fan");
    }
    Finding::ok("power", format!("{board} is stable with all cores busy{heat}"))
}

pub fn card(board: &str, hardware: &HardwareCheckup) -> Finding {
    let trial = &hardware.card;
    if let Some(error) = &trial.error {
        let failed = Finding::problem(
            "card",
            format!("{board} failed to write and read a file: {error}"),
        );
        return failed.advise("if the card is full, run docker system prune; otherwise replace it");
    }
    let text = format!(
        "{board} writes {}/s and reads {}/s; a sync takes {}, at most {}",
        size(trial.write_speed),
        size(trial.read_speed),
        millis(trial.usual_sync),
        millis(trial.slowest_sync)
    );
    match trial.write_speed < SLOW_WRITES || trial.usual_sync > SLOW_SYNC || trial.slowest_sync > STALLED_SYNC
    {
        true => Finding::warning("card", text).advise(
            "that is slow: unless the board was busy, use an A1 or A2 card of a known brand, or an SSD",
        ),
        false => Finding::ok("card", text),
    }
}

pub fn watchdog(board: &str, hardware: &HardwareCheckup) -> Finding {
    let status = &hardware.watchdog;
    let broken = |why: &str| Finding::problem("watchdog", format!("{board} has no working watchdog: {why}"));
    let advice =
        "load the driver for /dev/watchdog0, stop other programs that use it, or set watchdog = false";
    match (&status.error, status.timeout_seconds) {
        _ if !status.wanted => Finding::note(
            "watchdog",
            format!("{board} has it switched off, and won't reboot if it hangs"),
        )
        .advise("set watchdog = true in bramble.toml"),
        (Some(error), _) if status.starving => {
            Finding::problem("watchdog", format!("{board} is about to be reset: {error}"))
                .advise("report a bug")
        }
        (Some(error), _) => broken(error).advise(advice),
        _ if status.armed == Some(false) => broken("the kernel says that it does not run").advise(advice),
        (None, Some(seconds)) => Finding::ok(
            "watchdog",
            format!("{board} feeds it, and is reset {seconds} s after it stops"),
        ),
        (None, None) => Finding::ok("watchdog", format!("{board} feeds it")),
    }
}

/// Compares clocks that were read within `spread` with the median of them and `now`.
pub fn clocks(clocks: &[(&str, ClockCheckup)], now: Timestamp, spread: Duration) -> Vec<Finding> {
    let mut times: Vec<i64> = clocks.iter().map(|(_, clock)| clock.now.as_second()).collect();
    times.push(now.as_second());
    times.sort_unstable();
    let median = times[times.len() / 2];
    let mut found = Vec::new();
    for (board, clock) in clocks {
        let skew = clock.now.as_second().abs_diff(median);
        let text = match clock.synchronized {
            _ if skew > (MAX_SKEW + spread).as_secs() => {
                format!("{board} differs from the others by {skew} s")
            }
            Some(false) => format!("{board} has not reached a time server since its boot"),
            _ => continue,
        };
        found.push(
            Finding::warning("clock", text).advise("let the board reach a time server, at port 123/udp"),
        );
    }
    if found.is_empty() && !clocks.is_empty() {
        found.push(Finding::ok("clock", "the boards' clocks agree".to_owned()));
    }
    found
}

/// A finding for each of a board's paths that has a fault, and one for all others.
pub fn paths(board: &str, trials: &[PathTrial]) -> Vec<Finding> {
    let (mut found, mut good, mut slowest) = (Vec::new(), Vec::new(), 0);
    for trial in trials {
        match path_fault(board, trial) {
            Some(fault) => found.push(fault),
            None => {
                good.push(trial.other.clone());
                slowest = slowest.max(trial.round_trip);
            }
        }
    }
    if !good.is_empty() {
        good.sort();
        let text = format!(
            "{board} reaches {} within {}",
            model::first_names(&good),
            millis(slowest)
        );
        found.insert(0, Finding::ok("path", text));
    }
    found
}

fn path_fault(board: &str, trial: &PathTrial) -> Option<Finding> {
    let other = &trial.other;
    let cable = "check cables and the switch, and prefer a cable to Wi-Fi";
    let (level, text, advice) = match (&trial.error, trial.arrived_percent) {
        (Some(error), _) => (
            Level::Problem,
            format!("{board} can't connect to {other}: {error}"),
            "check cables and the switch, and open 2377/tcp in firewalls between the boards",
        ),
        (None, None) => (
            Level::Warning,
            format!("datagrams from {other} to {board} could not be measured"),
            "run the doctor again; if a board has an older release, update it",
        ),
        (None, Some(0)) => (
            Level::Problem,
            format!(
                "nothing from {other} arrives at port 4789/udp of {board}, so their containers can't talk"
            ),
            "open 4789/udp in firewalls between the boards",
        ),
        (None, Some(arrived)) if arrived < MIN_ARRIVED => (
            Level::Warning,
            format!(
                "{} % of the datagrams from {other} to {board} were lost",
                100 - arrived
            ),
            cable,
        ),
        _ if !trial.wireguard => (
            Level::Warning,
            format!(
                "nothing from {other} arrives at port 4790/udp of {board}, which encrypted networks need"
            ),
            "open 4790/udp in firewalls between the boards",
        ),
        _ if trial.round_trip > SLOW_ROUND_TRIP => (
            Level::Warning,
            format!(
                "a round trip from {board} to {other} takes {}",
                millis(trial.round_trip)
            ),
            cable,
        ),
        _ if trial.mtu < ETHERNET_MTU => (
            Level::Note,
            format!(
                "the largest packet from {other} that reached {board} had {} bytes",
                trial.mtu
            ),
            "nothing across routers; on one LAN, give all boards the same MTU",
        ),
        _ => return None,
    };
    Some(Finding::new(level, "path", text).advise(advice))
}

pub fn registry(board: &str, image: &str, error: Option<anyhow::Error>) -> Finding {
    let Some(error) = error else {
        return Finding::ok("registry", format!("{board} finds {image}"));
    };
    let advice = match client::status(&error) {
        Some(400..500) => {
            "name an image that needs no login with --image; a private certificate goes into registries.pem"
        }
        _ => "check the board's gateway, name server, clock and proxy; without internet, pass --offline",
    };
    Finding::problem("registry", format!("{board} can't look up {image}: {error:#}")).advise(advice)
}

pub fn conditions(conditions: &[Condition]) -> Vec<Finding> {
    let finding = |condition: &Condition| {
        let level = if condition.is_warning() {
            Level::Problem
        } else {
            Level::Note
        };
        let text = format!("{}: {}", condition.subject, condition.message);
        Finding::new(level, "condition", text).advise(&condition.advice)
    };
    match conditions.is_empty() {
        true => vec![Finding::ok("condition", "the cluster reports none".to_owned())],
        false => conditions.iter().map(finding).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{CardTrial, PowerTrial, WatchdogStatus};

    #[test]
    fn each_fault_of_the_hardware_changes_its_own_verdict() {
        let levels = |change: fn(&mut HardwareCheckup)| {
            let mut hardware = HardwareCheckup {
                power: Some(PowerTrial::default()),
                card: CardTrial {
                    write_speed: 20_000_000,
                    ..CardTrial::default()
                },
                watchdog: WatchdogStatus {
                    wanted: true,
                    ..WatchdogStatus::default()
                },
                ..HardwareCheckup::default()
            };
            change(&mut hardware);
            [power, card, watchdog].map(|verdict| verdict("pi", &hardware).level)
        };
        use Level::{Note, Ok, Problem, Warning};
        assert_eq!(levels(|_| {}), [Ok, Ok, Ok]);
        assert_eq!(levels(|one| one.power = None), [Note, Ok, Ok]);
        assert_eq!(
            levels(|one| one.power.as_mut().unwrap().under_voltage = true),
            [Problem, Ok, Ok]
        );
        assert_eq!(levels(|one| one.card.usual_sync = 80_000), [Ok, Warning, Ok]);
        assert_eq!(
            levels(|one| one.card.error = Some("EIO".into())),
            [Ok, Problem, Ok]
        );
        assert_eq!(levels(|one| one.watchdog.wanted = false), [Ok, Ok, Note]);
        assert_eq!(levels(|one| one.watchdog.armed = Some(false)), [Ok, Ok, Problem]);
    }

    #[test]
    fn only_the_odd_clock_is_blamed() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let clock = |second| ClockCheckup {
            now: at(second),
            synchronized: None,
        };
        let read = [("a", clock(900)), ("b", clock(1000)), ("c", clock(1001))];
        let found = clocks(&read, at(1001), Duration::ZERO);
        assert!(
            matches!(&found[..], [one] if one.to_string().contains("a differs from the others by 101 s"))
        );
        assert_eq!(
            clocks(&read, at(1001), Duration::from_secs(100))[0].level,
            Level::Ok
        );
    }

    #[test]
    fn a_path_is_judged_by_its_worst_fault() {
        let level = |arrived_percent, wireguard, mtu| {
            let trial = PathTrial {
                arrived_percent,
                wireguard,
                mtu,
                ..PathTrial::default()
            };
            paths("pi", &[trial])[0].level
        };
        assert_eq!(level(Some(100), true, 1500), Level::Ok);
        assert_eq!(level(Some(100), true, 1400), Level::Note);
        assert_eq!(level(Some(100), false, 1400), Level::Warning);
        assert_eq!(level(Some(50), true, 1500), Level::Warning);
        assert_eq!(level(Some(0), false, 0), Level::Problem);
    }
}
