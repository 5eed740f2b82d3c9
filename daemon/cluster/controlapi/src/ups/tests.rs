use super::Watch;
use model::ups::UpsReading;
use plan::Power::{self, Battery, Low, Mains};
use std::time::Duration;

const SILENT: &str = "";
const MINUTE: u64 = 60;
const HOUR: u64 = 3600;

/// A watch that is polled every second.
#[derive(Default)]
struct Board {
    watch: Watch,
    seconds: u64,
}

impl Board {
    fn stopped(has_booted: bool) -> Self {
        let watch = Watch::of_stopped_board(has_booted);
        Self { watch, seconds: 0 }
    }

    /// Each row is a status, its duration in seconds, and the power at its end.
    #[track_caller]
    fn lives(&mut self, rows: &[(&str, u64, Power)]) -> &mut Self {
        for (row, (status, seconds, power)) in rows.iter().enumerate() {
            let reading = UpsReading {
                status: (*status).to_owned(),
                ..UpsReading::default()
            };
            for _ in 0..*seconds {
                self.seconds += 1;
                let reading = (*status != SILENT).then_some(&reading);
                self.watch.observe(Duration::from_secs(self.seconds), reading);
            }
            assert_eq!(self.watch.power(), *power, "row {row}: {status}");
            assert_eq!(Power::of(self.watch.condition().as_slice()), *power);
        }
        self
    }

    fn resume(&mut self) -> &mut Self {
        self.watch.resume();
        self
    }
}

#[test]
fn silence_never_stops_a_board_that_was_on_mains() {
    Board::default().lives(&[
        (SILENT, 5 * HOUR, Mains),
        ("OL", 1, Mains),
        (SILENT, 5 * HOUR, Mains),
    ]);
    Board::default().lives(&[
        ("OB", 5, Battery),
        ("OL", 1, Battery),
        (SILENT, 31, Mains),
        (SILENT, HOUR, Mains),
    ]);
}

#[test]
fn statuses_without_an_outage_stop_nothing() {
    for status in ["OL LB", "OL RB", "OB LB CAL", "WAIT", "OFF", "LB", "BOB"] {
        Board::default().lives(&[(status, HOUR, Mains)]);
    }
}

#[test]
fn low_battery_stops_the_apps_until_mains_power_is_steady() {
    Board::default().lives(&[
        ("OB DISCHRG", HOUR, Battery),
        ("OB LB", 1, Low),
        // The battery recovers without its load.
        ("OB", 5 * HOUR, Low),
        ("OL CHRG", 20, Low),
        ("OB", 1, Low),
        ("OL CHRG", 20, Low),
        ("OL CHRG", 15, Mains),
    ]);
}

#[test]
fn flapping_power_is_one_outage() {
    let mut board = Board::default();
    for _ in 0..10 {
        board.lives(&[("OB", 2, Battery), ("OL", 20, Battery)]);
    }
    board.lives(&[("OL", 15, Mains)]);
}

#[test]
fn server_that_falls_silent_on_battery_counts_as_a_low_battery() {
    Board::default().lives(&[
        ("OB", MINUTE, Battery),
        (SILENT, 20, Battery),
        (SILENT, 15, Low),
        (SILENT, HOUR, Low),
        (SILENT, HOUR, Mains),
        (SILENT, HOUR, Mains),
    ]);
}

#[test]
fn forced_shutdown_stops_the_apps_but_not_for_ever() {
    Board::default().lives(&[("FSD OB", 1, Low)]);
    Board::default().lives(&[
        ("FSD OL", 1, Low),
        ("FSD OL", 14 * MINUTE, Low),
        ("FSD OL", 2 * MINUTE, Mains),
        ("FSD OL", HOUR, Mains),
        ("OL", 1, Mains),
        ("FSD OL", 1, Low),
    ]);
}

#[test]
fn board_that_boots_on_a_low_battery_waits_for_the_charge() {
    Board::stopped(true).lives(&[("OB LB", HOUR, Low), ("OL LB", 5 * MINUTE, Low), ("OL", 1, Mains)]);
    Board::stopped(true).lives(&[("OL LB", 14 * MINUTE, Low), ("OL LB", 2 * MINUTE, Mains)]);
}

#[test]
fn only_a_boot_shortens_the_wait_for_a_silent_server() {
    Board::stopped(true).lives(&[(SILENT, 2 * MINUTE, Low), (SILENT, 2 * MINUTE, Mains)]);
    Board::stopped(true).lives(&[("OB", 1, Low), (SILENT, HOUR, Low)]);
    Board::stopped(false).lives(&[(SILENT, HOUR, Low)]);
}

#[test]
fn owner_ends_every_wait_but_that_on_a_low_battery() {
    for (status, power) in [
        (SILENT, Mains),
        ("OL LB", Mains),
        ("FSD OL", Mains),
        ("OB LB", Low),
    ] {
        Board::default()
            .lives(&[("OB LB", 1, Low), (status, MINUTE, Low)])
            .resume()
            .lives(&[(status, MINUTE, power)]);
    }
}
