//! The order of faults: a pure function of seed and round.

use std::{fmt, ops::RangeInclusive, str::FromStr};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use crate::verbs::random::draw;

/// A fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    /// The board that runs the program loses power
    Power,
    /// The cable of the board that runs the program is unplugged
    Cut,
    /// The leader's board loses power
    Leader,
    /// The program's board loses power, then the board that took over; the first board returns first
    Both,
    /// The program's board loses power while the other copy is resynchronizing
    Resync,
    /// All boards lose power while the other copy's disk flushes its cache; the board that ran the program is back last
    All,
}

impl Fault {
    /// Its name on the command line.
    pub fn name(self) -> String {
        value_name(self)
    }
}

/// The name of a choice on the command line.
pub fn value_name(choice: impl ValueEnum) -> String {
    let value = choice.to_possible_value();
    value.map_or_else(String::new, |value| value.get_name().to_owned())
}

/// Seeds of orders, one after the other: `7`, or `1-20`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seeds(pub RangeInclusive<u64>);

impl FromStr for Seeds {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let read = |number: &str| {
            let read = number.parse::<u64>();
            read.with_context(|| format!("{text:?} is not like 7 or 1-20"))
        };
        let (first, last) = (read(first)?, read(last)?);
        ensure!(first <= last, "{text:?} ends before it begins");
        Ok(Seeds(first..=last))
    }
}

impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, last) = (self.0.start(), self.0.end());
        match first == last {
            true => write!(f, "{first}"),
            false => write!(f, "{first}-{last}"),
        }
    }
}

/// The order in which a round's faults come.
pub fn order(seed: u64, round: u64, faults: &[Fault]) -> Vec<Fault> {
    let mut order = faults.to_vec();
    order.sort_by_key(|fault| draw(&[seed, round, *fault as u64]));
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_read_as_they_are_written() {
        for text in ["7", "1-20"] {
            assert_eq!(text.parse::<Seeds>().unwrap().to_string(), text);
        }
        assert_eq!("1-20".parse::<Seeds>().unwrap().0.count(), 20);
        for wrong in ["", "a", "1-", "-1", "3-1"] {
            assert!(wrong.parse::<Seeds>().is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_seed_always_gives_the_same_order() {
        let all = Fault::value_variants();
        assert_eq!(order(1, 0, all), order(1, 0, all));
        assert!((1..20).any(|seed| order(seed, 0, all) != order(0, 0, all)));
        assert!((1..20).any(|round| order(1, round, all) != order(1, 0, all)));
    }

    #[test]
    fn every_fault_comes_once_in_a_round_and_any_may_be_the_first() {
        let all = Fault::value_variants();
        for fault in all {
            let rounds = (0..100).map(|round| order(7, round, all));
            assert!(rounds.clone().all(|order| order.contains(fault)), "{fault:?}");
            assert!(rounds.clone().any(|order| order[0] == *fault), "{fault:?}");
        }
        assert_eq!(order(7, 0, all).len(), all.len());
    }
}
