//! An app's services and containers by their names in the compose file.

use crate::api::{self, text};
use crate::cluster;
use client::ApiClient;
use model::errdefs::Error;
use model::{Service, Task};
use serde_json::Value as Json;
use spec::LabelOptions;
use std::collections::BTreeSet;

/// A service of an app, or one container of a Compose project.
#[derive(Clone, Debug)]
pub struct Program {
    /// Its name in the compose file: `db`.
    pub name: String,
    /// Its name in the cluster: `shop_db`, or `shop-db-1`.
    pub full_name: String,
    /// The service; none for a container.
    pub service: Option<Box<Service>>,
    /// A container's number among the replicas.
    pub replica: Option<u64>,
    /// The ID of the container to read, in place of a service that can't be reached.
    pub container: Option<String>,
    depends_on: Vec<String>,
}

impl Program {
    fn of_service(service: Service) -> Self {
        let full_name = service.spec.name.clone();
        let name = service
            .spec
            .stack()
            .and_then(|stack| full_name.strip_prefix(stack)?.strip_prefix('_'));
        let options = LabelOptions::checked(&service.spec.labels);
        Self {
            name: name.unwrap_or(&full_name).to_owned(),
            full_name,
            service: Some(Box::new(service)),
            replica: None,
            container: None,
            depends_on: options.depends_on.into_iter().chain(options.network_of).collect(),
        }
    }

    /// None for a container of `docker compose run`.
    fn of_container(container: &Json) -> Option<Self> {
        let label = |name: &str| text(&container["Labels"][format!("com.docker.compose.{name}")]);
        // `db:service_started:false,cache:service_healthy:false`
        let dependencies = label("depends_on")
            .split(',')
            .filter_map(|entry| entry.split(':').next());
        (label("oneoff") != "True").then(|| Self {
            name: label("service").to_owned(),
            full_name: text(&container["Names"][0]).trim_start_matches('/').to_owned(),
            service: None,
            replica: label("container-number").parse().ok(),
            container: None,
            depends_on: dependencies.map(str::to_owned).collect(),
        })
    }

    fn is_called(&self, name: &str) -> bool {
        self.name == name || self.full_name == name
    }

    /// Its path in the Engine API.
    pub fn path(&self) -> String {
        match &self.service {
            Some(service) => format!("/services/{}", service.id),
            None => format!(
                "/containers/{}",
                self.container.as_ref().unwrap_or(&self.full_name)
            ),
        }
    }

    /// A service's tasks, the newest first.
    ///
    /// # Errors
    /// The API's error.
    pub async fn tasks(&self, api: &ApiClient) -> Result<Vec<Task>, Error> {
        let Some(service) = &self.service else {
            return Ok(Vec::new());
        };
        let mut tasks: Vec<Task> = api
            .get(&format!("/tasks?{}", api::filter("service", service.id.as_str())))
            .await?;
        tasks.sort_by_key(|task| std::cmp::Reverse(task.meta.created_at));
        Ok(tasks)
    }
}

/// The programs of an app that have these names, or all without names. Dependencies come before their dependants.
///
/// # Errors
/// 404 for an unknown app or name, or the API's error.
pub async fn programs(api: &ApiClient, app: &str, names: &[String]) -> Result<Vec<Program>, Error> {
    let mut services: Vec<Service> = api.list("/services").await?;
    services.retain(|service| service.app() == app);
    let mut all: Vec<Program> = services.into_iter().map(Program::of_service).collect();
    if all.is_empty() {
        all.extend(
            cluster::containers(api, Some(app))
                .await?
                .iter()
                .filter_map(Program::of_container),
        );
    }
    select(in_start_order(all), app, names)
}

/// The list of containers that [`programs_here`] needs. A board answers it without a quorum.
pub const CONTAINERS_HERE: &str = "/containers/json?all=1";

/// An app's programs that have these names, or all without names: one for each of its containers in a board's list.
pub fn programs_here(containers: &[Json], app: &str, names: &[String]) -> Vec<Program> {
    let of_app = containers.iter().filter_map(|container| {
        let label = |name: &str| Some(text(&container["Labels"][name])).filter(|value| !value.is_empty());
        let service = label("com.docker.swarm.service.name");
        let owner = label(model::STACK_LABEL).or(label("com.docker.compose.project"));
        if owner.or(service)? != app {
            return None;
        }

        let mut program = Program::of_container(container)?;
        if let Some(service) = service.filter(|_| program.name.is_empty()) {
            let short = service.strip_prefix(app).and_then(|rest| rest.strip_prefix('_'));
            program.name = short.unwrap_or(service).to_owned();
            program.full_name = service.to_owned();
        }
        program.container = Some(text(&container["Id"]).to_owned());
        Some(program)
    });

    let is_wanted = |one: &Program| names.is_empty() || names.iter().any(|name| one.is_called(name));
    of_app.filter(is_wanted).collect()
}

fn select(mut all: Vec<Program>, app: &str, names: &[String]) -> Result<Vec<Program>, Error> {
    if all.is_empty() {
        return Err(Error::NotFound(format!(
            "app {app} not found: see bramble app ls"
        )));
    }
    if let Some(unknown) = names
        .iter()
        .find(|name| !all.iter().any(|one| one.is_called(name)))
    {
        let known: BTreeSet<&str> = all.iter().map(|one| one.name.as_str()).collect();
        let known = Vec::from_iter(known).join(", ");
        return Err(Error::NotFound(format!(
            "{app} has no service {unknown}: its services are {known}"
        )));
    }
    all.retain(|one| names.is_empty() || names.iter().any(|name| one.is_called(name)));
    Ok(all)
}

fn in_start_order(mut rest: Vec<Program>) -> Vec<Program> {
    rest.sort_by_key(|one| (one.name.clone(), one.replica));
    let mut ordered = Vec::new();
    while !rest.is_empty() {
        let is_left = |name: &String| rest.iter().any(|other| other.is_called(name));
        // A cycle is broken at its first name.
        let next = rest
            .iter()
            .position(|one| !one.depends_on.iter().any(is_left))
            .unwrap_or(0);
        ordered.push(rest.remove(next));
    }
    ordered
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn services_are_found_by_both_names_in_the_order_of_their_start() {
        let specs = [
            json!({ "Name": "shop_api", "Labels": { (model::STACK_LABEL): "shop", "bramble.depends_on": "db" } }),
            json!({ "Name": "shop_db", "Labels": { (model::STACK_LABEL): "shop" } }),
        ];
        let all =
            specs.map(|spec| Program::of_service(serde_json::from_value(json!({ "Spec": spec })).unwrap()));
        let found = |names: &str| {
            let names: Vec<String> = names.split_whitespace().map(str::to_owned).collect();
            let found = select(in_start_order(all.to_vec()), "shop", &names);
            found.map(|found| Vec::from_iter(found.into_iter().map(|one| one.name)))
        };
        assert_eq!(found("").unwrap(), ["db", "api"]);
        assert_eq!(found("api").unwrap(), ["api"]);
        assert_eq!(found("api shop_db").unwrap(), ["db", "api"]);
        assert_eq!(
            found("web").unwrap_err().to_string(),
            "shop has no service web: its services are api, db"
        );
    }
}
