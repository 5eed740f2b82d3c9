//! Secrets and configs, which tasks read as files. Both follow the same rules, with other limits.

mod references;

pub use references::exist;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::errdefs::Error;
use model::{
    Config, ConfigId, ConfigSpec, ContainerSpec, Driver, Labels, Meta, Secret, SecretId, SecretSpec, Service,
    Timestamp, Version,
};
use state::{Kind, Transaction, View};
use std::borrow::Borrow;

/// Swarm's limit of a name.
const NAME_LENGTH: usize = 64;

/// A secret or a config.
pub trait SecretOrConfig: Kind<Id: Borrow<str>> + 'static {
    /// `secret` or `config`.
    const KIND: &'static str;
    /// Largest payload, in bytes (swarmkit's).
    const MAX_DATA: usize;
    /// The spec that users send.
    type Spec: Clone;

    /// A new one.
    fn make(id: String, meta: Meta, spec: Self::Spec) -> Self;
    /// The spec that the user sent.
    fn spec(&self) -> &Self::Spec;
    /// Its labels, to be changed.
    fn labels(&mut self) -> &mut Option<Labels>;
    /// Name, payload in base 64, driver, templating and labels of a spec.
    fn fields(spec: &Self::Spec) -> SpecFields<'_>;
    /// Ids of those that a container reads.
    fn used_by(container: &ContainerSpec) -> impl Iterator<Item = &str>;
    /// The transaction that stores an object with a user's labels.
    fn relabelled(self, view: &View) -> Transaction;
}

/// The fields of a spec.
pub struct SpecFields<'a> {
    /// The name.
    pub name: &'a str,
    data: Option<&'a str>,
    driver: Option<&'a Driver>,
    templating: Option<&'a Driver>,
    /// The labels.
    pub labels: &'a Option<Labels>,
}

impl SecretOrConfig for Secret {
    const KIND: &'static str = "secret";
    const MAX_DATA: usize = 500 << 10;
    type Spec = SecretSpec;

    fn make(id: String, meta: Meta, spec: SecretSpec) -> Self {
        let id = SecretId::from(id);
        Self { id, meta, spec }
    }
    fn spec(&self) -> &SecretSpec {
        &self.spec
    }
    fn labels(&mut self) -> &mut Option<Labels> {
        &mut self.spec.labels
    }
    fn fields(spec: &SecretSpec) -> SpecFields<'_> {
        SpecFields {
            name: &spec.name,
            data: spec.data.as_ref().map(|data| data.reveal().as_str()),
            driver: spec.driver.as_ref(),
            templating: spec.templating.as_ref(),
            labels: &spec.labels,
        }
    }
    fn used_by(container: &ContainerSpec) -> impl Iterator<Item = &str> {
        container
            .secrets
            .iter()
            .flatten()
            .map(|used| used.secret_id.as_str())
    }
    fn relabelled(self, view: &View) -> Transaction {
        view.update_from_labels(self)
    }
}

impl SecretOrConfig for Config {
    const KIND: &'static str = "config";
    const MAX_DATA: usize = 1000 << 10;
    type Spec = ConfigSpec;

    fn make(id: String, meta: Meta, spec: ConfigSpec) -> Self {
        let id = ConfigId::from(id);
        Self { id, meta, spec }
    }
    fn spec(&self) -> &ConfigSpec {
        &self.spec
    }
    fn labels(&mut self) -> &mut Option<Labels> {
        &mut self.spec.labels
    }
    fn fields(spec: &ConfigSpec) -> SpecFields<'_> {
        SpecFields {
            name: &spec.name,
            data: spec.data.as_deref(),
            driver: None,
            templating: spec.templating.as_ref(),
            labels: &spec.labels,
        }
    }
    fn used_by(container: &ContainerSpec) -> impl Iterator<Item = &str> {
        container
            .configs
            .iter()
            .flatten()
            .map(|used| used.config_id.as_str())
    }
    fn relabelled(self, _: &View) -> Transaction {
        let mut transaction = Transaction::new();
        transaction.update(self);
        transaction
    }
}

/// A change to a secret or a config.
#[derive(Clone, Debug)]
pub enum Edit<Spec> {
    /// Creates it.
    Create(Spec),
    /// Updates its labels.
    Update(Version, Spec),
    /// Removes it, unless a service uses it.
    Remove,
}

impl<Spec> Edit<Spec> {
    pub(crate) fn decide<D: SecretOrConfig<Spec = Spec>>(
        self,
        view: &View,
        id: &str,
        now: Timestamp,
    ) -> Result<Transaction, Error> {
        match self {
            Self::Create(spec) => create::<D>(view, id, spec, now),
            Self::Update(version, spec) => update::<D>(view, id, version, &spec, now),
            Self::Remove => remove::<D>(view, id),
        }
    }
}

fn find<'a, D: SecretOrConfig>(view: &'a View, id: &str) -> Result<&'a D, Error> {
    let found = D::table(view).get(id).map(AsRef::as_ref);
    found.ok_or_else(|| Error::not_found(format!("{} {id}", D::KIND)))
}

/// Creates a secret or config with this ID. A no-op if it exists: an earlier leader created it but could not reply.
///
/// # Errors
/// [`Error`] if the spec can't be right or its name is taken.
pub fn create<D: SecretOrConfig>(
    view: &View,
    id: &str,
    spec: D::Spec,
    now: Timestamp,
) -> Result<Transaction, Error> {
    if find::<D>(view, id).is_ok() {
        return Ok(Transaction::new());
    }
    let fields = D::fields(&spec);
    validate::<D>(&fields)?;
    if D::table(view)
        .values()
        .any(|other| D::fields(other.spec()).name == fields.name)
    {
        return Err(Error::exists(format!(
            "{} {} already exists",
            D::KIND,
            fields.name
        )));
    }
    let mut transaction = Transaction::new();
    transaction.create(D::make(id.to_owned(), Meta::new(now), spec));
    Ok(transaction)
}

fn validate<D: SecretOrConfig>(fields: &SpecFields<'_>) -> Result<(), Error> {
    let edge = |c: char| c.is_ascii_alphanumeric();
    let name = fields.name;
    if name.is_empty() {
        return Err(Error::invalid("name must be provided"));
    }
    if name.len() > NAME_LENGTH
        || !name.chars().all(|c| edge(c) || "-_.".contains(c))
        || !name.starts_with(edge)
        || !name.ends_with(edge)
    {
        return Err(Error::invalid(format!(
            "invalid name, only {NAME_LENGTH} [a-zA-Z0-9-_.] characters allowed, and the start and end character must be \
             [a-zA-Z0-9]"
        )));
    }
    if fields
        .driver
        .is_some_and(|driver| driver.name.as_deref().unwrap_or_default() != "")
    {
        return Err(Error::Unimplemented(
            "secrets from a plugin (--driver) are not supported".to_owned(),
        ));
    }
    let templating = fields.templating.and_then(|driver| driver.name.as_deref());
    if let Some(other) = templating.filter(|name| !matches!(*name, "" | "golang")) {
        return Err(Error::invalid(format!(
            "unknown template driver {other}: use golang"
        )));
    }
    let data = BASE64_STANDARD
        .decode(fields.data.unwrap_or_default())
        .map_err(|error| Error::invalid(format!("{} data is not valid base64: {error}", D::KIND)))?;
    if data.is_empty() || data.len() > D::MAX_DATA {
        return Err(Error::invalid(format!(
            "{} data must be larger than 0 and less than {} bytes",
            D::KIND,
            D::MAX_DATA
        )));
    }
    Ok(())
}

/// Replaces the labels. Everything else is immutable, so that tasks can rely on it.
///
/// # Errors
/// [`Error`] if the object is gone, the version is stale, or more than labels would change.
pub fn update<D: SecretOrConfig>(
    view: &View,
    id: &str,
    version: Version,
    spec: &D::Spec,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let mut changed = find::<D>(view, id)?.clone();
    if changed.meta_mut().version != version {
        return Err(Error::out_of_sequence());
    }
    let (old, new) = (D::fields(changed.spec()), D::fields(spec));
    let other_data = new
        .data
        .is_some_and(|data| !data.is_empty() && Some(data) != old.data);
    let other_name = !new.name.is_empty() && new.name != old.name;
    if other_data || other_name {
        return Err(Error::invalid("only updates to Labels are allowed"));
    }
    let labels = new.labels.clone();
    *changed.labels() = labels;
    changed.meta_mut().updated_at = now;
    Ok(changed.relabelled(view))
}

/// Removes a secret or config, unless a service uses it.
///
/// # Errors
/// [`Error`] if it is gone, or which services use it.
pub fn remove<D: SecretOrConfig>(view: &View, id: &str) -> Result<Transaction, Error> {
    let found = find::<D>(view, id)?;
    let uses = |service: &&Service| {
        let container = service.spec.task_template.container_spec.as_ref();
        container.is_some_and(|container| D::used_by(container).any(|used| used == id))
    };
    let users: Vec<&str> = view
        .services()
        .map(AsRef::as_ref)
        .filter(uses)
        .map(|service| service.spec.name.as_str())
        .collect();
    if !users.is_empty() {
        return Err(Error::invalid(format!(
            "{} '{}' is in use by the following {}: {}",
            D::KIND,
            D::fields(found.spec()).name,
            if users.len() == 1 { "service" } else { "services" },
            users.join(", ")
        )));
    }
    let mut transaction = Transaction::new();
    transaction.remove(found.clone());
    Ok(transaction)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::errdefs::Reason;
    use model::{Hidden, SecretReference, ServiceId};

    fn spec(name: &str, bytes: usize) -> SecretSpec {
        SecretSpec {
            name: name.to_owned(),
            data: Some(Hidden::new(BASE64_STANDARD.encode(vec![7; bytes]))),
            ..SecretSpec::default()
        }
    }

    fn made(view: &View, spec: SecretSpec) -> Result<(View, String), Error> {
        let id = SecretId::generate(&mut rand::rng()).to_string();
        let transaction = create::<Secret>(view, &id, spec, Timestamp::UNIX_EPOCH)?;
        Ok((view.apply(view.index() + 1, &transaction).unwrap(), id))
    }

    #[test]
    fn names_and_sizes_have_limits() {
        let view = View::default();
        assert!(made(&view, spec("a", Secret::MAX_DATA)).is_ok());
        for bad in [
            spec("", 1),
            spec("-a", 1),
            spec(&"a".repeat(65), 1),
            spec("a", 0),
            spec("a", Secret::MAX_DATA + 1),
        ] {
            assert!(matches!(made(&view, bad), Err(Error::Invalid(_))));
        }
        let (view, _) = made(&view, spec("a", 1)).unwrap();
        assert!(matches!(
            made(&view, spec("a", 1)),
            Err(Error::Because(Reason::AlreadyExists, _))
        ));
    }

    #[test]
    fn what_an_earlier_leader_made_is_not_made_again() {
        let (view, id) = made(&View::default(), spec("a", 1)).unwrap();
        let again = create::<Secret>(&view, &id, spec("a", 1), Timestamp::UNIX_EPOCH).unwrap();
        assert!(again.is_empty());
    }

    #[test]
    fn only_labels_change() {
        let (view, id) = made(&View::default(), spec("a", 1)).unwrap();
        let version = Version { index: 1 };
        let now = Timestamp::UNIX_EPOCH;
        let mut labels = spec("a", 1);
        labels.labels = Some(Labels::from([("k".to_owned(), "v".to_owned())]));
        let transaction = update::<Secret>(&view, &id, version, &labels, now).unwrap();
        let after = view.apply(2, &transaction).unwrap();
        let kept = after.secrets().next().unwrap();
        assert_eq!(kept.spec, labels);
        for other in [spec("a", 2), spec("b", 1)] {
            let refused = update::<Secret>(&view, &id, version, &other, now);
            assert!(matches!(refused, Err(Error::Invalid(_))));
        }
        let stale = update::<Secret>(&after, &id, version, &labels, now);
        assert_eq!(stale, Err(Error::out_of_sequence()));
    }

    #[test]
    fn one_in_use_stays() {
        let (view, id) = made(&View::default(), spec("a", 1)).unwrap();
        let mut service = Service {
            id: ServiceId::from("s"),
            ..Service::default()
        };
        service.spec.name = "web".to_owned();
        service.spec.task_template.container_spec = Some(ContainerSpec {
            secrets: Some(vec![SecretReference {
                secret_id: id.as_str().into(),
                ..SecretReference::default()
            }]),
            ..ContainerSpec::default()
        });
        let used = view.apply(2, Transaction::new().create(service)).unwrap();
        let refusal = remove::<Secret>(&used, &id).unwrap_err();
        assert!(
            refusal
                .to_string()
                .ends_with("secret 'a' is in use by the following service: web")
        );
        assert!(remove::<Secret>(&view, &id).is_ok());
    }
}
