//! Retries of fetching or pushing a part of an image.

use model::Backoff;
use std::time::Duration;

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(8));
const RETRIES: u32 = 4;

/// The delay before each retry.
pub(crate) fn pauses() -> impl Iterator<Item = Duration> {
    (0..RETRIES).map(|retries| BACKOFF.nth(retries))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_and_end() {
        let seconds: Vec<u64> = pauses().map(|pause| pause.as_secs()).collect();
        assert_eq!(seconds, [1, 2, 4, 8]);
    }
}
