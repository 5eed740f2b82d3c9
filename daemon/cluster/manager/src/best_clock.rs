//! The choice of the clock that boards without a time server follow. Pure.
//!
//! A clock without a battery stands still while its board is off, so of two such clocks the later one is better. A clock that a time
//! server or the owner has set is better still. No clock is believed that is far from all others.

use jiff::SignedDuration;
use model::Timestamp;
use std::cmp::Reverse;
use std::time::Duration;

const DAY: SignedDuration = SignedDuration::from_hours(24);
/// Smaller differences are left alone. They include the delay of heartbeats.
pub const TOLERANCE: SignedDuration = SignedDuration::from_secs(3);
/// A clock that is at most so far past the daemon's build is that of a new card, and no evidence against other clocks.
const NEW_CARD: SignedDuration = DAY;
/// The furthest that a free-running clock and a synchronised one may be from the next clock, and still be believed.
const FREE_REACH: SignedDuration = SignedDuration::from_hours(90 * 24);
const SERVER_REACH: SignedDuration = SignedDuration::from_hours(365 * 24);
/// The furthest that a time server sets other boards back: enough for drift. Anything more needs the owner.
const MAX_BACK: SignedDuration = SignedDuration::from_hours(1);
/// For so long the owner's time wins even against a time server, so that it reaches all boards.
const OWNERS_TURN: Duration = Duration::from_secs(600);

/// What has last set a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Nothing but its boot, or another board.
    Free,
    /// The owner, so long ago.
    Owner(Duration),
    /// A time server.
    Server,
}

impl Origin {
    fn rank(self) -> (u8, Reverse<Duration>) {
        match self {
            Self::Free => (0, Reverse(Duration::ZERO)),
            Self::Owner(ago) if ago >= OWNERS_TURN => (1, Reverse(ago)),
            Self::Server => (2, Reverse(Duration::ZERO)),
            Self::Owner(ago) => (3, Reverse(ago)),
        }
    }

    fn reach(self) -> SignedDuration {
        match self {
            Self::Free => FREE_REACH,
            Self::Server => SERVER_REACH,
            Self::Owner(_) => SignedDuration::MAX,
        }
    }
}

/// A board's clock. All readings that are compared are of one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    pub time: Timestamp,
    pub origin: Origin,
}

impl Reading {
    fn is_of_new_card(self, built: Timestamp) -> bool {
        self.origin == Origin::Free && self.time.duration_since(built) < NEW_CARD
    }

    fn reaches(self, other: Self) -> bool {
        self.time.duration_since(other.time).abs() <= self.origin.reach()
    }
}

/// The best clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Best {
    /// Its position among the readings.
    pub index: usize,
    pub reading: Reading,
    /// True if a second board's clock is near it.
    pub is_confirmed: bool,
}

/// The best of the trusted boards' clocks; none if they contradict each other. `built`: the time of the daemon's build.
pub fn best(trusted: &[Reading], built: Timestamp) -> Option<Best> {
    let mut candidates: Vec<(usize, Reading)> = trusted.iter().copied().enumerate().collect();
    candidates.retain(|(_, reading)| reading.time >= built);
    candidates.sort_by_key(|(_, reading)| Reverse((reading.origin.rank(), reading.time)));

    candidates.iter().find_map(|&(index, reading)| {
        let is_witness = |(other, clock): &&(usize, Reading)| *other != index && !clock.is_of_new_card(built);
        let mut witnesses = candidates.iter().filter(is_witness).peekable();
        let is_alone = witnesses.peek().is_none();
        let is_confirmed = witnesses.any(|(_, other)| reading.reaches(*other));

        (is_alone || is_confirmed).then_some(Best {
            index,
            reading,
            is_confirmed,
        })
    })
}

/// True if a board is to set its clock to the best one.
pub fn should_follow(own: Reading, best: Best, built: Timestamp) -> bool {
    let step = best.reading.time.duration_since(own.time);
    if own.origin == Origin::Server || step.abs() < TOLERANCE {
        return false;
    }
    if step.is_positive() {
        return best.is_confirmed || own.is_of_new_card(built) || best.reading.reaches(own);
    }
    match best.reading.origin {
        Origin::Free => false,
        Origin::Owner(ago) if ago < OWNERS_TURN => true,
        Origin::Owner(_) | Origin::Server => step.abs() <= MAX_BACK,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Origin::{Free, Server};

    const DAYS: i64 = 86_400;
    const YEARS: i64 = 366 * DAYS;
    const JUST_SET: Origin = Origin::Owner(Duration::from_secs(1));
    const SET_LONG_AGO: Origin = Origin::Owner(Duration::from_secs(86_400));

    fn built() -> Timestamp {
        Timestamp::from_second(1_800_000_000).unwrap()
    }

    fn reading((seconds, origin): (i64, Origin)) -> Reading {
        let time = built() + SignedDuration::from_secs(seconds);
        Reading { time, origin }
    }

    /// The clocks after all boards have followed, in seconds since the build. The first `trusted` boards are trusted.
    fn followed(clocks: &[(i64, Origin)], trusted: usize) -> Vec<i64> {
        let all: Vec<Reading> = clocks.iter().copied().map(reading).collect();
        let best = best(&all[..trusted], built());
        let after = |own: &Reading| match best.filter(|best| should_follow(*own, *best, built())) {
            Some(best) => best.reading.time,
            None => own.time,
        };
        all.iter()
            .map(|own| after(own).duration_since(built()).as_secs())
            .collect()
    }

    #[test]
    fn without_a_server_the_latest_clock_wins() {
        let clocks = [(10 * DAYS, Free), (12 * DAYS, Free), (12 * DAYS - 2, Free)];
        assert_eq!(followed(&clocks, 3), [12 * DAYS, 12 * DAYS, 12 * DAYS - 2]);
        assert_eq!(followed(&[(60, Free), (600, Free)], 2), [600, 600]);
    }

    #[test]
    fn new_cards_follow_a_single_board_by_years() {
        let clocks = [(3 * YEARS, Free), (60, Free), (90, Free), (-20 * YEARS, Free)];
        assert_eq!(followed(&clocks, 4), [3 * YEARS; 4]);
    }

    #[test]
    fn a_server_wins_and_corrects_drift_in_both_directions() {
        let now = 300 * DAYS;
        let clocks = [
            (now, Server),
            (now + 40, Free),
            (100 * DAYS, Free),
            (now + 9, SET_LONG_AGO),
        ];
        assert_eq!(followed(&clocks, 4), [now; 4]);
        assert_eq!(followed(&[(now, Server), (now + 9, Server)], 2), [now, now + 9]);
    }

    #[test]
    fn one_wrong_board_moves_no_other() {
        let now = 5 * YEARS;
        for origin in [Free, Server] {
            for wrong in [now + 2 * YEARS, now - 2 * YEARS] {
                assert_eq!(followed(&[(now, Free), (wrong, origin)], 2), [now, wrong]);
                let three = followed(&[(now, Free), (now - 60, Free), (wrong, origin)], 3);
                assert_eq!(three[..2], [now, now]);
                assert_eq!(followed(&[(wrong, origin), (now, Free)], 1)[1], now);
            }
        }
        assert_eq!(followed(&[(now, Free), (now - DAYS, Server)], 2)[0], now);
    }

    #[test]
    fn an_untrusted_board_follows_and_is_never_followed() {
        let now = 10 * DAYS;
        let clocks = [
            (now, Free),
            (now + DAYS, Server),
            (now + DAYS, JUST_SET),
            (now - DAYS, Free),
        ];
        assert_eq!(followed(&clocks, 1), [now, now + DAYS, now + DAYS, now]);
    }

    #[test]
    fn a_board_that_was_off_for_years_catches_up_with_two_others() {
        let clocks = [(5 * YEARS, Free), (5 * YEARS, Free), (YEARS, Free)];
        assert_eq!(followed(&clocks, 3), [5 * YEARS; 3]);
    }

    #[test]
    fn the_owners_latest_time_wins_by_any_distance() {
        let earlier = Origin::Owner(Duration::from_secs(30));
        let clocks = [
            (2 * YEARS, JUST_SET),
            (9 * YEARS, earlier),
            (9 * YEARS, Free),
            (5 * DAYS, Free),
        ];
        assert_eq!(followed(&clocks, 4), [2 * YEARS; 4]);
    }
}
