//! The list of app stores. Each is a secret that no service can mount: its data are the URL and the token, and a label names the
//! managers' copy.

use crate::secrets_configs;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::catalog::{
    AddedStore, KNOWN_STORES, STORE_SECRET_PREFIX, StoreCopy, StoreSpec, is_valid_name,
};
use management::rollout::ReleasePolicy;
use model::errdefs::{Error, Reason};
use model::{Hidden, Labels, Node, Secret, SecretSpec, Timestamp};
use serde_json::json;
use state::{Format, Transaction, View};
use url::Url;

const COPY_LABEL: &str = "bramble.store.copy";
const OWN_ARCHIVE: &str = "bramble-catalog.tar.gz";
const MAX_STORES: usize = 16;
const MAX_NAME: usize = 32;
/// The longest URL, and the longest token.
const MAX_TEXT: usize = 4096;

/// A change of a store.
#[derive(Clone, Debug)]
pub enum StoreChange {
    /// Adds or replaces it; the id is for its secret, if the store is new.
    Set(String, StoreSpec),
    /// Notes the leader's copy, unless the store no longer has this spec.
    Fetched(StoreSpec, Box<StoreCopy>),
    /// Removes it.
    Remove,
}

/// All stores, by name.
pub fn all(view: &View) -> Vec<AddedStore> {
    let mut all = Vec::from_iter(view.secrets().filter_map(|secret| decode(&secret.spec)));
    all.sort_by(|one, other| one.name.cmp(&other.name));
    all
}

/// The store with this name.
///
/// # Errors
/// 404 if there is none.
pub fn named(view: &View, name: &str) -> Result<AddedStore, Error> {
    let found = view
        .secret_named(&secret_name(name))
        .and_then(|secret| decode(&secret.spec));
    found.ok_or_else(|| Error::not_found(format!("store {name}")))
}

/// Each store's name, and the revision of its apps.
pub fn revisions(view: &View) -> Vec<(String, Option<String>)> {
    let revision = |store: AddedStore| (store.name, store.copy.map(|copy| copy.revision));
    all(view).into_iter().map(revision).collect()
}

fn secret_name(store: &str) -> String {
    format!("{STORE_SECRET_PREFIX}{store}")
}

fn decode(secret: &SecretSpec) -> Option<AddedStore> {
    let name = secret.name.strip_prefix(STORE_SECRET_PREFIX)?;
    let data = BASE64_STANDARD.decode(secret.data.as_ref()?.reveal()).ok()?;
    let copy = secret.labels.as_ref().and_then(|labels| labels.get(COPY_LABEL));
    Some(AddedStore {
        name: name.to_owned(),
        spec: serde_json::from_slice(&data).ok()?,
        copy: copy.and_then(|copy| serde_json::from_str(copy).ok()),
    })
}

fn encode(name: &str, spec: &StoreSpec, copy: Option<&StoreCopy>) -> SecretSpec {
    SecretSpec {
        name: secret_name(name),
        data: Some(Hidden::new(BASE64_STANDARD.encode(json!(spec).to_string()))),
        labels: Some(Labels::from_iter(
            copy.map(|copy| (COPY_LABEL.to_owned(), json!(copy).to_string())),
        )),
        ..SecretSpec::default()
    }
}

impl StoreChange {
    pub(crate) fn decide(self, view: &View, name: &str, now: Timestamp) -> Result<Transaction, Error> {
        let (secret, old) = (view.secret_named(&secret_name(name)), named(view, name).ok());
        match (self, secret) {
            (Self::Set(..), None) if all(view).len() >= MAX_STORES => Err(Error::Conflict(format!(
                "a cluster can have {MAX_STORES} stores: remove one first"
            ))),
            (Self::Set(id, spec), None) => {
                let spec = encode(name, &checked(view, name, spec)?, None);
                secrets_configs::create::<Secret>(view, &id, spec, now)
            }
            (Self::Set(_, spec), Some(secret)) => {
                // The old copy serves until the new URL has answered.
                let copy = old
                    .and_then(|old| old.copy)
                    .map(|copy| StoreCopy { etag: None, ..copy });
                Ok(replace(
                    secret,
                    encode(name, &checked(view, name, spec)?, copy.as_ref()),
                    now,
                ))
            }
            (Self::Fetched(spec, copy), Some(secret)) if old.as_ref().is_some_and(|old| old.spec == spec) => {
                Ok(replace(secret, encode(name, &spec, Some(&*copy)), now))
            }
            (Self::Fetched(..), _) => Ok(Transaction::new()),
            (Self::Remove, Some(secret)) => secrets_configs::remove::<Secret>(view, secret.id.as_str()),
            (Self::Remove, None) => Err(Error::not_found(format!("store {name}"))),
        }
    }
}

fn replace(old: &Secret, spec: SecretSpec, now: Timestamp) -> Transaction {
    let mut new = Secret { spec, ..old.clone() };
    new.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(new);
    transaction
}

fn nodes(view: &View) -> impl Iterator<Item = &Node> {
    view.nodes().map(|node| &**node)
}

/// The valid spec, with a well-known store's URL filled in.
fn checked(view: &View, name: &str, mut spec: StoreSpec) -> Result<StoreSpec, Error> {
    if !is_valid_name(name, MAX_NAME) {
        return Err(Error::mistake(
            Reason::InvalidName,
            format!("invalid name of a store: use up to {MAX_NAME} lowercase letters, digits, - and _"),
        ));
    }
    crate::releases::all_read(view, Format::Claims, "app stores")?;
    if spec.url.is_empty() {
        spec.url = known_url(view, name)?;
    }
    if spec.url.len() > MAX_TEXT
        || !Url::parse(&spec.url).is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
    {
        return Err(Error::mistake(
            Reason::InvalidUrl,
            "invalid URL of a store: use the https:// or http:// address of a zip or tar.gz archive",
        ));
    }
    spec.token = spec.token.filter(|token| !token.reveal().is_empty());
    let token = spec.token.as_ref().map_or("", |token| token.reveal().as_str());
    if token.len() > MAX_TEXT || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Error::mistake(
            Reason::InvalidSecret,
            "invalid token of a store: give only the token, without spaces",
        ));
    }
    Ok(spec)
}

fn known_url(view: &View, name: &str) -> Result<String, Error> {
    let Some(known) = KNOWN_STORES.iter().find(|known| known.name == name) else {
        let names = Vec::from_iter(KNOWN_STORES.iter().map(|known| known.name)).join(", ");
        return Err(Error::mistake(
            Reason::InvalidUrl,
            format!("{name} is not a well-known store ({names}): give its URL"),
        ));
    };
    let beside_releases = || {
        let bundle = ReleasePolicy::of(&view.cluster()?.spec, nodes(view)).url?;
        Some(Url::parse(&bundle).ok()?.join(OWN_ARCHIVE).ok()?.to_string())
    };
    known
        .url
        .map(str::to_owned)
        .or_else(beside_releases)
        .ok_or_else(|| {
            Error::invalid(format!(
                "this cluster has no URL of releases: give the URL of a release's {OWN_ARCHIVE}"
            ))
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{AccessRole, NodeRole, Protocol};

    fn spec(url: &str) -> StoreSpec {
        StoreSpec {
            url: url.to_owned(),
            token: Some(Hidden::new("token".to_owned())),
        }
    }

    fn after(view: &View, name: &str, change: StoreChange) -> Result<View, Error> {
        let transaction = change.decide(view, name, Timestamp::UNIX_EPOCH)?;
        Ok(view.apply(view.index() + 1, &transaction).unwrap())
    }

    fn set(view: &View, name: &str, url: &str) -> Result<View, Error> {
        after(view, name, StoreChange::Set("s1".to_owned(), spec(url)))
    }

    #[test]
    fn only_well_known_stores_need_no_url() {
        let view = set(&View::default(), "casaos", "").unwrap();
        assert!(all(&view)[0].spec.url.starts_with("https://"));
        for (name, url) in [
            ("mine", ""),
            ("bramble", ""),
            ("mine", "file:///store.zip"),
            ("a/b", "https://a.test"),
        ] {
            assert!(set(&View::default(), name, url).is_err(), "{name} {url}");
        }
        assert!(all(&after(&view, "casaos", StoreChange::Remove).unwrap()).is_empty());
    }

    #[test]
    fn a_new_url_keeps_the_copy_and_ignores_a_fetch_of_the_old_url() {
        let fetched = |revision: &str| {
            let copy = StoreCopy {
                revision: revision.to_owned(),
                etag: Some("1".to_owned()),
                ..StoreCopy::default()
            };
            StoreChange::Fetched(spec("https://a.test"), Box::new(copy))
        };
        let mut view = set(&View::default(), "mine", "https://a.test").unwrap();
        view = after(&view, "mine", fetched("aa")).unwrap();
        view = set(&view, "mine", "https://b.test").unwrap();
        view = after(&view, "mine", fetched("bb")).unwrap();
        let copy = named(&view, "mine").unwrap().copy.unwrap();
        assert_eq!((copy.revision.as_str(), copy.etag), ("aa", None));
    }

    #[test]
    fn a_store_and_an_older_manager_exclude_each_other() {
        let mut older = Node::default();
        (older.spec.role, older.description.protocol) = (NodeRole::Manager, Some(Protocol::V3));
        let with_store = set(&View::default(), "casaos", "").unwrap();
        assert!(crate::releases::can_read(&with_store, &older).is_err());
        let view = View::default()
            .apply(1, Transaction::new().create(older))
            .unwrap();
        assert!(set(&view, "casaos", "").is_err());
        let secret = with_store.secret_named(&secret_name("casaos")).unwrap().clone();
        assert!(crate::releases::check(&view, Transaction::new().create(secret)).is_err());
    }

    #[test]
    fn only_administrators_may_use_the_secret() {
        let refusal = |role| crate::review::secret_refusal(&secret_name("mine"), role);
        assert!(refusal(AccessRole::Deploy).is_some() && refusal(AccessRole::Admin).is_none());
    }
}
