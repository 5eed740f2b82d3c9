//! A version of an app as one transaction.

use crate::review::{Origin, Terms, Way, secret_refusal};
use crate::services::{self, ServiceRequest, SpecSource};
use crate::{networks, secrets_configs, version_retention, versions, volumes};
use management::{AppWish, ServiceRevision};
use model::errdefs::Error;
use model::{
    AccessRole, Config, ConfigSpec, NetworkId, NetworkSpec, Secret, SecretSpec, Service, ServiceSpec,
    Timestamp,
};
use plan::Reports;
use rand::Rng;
use state::{Transaction, View};

/// A [`management::Deployment`] whose new objects have IDs.
#[derive(Clone, Debug, Default)]
pub struct Deployment {
    /// The config of the version, with its ID.
    pub version: (String, ConfigSpec),
    /// New secrets, with their IDs.
    pub secrets: Vec<(String, SecretSpec)>,
    /// New configs, with their IDs.
    pub configs: Vec<(String, ConfigSpec)>,
    /// New networks.
    pub networks: Vec<(NetworkId, NetworkSpec)>,
    /// The services to remove.
    pub removed: Vec<ServiceRevision>,
    /// The specs of services, each with the service that it replaces.
    pub services: Vec<(Option<ServiceRevision>, ServiceSpec)>,
    /// Who asks. The way follows from the other fields.
    pub origin: Origin,
    /// That user's name in the history.
    pub author: Option<String>,
    /// See [`management::Deployment::based_on`].
    pub based_on: Option<u32>,
    /// See [`management::Deployment::agreed`].
    pub agreed: Option<Vec<String>>,
    /// See [`management::Deployment::skips_backup`].
    pub skips_backup: bool,
    /// See [`management::Deployment::stops_app`].
    pub stops_app: bool,
    /// See [`management::Deployment::is_new_commit`].
    pub is_new_commit: bool,
}

impl Deployment {
    /// True if it has no version, and only replaces the specs of services.
    fn is_settings(&self) -> bool {
        self.version.1 == ConfigSpec::default()
            && self.secrets.len() + self.configs.len() + self.networks.len() + self.removed.len() == 0
            && !self.services.is_empty()
            && self.services.iter().all(|(replaces, _)| replaces.is_some())
    }

    /// Settings come from no file, so they are marked and reviewed as updates by Docker's route are.
    fn attribute_settings(&mut self, view: &View) -> Terms {
        let role = self.origin.role;
        for (replaces, spec) in &mut self.services {
            let old = replaces.as_ref().and_then(|seen| view.service(&seen.id));
            plan::review::mark(role, spec, old.map(|old| &old.spec));
        }
        Terms {
            origin: Origin {
                role,
                way: Way::Docker,
                listed_volumes: self.origin.listed_volumes.take(),
            },
            agreed: self.agreed.take(),
            ..Terms::default()
        }
    }

    /// Records the author in the version, sets the marks of the specs, and returns the terms of the review.
    pub(crate) fn attribute(&mut self, view: &View) -> Terms {
        if self.is_settings() {
            return self.attribute_settings(view);
        }
        let (role, version) = (self.origin.role, &mut self.version.1);
        let mut provenance = versions::provenance(view, version, self.based_on);
        // A client of an earlier release does not say which version it has started from.
        let may_be_base = |number: u32| self.based_on.map_or(self.agreed.is_none(), |base| base == number);
        let file_author = versions::file_author(view, version, may_be_base);
        versions::stamp(version, self.author.as_deref(), role, file_author.as_deref());
        let is_foreign =
            file_author.is_some() || provenance.is_stored && provenance.foreign_version.is_some();
        provenance.foreign_version = provenance
            .foreign_version
            .or(file_author.map(|author| format!("a version by {author}")));
        provenance.is_stored |= self.is_new_commit;
        provenance.is_from_git |= self.is_new_commit;
        for (replaces, spec) in &mut self.services {
            let has_foreign_settings = view
                .service_named(&spec.name)
                .is_some_and(|old| plan::review::keeps_foreign_settings(&old.spec, spec));
            let old = replaces
                .as_ref()
                .and_then(|seen| view.service(&seen.id))
                .map(|old| &old.spec);
            match role == AccessRole::Admin && (is_foreign || has_foreign_settings) {
                true => plan::review::mark_stored(view, &self.origin, spec, old),
                false => plan::review::mark(role, spec, old),
            }
        }
        Terms {
            origin: Origin {
                role,
                way: Way::Deployment(provenance),
                listed_volumes: self.origin.listed_volumes.take(),
            },
            version: versions::identity(version).map(|(app, number)| (app.to_owned(), number)),
            agreed: self.agreed.take(),
            skips_backup: self.skips_backup,
            is_always_update: self.is_new_commit,
        }
    }
}

/// The reason why a deployment is refused.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The name of the service at fault.
    pub service: Option<String>,
    /// The error that a single request would have got.
    pub error: Error,
}

impl Refusal {
    /// Attributes errors to a service.
    pub fn of(service: &str) -> impl FnOnce(Error) -> Self + use<> {
        let service = Some(service.to_owned());
        |error| Self { service, error }
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self { service: None, error }
    }
}

/// The changes so far, and the view that has them.
struct Staged {
    view: View,
    transaction: Transaction,
}

impl Staged {
    fn add(&mut self, step: Transaction) -> Result<(), Error> {
        // The index stays, as services derive their specs' versions from it.
        self.view = self.view.apply(self.view.index(), &step)?;
        self.transaction.changes.extend(step.changes);
        Ok(())
    }
}

/// The service that a plan has seen, unless a user has changed or removed it since.
fn unchanged<'a>(view: &'a View, seen: &ServiceRevision) -> Result<&'a Service, Error> {
    let found = view
        .service(&seen.id)
        .filter(|service| service.standalone.is_none());
    // A version that the service gets only later would pass a later check, with decisions about an older spec.
    let found =
        found.filter(|service| service.has_spec_of(seen.version) && seen.version <= service.meta.version);
    found.map(AsRef::as_ref).ok_or_else(outdated)
}

fn outdated() -> Error {
    Error::Conflict(
        "the app was changed after this plan was made: nothing was deployed. Check it again".to_owned(),
    )
}

/// The transaction of a deployment; empty if an earlier leader has committed it and could not reply.
pub(crate) fn decide(
    view: &View,
    reports: &Reports,
    deployment: Deployment,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<Transaction, Refusal> {
    let (id, version) = &deployment.version;
    if view.config(&id.as_str().into()).is_some() {
        return Ok(Transaction::new());
    }
    let (identity, role) = (versions::identity(version), deployment.origin.role);
    let is_same = |other: &ConfigSpec| {
        other.name == version.name || identity.is_some() && versions::identity(other) == identity
    };
    if view.configs().any(|config| is_same(&config.spec)) {
        return Err(outdated().into());
    }
    for (_, spec) in &deployment.configs {
        // Their labels come from the file, which may be anybody's.
        versions::check_new(spec, AccessRole::Deploy)?;
    }
    if let Some(text) = deployment
        .secrets
        .iter()
        .find_map(|(_, spec)| secret_refusal(&spec.name, role))
    {
        return Err(Error::Forbidden(text).into());
    }
    if let Some(app) = version
        .labels
        .as_ref()
        .and_then(|labels| labels.get(management::APP_LABEL))
    {
        crate::app_removal::check_not_under_way(view, app)?;
    }
    let stopped = identity
        .filter(|_| deployment.stops_app)
        .map(|(app, _)| app.to_owned());
    let identity = identity.map(|(app, number)| (app.to_owned(), number));
    let mut staged = Staged {
        view: view.clone(),
        transaction: Transaction::new(),
    };
    let stored = (!deployment.is_settings()).then_some(deployment.version);
    for (id, spec) in deployment.configs.into_iter().chain(stored) {
        staged.add(secrets_configs::create::<Config>(&staged.view, &id, spec, now)?)?;
    }
    for (id, spec) in deployment.secrets {
        staged.add(secrets_configs::create::<Secret>(&staged.view, &id, spec, now)?)?;
    }
    for (id, spec) in deployment.networks {
        staged.add(networks::create(&staged.view, &id, spec, now)?)?;
    }
    for seen in &deployment.removed {
        unchanged(&staged.view, seen)?;
        staged.add(services::remove(&staged.view, &seen.id)?)?;
    }
    add_services(&mut staged, deployment.services, now, rng)?;
    if let Some(app) = stopped {
        if let Some(text) = plan::review::wish_refusal(view, &app, role) {
            return Err(Error::Forbidden(text).into());
        }
        staged.add(crate::apps::wish(&staged.view, &app, AppWish::Stop, now)?)?;
    }

    // An update that began earlier may go back to specs that no service shows any more.
    if let Some((app, number)) = identity
        && !plan::is_updating(view, reports, &app, now, rng)
    {
        staged.add(version_retention::removals(view, &staged.view, &app, number))?;
    }

    let mut transaction = staged.transaction;
    volumes::add_mounted(view, reports, &mut transaction, now, rng)?;
    Ok(transaction)
}

/// Each spec is checked without the old specs of the services after it, so that two services can exchange a port or a route.
fn add_services(
    staged: &mut Staged,
    all: Vec<(Option<ServiceRevision>, ServiceSpec)>,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<(), Refusal> {
    let mut outgoing = Transaction::new();
    for seen in all.iter().filter_map(|(replaces, _)| replaces.as_ref()) {
        outgoing.remove(unchanged(&staged.view, seen)?.clone());
    }
    for (replaces, spec) in all {
        let (refusal, request) = (Refusal::of(&spec.name), ServiceRequest::from(spec));
        outgoing.changes.drain(..usize::from(replaces.is_some()));
        let view = staged
            .view
            .apply(staged.view.index(), &outgoing)
            .map_err(Error::from)?;
        let step = match replaces {
            Some(seen) => services::update(&view, &seen.id, seen.version, request, SpecSource::Given, now),
            None => services::create(&view, request, now, rng).map(|(step, _)| step),
        };
        staged.add(step.map_err(refusal)?)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;
    use serde_json::json;

    fn config(name: &str) -> (String, ConfigSpec) {
        let spec = json!({ "Name": name, "Data": "eA==" });
        (format!("id-of-{name}"), serde_json::from_value(spec).unwrap())
    }

    fn service(name: &str, port: u16) -> ServiceSpec {
        let file = json!({ "Name": "/f", "UID": "0", "GID": "0" });
        let used = json!({ "ConfigID": "id-of-file", "ConfigName": "file", "File": file });
        let spec = json!({
            "Name": name,
            "Mode": { "Replicated": {} },
            "TaskTemplate": { "ContainerSpec": { "Image": "nginx", "Configs": [used] } },
            "EndpointSpec": { "Ports": [{ "TargetPort": 80, "PublishedPort": port }] },
        });
        serde_json::from_value(spec).unwrap()
    }

    fn deploy(view: &View, deployment: Deployment) -> Result<View, Refusal> {
        let mut rng = rand::rngs::StdRng::seed_from_u64(view.index());
        let transaction = decide(
            view,
            &Reports::default(),
            deployment,
            Timestamp::UNIX_EPOCH,
            &mut rng,
        )?;
        Ok(view.apply(view.index() + 1, &transaction).unwrap())
    }

    fn first() -> Deployment {
        Deployment {
            version: config("version-1"),
            configs: vec![config("file")],
            services: vec![(None, service("a", 81)), (None, service("b", 82))],
            ..Deployment::default()
        }
    }

    /// The second version, planned against `view`.
    fn second(view: &View, ports: [u16; 2]) -> Deployment {
        let changed = ["a", "b"].into_iter().zip(ports).map(|(name, port)| {
            let old = view.service_named(name).unwrap();
            let seen = ServiceRevision {
                id: old.id.clone(),
                version: old.meta.version,
            };
            (Some(seen), service(name, port))
        });
        Deployment {
            version: config("version-2"),
            services: changed.collect(),
            ..Deployment::default()
        }
    }

    #[test]
    fn services_exchange_their_ports_but_share_none() {
        let view = deploy(&View::default(), first()).unwrap();
        let exchanged = deploy(&view, second(&view, [82, 81])).unwrap();
        assert_eq!(
            exchanged.service_named("a").unwrap().spec.ports()[0].published(),
            Some(82)
        );
        let refusal = deploy(&view, second(&view, [83, 83])).unwrap_err();
        assert_eq!(refusal.service.as_deref(), Some("b"));
    }

    #[test]
    fn only_existing_services_change_without_a_version() {
        let view = deploy(&View::default(), first()).unwrap();
        let mut settings = second(&view, [83, 84]);
        settings.version.1 = ConfigSpec::default();
        let changed = deploy(&view, settings.clone()).unwrap();
        let ports = ["a", "b"].map(|name| changed.service_named(name).unwrap().spec.ports()[0].published());
        assert_eq!(ports, [Some(83), Some(84)]);
        assert_eq!(changed.configs().count(), view.configs().count());
        assert!(deploy(&changed, settings.clone()).is_err());
        settings.services.push((None, service("c", 85)));
        assert!(deploy(&view, settings).is_err());
    }

    #[test]
    fn an_app_is_not_deployed_during_its_removal() {
        let spec = management::OperationSpec::RemoveApp(management::RemoveApp {
            app: "shop".to_owned(),
            forget: false,
            volumes: Vec::new(),
        });
        let removal = management::Operation::new("o1".into(), spec, String::new(), Timestamp::UNIX_EPOCH);
        let view = View::default()
            .apply(1, Transaction::new().create(removal))
            .unwrap();
        for (app, is_accepted) in [("shop", false), ("blog", true)] {
            let mut deployment = first();
            deployment.version.1.labels = Some([(management::APP_LABEL.to_owned(), app.to_owned())].into());
            assert_eq!(deploy(&view, deployment).is_ok(), is_accepted, "{app}");
        }
    }

    #[test]
    fn the_progress_of_an_update_outdates_no_plan() {
        let view = deploy(&View::default(), first()).unwrap();
        let planned = second(&view, [83, 84]);
        let mut service = Service::clone(view.service_named("a").unwrap());
        service.update_status = Some(model::UpdateStatus::default());
        let view = view.apply(2, Transaction::new().update(service)).unwrap();
        deploy(&view, planned).unwrap();
    }

    #[test]
    fn a_retry_changes_nothing_and_a_stale_plan_is_refused() {
        let view = deploy(&View::default(), first()).unwrap();
        assert_eq!(deploy(&view, first()).unwrap(), view.advanced(2));
        let mut rival = first();
        rival.version.0 = "another".to_owned();
        let mut stale = second(&view, [85, 86]);
        stale.version = config("version-3");
        let changed = deploy(&view, second(&view, [83, 84])).unwrap();
        for deployment in [rival, stale] {
            let error = deploy(&changed, deployment).unwrap_err().error;
            assert!(error.to_string().contains("changed after this plan"), "{error}");
        }
    }
}
