//! Files of a repository while they are written: beside their place, each try by a name of its own.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

/// Ends the name of such a file.
const END: &str = ".new";
/// Those that were not written to for so long are removed.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(24 * 3600);
/// Tries so far of this process.
static TRIES: AtomicU64 = AtomicU64::new(0);

/// Returns the ending that a file's name has while a new try writes it. Whoever has lost the connection sends the file again, while the other
/// side may still write what came of the try before.
pub(crate) fn new_ending() -> String {
    let number = TRIES.fetch_add(1, Relaxed);
    format!(".{}-{number}{END}", std::process::id())
}

/// True of an unfinished file that a power cut has left, or the end of a job: nobody writes one for so long. `now` is by the clock that
/// `modified` is by.
pub(crate) fn is_left(name: &str, modified: Option<SystemTime>, now: Option<SystemTime>) -> bool {
    let times = now.zip(modified);
    let age = times.and_then(|(now, modified)| now.duration_since(modified).ok());
    name.ends_with(END) && age.is_some_and(|age| age > MAX_AGE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_try_has_a_name_of_its_own_and_only_old_ones_are_left() {
        let (first, second) = (new_ending(), new_ending());
        assert_ne!(first, second);
        let now = SystemTime::now();
        let is_left = |name: &str, modified| is_left(name, Some(modified), Some(now));
        assert!(is_left(&first, now - 2 * MAX_AGE) && !is_left(&first, now));
        assert!(!is_left("config", now - 2 * MAX_AGE));
    }
}
