//! The app stores that were added, and the ways to add another.

use super::add::ABOVE;
use super::catalog::store_link;
use super::forms::{Target, input};
use super::parts::{count, fold, head, section};
use crate::boards::size;
use crate::view::View;
use management::api;
use management::catalog::{KNOWN_STORES, StoreStatus};
use maud::{Html, html};

const TO: &str = "/act/stores";

pub(super) fn place(view: &View<'_>) -> Html {
    html! {
        (head("Stores", ABOVE, html! {}))
        p.quiet { "A store adds its apps to the catalog. The cluster contacts only the stores that an administrator has added." }
        @match view.call(api::stores()) {
            Ok(stores) => {
                @if stores.is_empty() { p.none { "No stores yet." } } @else {
                    (section("stores", "Your stores", html! { ul.rows { @for store in &stores { (row(view, store)) } } }))
                }
                @if view.is_admin() { (section("new-store", "Add a store", offers(&stores))) }
            }
            Err(note) => (note),
        }
    }
}

fn row(view: &View<'_>, store: &StoreStatus) -> Html {
    let name = store.name.as_str();
    let skipped = html! { @for app in &store.skipped { p { b { (app.name) } ": " (app.reason) } } };
    let means =
        "Its apps leave the catalog. Installed apps keep running, and learn of no newer files from it.";
    html! {
        li.row id={ "store-" (name) } {
            div {
                h3 { (name) }
                p.quiet { (store.url) }
                @if let Some(time) = store.changed_at {
                    p { a href=(store_link(name)) { (count(store.apps, "app")) } ", changed on " (view.time(time)) }
                }
                @if let Some(bytes) = store.fetching {
                    p.note.calm { "Fetching: " (size(bytes)) " so far" }
                } @else if let Some(error) = &store.error {
                    p.note.bad {
                        "The last fetch failed: " (error)
                        @if store.revision.is_some() { br; "The catalog keeps the apps that it had." }
                    }
                }
                @if !store.skipped.is_empty() { (fold(&format!("skipped-{name}"), &count(store.skipped.len(), "skipped app"), skipped)) }
            }
            @if view.is_admin() {
                (Target(TO, &[("name", name)]).buttons(&format!("refresh-{name}"), &[("refresh", "Refresh")]))
                (Target(TO, &[("name", name)]).confirm(&format!("remove-{name}"), means, ("remove", "Remove")))
            }
        }
    }
}

fn offers(added: &[StoreStatus]) -> Html {
    let missing: Vec<_> = KNOWN_STORES
        .iter()
        .filter(|known| added.iter().all(|store| store.name != known.name))
        .collect();
    let fields = html! {
        (input("URL", "url").kind("url").example("https://example.org/apps.zip").hint("A zip or tar.gz archive, in Bramble's format or in CasaOS's.").required())
        (input("Name", "name").example("club").hint("Lower-case letters, digits and hyphens. A store of the same name is replaced.").required())
        (input("Token, if the store is private", "token").kind("password"))
    };
    html! {
        @if !missing.is_empty() {
            ul.rows {
                @for known in missing {
                    li.row id={ "known-" (known.name) } {
                        div { h3 { (known.title) } p.quiet { (known.summary) } }
                        (Target(TO, &[("name", known.name)]).buttons(&format!("add-{}", known.name), &[("add", "Add")]))
                    }
                }
            }
        }
        (fold("by-url", "Another store, by its URL …", Target(TO, &[]).fields("by-url-form", fields, ("add", "Add the store"))))
    }
}
