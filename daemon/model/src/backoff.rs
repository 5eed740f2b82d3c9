//! Exponential backoff.

use std::time::Duration;

/// Delays that double from `first` up to `max`. The caller sleeps, adds jitter and decides when to give up.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    retries: u32,
}

impl Backoff {
    /// A backoff at its first delay.
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self {
            first,
            max,
            retries: 0,
        }
    }

    /// The delay after `retries` retries, for callers that keep the count themselves.
    pub fn nth(self, retries: u32) -> Duration {
        let delay = self.first.saturating_mul(2_u32.saturating_pow(retries));
        delay.min(self.max)
    }

    /// The current delay.
    pub fn delay(self) -> Duration {
        self.nth(self.retries)
    }

    /// Returns the current delay, and doubles the next one.
    pub fn advance(&mut self) -> Duration {
        let delay = self.delay();
        self.retries = self.retries.saturating_add(1);
        delay
    }

    /// Goes back to the first delay.
    pub fn reset(&mut self) {
        self.retries = 0;
    }

    /// True at the first delay.
    pub fn is_reset(self) -> bool {
        self.retries == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_maximum_until_a_reset() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        assert_eq!([(); 5].map(|()| backoff.advance().as_secs()), [1, 2, 4, 5, 5]);
        assert_eq!(backoff.nth(u32::MAX).as_secs(), 5);
        assert!(!backoff.is_reset());
        backoff.reset();
        assert!(backoff.is_reset());
        assert_eq!(backoff.delay().as_secs(), 1);
    }
}
