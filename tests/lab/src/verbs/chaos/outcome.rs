//! The outcome of the faults, and the table that shows it.

use std::{collections::BTreeMap, fmt::Write, time::Duration};

use clap::ValueEnum;

use super::{
    kinds::Kind,
    memory::Memory,
    watch::{SERVICES, Seen},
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
        let mut text = format!("\n{:<14} {:>5}\n", "fault", "times");
        // Writing to a string cannot fail.
        for (kind, times) in &self.faults {
            if let Some(kind) = kind.to_possible_value() {
                let help = kind.get_help().map(ToString::to_string).unwrap_or_default();
                let _ = writeln!(text, "{:<14} {times:>5}  {help}", kind.get_name());
            }
        }
        let failed = SERVICES.map(|(service, ..)| format!("failed at {service}"));
        let _ = writeln!(
            text,
            "\n{:<10} {:>20} {:>20} {:>12} {:>12}",
            "board", failed[0], failed[1], "memory", "in the end"
        );
        for (number, seen) in (1..).zip(boards) {
            let share = |service: usize| format!("{} of {}", seen.failed[service], seen.asked[service]);
            let _ = writeln!(
                text,
                "{:<10} {:>20} {:>20} {:>9} MB {:>9} MB",
                format!("board-{number}"),
                share(0),
                share(1),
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
        let seen = Seen {
            asked: [900, 899],
            failed: [2, 0],
            most: 71_400,
            last: 60_000,
            ..Seen::default()
        };
        let expected = "
fault          times
kill               3  A daemon is killed
cut               12  A cable is pulled

board             failed at web     failed at spread       memory   in the end
board-1                2 of 900             0 of 899        71 MB        60 MB

whole at most 7.3 s after a round of faults
";
        assert_eq!(outcome.table(&[seen]), expected);
    }
}
