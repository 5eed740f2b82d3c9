//! All that runs in a cluster, grouped into apps.

use crate::APP_LABEL;
use crate::api::{self, text};
use crate::{Outcome, cluster, status, versions};
use client::ApiClient;
use management::{APP_ORIGIN_LABEL, APP_VERSION_LABEL, AppStatus};
use model::errdefs::Error;
use model::{AppFailure, PROJECT_LABEL, Service};
use serde_json::Value as Json;

/// Services or containers that belong together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct App {
    /// Its name.
    pub name: String,
    /// The way in which it was deployed.
    pub kind: AppKind,
    /// The number of its current version.
    pub version: Option<u32>,
    /// The ready app that it is.
    pub origin: Option<String>,
    /// Empty if the app was removed, and its versions are kept.
    pub members: Vec<Member>,
    /// None from a leader of an earlier release.
    pub status: Option<AppStatus>,
}

/// The way in which an app was deployed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppKind {
    /// By this crate: it has versions.
    Managed,
    /// By `docker stack deploy`.
    Stack,
    /// By `docker compose`: its members are containers.
    Project,
    /// A service outside any stack.
    Service,
}

/// A service or a container of an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its ID.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its image, without a digest.
    pub image: String,
    /// The tasks that run, and those of a job that have completed.
    pub running: u64,
    /// The tasks that should.
    pub desired: u64,
    /// Its failed update, until the owner restores the data or dismisses the warning.
    pub failure: Option<AppFailure>,
}

/// The app with this name and kind, which is added if it is new.
fn entry<'a>(apps: &'a mut Vec<App>, name: &str, kind: AppKind) -> &'a mut App {
    let at = apps
        .iter()
        .position(|app| app.name == name && app.kind == kind)
        .unwrap_or_else(|| {
            apps.push(App {
                name: name.to_owned(),
                kind,
                version: None,
                origin: None,
                members: Vec::new(),
                status: None,
            });
            apps.len() - 1
        });
    &mut apps[at]
}

fn without_digest(image: &str) -> String {
    image.split('@').next().unwrap_or(image).to_owned()
}

/// Groups services by their stacks, in the order of their names.
pub fn group(services: &[Service]) -> Vec<App> {
    let mut apps = Vec::new();
    for Service {
        id,
        spec,
        service_status,
        updates,
        ..
    } in services
    {
        let (name, kind) = spec
            .stack()
            .map_or((spec.name.as_str(), AppKind::Service), |stack| {
                (stack, AppKind::Stack)
            });
        let status = service_status.unwrap_or_default();
        entry(&mut apps, name, kind).members.push(Member {
            id: id.to_string(),
            name: spec.name.clone(),
            image: without_digest(spec.image()),
            running: status.running_tasks + status.completed_tasks,
            desired: status.desired_tasks,
            failure: updates.as_ref().and_then(|updates| updates.failure.clone()),
        });
    }
    sorted(apps)
}

fn sorted(mut apps: Vec<App>) -> Vec<App> {
    apps.sort_by(|one, other| one.name.cmp(&other.name));
    for app in &mut apps {
        app.members.sort_by(|one, other| one.name.cmp(&other.name));
    }
    apps
}

/// All apps, in the order of their names.
///
/// # Errors
/// The API's error.
pub async fn list(api: &ApiClient) -> Result<Vec<App>, Error> {
    let mut apps = group(&api.get::<Vec<Service>>("/services?status=true").await?);
    let configs: Vec<Json> = api
        .get(&format!("/configs?{}", api::filter("label", APP_VERSION_LABEL)))
        .await?;
    let statuses = status::query(api, None).await?;
    for config in &configs {
        let (Some(name), number) = (cluster::label(config, APP_LABEL), versions::number(config)) else {
            continue;
        };
        let app = entry(&mut apps, name, AppKind::Stack);
        let status = statuses.iter().find(|status| status.app.name == name);
        let rank = |number: u32| {
            let outcome = status.and_then(|status| Outcome::of(&status.app, number));
            (outcome != Some(Outcome::Undone), number)
        };
        if number.map(rank) > app.version.map(rank) {
            (app.version, app.origin) = (
                number,
                cluster::label(config, APP_ORIGIN_LABEL).map(str::to_owned),
            );
        }
    }
    for app in apps.iter_mut().filter(|app| app.version.is_some()) {
        app.kind = AppKind::Managed;
    }
    for container in cluster::containers(api, None).await? {
        let project = cluster::label(&container, PROJECT_LABEL).unwrap_or_default();
        entry(&mut apps, project, AppKind::Project).members.push(Member {
            id: cluster::id(&container).to_owned(),
            name: text(&container["Names"][0]).trim_start_matches('/').to_owned(),
            image: without_digest(text(&container["Image"])),
            running: (container["State"] == "running").into(),
            desired: 1,
            failure: None,
        });
    }
    for app in &mut apps {
        app.status = statuses
            .iter()
            .find(|status| status.app.name == app.name)
            .cloned();
    }
    Ok(sorted(apps))
}
