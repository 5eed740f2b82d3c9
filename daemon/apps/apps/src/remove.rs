//! Removes an app. Its volumes stay, unless the user has agreed to delete them.

use crate::APP_LABEL;
use crate::api::{self, items};
use crate::cluster;
use client::ApiClient;
use client::operations::{Watch, check_done, retry};
use management::{AppStatus, OperationSpec, RemoveApp};
use model::errdefs::Error;
use model::{Notice, OperationId, PROJECT_LABEL, STACK_LABEL, Service, notice};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// A removal that has begun.
pub struct Removal {
    /// The operation that performs it.
    pub operation: OperationId,
    /// The volumes that stay, and that no other app uses.
    pub volumes: Vec<String>,
}

/// The volumes that an app has created, or whose folders it shares. External volumes are not among them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct AppVolumes {
    /// The volumes that no other app uses.
    pub own: Vec<String>,
    /// The other volumes, each with another app that has files there.
    pub shared: Vec<(String, String)>,
}

impl AppVolumes {
    /// What deleting the app's volumes does, as sentences.
    pub fn consequences(&self) -> Vec<Notice> {
        let deleted = if self.own.is_empty() {
            "The app has no volume of its own to delete.".into()
        } else {
            let own = Notice::join(self.own.iter().map(|name| Notice::volume(name)), ", ");
            notice!["These volumes are deleted, with all their files: ", own, "."]
        };

        let kept = self.shared.iter().map(|(volume, other)| {
            notice![
                Notice::volume(volume).with_noun("The volume"),
                " stays, as ",
                other,
                " uses it too."
            ]
        });
        [deleted].into_iter().chain(kept).collect()
    }
}

/// Starts a removal as [`start_removal`] does, and waits for its end. Returns the volumes that stay.
///
/// # Errors
/// [`Error::NotFound`], the API's error, or the operation's.
pub async fn remove(api: &ApiClient, name: &str, deleted: &[String]) -> Result<Vec<String>, Error> {
    let removal = Box::pin(start_removal(api, name, false, deleted)).await?;
    let ended = Watch::new(api, removal.operation.as_str()).ended().await?;
    check_done(&ended).map_err(|not_done| Error::Conflict(not_done.message))?;
    Ok(removal.volumes)
}

/// Has the leader remove the services, containers, networks and mounted files of an app, a stack or a project of `docker compose`. If the
/// app has data anywhere, its versions and secrets stay unless `forgets` is set: a database needs its old password. Only
/// administrators may name volumes as `deleted`.
///
/// # Errors
/// [`Error::NotFound`], or the API's error.
pub async fn start_removal(
    api: &ApiClient,
    name: &str,
    forgets: bool,
    deleted: &[String],
) -> Result<Removal, Error> {
    let query = api::filter("label", &format!("{STACK_LABEL}={name}"));
    let services: Vec<Service> = api.get(&format!("/services?{query}")).await?;
    let containers = cluster::containers(api, Some(name)).await?;
    if services.is_empty()
        && containers.is_empty()
        && deleted.is_empty()
        && api::labelled(api, "configs", APP_LABEL, name).await?.is_empty()
    {
        return Err(Error::not_found(format!("app {name}")));
    }
    let mut volumes = Box::pin(volumes_of(api, name)).await?.own;
    // Without services, the app was removed before, and the board with its volumes may be down.
    let has_data = |service: &Service| !spec::data_places(&service.spec).is_empty();
    let forgets = forgets || volumes.is_empty() && !services.is_empty() && !services.iter().any(has_data);
    volumes.retain(|volume| !deleted.contains(volume));

    let operation = OperationId::generate(&mut rand::rng());
    let spec = Box::new(OperationSpec::RemoveApp(RemoveApp {
        app: name.to_owned(),
        forget: forgets,
        volumes: deleted.to_vec(),
    }));
    let call = || {
        if deleted.is_empty() {
            management::api::remove_app(name, operation.as_str(), forgets)
        } else {
            management::api::start_operation(operation.as_str(), &spec)
        }
    };

    let started = retry(|| api.call(call()), drop).await;
    started.map_err(|error| match error.status() {
        403 if !deleted.is_empty() => Error::Forbidden(format!(
            "access denied: deleting volumes needs the role admin. Remove {name} without its volumes, \
             or ask an administrator"
        )),
        _ => error,
    })?;
    Ok(Removal { operation, volumes })
}

fn is_of_app(object: &Json, name: &str) -> bool {
    [STACK_LABEL, PROJECT_LABEL]
        .iter()
        .any(|label| cluster::label(object, label) == Some(name))
}

/// The volumes of an app, also of a removed app.
///
/// # Errors
/// The API's error.
pub async fn volumes_of(api: &ApiClient, name: &str) -> Result<AppVolumes, Error> {
    let listed: Json = api.get("/volumes").await?;
    let services: Vec<Service> = api.get("/services").await?;
    let apps = crate::status::query(api, None).await?;
    Ok(sort_volumes(name, items(&listed["Volumes"]), &services, &apps))
}

fn sort_volumes(app: &str, listed: &[Json], services: &[Service], apps: &[AppStatus]) -> AppVolumes {
    let (own, others): (Vec<&Service>, Vec<&Service>) = services
        .iter()
        .partition(|service| service.spec.stack() == Some(app));
    // The list lacks the volumes of a board that is down.
    let mounts = own.iter().flat_map(|service| cluster::mounts(&service.spec));
    let mounted = mounts.filter(|mount| cluster::mount_label(mount, STACK_LABEL) == Some(app));
    let names = mounted
        .filter_map(|mount| mount.source.as_deref())
        .filter(|name| model::check_volume_name(name).is_ok());
    let mut creators: BTreeMap<&str, Option<&str>> = names.map(|name| (name, None)).collect();
    for volume in listed {
        let name = cluster::volume_name(volume);
        if volume["Status"]["IsShare"] == true {
            // Its files are the server's, and it belongs to the cluster even if the app's file has declared it.
            creators.remove(name);
        } else if is_of_app(volume, app) {
            creators.entry(name).or_default();
        } else if let Some(creator) = creators.get_mut(name) {
            *creator = cluster::label(volume, STACK_LABEL);
        }
    }
    let mut volumes = AppVolumes::default();
    for (name, creator) in creators {
        let user = others
            .iter()
            .find(|other| other.spec.task_template.mounts_volume(name));
        // A removed app returns to its data when it is deployed again.
        let has_data = |other: &&AppStatus| {
            let written = other
                .app
                .images
                .iter()
                .filter(|_| other.services.is_empty())
                .flat_map(|image| &image.data);
            let mut data = other.volumes.iter().map(|volume| &volume.name).chain(written);
            other.app.name != app
                && (data.any(|volume| volume == name) || creator == Some(other.app.name.as_str()))
        };
        let owner = apps.iter().find(has_data).map(|other| other.app.name.as_str());
        match user.map(|service| service.app()).or(owner) {
            Some(other) => volumes.shared.push((name.to_owned(), other.to_owned())),
            None => volumes.own.push(name.to_owned()),
        }
    }
    volumes
}

/// Removes the versions and secrets of an app that was removed.
///
/// # Errors
/// [`Error::Conflict`] if the app has services, or the API's error.
pub async fn forget(api: &ApiClient, name: &str) -> Result<(), Error> {
    if !api::labelled(api, "services", STACK_LABEL, name)
        .await?
        .is_empty()
    {
        return Err(Error::Conflict(format!(
            "{name} still has services: remove the app first"
        )));
    }
    remove_labelled(api, "secrets", APP_LABEL, name).await?;
    remove_labelled(api, "configs", APP_LABEL, name).await
}

async fn remove_labelled(api: &ApiClient, collection: &str, label: &str, name: &str) -> Result<(), Error> {
    for object in api::labelled(api, collection, label, name).await? {
        api::delete(api, collection, cluster::id(&object)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn volumes_with_the_files_of_other_apps_are_not_an_apps_own() {
        let service = |app: &str, volumes: &[&str]| -> Service {
            let labels = json!({ STACK_LABEL: app });
            let mount = |name: &&str| json!({ "Type": "volume", "Source": name, "VolumeOptions": { "Labels": labels } });
            let mut mounts: Vec<Json> = volumes.iter().map(mount).collect();
            mounts.push(json!({ "Type": "volume", "Source": format!("external-{app}") }));
            serde_json::from_value(json!({ "Spec": { "Labels": labels, "TaskTemplate": { "ContainerSpec": { "Mounts": mounts } } } })).unwrap()
        };
        let services = [service("a", &["db", "films", "music"]), service("b", &["films"])];
        let listed = [
            ("pi-2/old", "a"),
            ("films", "a"),
            ("music", "removed"),
            ("other", "b"),
        ];
        let listed = listed.map(|(name, app)| json!({ "Name": name, "Labels": { STACK_LABEL: app } }));
        let removed = serde_json::from_value(json!({ "Name": "removed" })).unwrap();
        let volumes = sort_volumes("a", &listed, &services, &[removed]);
        assert_eq!(volumes.own, ["db", "old"]);
        assert_eq!(
            json!(volumes.shared),
            json!([["films", "b"], ["music", "removed"]])
        );
    }
}
