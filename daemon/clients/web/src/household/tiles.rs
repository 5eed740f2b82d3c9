//! The markup of the household's page. Pure.

use super::{LARGE_ICON, MANIFEST, PATH, SCRIPT, SMALL_ICON};
use crate::addresses::is_away;
use guestpages::{Face, Faces, THEME_COLOUR};
use maud::{Html, html};
use model::household::{Availability, ServedApp};
use model::https::{PRIVATE_DOMAINS, PROBE_PATH, is_within};
use model::route::{Routing, covers};
use serde_json::{Value, json};
use spec::ServicePage;

/// The page as a browser sees it that has asked for `host`. `admin`: the URL of the administrators' page.
pub(super) fn page(name: &str, routing: &Routing, faces: &Faces, host: &str, admin: Option<&str>) -> String {
    let head = html! {
        link rel="manifest" href=(MANIFEST);
        link rel="icon" href=(SMALL_ICON);
        link rel="apple-touch-icon" href=(SMALL_ICON);
        style { (Html::from_already_escaped_const(include_str!("tiles.css"))) }
        script type="module" src=(SCRIPT) {}
    };
    let body = html! {
        header { p { "Welcome" } h1 { (name) } }
        main id="tiles" {
            ul { @for app in chosen(routing) { (tile(app, faces, Link::to(app, routing, host))) } }
        }
        footer { @if let Some(url) = admin { a href=(url) { "Administration" } } }
    };
    guestpages::document(name, head, body)
}

/// The chosen apps that exist, in the owner's order.
pub(super) fn chosen(routing: &Routing) -> impl Iterator<Item = &ServedApp> {
    routing
        .household
        .iter()
        .filter_map(|name| routing.apps.iter().find(|app| app.name == *name))
}

fn tile(app: &ServedApp, faces: &Faces, link: Link) -> Html {
    let plain = Face::plain(&app.name);
    let face = faces.get(&app.name).unwrap_or(&plain);
    let (class, state) = match app.availability {
        Availability::Ready => ("tile", ""),
        Availability::Starting => ("tile", "Starting …"),
        Availability::Stopped => ("tile resting", "Stopped"),
        Availability::BoardOff => ("tile resting", "Its board is off"),
        Availability::Failing => ("tile resting", "Not available"),
    };
    html! {
        li data-app=(app.name) {
            a class=(class) href=[link.url] data-probe=[link.probe] {
                span.icon { (face.image()) img.own src={ (PATH) "/icons/" (app.name) } alt="" hidden; }
                b { (face.title) }
                small { (state) }
            }
        }
    }
}

/// Where a tile leads.
struct Link {
    /// None for a port while nothing answers there. A route explains itself.
    url: Option<String>,
    /// The URL that tells whether the browser trusts the route's certificate. A guest's phone lacks the local authority.
    probe: Option<String>,
}

impl Link {
    fn to(app: &ServedApp, routing: &Routing, host: &str) -> Self {
        let Some(route) = &app.route else {
            // A device does not reach the boards' own addresses. The holder of the floating address passes their ports on.
            let own = app.address.filter(|_| !is_away(host));
            let host = own.map_or_else(|| host.to_owned(), |address| address.to_string());
            let page = app
                .page
                .as_deref()
                .filter(|_| app.availability == Availability::Ready);
            let url = page
                .and_then(|page| page.parse::<ServicePage>().ok())
                .map(|page| page.at(host));
            return Self { url, probe: None };
        };
        let is_private = |name: &str| PRIVATE_DOMAINS.iter().any(|domain| is_within(name, domain));
        let is_certified = |name: &str| {
            let mut patterns = routing.https.certificates.iter().flat_map(|one| &one.names);
            patterns.any(|pattern| covers(pattern, name))
        };
        let second = route
            .strip_suffix(".local")
            .filter(|_| is_away(host))
            .and_then(|label| {
                let prefix = format!("{label}.");
                let own = routing
                    .routes
                    .iter()
                    .filter(|other| app.services.contains(&other.service));
                let names = own
                    .map(|other| other.name.as_str())
                    .filter(|name| name.starts_with(&prefix) && !is_within(name, "local"));
                names.min_by_key(|&name| (!is_certified(name), is_private(name)))
            });
        let name = second.unwrap_or(route.as_str());
        let scheme = if is_certified(name) && !is_private(name) {
            "https"
        } else {
            "http"
        };
        Self {
            url: Some(format!("{scheme}://{name}/")),
            probe: (is_certified(name) && is_private(name)).then(|| format!("https://{name}{PROBE_PATH}")),
        }
    }
}

/// The web manifest, for a phone's home screen.
pub(super) fn manifest(name: &str) -> Value {
    let icon = |path: &str, sizes: &str| json!({ "src": path, "sizes": sizes, "type": "image/png", "purpose": "any maskable" });
    json!({
        "name": name,
        "start_url": PATH,
        "display": "standalone",
        "theme_color": THEME_COLOUR,
        "background_color": THEME_COLOUR,
        "icons": [icon(SMALL_ICON, "192x192"), icon(LARGE_ICON, "512x512")],
    })
}
