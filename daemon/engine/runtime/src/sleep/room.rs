//! Finds memory for an app that wakes: the apps that have been idle longest sleep early.

use super::{Board, Phase};
use std::time::Duration;

/// The largest size that is assumed for an app that has not been measured.
const MAX_GUESS: u64 = 1 << 30;
/// A growing app asks others to yield when fewer bytes would be left.
const MIN_HEADROOM: u64 = 32 << 20;
/// A starting app also reads its files, so it wants one part in this many of its size for the page cache.
const CACHE_PARTS: u64 = 3;
/// How long a waking app waits for apps that are in use.
const BUSY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a waking app waits for apps that are stopping or starting.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Board {
    /// Sets memory aside for an app, or asks another app to yield. True if the app is to start now.
    ///
    /// An app that has `waited` long enough starts in any case: sizes are estimates, and the board may have swap.
    pub fn claim_room(&mut self, app: &str, available: u64, waited: Duration) -> bool {
        let need = self.expected_size(app, available);
        let others = || self.apps.iter().filter(|(name, _)| name.as_str() != app);
        let claimed: u64 = others()
            .map(|(_, other)| other.claim.saturating_sub(other.memory))
            .sum();
        let is_changing = others().any(|(name, other)| other.claim > 0 || self.is_stopping(name));
        let may_yield = self
            .longest_idle(app)
            .is_some_and(|(_, was_idle)| was_idle || waited < BUSY_TIMEOUT);
        let starts =
            available >= need.saturating_add(claimed) || waited >= TIMEOUT || !(is_changing || may_yield);
        if starts && let Some(state) = self.apps.get_mut(app) {
            state.claim = need;
            self.keep_headroom(app, available);
        } else if available < need {
            self.ask_to_yield(app);
        }
        starts
    }

    /// Asks another app to yield if the board would be nearly full once `app` has reached its size. The app does not wait for that.
    ///
    /// On a full board, the kernel evicts the files of running programs. Starts and stops then take many times as long.
    pub fn keep_headroom(&mut self, app: &str, available: u64) {
        let Some(state) = self.apps.get(app) else { return };
        let left = available.saturating_sub(state.claim.saturating_sub(state.memory));
        if left < MIN_HEADROOM.max(state.claim / CACHE_PARTS) {
            self.ask_to_yield(app);
        }
    }

    /// Asks the longest-idle app to sleep for the sake of `app`, unless memory is already being freed.
    fn ask_to_yield(&mut self, app: &str) {
        if !self
            .apps
            .iter()
            .any(|(name, other)| other.is_asked_to_yield || self.is_stopping(name))
            && let Some((name, _)) = self.longest_idle(app)
            && let Some(other) = self.apps.get_mut(&name)
        {
            other.is_asked_to_yield = true;
        }
    }

    /// The guess is generous, because a program can allocate faster than another can stop.
    fn expected_size(&self, app: &str, available: u64) -> u64 {
        let shared = self
            .apps
            .values()
            .map(|app| app.memory)
            .fold(available, u64::saturating_add);
        let measured = self.apps.get(app).map(|app| app.peak).filter(|peak| *peak > 0);
        measured.unwrap_or(MAX_GUESS.min(shared / 3 * 2))
    }

    fn is_stopping(&self, app: &str) -> bool {
        self.has(app, &[Phase::Gated, Phase::Stopping])
    }

    /// The next app to yield, and whether that app has been idle since `app` was requested.
    fn longest_idle(&self, app: &str) -> Option<(String, bool)> {
        let requested = self.apps.get(app)?.last_active;
        let candidates = self
            .apps
            .iter()
            .filter(|(name, other)| name.as_str() != app && other.is_awake && self.can_sleep(name));
        let (name, other) = candidates.min_by_key(|(_, other)| other.last_active)?;
        Some((name.clone(), other.last_active < requested))
    }
}
