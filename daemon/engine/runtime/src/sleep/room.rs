//! Finds memory for an app that wakes: the apps that have been idle longest sleep early.

use super::board::App;
use super::{Board, Phase};
use std::time::Duration;
use tokio::time::Instant;

/// The largest size that is assumed for an app's first start.
const MAX_GUESS: u64 = 1 << 30;
/// The size that is assumed for an app that has run before. The leader would know of a much larger size.
const SMALL_APP: u64 = 128 << 20;
/// An app that has worked by itself so recently yields only to an app that would not fit otherwise.
const WORK_TIME: Duration = Duration::from_secs(3 * 60);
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
            .next_to_yield(app)
            .is_some_and(|(_, was_idle)| was_idle || waited < BUSY_TIMEOUT);
        let starts =
            available >= need.saturating_add(claimed) || waited >= TIMEOUT || !(is_changing || may_yield);
        if starts && let Some(state) = self.apps.get_mut(app) {
            state.claim = need;
            self.keep_headroom(app, available);
        } else if available < need {
            self.ask_to_yield(app, true);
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
            self.ask_to_yield(app, left < MIN_HEADROOM);
        }
    }

    /// Asks an app to sleep for the sake of `app`, unless memory is already being freed. An app that works is asked only in a shortage.
    fn ask_to_yield(&mut self, app: &str, is_shortage: bool) {
        if !self
            .apps
            .iter()
            .any(|(name, other)| other.yields_to.is_some() || self.is_stopping(name))
            && let Some((name, _)) = self.next_to_yield(app)
            && let Some(other) = self.apps.get_mut(&name)
            && (is_shortage || !is_working(other))
        {
            other.yields_to = Some(app.to_owned());
        }
    }

    fn expected_size(&self, app: &str, available: u64) -> u64 {
        let measured = self.apps.get(app).map(|app| app.peak).filter(|peak| *peak > 0);
        if let Some(known) = measured.or_else(|| self.members_of(app).find_map(|member| member.policy.memory))
        {
            return known;
        }
        if !self.has(app, &[Phase::Queued]) {
            return SMALL_APP;
        }

        // The guess is generous, because a program can allocate faster than another can stop.
        let shared = self
            .apps
            .values()
            .map(|app| app.memory)
            .fold(available, u64::saturating_add);
        MAX_GUESS.min(shared / 3 * 2)
    }

    fn is_stopping(&self, app: &str) -> bool {
        self.has(app, &[Phase::Gated, Phase::Stopping])
    }

    /// The app that has been idle longest, with apps that work last, and whether that app has been idle since `app` was requested.
    fn next_to_yield(&self, app: &str) -> Option<(String, bool)> {
        let requested = self.apps.get(app)?.last_active;
        let candidates = self
            .apps
            .iter()
            .filter(|(name, other)| name.as_str() != app && other.is_awake && self.can_sleep(name));
        let (name, other) = candidates.min_by_key(|(_, other)| (is_working(other), other.last_active))?;
        Some((name.clone(), other.last_active < requested))
    }
}

fn is_working(app: &App) -> bool {
    app.last_work.is_some_and(|at| Instant::now() - at < WORK_TIME)
}
