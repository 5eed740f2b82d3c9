//! The plan of faults (kind, time, board and duration): a pure function of seed and step.

use std::time::Duration;

use super::kinds::{Event, Kind};
use crate::verbs::random::{below, draw};

/// The fault of a step.
pub fn event(seed: u64, step: u64, kinds: &[Kind], boards: usize) -> Event {
    let draw = |what| draw(&[seed, step, what]);
    let kind = kinds[below(draw(0), kinds.len())];
    let longer = if kind == Kind::Hiccup { 4000 } else { 14_000 };
    Event {
        kind,
        board: below(draw(1), boards) + 1,
        lasts: Duration::from_millis(1000 + draw(2) % longer),
        next: Duration::from_millis(3000 + draw(3) % 12_000),
        random: draw(4),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum as _;

    fn events(seed: u64, kinds: &[Kind]) -> Vec<Event> {
        (0..200).map(|step| event(seed, step, kinds, 3)).collect()
    }

    #[test]
    fn a_seed_always_decides_the_same_and_another_one_otherwise() {
        let all = Kind::value_variants();
        assert_eq!(events(1, all), events(1, all));
        assert_ne!(events(1, all), events(2, all));
    }

    #[test]
    fn every_fault_comes_to_every_board() {
        let all = Kind::value_variants();
        let come = events(7, all);
        for kind in all {
            assert!(come.iter().any(|event| event.kind == *kind), "{kind:?}");
        }
        for board in 1..=3 {
            assert!(come.iter().any(|event| event.board == board), "{board}");
        }
        assert!(come.iter().all(|event| (1..=3).contains(&event.board)));
    }
}
