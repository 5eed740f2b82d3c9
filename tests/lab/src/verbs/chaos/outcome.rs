//! The outcome of the faults, and the table that shows it.

use std::{collections::BTreeMap, fmt::Write, time::Duration};

use clap::ValueEnum;

use super::{
    kinds::Kind,
    memory::Memory,
    watch::{Requests, SERVICES, Seen},
};

/// The outcome of all faults.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The number of faults of each kind.
    pub faults: BTreeMap<Kind, usize>,
    /// The time that the cluster took at most to be whole after a round of them.
    pub slowest: Duration,
    /// Memory of its daemons after each round.
    pub memory: Memory,
}

impl Outcome {
    /// The table: all faults, and what each board showed, in their order.
    pub fn table(&self, boards: &[Seen]) -> String {
        let mut text = format!("\n{:<14} {:>5} {:>20}\n", "fault", "times", "failed elsewhere");
        let requests = |kind: Option<Kind>| {
            let mut sum = Requests::default();
            for requests in boards.iter().filter_map(|seen| seen.by_fault.get(&kind)) {
                sum += *requests;
            }
            sum
        };
        // Writing to a string cannot fail.
        for (kind, times) in &self.faults {
            if let Some(value) = kind.to_possible_value() {
                let help = value.get_help().map(ToString::to_string).unwrap_or_default();
                let (name, requests) = (value.get_name(), requests(Some(*kind)));
                let _ = writeln!(text, "{name:<14} {times:>5} {requests:>20}  {help}");
            }
        }
        let _ = writeln!(text, "{:<20} {:>20}", "none", requests(None));
        let failed = SERVICES.map(|(service, ..)| format!("failed at {service}"));
        let _ = writeln!(
            text,
            "\n{:<10} {:>20} {:>20} {:>12} {:>12}",
            "board", failed[0], failed[1], "memory", "in the end"
        );
        for (number, seen) in (1..).zip(boards) {
            let _ = writeln!(
                text,
                "{:<10} {:>20} {:>20} {:>9} MB {:>9} MB",
                format!("board-{number}"),
                seen.by_service[0],
                seen.by_service[1],
                seen.most / 1000,
                seen.last / 1000
            );
        }
        let _ = writeln!(
            text,
            "\nwhole at most {:.1} s after a round of faults",
            self.slowest.as_secs_f64()
        );
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_each_kind_and_each_board() {
        let outcome = Outcome {
            faults: BTreeMap::from([(Kind::Kill, 3), (Kind::Cut, 12)]),
            slowest: Duration::from_millis(7300),
            ..Outcome::default()
        };
        let requests = |failed, sent| Requests { sent, failed };
        let seen = Seen {
            by_service: [requests(2, 900), requests(0, 899)],
            by_fault: [(Some(Kind::Cut), requests(2, 799)), (None, requests(0, 1000))].into(),
            most: 71_400,
            last: 60_000,
            ..Seen::default()
        };
        let expected = "
fault          times     failed elsewhere
kill               3               0 of 0  A daemon is killed
cut               12             2 of 799  A cable is pulled
none                            0 of 1000

board             failed at web     failed at spread       memory   in the end
board-1                2 of 900             0 of 899        71 MB        60 MB

whole at most 7.3 s after a round of faults
";
        assert_eq!(outcome.table(&[seen]), expected);
    }
}
