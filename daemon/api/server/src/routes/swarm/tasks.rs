//! `/tasks`

use crate::Error;
use crate::find::{Named, find};
use crate::routes::swarm::services;
use crate::routes::swarm::unfolded::Unfolded;
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Path, State};
use controlapi::PublicView;
use httpd::{HttpError, JsonList, Query};
use model::errdefs::Reason;
use model::{Node, NodeId, Service, ServiceId, Task, TaskState};
use spec::Filters;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// `GET /tasks`
pub(crate) async fn list(
    State(state): State<ApiState>,
    query: Query,
) -> Result<JsonList<Unfolded<Arc<Task>>>, HttpError> {
    let known = [
        "id",
        "name",
        "label",
        "service",
        "node",
        "desired-state",
        "_up-to-date",
        "runtime",
    ];
    let filters = query.filters(&known)?;
    for state in filters.values("desired-state") {
        if TaskState::parse(state).is_none() {
            return Err(Error::Invalid(format!("Invalid desired-state filter: '{state}'")).into());
        }
    }
    let view = state.backend.view().await?;
    let is_given = |filter| filters.values(filter).next().is_some();
    let services = match is_given("_up-to-date") && !is_given("service") {
        true => services::all(&view),
        false => named_services(&view, &filters)?,
    };
    let nodes = match is_given("_up-to-date") || is_given("node") {
        true => view.nodes(),
        false => Vec::new(),
    };
    let filter = TaskFilter::new(&filters, &services, &nodes)?;
    let mut tasks = filter.candidates(&view);
    tasks.retain(|task| !task.is_standalone() && filter.matches(task));
    Ok(JsonList(tasks.into_iter().map(Unfolded).collect()))
}

/// The services that the filter `service` names, as far as they exist.
fn named_services(view: &PublicView, filters: &Filters) -> Result<Vec<Service>, Error> {
    let mut found = BTreeMap::new();
    for wanted in filters.values("service") {
        match services::one(view, wanted) {
            Ok(service) => drop(found.insert(service.id.clone(), service)),
            Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(found.into_values().collect())
}

/// Finds a task, without a look at the others if its id is given in full.
pub(crate) fn one(view: &PublicView, wanted: &str) -> Result<Arc<Task>, Error> {
    view.task(&wanted.into())
        .map_or_else(|| find(view.tasks(), wanted), Ok)
}

/// The filters of a request, which tasks are compared with.
struct TaskFilter<'a> {
    filters: &'a Filters,
    /// By their ids: there may be thousands of tasks.
    services: HashMap<&'a ServiceId, &'a Service>,
    nodes: HashMap<&'a NodeId, &'a Node>,
    /// The ids that the filters `service` and `node` name.
    service_ids: Vec<&'a str>,
    node_ids: Vec<&'a str>,
}

impl<'a> TaskFilter<'a> {
    fn new(filters: &'a Filters, services: &'a [Service], nodes: &'a [Node]) -> Result<Self, Error> {
        Ok(Self {
            filters,
            services: services.iter().map(|service| (&service.id, service)).collect(),
            nodes: nodes.iter().map(|node| (&node.id, node)).collect(),
            service_ids: ids(services, filters.values("service"))?,
            node_ids: ids(nodes, filters.values("node"))?,
        })
    }

    /// The tasks that may match, by id: only those of the services or nodes that the filters name.
    fn candidates(&self, view: &PublicView) -> Vec<Arc<Task>> {
        let mut tasks: Vec<Arc<Task>> = match (&self.service_ids[..], &self.node_ids[..]) {
            (ids @ [_, ..], _) => ids
                .iter()
                .flat_map(|id| view.tasks_of_service(&(*id).into()))
                .collect(),
            // The empty id stands for tasks without a node.
            ([], ids @ [_, ..]) if !ids.contains(&"") => ids
                .iter()
                .flat_map(|id| view.tasks_of_node(&(*id).into()))
                .collect(),
            _ => return view.tasks(),
        };
        tasks.sort_by(|a, b| a.id.cmp(&b.id));
        tasks.dedup_by(|a, b| a.id == b.id);
        tasks
    }

    fn matches(&self, task: &Task) -> bool {
        let filters = self.filters;
        let service = self.services.get(&task.service_id);
        let node = task.node_id.as_ref().and_then(|id| self.nodes.get(id));
        let is_one_of = |ids: &[&str], id: &str| ids.is_empty() || ids.contains(&id);
        let node_id = task.node_id.as_ref().map_or("", NodeId::as_str);
        // The docker command waits until as many are: also those count that an update leaves alone.
        let is_up_to_date = || {
            service.is_some_and(|service| {
                let job = service.job_status.as_ref();
                // The command would wait for ever for a global service's task on a node that can't run the image.
                let is_given_up = task.slot.is_none()
                    && !task.is_wanted()
                    && task.status.reason == Some(Reason::UnsupportedPlatform);
                !is_given_up
                    && !spec::is_dirty(service, task, node.copied())
                    && job.is_none_or(|job| Some(job.job_iteration) == task.job_iteration)
            })
        };
        filters.any("id", |id| task.id.as_str().starts_with(id))
            && filters.any("name", |name| task.name().starts_with(name))
            && is_one_of(&self.service_ids, task.service_id.as_str())
            && is_one_of(&self.node_ids, node_id)
            && filters.any("desired-state", |state| {
                TaskState::parse(state) == Some(task.desired_state)
            })
            && filters.any("_up-to-date", |flag| {
                matches!(flag, "true" | "1") == is_up_to_date()
            })
            && filters.any("runtime", |runtime| runtime == "container")
            && filters.labels("label", &task.origin.service_labels)
    }
}

/// The ids of those that are named: a short name may also be the beginning of another's id. What isn't known any more may still have tasks.
fn ids<'a, T: Named>(all: &'a [T], named: impl Iterator<Item = &'a str>) -> Result<Vec<&'a str>, Error> {
    let id = |wanted: &'a str| match find(all.iter().collect::<Vec<&T>>(), wanted) {
        Ok(found) => Ok(found.id()),
        Err(Error::NotFound(_)) => Ok(wanted),
        Err(error) => Err(error),
    };
    named.map(id).collect()
}

/// `GET /tasks/{id}`
pub(crate) async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<Unfolded<Arc<Task>>>, HttpError> {
    Ok(Json(Unfolded(one(&state.backend.view().await?, &id)?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use httpd::Query;
    use model::{Placement, Version};

    #[test]
    fn a_desired_state_is_that_and_no_other() {
        let shows = |desired_state, wanted: &str| {
            let task = Task {
                desired_state,
                ..Task::default()
            };
            let query = format!("filters={{\"desired-state\":[\"{wanted}\"]}}");
            let filters = Query::read(Some(&query)).filters(&["desired-state"]).unwrap();
            TaskFilter::new(&filters, &[], &[]).unwrap().matches(&task)
        };
        for state in TaskState::ALL {
            assert!(shows(state, state.as_str()) && shows(state, &state.as_str().to_uppercase()));
        }
        // A replacement that waits for its time, and a task that is to be forgotten.
        assert!(!shows(TaskState::Ready, "running"));
        assert!(!shows(TaskState::Remove, "shutdown"));
    }

    /// `docker service update --constraint-add` would wait for ever.
    #[test]
    fn a_task_is_up_to_date_where_its_board_meets_a_new_constraint() {
        let mut service = Service {
            id: "web".into(),
            spec_version: Some(Version { index: 2 }),
            ..Service::default()
        };
        service.spec.task_template.placement = Some(Placement {
            constraints: Some(vec!["node.id==n1".to_owned()]),
            ..Placement::default()
        });
        let nodes = ["n1", "n2"].map(|id| Node {
            id: id.into(),
            ..Node::default()
        });
        let query = Query::read(Some(r#"filters={"_up-to-date":["true"]}"#));
        let filters = query.filters(&["_up-to-date"]).unwrap();
        for (node, is_up_to_date) in [("n1", true), ("n2", false)] {
            let task = Task {
                service_id: "web".into(),
                node_id: Some(node.into()),
                ..Task::default()
            };
            let filter = TaskFilter::new(&filters, std::slice::from_ref(&service), &nodes).unwrap();
            assert_eq!(filter.matches(&task), is_up_to_date, "{node}");
        }
    }

    #[test]
    fn a_service_is_found_by_its_name_and_no_other_by_its_id() {
        let services = [("a1", "db"), ("db2", "web")].map(|(id, name)| {
            let mut service = Service {
                id: id.into(),
                ..Service::default()
            };
            service.spec.name = name.into();
            service
        });
        let found = |wanted: &str| {
            let query = format!("filters={{\"service\":[\"{wanted}\"]}}");
            let filters = Query::read(Some(&query)).filters(&["service"]).unwrap();
            let filter = TaskFilter::new(&filters, &services, &[]).unwrap();
            let of = |id: &&str| {
                filter.matches(&Task {
                    service_id: (*id).into(),
                    ..Task::default()
                })
            };
            ["a1", "db2", "gone"].into_iter().filter(of).collect::<Vec<_>>()
        };
        assert_eq!(found("db"), ["a1"]);
        assert_eq!(found("db2"), ["db2"]);
        assert_eq!(found("d"), ["db2"]);
        assert_eq!(found("gone"), ["gone"]);
        assert!(found("x").is_empty());
    }
}
