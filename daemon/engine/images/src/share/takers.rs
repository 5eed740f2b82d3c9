//! The boards that take a layer from this one at the moment.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// Numbers of boards, by the digest of what they take. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Takers(Arc<Mutex<HashMap<String, usize>>>);

/// One of them, for as long as this exists.
pub(crate) struct Taker {
    all: Takers,
    digest: String,
}

impl Takers {
    /// True if a board takes the content with this digest.
    pub fn has(&self, digest: &str) -> bool {
        self.0.lock().contains_key(digest)
    }

    /// Adds a board; none if another one takes the same, unless they may share.
    pub fn add(&self, digest: &str, may_share: bool) -> Option<Taker> {
        let mut all = self.0.lock();
        if !may_share && all.contains_key(digest) {
            return None;
        }
        *all.entry(digest.to_owned()).or_default() += 1;
        Some(Taker {
            all: self.clone(),
            digest: digest.to_owned(),
        })
    }
}

impl Drop for Taker {
    fn drop(&mut self) {
        let mut all = self.all.0.lock();
        if let Some(count) = all.get_mut(&self.digest) {
            *count -= 1;
            if *count == 0 {
                all.remove(&self.digest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_board_takes_a_layer_unless_there_is_room_for_more() {
        let takers = Takers::default();
        let first = takers.add("a", false);
        assert!(first.is_some() && takers.has("a") && !takers.has("b"));
        assert!(takers.add("a", false).is_none() && takers.add("b", false).is_some());
        let second = takers.add("a", true);
        drop(first);
        assert!(takers.has("a"));
        drop(second);
        assert!(takers.add("a", false).is_some());
    }
}
