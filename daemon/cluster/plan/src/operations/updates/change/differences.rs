//! What a transaction changes in an app: its services, its version and its update.

use management::AppVersion;
use model::{Service, ServiceId};
use spec::touches_tasks;
use state::{Change, Kind as _, Object, View};

fn written(change: &Change) -> Option<&Object> {
    match change {
        Change::Create(object) | Change::Update(object) => Some(object),
        Change::Remove(..) => None,
    }
}

pub(super) fn is_update_of(change: &Change, app: &str) -> bool {
    matches!(written(change), Some(Object::Operation(one)) if one.change().is_some_and(|own| own.app == app))
}

pub(super) fn writes_service_of(change: &Change, app: &str) -> bool {
    matches!(written(change), Some(Object::Service(one)) if one.app() == app)
}

pub(super) fn version_in(change: &Change, app: &str) -> Option<u32> {
    let Change::Create(Object::Config(config)) = change else {
        return None;
    };
    let (name, version) = AppVersion::of_config(config.spec.labels.as_ref()?)?;
    (name == app).then_some(version.number)
}

/// A service that a transaction creates, changes or removes.
pub(super) struct Difference<'v> {
    pub id: &'v ServiceId,
    pub old: Option<&'v Service>,
    pub new: Option<&'v Service>,
}

impl Difference<'_> {
    pub fn replaces_tasks(&self) -> bool {
        self.old
            .zip(self.new)
            .is_none_or(|(old, new)| touches_tasks(&old.spec, &new.spec))
    }
}

pub(super) fn differences<'v>(before: &'v View, after: &'v View, app: &str) -> Vec<Difference<'v>> {
    let all =
        state::changed(Service::table(before), Service::table(after)).map(|(id, old, new)| Difference {
            id,
            old: old.map(AsRef::as_ref),
            new: new.map(AsRef::as_ref),
        });
    let is_own = |service: &Service| service.standalone.is_none() && service.app() == app;
    all.filter(|one| one.new.or(one.old).is_some_and(is_own))
        .collect()
}
