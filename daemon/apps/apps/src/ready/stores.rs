//! The whole catalog: the built-in apps, their fetched replacements, and the apps of other stores.

use super::catalog::CATALOG;
use super::{Ready, find};
use client::ApiClient;
use management::api;
use management::catalog::{CatalogPage, Listing, OWN_STORE};
use model::errdefs::Error;

/// The app `STORE/APP`, or the newest copy of Bramble's own app `APP`. The built-in app stands in while the leader lacks its copy of the
/// fetched catalog, as after a restore without a network.
///
/// # Errors
/// The API's error.
pub async fn lookup(client: &ApiClient, id: &str) -> Result<Option<Ready>, Error> {
    match (lookup_for_upgrade(client, id).await, split(id)) {
        (Err(error), (OWN_STORE, name)) if error.status() == 409 => find(name).map(Some).ok_or(error),
        (found, _) => found,
    }
}

/// An app's store and name.
fn split(id: &str) -> (&str, &str) {
    id.split_once('/').unwrap_or((OWN_STORE, id))
}

/// [`lookup`] without the stand-in, whose file may be older than the installed file.
///
/// # Errors
/// The API's error.
pub async fn lookup_for_upgrade(client: &ApiClient, id: &str) -> Result<Option<Ready>, Error> {
    let (store, name) = split(id);
    if store.is_empty() || name.is_empty() {
        return Ok(None);
    }
    match client.call(api::store_app(store, name)).await {
        Ok(entry) => Ok(Some(entry.into())),
        Err(error) if is_unknown(&error) => Ok(find(name).filter(|_| store == OWN_STORE)),
        Err(error) => Err(error),
    }
}

/// A page of the apps that have all these words, of one store or of all. Bramble's own apps come first, by category.
///
/// # Errors
/// The API's error.
pub async fn browse(
    client: &ApiClient,
    words: &str,
    store: Option<&str>,
    offset: usize,
    limit: usize,
) -> Result<CatalogPage, Error> {
    let mut own = Vec::new();
    if store.is_none_or(|store| store == OWN_STORE) {
        own = with_built_in(fetched(client, "", Some(OWN_STORE), 0, usize::MAX).await?.apps);
        own.retain(|app| app.matches(words));
    }
    let mut page = CatalogPage {
        total: own.len(),
        apps: own.into_iter().skip(offset).take(limit).collect(),
    };
    if store != Some(OWN_STORE) {
        let (offset, limit) = (offset.saturating_sub(page.total), limit - page.apps.len());
        let others = fetched(client, words, store, offset, limit).await?;
        page.total += others.total;
        page.apps.extend(others.apps);
    }
    Ok(page)
}

/// Joins as many of the API's pages as the limit needs.
async fn fetched(
    client: &ApiClient,
    words: &str,
    store: Option<&str>,
    offset: usize,
    limit: usize,
) -> Result<CatalogPage, Error> {
    let mut apps = Vec::new();
    loop {
        let next = offset.saturating_add(apps.len());
        let call = api::catalog(Some(words), store, Some(next), Some(limit - apps.len()));
        let page = match client.call(call).await {
            Err(error) if is_unknown(&error) => CatalogPage::default(),
            page => page?,
        };
        let is_last = page.apps.is_empty() || next.saturating_add(page.apps.len()) >= page.total;
        apps.extend(page.apps);
        if is_last || apps.len() >= limit {
            return Ok(CatalogPage {
                apps,
                total: page.total,
            });
        }
    }
}

/// A release without stores answers administrators with 404, and the other roles with 403.
fn is_unknown(error: &Error) -> bool {
    error.status() == 404 || error.status() == 403
}

/// The built-in apps, with fetched ones in their places. A new app joins the end of its category.
fn with_built_in(fetched: Vec<Listing>) -> Vec<Listing> {
    let mut all: Vec<Listing> = CATALOG.iter().map(|entry| entry.read().listing).collect();
    for app in fetched {
        if let Some(place) = all.iter().position(|other| other.name == app.name) {
            all[place] = app;
        } else {
            let last = all.iter().rposition(|other| other.category == app.category);
            all.insert(last.map_or(all.len(), |last| last + 1), app);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fetched_apps_replace_built_in_ones_and_join_their_categories() {
        let fetched = ["immich", "slides"].map(|name| Listing {
            store: OWN_STORE.to_owned(),
            name: name.to_owned(),
            category: "Photos and media".to_owned(),
            ..Listing::default()
        });
        let all = with_built_in(fetched.to_vec());
        assert_eq!(all.len(), CATALOG.len() + 1);
        let photos = all
            .chunk_by(|one, next| one.category == next.category)
            .next()
            .unwrap();
        assert_eq!((photos.first(), photos.last()), (fetched.first(), fetched.last()));
    }
}
