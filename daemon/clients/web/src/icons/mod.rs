//! The icons of installed apps: from the app's store, or else from the app's own web page.
//!
//! An icon is fetched when a browser first asks for it, and is kept only in memory.

mod fetch;
mod image;
mod links;
mod site;

pub(crate) use image::{Icon, initial, letter};

use crate::cluster::ClusterState;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::ApiClient;
use management::api;
use model::Backoff;
use parking_lot::Mutex;
use site::Site;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Timeout of the search for an icon, and of the wait for other searches.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The least time between two searches for one app.
const MIN_PAUSE: Duration = Duration::from_secs(10);
/// The time after which an icon is fetched again.
const MAX_AGE: Duration = Duration::from_secs(6 * 3600);
/// The most bytes of all cached icons.
const MAX_BYTES: usize = 2 << 20;
/// A built-in app's glyph looks better than an icon with fewer pixels across.
const SHARP_WIDTH: u32 = 96;

/// Finds and caches icons.
pub(crate) struct Icons {
    engine: ApiClient,
    cache: Mutex<Cache>,
    /// Held during a search. Browsers without a session can start searches too.
    turn: tokio::sync::Mutex<()>,
}

impl Icons {
    pub fn new(engine: ApiClient) -> Self {
        Self {
            engine,
            cache: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// The icon from an app's store or web page. An app keeps its last icon while it sleeps or fails.
    pub async fn own(&self, state: &ClusterState, app: &str) -> Option<Icon> {
        self.cache.lock().0.retain(|name, _| state.names.has_app(name));
        let is_settled = self.cache.lock().is_settled(app, Instant::now());
        if !is_settled
            && state.names.has_app(app)
            && state.silence.is_none()
            && let Ok(_turn) = timeout(TIMEOUT, self.turn.lock()).await
        {
            let is_due = self.cache.lock().begin(app, Instant::now());
            if is_due {
                let outcome = timeout(TIMEOUT, Box::pin(self.search(state, app))).await;
                self.cache
                    .lock()
                    .finish(app, outcome.unwrap_or(Outcome::Missing), Instant::now());
            }
        }
        self.cache.lock().0.get(app)?.icon.clone()
    }

    /// The icon of a store's app.
    pub async fn of_store(&self, store: &str, app: &str) -> Option<Icon> {
        let icon = self.engine.call(api::store_icon(store, app)).await.ok()?;
        Icon::sniff(&BASE64_STANDARD.decode(icon.data).ok()?)
    }

    async fn search(&self, state: &ClusterState, app: &str) -> Outcome {
        if let Some(origin) = state.names.origin(app)
            && let Some(icon) = self.of_store(&origin.store, &origin.app).await
        {
            return Outcome::Found(icon);
        }
        let statuses = self.engine.call(api::apps(Some(app))).await.unwrap_or_default();
        let sites = statuses
            .first()
            .map(|status| Site::all(state, status))
            .unwrap_or_default();
        let min_width = if apps::ready::icon(app).is_some() {
            SHARP_WIDTH
        } else {
            0
        };
        for site in &sites {
            if let Some(icon) = fetch::icon(site, min_width).await {
                return Outcome::Found(icon);
            }
        }
        if sites.is_empty() {
            Outcome::NotAsked
        } else {
            Outcome::Missing
        }
    }
}

/// Many apps have no icon, and a browser logs every 404 as an error.
pub(crate) fn icon_or_nothing(icon: Option<Icon>) -> Response {
    icon.ok_or(StatusCode::NO_CONTENT).into_response()
}

/// The outcome of a search.
enum Outcome {
    Found(Icon),
    Missing,
    /// The app sleeps, does not run, or has no web page.
    NotAsked,
}

#[derive(Default)]
struct Cache(BTreeMap<String, Entry>);

struct Entry {
    icon: Option<Icon>,
    next_search: Instant,
    /// The pause after the next search that finds nothing. An app may still be starting, or may have no icon at all.
    pause: Backoff,
    is_searching: bool,
}

impl Cache {
    /// True if no search is due or under way.
    fn is_settled(&self, app: &str, now: Instant) -> bool {
        self.0
            .get(app)
            .is_some_and(|entry| now < entry.next_search && !entry.is_searching)
    }

    /// Records a search, if one is due. A search counts even if its browser hangs up.
    fn begin(&mut self, app: &str, now: Instant) -> bool {
        let entry = self.0.entry(app.to_owned()).or_insert(Entry {
            icon: None,
            next_search: now,
            pause: Backoff::new(MIN_PAUSE, MAX_AGE),
            is_searching: false,
        });
        entry.is_searching = entry.next_search <= now;
        if entry.is_searching {
            entry.next_search = now + MIN_PAUSE;
        }
        entry.is_searching
    }

    fn finish(&mut self, app: &str, outcome: Outcome, now: Instant) {
        let Some(mut entry) = self.0.remove(app) else {
            return;
        };
        entry.is_searching = false;
        match outcome {
            Outcome::Found(icon) => {
                self.make_room(icon.bytes.len());
                (entry.icon, entry.next_search) = (Some(icon), now + MAX_AGE);
            }
            Outcome::Missing => entry.next_search = now + entry.pause.advance(),
            Outcome::NotAsked => {}
        }
        self.0.insert(app.to_owned(), entry);
    }

    /// Drops the largest icons until so many more bytes fit.
    fn make_room(&mut self, bytes: usize) {
        let size = |entry: &Entry| entry.icon.as_ref().map_or(0, |icon| icon.bytes.len());
        while self.0.values().map(size).sum::<usize>() + bytes > MAX_BYTES {
            let Some((largest, _)) = self.0.iter().max_by_key(|(_, entry)| size(entry)) else {
                return;
            };
            let largest = largest.clone();
            self.0.remove(&largest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_without_an_icon_is_asked_ever_more_rarely() {
        let (mut cache, start, mut asked) = (Cache::default(), Instant::now(), Vec::new());
        for second in 0..200 {
            let now = start + Duration::from_secs(second);
            if cache.begin("a", now) {
                cache.finish("a", Outcome::Missing, now);
                asked.push(second);
            }
        }
        assert_eq!(asked, [0, 10, 30, 70, 150]);
    }

    #[test]
    fn an_icon_stays_until_its_memory_is_needed() {
        let (mut cache, now) = (Cache::default(), Instant::now());
        for (app, size) in [("a", 10), ("b", MAX_BYTES / 2), ("c", MAX_BYTES / 2)] {
            assert!(cache.begin(app, now));
            cache.finish(
                app,
                Outcome::Found(Icon::sniff(&b"GIF8".repeat(size / 4)).unwrap()),
                now,
            );
        }
        assert_eq!(
            ["a", "b", "c"].map(|app| cache.is_settled(app, now)),
            [true, false, true]
        );
        assert!(cache.begin("a", now + MAX_AGE));
        cache.finish("a", Outcome::Missing, now + MAX_AGE);
        assert!(cache.0["a"].icon.is_some());
    }
}
