//! Apps in a draft.

use super::Draft;
use crate::draft::writers::Planner;
use management::{App, AppSpec, AppVersion};
use model::{Meta, Service};
use std::collections::BTreeMap;
use std::sync::Arc;

impl<'a> Draft<'a> {
    /// The apps that have an object.
    pub fn apps(&self) -> impl Iterator<Item = &Arc<App>> {
        self.cache.apps.values()
    }

    /// An app's object; a default one if the store has none.
    pub fn app(&self, name: &str) -> App {
        let stored = self.cache.apps.get(name).map(|app| App::clone(app));
        stored.unwrap_or_else(|| App {
            name: name.to_owned(),
            meta: Meta::new(self.now),
            ..App::default()
        })
    }

    /// The services and standalone containers that mount a volume, as they were before this plan.
    pub fn stored_users_of_volume(&self, name: &str) -> impl Iterator<Item = &'a Service> + use<'a> {
        self.view.users_of_volume(name)
    }

    /// The services and standalone containers of an app.
    pub fn members_of(&self, app: &str) -> Vec<Arc<Service>> {
        let all = self.cache.services.values();
        let mut members: Vec<_> = all.filter(|service| service.app() == app).cloned().collect();
        members.sort_by(|a, b| a.spec.name.cmp(&b.spec.name));
        members
    }

    /// True if the service is to run no tasks, as its app is stopped.
    pub fn is_app_stopped(&self, service: &Service) -> bool {
        let app = self.cache.apps.get(service.app());
        service.standalone.is_none() && app.is_some_and(|app| app.spec.is_stopped)
    }

    /// All stored versions, each with its app, and the version and time of its config.
    pub fn stored_versions(&self) -> Vec<(&'a str, AppVersion, &'a Meta)> {
        let all = self.view.configs().filter_map(|config| {
            let (app, version) = AppVersion::of_config(config.spec.labels.as_ref()?)?;
            Some((app, version, &config.meta))
        });
        all.collect()
    }

    /// The version that each app runs: the newest that is neither undone nor held, or else the newest.
    pub fn newest_versions(&self) -> BTreeMap<String, AppVersion> {
        let mut newest: BTreeMap<&str, (bool, AppVersion)> = BTreeMap::new();
        let held: Vec<_> = self.held_changes().collect();
        for (app, version, _) in self.stored_versions() {
            let mut outcomes = self.cache.apps.get(app).into_iter().flat_map(|app| &app.outcomes);
            let is_in_effect = !outcomes.any(|one| one.is_undone && one.number == version.number)
                && !held
                    .iter()
                    .any(|change| change.app == app && change.versions.contains(&version.number));
            let (known, candidate) = (newest.entry(app).or_default(), (is_in_effect, version));
            if candidate > *known {
                *known = candidate;
            }
        }
        newest
            .into_iter()
            .map(|(app, (_, version))| (app.to_owned(), version))
            .collect()
    }

    /// Creates or changes an app's object. An app with nothing to remember has none.
    pub fn set_app(&mut self, app: App) {
        debug_assert!(matches!(self.planner, Planner::Apps | Planner::Operations));
        let name = app.name.clone();
        let new = Some(app).filter(|app| {
            app.deployed.is_some()
                || app.spec != AppSpec::default()
                || app.rehearsals.is_some()
                || !app.images.is_empty()
                || !app.outcomes.is_empty()
                || !app.anonymous_backups.is_empty()
                || app.unfinished_restore.is_some()
                || app.offers().next().is_some()
        });
        if new.as_ref() != self.cache.apps.get(&name).map(AsRef::as_ref) {
            self.cache.put_app(&name, new.map(Arc::new));
            self.edits += 1;
        }
    }
}
