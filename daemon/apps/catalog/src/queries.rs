//! Answers from the copies. All of them block.

use crate::index::{self, Row};
use crate::{Copies, RELEASE, sanitize};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::catalog::{
    AddedStore, AppIcon, CatalogEntry, CatalogPage, CatalogQuery, OWN_STORE, SkippedApp, StoreStatus,
};
use model::errdefs::Error;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;

const MAX_PAGE: usize = 500;
const MAX_SKIPPED: usize = 200;

/// The apps of a cluster's stores.
pub struct Catalog {
    /// This board's copies.
    pub copies: Copies,
    /// The stores, by name.
    pub stores: Vec<AddedStore>,
    /// The architectures of the nodes, such as `arm64`.
    pub architectures: BTreeSet<String>,
}

impl Catalog {
    /// All stores, with the progress and the errors in [`crate::Fetches::statuses`].
    pub fn statuses(&self, fetches: &[StoreStatus]) -> Vec<StoreStatus> {
        let status = |store: &AddedStore| {
            let fetch = fetches.iter().find(|fetch| fetch.name == store.name);
            let mut status = StoreStatus {
                name: store.name.clone(),
                url: public_url(&store.spec.url),
                revision: store.copy.as_ref().map(|copy| copy.revision.clone()),
                changed_at: store.copy.as_ref().map(|copy| copy.changed_at),
                ..fetch.cloned().unwrap_or_default()
            };
            let scanned = self.scan(store, None, &mut |Row { listing, .. }| match listing.obstacle {
                None => status.apps += 1,
                Some(_) if status.skipped.len() >= MAX_SKIPPED => {}
                Some(reason) => status.skipped.push(SkippedApp {
                    name: listing.name,
                    reason,
                }),
            });
            if let Err(error) = scanned {
                status.error.get_or_insert(error.to_string());
            }
            status
        };
        self.stores.iter().map(status).collect()
    }

    /// A page of the apps that match, and that the nodes can run.
    pub fn search(&self, query: &CatalogQuery) -> CatalogPage {
        let limit = query.limit.unwrap_or(MAX_PAGE).min(MAX_PAGE);
        let is_asked = |store: &&AddedStore| match &query.store {
            Some(name) => store.name == *name,
            None => store.name != OWN_STORE,
        };
        let mut page = CatalogPage::default();
        for store in self.stores.iter().filter(is_asked) {
            // An unreadable copy must not hide the other stores. Its store's status has the error.
            let _ = self.scan(store, None, &mut |Row { listing, .. }| {
                if listing.obstacle.is_none() && listing.matches(&query.words) {
                    page.total += 1;
                    if page.total > query.offset && page.apps.len() < limit {
                        page.apps.push(listing);
                    }
                }
            });
        }
        page
    }

    /// An app, even if it has an obstacle.
    ///
    /// # Errors
    /// 404 if there is none; 409 if its entry is broken, or this board lacks the copy.
    pub fn entry(&self, store: &str, app: &str) -> Result<CatalogEntry, Error> {
        let (copy, Row { listing, entry, .. }) = self.find(store, app)?;
        let Some(entry) = entry else {
            let reason = listing.obstacle.unwrap_or_default();
            return Err(Error::Conflict(format!(
                "{store}/{app} can't be installed: {reason}"
            )));
        };
        let bytes = entry.read(&copy).map_err(|error| unreadable(store, &error))?;
        let entry: CatalogEntry =
            serde_json::from_slice(&bytes).map_err(|error| unreadable(store, &error.into()))?;
        let added = self.stores.iter().find(|added| added.name == store);
        let edition = added.and_then(|added| added.copy.as_ref()?.edition.as_ref());
        Ok(CatalogEntry {
            listing,
            catalog_release: edition.map(|edition| edition.release.clone()),
            ..entry
        })
    }

    /// An app's icon.
    ///
    /// # Errors
    /// 404 if there is none; 409 if this board lacks the copy.
    pub fn icon(&self, store: &str, app: &str) -> Result<AppIcon, Error> {
        let missing = || Error::not_found(format!("icon of {store}/{app}"));
        let (copy, row) = self.find(store, app)?;
        let bytes = row
            .icon
            .ok_or_else(missing)?
            .read(&copy)
            .map_err(|error| unreadable(store, &error))?;
        Ok(AppIcon {
            media_type: sanitize::media_type(&bytes).ok_or_else(missing)?.to_owned(),
            data: BASE64_STANDARD.encode(bytes),
        })
    }

    fn find(&self, name: &str, app: &str) -> Result<(File, Row), Error> {
        let store = self.stores.iter().find(|store| store.name == name);
        let store = store.ok_or_else(|| Error::not_found(format!("store {name}")))?;
        let mut rows = Vec::new();
        let copy = self.scan(store, Some(app), &mut |row| rows.push(row))?;
        // Clients then take the built-in app.
        rows.retain(|row| name != OWN_STORE || row.listing.obstacle.is_none());
        let row = rows.into_iter().max_by_key(|row| row.entry.is_some());
        copy.zip(row)
            .ok_or_else(|| Error::not_found(format!("app {name}/{app}")))
    }

    /// Visits a store's rows, and returns the copy. There is none before the first fetch, or if the built-in catalog is newer.
    fn scan(
        &self,
        store: &AddedStore,
        only: Option<&str>,
        visit: &mut dyn FnMut(Row),
    ) -> Result<Option<File>, Error> {
        let Some(copy) = &store.copy else { return Ok(None) };
        if copy
            .edition
            .as_ref()
            .is_some_and(|edition| edition.is_before(RELEASE))
        {
            return Ok(None);
        }
        let mut complete = |mut row: Row| {
            row.listing.store.clone_from(&store.name);
            let built_for = &row.listing.architectures;
            if !built_for.is_empty() && !built_for.iter().any(|one| self.architectures.contains(one)) {
                row.listing.obstacle = Some(format!("it has images only for {}", built_for.join(", ")));
            }
            visit(row);
        };
        let failed = |error: io::Error| unreadable(&store.name, &error);
        let file = self.copies.open(&copy.revision).map_err(failed)?;
        index::scan(&file, only, &mut complete).map_err(failed)?;
        Ok(Some(file))
    }
}

fn unreadable(store: &str, error: &io::Error) -> Error {
    Error::Conflict(format!(
        "the leader can't read its copy of the store {store} ({error}): run `bramble store refresh {store}`, or remove the store"
    ))
}

/// A URL without the parts that may have a token.
fn public_url(url: &str) -> String {
    let shown = |url: reqwest::Url| format!("{}{}", url.origin().ascii_serialization(), url.path());
    reqwest::Url::parse(url).map(shown).unwrap_or_default()
}
