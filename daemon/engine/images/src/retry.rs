//! Pauses between tries to fetch or to push a part of an image.

use std::iter::successors;
use std::time::Duration;

/// After the first try.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// After the last but one.
const MAX_PAUSE: Duration = Duration::from_secs(8);

/// The pauses after tries that failed, each twice as long as the one before. There is no further try after the last one.
pub(crate) fn pauses() -> impl Iterator<Item = Duration> {
    let all = successors(Some(FIRST_PAUSE), |pause| pause.checked_mul(2));
    all.take_while(|pause| *pause <= MAX_PAUSE)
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
