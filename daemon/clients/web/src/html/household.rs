//! The choice of the apps on the household's page. For administrators.

use super::forms::{Target, check_box};
use super::parts::section;
use crate::app::App;
use crate::lookups::Query;
use crate::rows::in_url;
use crate::view::View;
use maud::{Html, html};
use model::Cluster;
use model::route::PAGE_PORT;
use model::settings::HOUSEHOLD;

pub(super) fn tab(view: &View<'_>) -> Html {
    let chosen = match view.get::<Cluster>(Query::api("/swarm")) {
        Ok(cluster) => HOUSEHOLD.get(&cluster.spec).unwrap_or_default(),
        Err(note) => return note,
    };
    let mut offered = crate::app::all(view.state, view.host, view.now);
    offered.retain(|app| chosen.contains(app.name) || may_have_page(app));
    let url = format!("http://{}/", in_url(view.host));
    let boxes = html! {
        p {
            "Everybody on your network sees these apps at "
            @if chosen.0.is_empty() { (url) } @else { a href=(url) { (url) } }
            ", without a password. Each app keeps its own sign-in."
        }
        @if view.port != PAGE_PORT { p.note { "A board whose card has the setting " code { "web" } " does not serve the household's page." } }
        @for app in &offered {
            (check_box(view.title(app.name), &format!("app:{}", app.name), chosen.contains(app.name)))
        }
    };
    let content = match offered.is_empty() {
        true => html! { p.none { "No app has a web page yet. " a href="#/add" { "Add an app" } } },
        false => {
            html! { div.card { (Target("/act/household", &[]).fields("household-apps", boxes, ("save", "Save"))) } }
        }
    };
    section("household", "The household's page", content)
}

/// The ports of an app that does not run have no URLs.
fn may_have_page(app: &App<'_>) -> bool {
    let mut rows = app.members.iter().map(|member| &member.row);
    app.url().is_some() || rows.any(|row| !row.routes.is_empty() || !row.is_running && !row.ports.is_empty())
}
