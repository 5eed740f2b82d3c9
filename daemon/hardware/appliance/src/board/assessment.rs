//! Interprets readings: whether a board may get new tasks, and what to warn about. Pure.
//!
//! Each verdict has hysteresis, so that a reading near a threshold does not make the cluster flap.

use crate::board::readings::FORCED_REPAIRS;
use crate::board::readings::Readings;
use model::{Condition, ConditionKind, DiskFault, Notice};
use std::time::Duration;

/// A hot board recovers this far below the threshold, in °C.
const COOLS_BY: f64 = 5.0;
/// Under-voltage comes and goes with the load, so a board only recovers after this long without it.
const RECOVERY_TIME: Duration = Duration::from_secs(5 * 60);
/// The data partition is full when less than this is free, or less than 5 % if that is smaller. It recovers at twice the threshold.
const MIN_FREE: u64 = 256 << 20;

/// What the readings of a board mean, and what is remembered of earlier readings.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Assessment {
    /// The current temperature, if too hot.
    hot: Option<f64>,
    /// The time at which the voltage was last too low, by the clock of [`assess`].
    low: Option<Duration>,
    /// True if the voltage is too low now.
    low_now: bool,
    full: Option<u64>,
    read_only: bool,
    /// Signs of a worn card.
    wear: Vec<Condition>,
}

impl Assessment {
    /// The conditions that the readings show, the worst first.
    pub fn conditions(&self) -> Vec<Condition> {
        let card = || Notice::term("its data partition", "its card");
        let read_only = self.read_only.then(|| {
            let message = card().and(" is read-only (the card may be worn out)");
            DiskFault::ReadOnly.condition().saying(message)
        });
        let full = self.full.map(|free| {
            let message = card().and(format!(" is full: {} MB left", free >> 20));
            DiskFault::Full.condition().saying(message)
        });
        let low = self.low.map(|_| {
            let when = match self.low_now {
                true => "now",
                false => "within the last 5 minutes",
            };
            let message = format!("under-voltage {when}: its power supply or cable is too weak");
            Condition::new(ConditionKind::UnderVoltage, message)
                .advise("use a stronger power supply or a shorter cable")
        });
        let hot = self.hot.map(|celsius| {
            Condition::new(ConditionKind::Hot, format!("hot: {celsius:.0} °C"))
                .advise("give it more air, or a fan")
        });
        let ailments = [read_only, full, low, hot].into_iter().flatten();
        ailments.chain(self.wear.iter().cloned()).collect()
    }
}

/// Assesses new readings, given the previous assessment. `now` is monotonic (time since the daemon started).
pub fn assess(readings: &Readings, now: Duration, before: &Assessment) -> Assessment {
    let low_now = readings.under_voltage == Some(true);
    Assessment {
        hot: hot(readings, before),
        low: match before.low {
            _ if low_now => Some(now),
            low => low.filter(|low| now.saturating_sub(*low) < RECOVERY_TIME),
        },
        low_now,
        full: full(readings, before),
        read_only: readings.data_read_only == Some(true),
        wear: wear(readings),
    }
}

fn hot(readings: &Readings, before: &Assessment) -> Option<f64> {
    let (celsius, from) = (readings.temperature_celsius?, readings.hot_from_celsius?);
    let limit = match before.hot {
        Some(_) => from - COOLS_BY,
        None => from,
    };
    (celsius >= limit).then_some(celsius)
}

fn full(readings: &Readings, before: &Assessment) -> Option<u64> {
    let (total, free) = (readings.data_total_bytes?, readings.data_free_bytes?);
    let little = MIN_FREE.min(total / 20);
    let limit = match before.full {
        Some(_) => little.saturating_mul(2),
        None => little,
    };
    (free < limit).then_some(free)
}

fn wear(readings: &Readings) -> Vec<Condition> {
    const REPLACE: &str =
        "replace the card: plug a new one in by a USB reader, or an SSD, and run bramble board move-system";
    const PREPARE: &str =
        "the card may be wearing out: bramble board move-system moves the board to an SSD or a new card";
    let worn = |message: &str, advice| Condition::new(ConditionKind::CardWorn, message).advise(advice);
    let errors = readings.data_errors.filter(|errors| *errors > 0).map(|errors| {
        let s = if errors == 1 { "" } else { "s" };
        worn(
            &format!("the data partition's file system has {errors} error{s}"),
            PREPARE,
        )
    });
    let repairs = readings.data_repairs.filter(|repairs| *repairs > 0).map(|repairs| {
        let s = if repairs == 1 { "" } else { "s" };
        let message = format!(
            "the data partition has needed {repairs} forced repair{s}, which may have moved files to /data/lost+found"
        );
        let advice = format!(
            "check your apps' files, and have a spare card ready. \"sudo rm /{FORCED_REPAIRS}\" on the board ends this warning"
        );
        Condition::new(ConditionKind::CardWorn, message).advise(advice)
    });
    let spare = match readings.card_spare_level {
        Some(2) => Some(worn("80 % of the card's spare blocks are used", PREPARE)),
        Some(3) => Some(worn("the card's spare blocks are used up", REPLACE)),
        _ => None,
    };
    let life = readings.card_life_used_percent.filter(|percent| *percent > 100);
    let life = life.map(|_| worn("the card has exceeded its rated write endurance", REPLACE));
    [errors, repairs, spare, life].into_iter().flatten().collect()
}

#[cfg(test)]
#[path = "assessment_tests.rs"]
mod tests;
