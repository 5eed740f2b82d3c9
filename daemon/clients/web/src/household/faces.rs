//! Finds the titles and icons of the apps that the board serves, ahead of any visitor: they are still known when the leader is gone.

use crate::icons::letter;
use crate::names::store_of;
use axum::Router;
use client::ApiClient;
use guestpages::{Face, Faces};
use management::api;
use model::route::Routing;
use model::{AccessRole, Backoff};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// For a store's answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Between attempts to get the missing titles. A store may have been removed.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(3600));

/// The origin of each app.
type Origins = BTreeMap<String, Option<String>>;

/// Keeps `faces` in step with the routing, until the routing's sender is dropped.
pub async fn follow_faces(
    engine_api: Router,
    mut routing: watch::Receiver<Arc<Routing>>,
    faces: watch::Sender<Faces>,
) {
    let engine = ApiClient::in_process(engine_api, AccessRole::View, "the web page");
    let (mut titles, mut backoff) = (BTreeMap::<String, String>::new(), BACKOFF);
    loop {
        let served = origins(&routing.borrow());
        let wanted: BTreeSet<&String> = served.values().flatten().collect();
        titles.retain(|origin, _| wanted.contains(origin));
        faces.send_replace(faces_of(&served, &titles));
        let mut is_complete = true;
        for origin in wanted {
            let Some((store, app)) = store_of(origin).filter(|_| !titles.contains_key(origin)) else {
                continue;
            };
            if let Ok(Ok(entry)) = timeout(TIMEOUT, engine.call(api::store_app(store, app))).await {
                titles.insert(origin.clone(), entry.listing.title);
                faces.send_replace(faces_of(&served, &titles));
            } else {
                is_complete = false;
            }
        }
        let pause = if is_complete {
            Duration::MAX
        } else {
            backoff.advance()
        };
        let changed = async { routing.wait_for(|new| origins(new) != served).await.is_ok() };
        match timeout(pause, changed).await {
            Ok(true) => backoff.reset(),
            Ok(false) => return,
            Err(_elapsed) => {}
        }
    }
}

fn origins(routing: &Routing) -> Origins {
    routing
        .apps
        .iter()
        .map(|app| (app.name.clone(), app.origin.clone()))
        .collect()
}

/// `titles`: by origin.
fn faces_of(served: &Origins, titles: &BTreeMap<String, String>) -> Faces {
    let all = served.iter().map(|(name, origin)| {
        let listed = origin
            .as_ref()
            .and_then(|origin| titles.get(origin))
            .filter(|title| !title.is_empty());
        let title = listed.map_or(apps::ready::title(name), String::as_str).to_owned();
        let icon = Some(apps::ready::icon(name).map_or_else(|| letter(&title), str::to_owned));
        (name.clone(), Face { title, icon })
    });
    all.collect()
}
