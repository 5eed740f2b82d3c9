//! The code of a board that asks to be adopted, as flashes that a person can count. Pure.

use crate::board::LedState;
use std::time::Duration;
use tokio::time::Instant;

/// The time for which the code is repeated.
const SHOWN_FOR: Duration = Duration::from_secs(180);

/// The steady light before the first digit.
const START: Duration = Duration::from_secs(4);

/// The darkness around each digit.
const PAUSE: Duration = Duration::from_millis(1800);

/// A flash, and the darkness after it.
const FLASH: Duration = Duration::from_millis(300);

/// A code that the LED shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlinkedCode {
    /// Digits from 1 on.
    pub digits: String,
    /// The start of the first round.
    pub since: Instant,
}

impl BlinkedCode {
    /// What the LED shows, and for how much longer; none once the code has been shown for long enough.
    pub fn at(&self, now: Instant) -> Option<(LedState, Duration)> {
        let mut elapsed = now.saturating_duration_since(self.since);
        if elapsed >= SHOWN_FOR {
            return None;
        }

        let mut round = vec![(LedState::Manager, START), (LedState::Dark, PAUSE)];
        for digit in self.digits.chars().filter_map(|digit| digit.to_digit(10)) {
            for _ in 0..digit {
                round.extend([(LedState::Manager, FLASH), (LedState::Dark, FLASH)]);
            }
            round.push((LedState::Dark, PAUSE));
        }

        for (state, length) in round.iter().cycle() {
            if elapsed < *length {
                return Some((*state, *length - elapsed));
            }
            elapsed -= *length;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counting_the_flashes_gives_the_code_again_and_again() {
        let since = Instant::now();
        let code = BlinkedCode {
            digits: "31612".to_owned(),
            since,
        };

        let (mut now, mut flashes, mut seen) = (since, 0, String::new());
        while let Some((state, length)) = code.at(now) {
            match (state, length) {
                (LedState::Manager, START) => seen.push(' '),
                (LedState::Manager, _) => flashes += 1,
                (_, PAUSE) if flashes > 0 => seen += &std::mem::take(&mut flashes).to_string(),
                _ => {}
            }
            now += length;
        }

        assert!(seen.starts_with(" 31612 31612 31612 "), "{seen}");
    }
}
