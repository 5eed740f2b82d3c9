//! The owner's names for apps and their parts: "Gitea" and "Gitea's db" for `gitea_gitea` and `gitea_db`.

mod mentions;

use crate::app::Object;
use crate::cluster::ClusterState;
use apps::{Check, Kind};
use client::ApiClient;
use management::api;
use management::catalog::OWN_STORE;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long the apps' origins are cached, unless services or containers come or go.
const MAX_AGE: Duration = Duration::from_secs(30);
/// Timeout for reading the origins, which delays the page. Titles that have arrived by then are kept.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The names in a cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names {
    /// The app of each service and container.
    members: BTreeMap<String, String>,

    /// The apps that the API lists, each with its origin unless the app is built in or the owner's own.
    origins: BTreeMap<String, Option<Origin>>,

    read_at: Option<Instant>,
}

/// The store's app from which an app was installed.
#[derive(Clone, Debug)]
pub(crate) struct Origin {
    pub store: String,
    pub app: String,
    /// None until the store has answered.
    title: Option<String>,
}

impl Names {
    /// The names in a plan, which the cluster may not have yet.
    pub fn of_plan(check: &Check) -> Self {
        let services = check.plan.iter().filter(|step| step.kind == Kind::Service);
        Self {
            members: services
                .map(|step| (step.name.clone(), check.name.clone()))
                .collect(),

            ..Self::default()
        }
    }

    /// The names after a new look at the cluster. Without a leader, the last names stay.
    pub async fn updated(mut self, engine: &ApiClient, state: &ClusterState) -> Self {
        let members = members(state);
        let is_fresh = members == self.members && self.read_at.is_some_and(|at| at.elapsed() < MAX_AGE);
        if state.silence.is_none() && !is_fresh {
            (self.members, self.read_at) = (members, Some(Instant::now()));

            let _timeout = tokio::time::timeout(TIMEOUT, Box::pin(self.read_origins(engine))).await;
        }
        self
    }

    async fn read_origins(&mut self, engine: &ApiClient) {
        let Ok(statuses) = engine.call(api::apps(None)).await else {
            return;
        };
        let mut known = std::mem::take(&mut self.origins);
        for status in statuses {
            let id = status
                .app
                .deployed
                .as_ref()
                .and_then(|deployed| deployed.origin.as_deref());
            let origin = id.and_then(store_of).map(|(store, app)| {
                let old = known.remove(&status.app.name).flatten();
                let same = old.filter(|old| old.store == store && old.app == app);
                Origin {
                    store: store.to_owned(),
                    app: app.to_owned(),
                    title: same.and_then(|old| old.title),
                }
            });
            self.origins.insert(status.app.name.clone(), origin);
        }
        for origin in self.origins.values_mut() {
            if let Some(origin) = origin
                && origin.title.is_none()
            {
                let entry = engine.call(api::store_app(&origin.store, &origin.app)).await;
                origin.title = entry.ok().map(|entry| entry.listing.title);
            }
        }
    }

    /// True if the app has a service or a container.
    pub fn has_app(&self, app: &str) -> bool {
        self.members.values().any(|known| known == app)
    }

    pub fn origin(&self, app: &str) -> Option<&Origin> {
        self.origins.get(app)?.as_ref()
    }

    /// The makers' name for an app from the catalog; any other app's own name.
    pub fn title<'a>(&'a self, app: &'a str) -> &'a str {
        let title = self.origin(app).and_then(|origin| origin.title.as_deref());
        title
            .filter(|title| !title.is_empty())
            .unwrap_or_else(|| apps::ready::title(app))
    }

    /// The owner's name for a service, container, volume or network of a stack or project.
    pub fn part(&self, name: &str) -> Option<String> {
        let (app, part) = self.split(name)?;
        let letters = |text: &str| text.replace(['-', '_'], "");
        let is_alone = self.members.contains_key(name)
            && self.members.values().filter(|known| *known == app).count() == 1;
        let title = self.title(app);
        Some(match part {
            _ if is_alone || letters(part) == letters(app) => title.to_owned(),
            "default" => format!("{title}'s network"),
            _ => format!("{title}'s {part}"),
        })
    }

    /// The app with which a name begins, and the rest of the name.
    fn split<'a>(&'a self, name: &'a str) -> Option<(&'a str, &'a str)> {
        if let Some(app) = self.members.get(name) {
            // Docker Compose names its containers `shop-web-1`.
            let part = name.strip_prefix(app.as_str())?.strip_prefix(['_', '-'])?;
            return Some((app.as_str(), part.strip_suffix("-1").unwrap_or(part)));
        }
        let is_stack = |app: &str| {
            let is_app =
                self.has_app(app) || self.origins.contains_key(app) || apps::ready::icon(app).is_some();
            is_app && !self.members.contains_key(app)
        };
        let mut splits = name
            .rmatch_indices('_')
            .map(|(at, _)| (&name[..at], &name[at + 1..]));
        splits.find(|(app, part)| !part.is_empty() && !part.contains(['/', '.', ':', '=']) && is_stack(app))
    }
}

/// The store and the app in the origin `STORE/APP` or `APP`; none for a built-in app.
pub(crate) fn store_of(origin: &str) -> Option<(&str, &str)> {
    let is_built_in = apps::ready::icon(origin).is_some();
    (!is_built_in).then(|| origin.split_once('/').unwrap_or((OWN_STORE, origin)))
}

fn members(state: &ClusterState) -> BTreeMap<String, String> {
    let named = |object: Object<'_>| {
        let name = match object {
            Object::Service(service) => service.spec.name.as_str(),
            Object::Container(container) => container.name(),
        };
        (name.to_owned(), object.app().to_owned())
    };
    Object::all(state).into_iter().map(named).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::get;
    use axum::{Json, Router};
    use model::AccessRole;
    use serde_json::json;

    #[tokio::test]
    async fn a_title_comes_from_the_store_and_outlasts_the_leader() {
        let statuses = async || Json(json!([{ "Name": "diary", "Deployed": { "Origin": "casa/diary" } }]));
        let entry = async || Json(json!({ "Listing": { "Title": "Dear Diary" } }));
        let router = Router::new()
            .route("/bramble/applications", get(statuses))
            .route("/bramble/stores/casa/apps/diary", get(entry));
        let engine = ApiClient::in_process(router, AccessRole::View, "a test");
        let services = json!([{ "ID": "s1", "Spec": { "Name": "diary_web", "Labels": { (model::STACK_LABEL): "diary" } } }]);
        let healthy = ClusterState {
            services: serde_json::from_value(services).unwrap(),
            ..ClusterState::default()
        };
        let silent = ClusterState {
            silence: Some("no leader".to_owned()),
            ..ClusterState::default()
        };
        let mut names = Names::default();
        for state in [healthy, silent] {
            names = names.updated(&engine, &state).await;
            assert_eq!(
                [names.member("diary_web"), names.volume("diary_pages")],
                ["Dear Diary", "Dear Diary's pages"]
            );
            assert_eq!([names.title("gitea"), names.title("blog")], ["Gitea", "blog"]);
        }
    }
}
