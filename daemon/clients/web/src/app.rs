//! Apps as an owner thinks of them: a stack, a Compose project, or a single service or container. Pure.

use crate::boards::Level;
use crate::cluster::{ClusterState, Container};
use crate::order;
use crate::rows::{self, Row};
use model::{NodeState, PROJECT_LABEL, Service, TaskState, Timestamp};

/// An app. Its members are sorted by name, and there is at least one.
pub(crate) struct App<'a> {
    pub name: &'a str,
    pub members: Vec<Member<'a>>,
}

/// A service or container of an app.
pub(crate) struct Member<'a> {
    pub row: Row,
    pub object: Object<'a>,
}

#[derive(Clone, Copy)]
pub(crate) enum Object<'a> {
    Service(&'a Service),
    Container(&'a Container),
}

impl<'a> Object<'a> {
    /// All services and containers.
    pub fn all(state: &'a ClusterState) -> Vec<Self> {
        let services = state.services.iter().map(Self::Service);
        services
            .chain(state.containers.iter().map(Self::Container))
            .collect()
    }

    /// The name of its app.
    pub fn app(self) -> &'a str {
        match self {
            Self::Service(service) => service.spec.stack().unwrap_or(&service.spec.name),
            Self::Container(container) => {
                let project = container
                    .labels
                    .as_ref()
                    .and_then(|labels| labels.get(PROJECT_LABEL));
                project.map_or(container.name(), String::as_str)
            }
        }
    }

    /// Its path in the Engine API.
    pub fn path(self) -> String {
        match self {
            Self::Service(service) => format!("/services/{}", service.id),
            Self::Container(container) => format!("/containers/{}", container.id),
        }
    }

    /// The sources and targets of its mounts. The source of a folder begins with a slash.
    pub fn mounts(self) -> Vec<(&'a str, &'a str)> {
        match self {
            Self::Service(service) => {
                let spec = service.spec.task_template.container_spec.as_ref();
                let mounts = spec.and_then(|spec| spec.mounts.as_deref()).unwrap_or_default();
                let named =
                    |mount: &'a model::Mount| Some((mount.source.as_deref()?, mount.target.as_deref()?));
                mounts.iter().filter_map(named).collect()
            }
            Self::Container(container) => {
                let mounts = container.mounts.iter().flatten();
                mounts
                    .map(|mount| {
                        (
                            mount.name.as_deref().unwrap_or(&mount.source),
                            mount.destination.as_str(),
                        )
                    })
                    .collect()
            }
        }
    }

    /// True if it has processes on a board that answers.
    pub fn is_alive(self, state: &ClusterState) -> bool {
        match self {
            Self::Service(service) => state.tasks.iter().any(|task| {
                let is_up = rows::board_of(&state.nodes, task)
                    .is_some_and(|node| node.status.state != NodeState::Down);
                task.service_id == service.id && task.status.state == TaskState::Running && is_up
            }),
            Self::Container(container) => {
                ["running", "paused", "restarting"].contains(&container.state.as_str())
            }
        }
    }

    /// True if it mounts this volume or folder.
    pub fn uses(self, volume: &str) -> bool {
        self.mounts().iter().any(|(source, _)| *source == volume)
    }
}

/// All apps, by name. `host`: the name by which the browser reaches this board.
pub(crate) fn all<'a>(state: &'a ClusterState, host: &str, now: Timestamp) -> Vec<App<'a>> {
    let mut apps: Vec<App<'a>> = Vec::new();
    let mut members: Vec<Member<'a>> = Object::all(state)
        .into_iter()
        .map(|object| Member {
            row: match object {
                Object::Service(service) => rows::of_service(state, service, host, now),
                Object::Container(container) => rows::of_container(state, container, host, now),
            },
            object,
        })
        .collect();
    members.sort_by_cached_key(|member| {
        let app = member.object.app();
        (order::key(app), app, order::key(&member.row.name))
    });
    for member in members {
        match apps.last_mut() {
            Some(app) if app.name == member.object.app() => app.members.push(member),
            _ => apps.push(App {
                name: member.object.app(),
                members: vec![member],
            }),
        }
    }
    apps
}

impl App<'_> {
    /// The state of its worst member.
    pub fn state(&self) -> (Level, String) {
        let rows = || self.members.iter().map(|member| &member.row);
        let count = |level| rows().filter(|row| row.level == level).count();
        let is_done = |row: &&Row| row.level == Level::Quiet && row.state == "completed";
        let all = self.members.len() - rows().filter(is_done).count();
        let level = [Level::Bad, Level::Warm]
            .into_iter()
            .find(|level| count(*level) > 0);
        match (rows().next(), count(Level::Well)) {
            (Some(first), _) if rows().all(|row| (row.level, &row.state) == (first.level, &first.state)) => {
                (first.level, first.state.clone())
            }
            (_, running) if running == all => (Level::Well, "running".to_owned()),
            _ if level.is_none() && rows().any(|row| row.state == rows::STARTING) => {
                (Level::Quiet, rows::STARTING.to_owned())
            }
            (_, running) => (
                level.unwrap_or_default(),
                format!("{running} of {all} services running"),
            ),
        }
    }

    /// True if it is a stack, which can have a compose file.
    pub fn is_stack(&self) -> bool {
        let is_part = |member: &Member<'_>| matches!(member.object, Object::Service(service) if service.spec.stack().is_some());
        self.members.iter().any(is_part)
    }

    /// The host names of the boards that run any of its members.
    pub fn boards<'s>(&'s self, state: &'s ClusterState) -> Vec<&'s str> {
        let mut all = Vec::new();
        for member in self.members.iter().filter(|member| member.object.is_alive(state)) {
            match member.object {
                Object::Service(service) => {
                    let tasks = state.tasks.iter().filter(|task| {
                        task.service_id == service.id
                            && task.is_wanted()
                            && task.status.state == TaskState::Running
                    });
                    all.extend(tasks.filter_map(|task| {
                        Some(rows::board_of(&state.nodes, task)?.description.hostname.as_str())
                    }));
                }
                Object::Container(_) => all.push(member.row.place.as_str()),
            }
        }
        all.sort_by_cached_key(|name| order::key(name));
        all.dedup();
        all
    }

    /// The board to which a constraint binds one of its services.
    pub fn home(&self) -> Option<&str> {
        self.members.iter().find_map(|member| {
            let Object::Service(service) = member.object else {
                return None;
            };
            let mut constraints = service
                .spec
                .task_template
                .placement
                .as_ref()?
                .constraints
                .iter()
                .flatten();
            constraints.find_map(|constraint| {
                let (key, board) = constraint.split_once("==")?;
                (key.trim() == "node.hostname").then_some(board.trim())
            })
        })
    }

    /// The URL at which an owner opens it: that of its first route, preferably with HTTPS, or else of a published port.
    pub fn url(&self) -> Option<&str> {
        let rows = || {
            self.members
                .iter()
                .map(|member| &member.row)
                .filter(|row| row.is_running)
        };
        let routes = rows().flat_map(|row| &row.routes).map(|(_, url)| url.as_str());
        let route = routes.min_by_key(|url| !url.starts_with("https:"));
        route.or_else(|| {
            rows()
                .flat_map(|row| &row.ports)
                .find_map(|port| port.url.as_deref())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_stack_and_a_project_are_one_app_each() {
        let service = |name: &str, labels, running: u64| json!({ "ID": name, "Spec": { "Name": name, "Labels": labels }, "ServiceStatus": { "RunningTasks": running, "DesiredTasks": 1 } });
        let blog = json!({ (model::STACK_LABEL): "blog" });
        let services = [
            service("blog_web", blog.clone(), 1),
            service("cache", json!({}), 1),
            service("blog_db", blog, 0),
        ];
        let container = |name: &str| json!({ "Id": name, "Names": [name], "State": "running", "Labels": { (PROJECT_LABEL): "shop" } });
        let state = ClusterState {
            services: serde_json::from_value(json!(services)).unwrap(),
            containers: serde_json::from_value(json!([container("/shop-a"), container("/shop-b")])).unwrap(),
            ..ClusterState::default()
        };
        let apps = all(&state, "", Timestamp::UNIX_EPOCH);
        let found: Vec<_> = apps
            .iter()
            .map(|app| (app.name, app.members.len(), app.state()))
            .collect();
        let expected = [
            ("blog", 2, (Level::Warm, "1 of 2 services running".to_owned())),
            ("cache", 1, (Level::Well, "running".to_owned())),
            ("shop", 2, (Level::Well, "running".to_owned())),
        ];
        assert_eq!(found, expected);
    }
}
