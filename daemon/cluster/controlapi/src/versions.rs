//! The configs that store the versions of apps: who wrote them, and who may change them.
//!
//! The leader can't load a version's file, so harmless specs may come with any file. A version is therefore only as trusted as its author.

use crate::secrets_configs::Edit;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::{
    APP_AUTHOR_LABEL, APP_LABEL, APP_ORIGIN_LABEL, APP_ROLE_LABEL, APP_VERSION_LABEL, AppVersion,
    VersionContents, VersionOutcome,
};
use model::errdefs::Error;
use model::{AccessRole, ConfigSpec};
use plan::review::{Places, Provenance};

use serde_json::{Map, Value, json};
use state::View;
use std::cmp::Reverse;

/// The label of an administrator's version whose file comes from a user with a lesser role, with that user's name and role.
const FILE_AUTHOR_LABEL: &str = "com.bramble.app.file-author";
/// The labels that only the leader sets.
const STAMPS: [&str; 3] = [APP_AUTHOR_LABEL, APP_ROLE_LABEL, FILE_AUTHOR_LABEL];
/// The number of an app's newest versions that are kept.
pub(crate) const RECENT: usize = 10;

fn label<'a>(spec: &'a ConfigSpec, key: &str) -> Option<&'a str> {
    spec.labels.as_ref()?.get(key).map(String::as_str)
}

/// The app and the number of the version that a config stores.
pub(crate) fn identity(spec: &ConfigSpec) -> Option<(&str, u32)> {
    AppVersion::of_config(spec.labels.as_ref()?).map(|(app, version)| (app, version.number))
}

/// An app's versions with their numbers, the newest first. They are found by their labels, as clients find them.
pub(crate) fn all<'a>(view: &'a View, app: &str) -> Vec<(u32, &'a ConfigSpec)> {
    let own = view
        .configs()
        .filter(|config| label(&config.spec, APP_LABEL) == Some(app));
    let mut all: Vec<_> = own
        .filter_map(|config| Some((identity(&config.spec)?.1, &config.spec)))
        .collect();
    all.sort_by_key(|(number, _)| Reverse(*number));
    all
}

pub(crate) fn outcomes<'a>(view: &'a View, app: &str) -> &'a [VersionOutcome] {
    view.app(app)
        .map(|app| app.outcomes.as_slice())
        .unwrap_or_default()
}

/// The version that an app's services come from.
pub(crate) fn current<'a>(view: &'a View, app: &str) -> Option<(u32, &'a ConfigSpec)> {
    let is_undone = |number: u32| {
        outcomes(view, app)
            .iter()
            .any(|one| one.number == number && one.is_undone)
    };
    let versions = all(view, app);
    versions
        .iter()
        .find(|(number, _)| !is_undone(*number))
        .or(versions.first())
        .copied()
}

/// The places at which the services of an app's current version write.
pub(crate) fn recorded_places(view: &View, app: &str) -> Places {
    let contents = current(view, app).and_then(|(_, spec)| VersionContents::of_config(spec));
    contents.unwrap_or_default().into_data_places()
}

/// All that a user's own file can inherit from a version, such as variables, files and volumes.
fn inputs(spec: &ConfigSpec) -> Option<Map<String, Value>> {
    // Untyped, so that the inputs of a later release's client are compared too.
    let bytes = BASE64_STANDARD.decode(spec.data.as_ref()?).ok()?;
    let mut all: Map<String, Value> = serde_json::from_slice(&bytes).ok()?;

    let empty = [Value::Null, json!({}), json!([])];
    all.retain(|key, value| !matches!(key.as_str(), "File" | "Base" | "Record") && !empty.contains(value));
    Some(all)
}

/// The versions after an administrator's last one whose inputs a user's own file may have inherited. Clients rewrite inherited values, so
/// the inputs are compared as a whole, with those of the administrator's version.
fn inherited<'a>(view: &'a View, app: &str, new: &ConfigSpec) -> Vec<(u32, &'a ConfigSpec)> {
    let (mut versions, current) = (all(view, app), current(view, app).map(|(number, _)| number));
    let last = versions
        .iter()
        .copied()
        .find(|(number, spec)| Some(*number) <= current && lesser_author(spec).is_none());
    versions.retain(|(number, _)| last.is_none_or(|(last, _)| *number > last));
    if !versions.is_empty() {
        let trusted = Some(last.and_then(|(_, spec)| inputs(spec)).unwrap_or_default());
        let differs = inputs(new) != trusted;
        versions.retain(|(_, spec)| differs && inputs(spec) != trusted);
    }
    versions
}

/// The author of a version's file, if that user is known to have a lesser role.
fn lesser_author(spec: &ConfigSpec) -> Option<String> {
    let role = label(spec, APP_ROLE_LABEL)?;
    match AccessRole::parse(role) {
        Some(AccessRole::Admin) => label(spec, FILE_AUTHOR_LABEL).map(str::to_owned),
        _ => Some(format!(
            "{} ({role})",
            label(spec, APP_AUTHOR_LABEL).unwrap_or("a user")
        )),
    }
}

/// The provenance of a new version. The versions after its base count too: a rollback takes images from their records.
pub(crate) fn provenance(view: &View, new: &ConfigSpec, based_on: Option<u32>) -> Provenance {
    let app = label(new, APP_LABEL).unwrap_or_default();
    let used: Vec<(u32, &ConfigSpec)> = match based_on {
        Some(base) => all(view, app)
            .into_iter()
            .filter(|(number, _)| *number >= base)
            .collect(),
        None => inherited(view, app, new),
    };
    let known = used
        .iter()
        .rev()
        .find_map(|(number, spec)| Some(format!("version {number} by {}", lesser_author(spec)?)));
    let unknown = based_on.and_then(|base| {
        let unstamped = used
            .iter()
            .rfind(|(_, spec)| label(spec, APP_ROLE_LABEL).is_none());
        // An author can remove a version after a client has read it.
        let removed = used.iter().all(|(number, _)| *number != base).then_some(base);
        removed.or(unstamped.map(|(number, _)| *number))
    });
    Provenance {
        is_stored: based_on.is_some(),
        is_from_git: label(new, management::APP_COMMIT_LABEL).is_some(),
        is_ready_app: label(new, APP_ORIGIN_LABEL).is_some(),
        is_from_store: label(new, APP_ORIGIN_LABEL).is_some_and(|origin| origin.contains('/')),
        foreign_version: known.or(unknown.map(|number| format!("version {number}, whose author is unknown"))),
    }
}

/// The lesser author of a version that a new version's file may come from.
pub(crate) fn file_author(
    view: &View,
    new: &ConfigSpec,
    may_be_base: impl Fn(u32) -> bool,
) -> Option<String> {
    let versions = all(view, label(new, APP_LABEL)?).into_iter();
    versions
        .filter(|(number, _)| may_be_base(*number))
        .find_map(|(_, spec)| lesser_author(spec))
}

/// Records a version's authors, whatever the client has claimed. `name` is as in the history, where it may end with the role.
pub(crate) fn stamp(spec: &mut ConfigSpec, name: Option<&str>, role: AccessRole, file_author: Option<&str>) {
    let suffix = format!(" ({role})");
    let name = name.map(|name| name.strip_suffix(&suffix).unwrap_or(name));
    let labels = spec.labels.get_or_insert_default();
    for (key, value) in STAMPS.into_iter().zip([name, Some(role.as_str()), file_author]) {
        labels.remove(key);
        labels.extend(value.map(|value| (key.to_owned(), value.to_owned())));
    }
}

/// Refuses a new config that claims to be a version. An administrator's client of a release without deployments may write one, which then has
/// no author.
pub(crate) fn check_new(spec: &ConfigSpec, role: AccessRole) -> Result<(), Error> {
    let mut reserved = STAMPS
        .into_iter()
        .chain((role < AccessRole::Admin).then_some(APP_VERSION_LABEL));
    reserved
        .find(|key| label(spec, key).is_some())
        .map_or(Ok(()), |key| Err(reserved_label(key)))
}

fn reserved_label(key: &str) -> Error {
    Error::Forbidden(format!(
        "access denied: the label {key} belongs to the version of an app, and only a deployment sets it: use bramble app deploy of this release"
    ))
}

/// Refuses a change of a config that would forge a version, or change the target of a rollback.
pub(crate) fn check_edit(
    view: &View,
    id: &str,
    edit: &Edit<ConfigSpec>,
    role: AccessRole,
) -> Result<(), Error> {
    match (edit, view.config(&id.into()).map(|config| &config.spec)) {
        (Edit::Create(new), _) => check_new(new, role),
        (Edit::Update(_, new), Some(old)) => {
            let is_version = label(old, APP_VERSION_LABEL).is_some();
            let of_versions = [APP_LABEL, APP_ORIGIN_LABEL].into_iter().filter(|_| is_version);
            let mut fixed = STAMPS.into_iter().chain([APP_VERSION_LABEL]).chain(of_versions);
            fixed
                .find(|key| label(old, key) != label(new, key))
                .map_or(Ok(()), |key| Err(reserved_label(key)))
        }
        (Edit::Remove, Some(old)) if role < AccessRole::Admin && is_way_back(view, old) => {
            Err(Error::Forbidden(format!(
                "access denied: {} is a version that its app can be rolled back to. Removing it needs the role admin, and you have the role {role}",
                old.name
            )))
        }
        _ => Ok(()),
    }
}

/// True of the recent versions of an app that has services, and of its last version that ran.
fn is_way_back(view: &View, spec: &ConfigSpec) -> bool {
    identity(spec).is_some_and(|(app, number)| {
        let ran = outcomes(view, app)
            .iter()
            .filter(|one| one.has_run && !one.is_undone);
        let is_recent = all(view, app)
            .iter()
            .take(RECENT)
            .any(|(recent, _)| *recent == number);
        view.members_of(app)
            .any(|member| member.spec.stack() == Some(app))
            && (is_recent || ran.map(|one| one.number).max() == Some(number))
    })
}
