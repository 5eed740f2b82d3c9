//! The old versions, files and secrets of an app that a deployment removes.
//!
//! They go in the deployment's own transaction, so a client that disconnects leaves nothing behind.

use crate::secrets_configs;
use crate::versions::{self, RECENT};
use management::{APP_LABEL, VersionContents, VersionOutcome};
use model::{Config, ConfigSpec, Labels, Secret};

use state::{Transaction, View};
use std::collections::BTreeSet;

/// The removals that go with a new version of an app. `before` is the view without the deployment, and `after` the
/// view with it.
pub(crate) fn removals(before: &View, after: &View, app: &str, new_version: u32) -> Transaction {
    let mut kept_versions = retained(before, app);
    kept_versions.insert(new_version);

    let mut needed = rollback_objects(before, app);
    let mut knows_secrets = true;
    for (number, spec) in versions::all(after, app) {
        if !kept_versions.contains(&number) {
            continue;
        }
        needed.insert(spec.name.clone());
        match VersionContents::of_config(spec) {
            Some(version) => needed.extend(version.secrets().map(str::to_owned)),
            // A later release has written this version, which may need any of the secrets.
            None => knows_secrets = false,
        }
    }

    let is_surplus = |name: &str, labels: Option<&Labels>| {
        let owner = labels.and_then(|labels| labels.get(APP_LABEL));
        owner.is_some_and(|owner| owner == app) && !needed.contains(name)
    };
    let configs = before
        .configs()
        .filter(|config| is_surplus(&config.spec.name, config.spec.labels.as_ref()))
        .map(|config| secrets_configs::remove::<Config>(after, config.id.as_str()));
    let secrets = before
        .secrets()
        .filter(|secret| knows_secrets && is_surplus(&secret.spec.name, secret.spec.labels.as_ref()))
        .filter(|secret| {
            crate::review::secret_refusal(&secret.spec.name, model::AccessRole::Deploy).is_none()
        })
        .map(|secret| secrets_configs::remove::<Secret>(after, secret.id.as_str()));

    // The removal of an object that any service uses is refused, so that object stays.
    let mut all = Transaction::new();
    for removal in configs.chain(secrets).flatten() {
        all.changes.extend(removal.changes);
    }
    all
}

/// The versions that stay beside a new version: the recent ones, the current one for the update's way back, and
/// the last that ran.
fn retained(view: &View, app: &str) -> BTreeSet<u32> {
    let all = versions::all(view, app);
    let outcome = |number: u32| {
        let outcomes = versions::outcomes(view, app);
        outcomes.iter().find(|one| one.number == number)
    };
    let has_run = |one: &VersionOutcome| one.has_run && !one.is_undone;

    let numbers = all.iter().map(|(number, _)| *number);
    let current = versions::current(view, app).map(|(number, _)| number);
    let last_run = numbers
        .clone()
        .find(|number| outcome(*number).is_some_and(has_run));

    // A rollback takes the digests of that version's images from the first later version that has replaced any.
    let has_digests = |(number, spec): &&(u32, &ConfigSpec)| {
        last_run.is_some_and(|last_run| *number > last_run)
            && outcome(*number).is_none_or(|one| !one.is_undone)
            && VersionContents::of_config(spec).is_some_and(|one| one.has_replaced_images())
    };
    let with_digests = all.iter().rfind(has_digests).map(|(number, _)| *number);

    let recent = numbers.take(RECENT - 1);
    recent
        .chain(current)
        .chain(last_run)
        .chain(with_digests)
        .collect()
}

/// The names of the configs and secrets in the specs that an app's services can go back to.
fn rollback_objects(view: &View, app: &str) -> BTreeSet<String> {
    let specs = view
        .members_of(app)
        .flat_map(|service| service.previous_spec.iter().chain([&service.spec]));

    let mut names = BTreeSet::new();
    for container in specs.filter_map(|spec| spec.task_template.container_spec.as_ref()) {
        let configs = container.configs.iter().flatten();
        names.extend(configs.map(|used| used.config_name.clone()));

        let secrets = container.secrets.iter().flatten();
        names.extend(secrets.map(|used| used.secret_name.clone()));
    }
    names
}

#[cfg(test)]
mod tests;
