//! The state that all routes share, and the rendering of a place from it.

use crate::access::{Access, Settings};
use crate::assets::tag;
use crate::cluster::{ClusterState, Observer};
use crate::downloads::Downloads;
use crate::form::Fields;
use crate::guard::host;
use crate::html;
use crate::icons::Icons;
use crate::lookups::{Lookups, Query};
use crate::shell::Shells;
use crate::update::Updates;
use crate::view::View;
use axum::Router;
use axum::http::{HeaderMap, HeaderValue};
use client::ApiClient;
use maud::Html;
use model::errdefs::Error;
use model::{AccessRole, Timestamp};
use std::cell::Cell;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often a long poll checks for a change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a place waits for quick lookups, so that it does not appear in pieces.
const LOOKUP_WAIT: Duration = Duration::from_millis(1500);
/// How often unused answers are freed.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(300);

/// The state that all routes share.
pub(crate) struct Page {
    /// The cluster's name on the card, or else the board's name.
    pub name_on_card: String,
    title: Arc<dyn Fn() -> Option<String> + Send + Sync>,
    pub engine: ApiClient,
    pub access: Access,
    pub observer: Observer,
    pub icons: Icons,
    pub loader: apps::Loader,
    pub shells: Shells,
    pub updates: Updates,
    pub downloads: Downloads,
    pub authority: watch::Receiver<Option<String>>,
    lookups: Arc<Lookups>,
}

impl Page {
    /// Creates the state, and starts its regular cleanup.
    ///
    /// # Errors
    /// If the system cannot provide random numbers.
    pub fn start(settings: Settings, engine_api: Router) -> Result<Arc<Self>, String> {
        let engine = ApiClient::in_process(engine_api, AccessRole::View, "the web page");
        let name = settings.cluster.clone();
        let page = Arc::new(Self {
            name_on_card: name.unwrap_or_else(|| settings.hostname.clone()),
            title: settings.title.clone(),
            observer: Observer::new(&engine),
            icons: Icons::new(engine.clone()),
            loader: apps::Loader::confined(&settings.run_dir),
            shells: Shells::default(),
            downloads: Downloads::default(),
            updates: Updates::new(&settings.state_dir, &settings.socket),
            authority: settings.authority.clone(),
            lookups: Lookups::new(engine.clone()),
            access: Access::new(settings, &engine)?,
            engine,
        });
        tokio::spawn(clean_up(Arc::downgrade(&page)));
        Ok(page)
    }

    /// The cluster's name for people.
    pub fn name(&self) -> String {
        (self.title)().unwrap_or_else(|| self.name_on_card.clone())
    }

    /// A place now, and its tag. `query` has its address `at`, and the browser's time `zone`.
    pub async fn look(&self, headers: &HeaderMap, query: &Fields) -> Result<(HeaderValue, Html), Error> {
        let role = self.access.role(headers).await?;
        let (changes, state) = (self.observer.changes(), self.observer.state().await);
        let until = Instant::now() + LOOKUP_WAIT;
        loop {
            let arrived = self.lookups.arrived.notified();
            let (seen, is_complete) = self.render((&state, changes), role, headers, query);
            if is_complete || tokio::time::timeout_at(until, arrived).await.is_err() {
                let page = seen.into_string();
                return Ok((tag(&page), Html::from_already_escaped(page)));
            }
        }
    }

    /// A place, and false if it lacks an answer that is worth waiting for.
    fn render(
        &self,
        (state, changes): (&Arc<ClusterState>, usize),
        role: AccessRole,
        headers: &HeaderMap,
        query: &Fields,
    ) -> (Html, bool) {
        let is_complete = Cell::new(true);
        let ask = |query: Query| {
            let is_quick = query.is_quick();
            let (answer, is_outdated) = self.lookups.get((role, query), changes);
            is_complete.set(is_complete.get() && !(is_quick && is_outdated));
            answer
        };
        let (authority, now) = (host(headers), Timestamp::now());
        let view = View {
            state,
            role,
            host: authority
                .as_ref()
                .map_or("", |authority| authority.host().trim_matches(['[', ']'])),
            port: authority
                .as_ref()
                .and_then(|authority| authority.port_u16())
                .unwrap_or(80),
            zone: Some(query.text("zone"))
                .filter(|zone| now.in_tz(zone).is_ok())
                .unwrap_or("UTC"),
            now,
            ask: &ask,
        };
        let seen = crate::pending::with_notes(&view, |view| {
            html::place(view, query.text("at"), self.updates.progress().as_ref())
        });
        (seen, is_complete.get())
    }

    /// A place, as soon as its tag differs from `known`.
    pub async fn change(
        &self,
        headers: &HeaderMap,
        query: &Fields,
        known: &HeaderValue,
    ) -> Result<(HeaderValue, Html), Error> {
        loop {
            let _timeout = tokio::time::timeout(CHECK_INTERVAL, self.lookups.arrived.notified()).await;
            let (tag, seen) = self.look(headers, query).await?;
            if tag != *known {
                return Ok((tag, seen));
            }
        }
    }

    /// Returns when a container can write more output: at once, unless it has exited.
    pub async fn log_goes_on(&self, id: &str) {
        loop {
            let state = self.observer.state().await;
            let container = state.containers.iter().find(|container| container.id == id);
            let has_ended = |state: &str| ["created", "exited", "dead"].contains(&state);
            if !container.is_some_and(|container| has_ended(&container.state)) {
                return;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Frees unused answers and expired downloads, until the page is dropped.
async fn clean_up(page: Weak<Page>) {
    loop {
        let Some(page) = page.upgrade() else { return };
        page.lookups.drop_unused();
        page.downloads.drop_expired();
        drop(page);
        tokio::time::sleep(CLEANUP_INTERVAL).await;
    }
}
