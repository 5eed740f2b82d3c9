//! The catalog: the ready apps and the apps of stores. The board searches, so a browser gets only one page of apps.

use super::icon;
use super::parts::count;
use crate::app::App;
use crate::lookups::{APPS_PER_PAGE, Query};
use crate::place::link;
use crate::view::View;
use apps::ready::{self, Ready};
use management::catalog::{CatalogPage, Listing, OWN_STORE};
use management::{AppStatus, api};
use maud::{Html, html};

/// The segment of an address that stands for all stores. No store can have this name.
const ALL_STORES: &str = "_";

/// A search. It is part of the address, so that Back returns to its results.
#[derive(Clone, Copy, Default)]
pub(super) struct Search<'a> {
    store: Option<&'a str>,
    /// The number of earlier pages.
    page: usize,
    words: &'a str,
}

impl<'a> Search<'a> {
    /// Parses `STORE/PAGE[/WORDS]`.
    pub fn parse(segments: &[&'a str]) -> Option<Self> {
        Some(Self {
            store: Some(*segments.first()?).filter(|store| *store != ALL_STORES),
            page: segments.get(1)?.parse::<u16>().ok()?.checked_sub(1)?.into(),
            words: segments.get(2).copied().unwrap_or_default(),
        })
    }

    fn link(self) -> String {
        let page = (self.page + 1).to_string();
        link(&[
            "add",
            "search",
            self.store.unwrap_or(ALL_STORES),
            &page,
            self.words,
        ])
    }
}

/// The link to a store's apps.
pub(super) fn store_link(name: &str) -> String {
    Search {
        store: Some(name),
        ..Search::default()
    }
    .link()
}

/// The link to the questions of `APP` or `STORE/APP`.
pub(super) fn app_link(id: &str) -> String {
    link(&Vec::from_iter(["add", "ready"].into_iter().chain(id.split('/'))))
}

/// The catalog's app from which an app was installed: `APP` or `STORE/APP`.
pub(super) fn origin(status: &AppStatus) -> Option<&str> {
    status.app.deployed.as_ref()?.origin.as_deref()
}

pub(super) fn results(view: &View<'_>, apps: &[App<'_>], search: Search<'_>) -> Html {
    let query = Query::Catalog(
        search.store.map(str::to_owned),
        search.words.to_owned(),
        search.page,
    );
    let new_search = Search {
        store: search.store,
        ..Search::default()
    };
    html! {
        label #search-label {
            "Search the catalog"
            input #search type="search" value=(search.words) data-place=(new_search.link()) maxlength="100"
                placeholder="photos, ads, passwords …" autocapitalize="none";
        }
        (store_tabs(view, search))
        @match view.get::<CatalogPage>(query) {
            Ok(found) => {
                p.quiet #found role="status" { (count(found.total, "app")) }
                (groups(view, apps, &found.apps))
                @if found.total == 0 {
                    p.none {
                        "No ready app matches. A " a href="#/add/stores" { "store" } " may have the app. Most apps also have a compose file in their own guide: "
                        a href="#/add/file" { "paste it" } "."
                    }
                }
                (pages(search, found.total))
            }
            Err(note) => {
                (note)
                @if search.store.is_none() && search.page == 0 {
                    (groups(view, apps, &Vec::from_iter(ready::search(search.words).iter().map(Ready::listing))))
                }
            }
        }
    }
}

fn store_tabs(view: &View<'_>, search: Search<'_>) -> Html {
    let mut stores = view.call(api::stores()).unwrap_or_default();
    stores.retain(|store| store.name != OWN_STORE);
    let tab = |store: Option<&str>, label: &str| {
        let target = Search {
            store,
            page: 0,
            words: search.words,
        };
        html! { a href=(target.link()) aria-current=[(store == search.store).then_some("page")] { (label) } }
    };
    html! {
        @if !stores.is_empty() {
            nav.tabs aria-label="Stores" {
                (tab(None, "All"))
                (tab(Some(OWN_STORE), "Bramble"))
                @for store in &stores { (tab(Some(store.name.as_str()), &store.name)) }
            }
        }
    }
}

fn heading(app: &Listing) -> String {
    match app.category.as_str() {
        _ if !app.is_own() => format!("From the store {}", app.store),
        "" => "Other apps".to_owned(),
        category => category.to_owned(),
    }
}

fn groups(view: &View<'_>, apps: &[App<'_>], found: &[Listing]) -> Html {
    let statuses = view.call(api::apps(None)).unwrap_or_default();
    // Several stores may have an app of one name.
    let is_installed = |listing: &Listing| {
        let status = statuses.iter().find(|status| status.app.name == listing.name);
        apps.iter().any(|app| app.name == listing.name)
            && status.and_then(origin).unwrap_or(listing.name.as_str()) == listing.id()
    };
    html! {
        @for group in found.chunk_by(|one, next| heading(one) == heading(next)) {
            section {
                h2 { (heading(&group[0])) }
                ul.cards.ready { @for app in group { (card(app, is_installed(app))) } }
            }
        }
    }
}

pub(super) fn card(app: &Listing, is_installed: bool) -> Html {
    html! {
        li.card.app {
            (icon::listed(&app.store, &app.name))
            div {
                h3 { a.name href=(app_link(&app.id())) { (app.title) } }
                p.quiet { (app.summary) }
                @if is_installed { p.state.well { "Installed" } }
            }
        }
    }
}

fn pages(search: Search<'_>, total: usize) -> Html {
    let last = total.saturating_sub(1) / APPS_PER_PAGE;
    let to = |page: usize| {
        Search {
            page: page.min(last),
            ..search
        }
        .link()
    };
    html! {
        @if last > 0 || search.page > 0 {
            nav.title #pages aria-label="Pages" {
                p.quiet { "Page " (search.page + 1) " of " (last + 1) }
                div.buttons {
                    @if search.page > 0 { a.button rel="prev" href=(to(search.page - 1)) { "Previous" } }
                    @if search.page < last { a.button rel="next" href=(to(search.page + 1)) { "Next" } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_other_pages_keep_the_search_and_stay_in_range() {
        let shown = |page, total| pages(Search::parse(&["club", page, "a/b"]).unwrap(), total).into_string();
        assert_eq!(shown("1", APPS_PER_PAGE), "");
        for (page, direction, target) in [("1", "next", 2), ("2", "prev", 1), ("9", "prev", 2)] {
            let markup = shown(page, APPS_PER_PAGE + 1);
            let expected = format!("rel=\"{direction}\" href=\"#/add/search/club/{target}/a%2Fb\"");
            assert!(
                markup.contains(&expected) && markup.matches("<a ").count() == 1,
                "{markup}"
            );
        }
        for page in ["0", "-1", "18446744073709551615"] {
            assert!(Search::parse(&[ALL_STORES, page]).is_none(), "{page}");
        }
    }
}
