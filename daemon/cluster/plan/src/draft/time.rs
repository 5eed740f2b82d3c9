//! Times and durations as specs write them.

use jiff::SignedDuration;
use model::{Task, Timestamp};

/// `time` later by `duration`; the end of time if there is none so late.
pub fn after(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}

/// So far managers' clocks may differ without anybody calling one of them wrong.
pub const SKEW: SignedDuration = SignedDuration::from_mins(1);

/// Until when something waits that has waited since `since` and is to wait for `duration`; none if it is over. What began in the
/// future was noted by a clock that was ahead then, and has waited long enough: it would wait for as long as that clock was wrong.
pub fn wait(since: Timestamp, duration: SignedDuration, now: Timestamp) -> Option<Timestamp> {
    let until = after(since, duration);
    (until > now && since <= after(now, SKEW)).then_some(until)
}

/// Until when a task may not start; none if it may.
pub fn held_until(task: &Task, now: Timestamp) -> Option<Timestamp> {
    let (since, until) = (task.made_at(), task.origin.not_before?);
    wait(since, until.duration_since(since), now)
}

/// A duration of a spec, which is in nanoseconds; less than nothing counts as nothing.
pub fn nanos(value: Option<i64>, default: SignedDuration) -> SignedDuration {
    value.map_or(default, |value| SignedDuration::from_nanos(value.max(0)))
}

/// `5 s`, `1 min 20 s`, `0.5 s`.
pub fn in_words(duration: SignedDuration) -> String {
    let seconds = duration.as_secs();
    let tenths = duration.subsec_millis() / 100;
    match (seconds / 60, seconds % 60) {
        (0, seconds) if tenths > 0 => format!("{seconds}.{tenths} s"),
        (0, seconds) => format!("{seconds} s"),
        (minutes, 0) => format!("{minutes} min"),
        (minutes, seconds) => format!("{minutes} min {seconds} s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_told_in_words() {
        for (millis, words) in [
            (5_000, "5 s"),
            (500, "0.5 s"),
            (0, "0 s"),
            (80_000, "1 min 20 s"),
            (300_000, "5 min"),
        ] {
            assert_eq!(in_words(SignedDuration::from_millis(millis)), words);
        }
    }

    #[test]
    fn what_a_wrong_clock_noted_does_not_hold_up_anything() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let minute = SignedDuration::from_mins(1);
        for (since, until) in [
            (900, None),
            (940, None),
            (941, Some(at(1001))),
            // Another manager's clock may be a little ahead.
            (1060, Some(at(1120))),
            (1061, None),
            (32_000_000, None),
        ] {
            assert_eq!(wait(at(since), minute, at(1000)), until, "{since}");
        }
        let mut task = Task::default();
        assert_eq!(held_until(&task, at(1000)), None);
        (task.meta.created_at, task.origin.not_before) = (at(990), Some(at(1010)));
        assert_eq!(held_until(&task, at(1000)), Some(at(1010)));
        (task.meta.created_at, task.origin.not_before) = (at(32_000_000), Some(at(32_000_010)));
        assert_eq!(held_until(&task, at(1000)), None);
        // The successor of such a task, made once the clock was right.
        (task.origin.made_at, task.origin.not_before) = (Some(at(990)), Some(at(1010)));
        assert_eq!(held_until(&task, at(1000)), Some(at(1010)));
    }

    #[test]
    fn a_duration_below_nothing_is_nothing_and_time_does_not_overflow() {
        assert_eq!(
            nanos(Some(-5), SignedDuration::from_secs(1)),
            SignedDuration::ZERO
        );
        assert_eq!(
            nanos(None, SignedDuration::from_secs(1)),
            SignedDuration::from_secs(1)
        );
        assert_eq!(
            after(Timestamp::MAX, SignedDuration::from_secs(1)),
            Timestamp::MAX
        );
    }
}
