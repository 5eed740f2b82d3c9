//! The time that other boards have for a layer before its registry is asked instead. Their cards and cables may be slow.

use std::time::Duration;

/// Bytes a second that a registry gives over a slow line.
const SLOW: u64 = 256 << 10;
/// For small content, and for a board to come up to speed.
const MIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that content of this size may take.
pub(crate) fn timeout_for(size: u64) -> Duration {
    MIN_TIMEOUT.saturating_add(Duration::from_secs(size / SLOW))
}

/// True if a board that has given so many bytes in this time is slower than most registries.
pub(crate) fn is_slow(bytes: u64, took: Duration) -> bool {
    took > timeout_for(bytes)
}

/// True if a board that has given so many bytes in this time needs so long for the rest that another one is worth looking for.
pub(crate) fn is_worth_leaving(bytes: u64, took: Duration, left: u64) -> bool {
    let rest = took.as_secs_f64() * left as f64 / bytes.max(1) as f64;
    rest > MIN_TIMEOUT.as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn larger_layers_may_take_longer() {
        assert_eq!(timeout_for(0), MIN_TIMEOUT);
        assert_eq!(timeout_for(100 * SLOW), MIN_TIMEOUT + Duration::from_secs(100));
        assert!(timeout_for(u64::MAX) > timeout_for(1 << 40));
    }

    #[test]
    fn a_board_has_time_to_come_up_to_speed() {
        let seconds = Duration::from_secs;
        assert!(!is_slow(0, seconds(9)));
        assert!(is_slow(SLOW / 2, seconds(11)));
        assert!(is_slow(50 * SLOW, seconds(100)));
        assert!(!is_slow(100 * SLOW, seconds(100)));
    }

    #[test]
    fn a_board_is_left_only_if_much_is_missing() {
        let took = Duration::from_secs(5);
        assert!(!is_worth_leaving(50, took, 90));
        assert!(is_worth_leaving(50, took, 110));
        assert!(is_worth_leaving(0, took, 110) && !is_worth_leaving(0, took, 0));
    }
}
