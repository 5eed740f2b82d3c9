//! Tells a health check whether its container was paused or resumed while it ran. Such a check fails through no fault of the program.

use parking_lot::Mutex;
use std::collections::HashMap;

#[derive(Default)]
pub(crate) struct PauseCounts(Mutex<HashMap<String, Count>>);

/// The pauses and resumptions of a container.
#[derive(Clone, Copy, Default)]
pub(crate) struct Count {
    begun: u64,
    ended: u64,
}

/// A pause or a resumption, until it is dropped.
pub(crate) struct Change<'a>(&'a PauseCounts, &'a str);

impl PauseCounts {
    pub fn begin<'a>(&'a self, id: &'a str) -> Change<'a> {
        self.0.lock().entry(id.to_owned()).or_default().begun += 1;
        Change(self, id)
    }

    pub fn get(&self, id: &str) -> Count {
        self.0.lock().get(id).copied().unwrap_or_default()
    }

    /// True if a change was under way at any time since the count was `before`.
    pub fn has_changed(&self, id: &str, before: Count) -> bool {
        self.get(id).begun != before.ended
    }

    pub fn forget(&self, id: &str) {
        self.0.lock().remove(id);
    }
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        if let Some(count) = self.0.0.lock().get_mut(self.1) {
            count.ended += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_that_overlaps_a_check_excuses_it() {
        let counts = PauseCounts::default();
        let before = counts.get("db");
        let change = counts.begin("db");
        let during = counts.get("db");
        assert!(counts.has_changed("db", during));
        drop(change);

        let after = counts.get("db");
        assert_eq!(
            [before, during, after].map(|count| counts.has_changed("db", count)),
            [true, true, false]
        );
        assert!(!counts.has_changed("web", counts.get("web")));
    }
}
