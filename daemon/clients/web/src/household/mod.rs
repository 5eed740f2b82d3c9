//! The household's page: tiles for the apps that the owner has chosen, without a password.
//!
//! The page is rendered from the board's routing, so it needs no leader and costs the cluster no request. Its listeners answer only the LAN.

mod faces;
#[cfg(test)]
mod tests;
mod tiles;

pub use faces::follow_faces;

use crate::cluster::ClusterState;
use crate::guard::{host, with_defaults};
use crate::icons::icon_or_nothing;
use crate::page::Page;
use crate::port_80;
use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use guestpages::{Faces, POLICY};
use model::https::PRIVATE_DOMAINS;
use model::route::Routing;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

const PATH: &str = "/household";
const MANIFEST: &str = "/household/manifest.json";
const SCRIPT: &str = "/household/household.js";
const SMALL_ICON: &str = "/household/icon-192.png";
const LARGE_ICON: &str = "/household/icon-512.png";
const FILES: [(&str, &str, &[u8]); 3] = [
    (
        SCRIPT,
        "text/javascript; charset=utf-8",
        include_bytes!("../assets/household.js"),
    ),
    (SMALL_ICON, "image/png", include_bytes!("icon-192.png")),
    (LARGE_ICON, "image/png", include_bytes!("icon-512.png")),
];
const HEADERS: [(&str, &str); 4] = [
    // Otherwise another site could tell by an image's success which apps exist.
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-store"),
];
/// Requests for icons cause at most one look at the cluster in this time.
const LOOK_INTERVAL: Duration = Duration::from_secs(30);

/// The board's knowledge from which the household's page is rendered.
pub struct HouseholdSources {
    /// The routing of the newest network map.
    pub routing: watch::Receiver<Arc<Routing>>,
    /// The output of [`follow_faces`].
    pub faces: watch::Receiver<Faces>,
    /// The address of the administrators' page, while that is served.
    pub admin: watch::Receiver<Option<SocketAddr>>,
}

/// The listener that serves the page.
#[derive(Clone, Copy)]
pub(crate) enum Listener {
    Port80,
    /// The administrators' port, which also has HTTPS.
    Admin,
}

/// The state that the page's routes share.
pub(crate) struct Household {
    page: Arc<Page>,
    hostname: String,
    sources: HouseholdSources,
    last_look: Mutex<Option<(Instant, Arc<ClusterState>)>>,
}

type Served = State<(Arc<Household>, Listener)>;

impl Household {
    pub fn new(page: Arc<Page>, hostname: String, sources: HouseholdSources) -> Arc<Self> {
        Arc::new(Self {
            page,
            hostname,
            sources,
            last_look: Mutex::default(),
        })
    }

    pub fn router(self: &Arc<Self>, listener: Listener) -> Router {
        let state = (self.clone(), listener);
        let mut router = Router::new()
            .route(PATH, get(show))
            .route(MANIFEST, get(manifest))
            .route("/household/icons/{app}", get(icon));
        for (path, kind, bytes) in FILES {
            router = router.route(
                path,
                get(move || std::future::ready(([(header::CONTENT_TYPE, kind)], bytes))),
            );
        }
        if matches!(listener, Listener::Port80) {
            router = router.route("/", get(show));
        }
        router
            .route_layer(middleware::from_fn_with_state(state.clone(), admit))
            .with_state(state)
    }

    fn routing(&self) -> Arc<Routing> {
        self.sources.routing.borrow().clone()
    }

    fn admin_port(&self) -> Option<u16> {
        self.sources.admin.borrow().map(|address| address.port())
    }

    /// False for a request through a proxy, and for a name that a stranger's DNS server may have led here.
    fn is_for(&self, headers: &HeaderMap) -> bool {
        let routing = self.routing();
        let is_own = |host: &str| {
            let (label, domain) = host.split_once('.').unwrap_or((host, "local"));
            let is_named = [&self.page.name(), &self.page.name_on_card, &self.hostname]
                .iter()
                .any(|name| name.eq_ignore_ascii_case(label));
            is_named && PRIVATE_DOMAINS.contains(&domain)
                || routing
                    .gateway
                    .as_ref()
                    .is_some_and(|gateway| gateway.page_name == host)
                || host
                    .trim_matches(['[', ']'])
                    .parse::<IpAddr>()
                    .is_ok_and(admission::is_on_lan)
        };
        let has_tiles = tiles::chosen(&routing).next().is_some();
        has_tiles && !guestpages::is_forwarded(headers) && is_own(&host_name(headers))
    }

    async fn cluster(&self) -> Arc<ClusterState> {
        let mut last = self.last_look.lock().await;
        if let Some((at, state)) = &*last
            && at.elapsed() < LOOK_INTERVAL
        {
            return state.clone();
        }
        let state = Box::pin(self.page.observer.state()).await;
        *last = Some((Instant::now(), state.clone()));
        state
    }
}

fn host_name(headers: &HeaderMap) -> String {
    host(headers)
        .map(|host| host.host().trim_end_matches('.').to_ascii_lowercase())
        .unwrap_or_default()
}

/// Answers strangers exactly as a cluster without chosen apps answers everybody.
async fn admit(State((household, listener)): Served, request: Request, next: Next) -> Response {
    if !household.is_for(request.headers()) {
        return match listener {
            Listener::Port80 => port_80::redirect(household.admin_port(), request.headers()),
            Listener::Admin => Redirect::temporary("/").into_response(),
        };
    }
    with_defaults(next.run(request).await, &HEADERS)
}

async fn show(State((household, listener)): Served, headers: HeaderMap) -> Response {
    let (host, routing) = (host_name(&headers), household.routing());
    let admin = match listener {
        Listener::Port80 => household
            .admin_port()
            .map(|port| format!("http://{host}:{port}/")),
        Listener::Admin => Some("/".to_owned()),
    };
    let page = tiles::page(
        &household.page.name(),
        &routing,
        &household.sources.faces.borrow(),
        &host,
        admin.as_deref(),
    );
    let policy = format!("{POLICY}; script-src 'self'; manifest-src 'self'; connect-src 'self' https:");
    (
        [(header::CONTENT_SECURITY_POLICY, policy)],
        axum::response::Html(page),
    )
        .into_response()
}

async fn manifest(State((household, _)): Served) -> Response {
    let text = tiles::manifest(&household.page.name()).to_string();
    ([(header::CONTENT_TYPE, "application/manifest+json")], text).into_response()
}

/// A chosen app's own icon.
async fn icon(State((household, _)): Served, Path(app): Path<String>) -> Response {
    if !household.routing().household.contains(&app) {
        return StatusCode::NOT_FOUND.into_response();
    }
    let state = household.cluster().await;
    let icon = household.page.icons.own(&state, &app).await;
    icon_or_nothing(icon)
}
