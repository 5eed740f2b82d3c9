//! Whether an app may sleep, and otherwise why not. The app's board decides when the app sleeps.
//!
//! [`may_sleep`] reads only specs, so placement can rely on it. [`permit`] adds where the tasks are, and what is being done to the app.

use crate::dependencies;
use crate::draft::Draft;
use management::{AppSleep, LastUse, OperationSpec};
use model::{NodeId, Notice, Service, ServiceId, SleepPolicy, Task, UpdateState, first_names, notice};
use spec::{LabelOptions, SleepLabel};
use state::View;
use std::collections::{BTreeMap, BTreeSet};

/// An app's permission to sleep on its board.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permit {
    /// None while no task has a board.
    node: Option<NodeId>,
    policies: BTreeMap<ServiceId, SleepPolicy>,
}

impl Permit {
    /// The policy of one of the app's tasks. A job on another board has none, and wakes the app as any client does.
    pub fn policy(&self, task: &Task) -> Option<&SleepPolicy> {
        let applies = task.node_id == self.node && !task.status.state.is_final();
        self.policies.get(&task.service_id).filter(|_| applies)
    }
}

/// The idle time in seconds that an app's labels ask for; none if the app is to stay awake.
pub fn idle_seconds<'a>(members: impl IntoIterator<Item = &'a Service>) -> Option<u32> {
    let labels = members
        .into_iter()
        .filter_map(|member| SleepLabel::of(&member.spec.labels));
    match labels.max()? {
        SleepLabel::After(seconds) => Some(seconds),
        SleepLabel::Never => None,
    }
}

/// True if an app's labels ask for sleep, and its specs allow it. The app then belongs on one board.
pub fn may_sleep(view: &View, app: &str) -> bool {
    idle_seconds(view.members_of(app)).is_some() && check_specs(view, app).is_ok()
}

/// An app's permission to sleep now, or the reason why the app stays awake. None unless its labels ask for sleep.
pub fn permit(view: &View, app: &str) -> Option<Result<Permit, Notice>> {
    let idle_seconds = idle_seconds(view.members_of(app))?;
    let members: Vec<&Service> = view.members_of(app).collect();
    let node = check_specs(view, app)
        .and_then(|()| check_updates(view, &members))
        .and_then(|()| board(view, &members));
    Some(node.map(|node| {
        let (memory, awake_hours) = (crate::usage::stored_app_memory(&members), awake_hours(&members));
        let ordered = members.iter().zip(dependencies::within_app(&members));
        let policies = ordered.map(|(member, dependencies)| {
            let app = app.to_owned();
            (
                member.id.clone(),
                SleepPolicy {
                    app,
                    idle_seconds,
                    dependencies,
                    memory,
                    awake_hours: awake_hours.clone(),
                },
            )
        });
        Permit {
            node,
            policies: policies.collect(),
        }
    }))
}

fn awake_hours(members: &[&Service]) -> Vec<String> {
    let windows = members
        .iter()
        .filter_map(|member| member.spec.labels.get(spec::AWAKE_LABEL));
    Vec::from_iter(windows.cloned().collect::<BTreeSet<String>>())
}

/// An app's sleep, for its status.
pub(crate) fn status(draft: &Draft<'_>, app: &str) -> AppSleep {
    let view = draft.stored_view();
    let tasks = view.members_of(app).flat_map(|member| draft.tasks_of(&member.id));
    let live: Vec<_> = tasks.filter(|task| is_live(task)).collect();
    let obstacle = permit(view, app).map_or_else(|| check_specs(view, app).err(), Result::err);
    let (obstacle, mentions) = obstacle.map(|notice| (notice.text, notice.mentions)).unzip();

    let reported = live
        .iter()
        .find_map(|task| draft.reports.usage.task(task)?.sleep.as_deref());
    let last_use = reported.and_then(|report| report.last_use.as_ref());
    let early_end = reported.and_then(|report| report.early_end.as_ref().filter(|_| report.has_yielded));

    AppSleep {
        awake_hours: awake_hours(&Vec::from_iter(view.members_of(app))),
        last_use: last_use.map(|(cause, at)| LastUse {
            cause: cause.to_string(),
            minutes_ago: u32::try_from(draft.now.duration_since(*at).as_mins()).unwrap_or_default(),
        }),
        yielded_to: early_end.map(|(other, _)| other.clone()),
        idle_seconds: idle_seconds(view.members_of(app)),
        is_asleep: !live.is_empty()
            && live
                .iter()
                .all(|task| !draft.is_stopped(task) && draft.reports.usage.is_asleep(task)),
        obstacle,
        mentions: mentions.unwrap_or_default(),
    }
}

fn is_live(task: &Task) -> bool {
    task.is_wanted() && !task.status.state.is_final()
}

/// Checks that a request could wake each of an app's members.
fn check_specs(view: &View, app: &str) -> Result<(), Notice> {
    for member in view.members_of(app).filter(|member| !member.spec.is_job()) {
        let options = LabelOptions::checked(&member.spec.labels);
        let networks = member.spec.networks();
        let problem = if member.standalone.is_some() {
            "is a standalone container"
        } else if member.spec.is_global() {
            "runs on every board"
        } else if options.is_tunnel {
            "is a tunnel"
        } else if networks.iter().any(|network| network.target() == "host") {
            "uses the board's own network"
        } else if networks.iter().any(|network| network.target() == "none") {
            "has no network"
        } else if options.network_of.is_some() {
            "shares the network of another service"
        } else {
            continue;
        };
        return Err(notice![Notice::member(&member.spec.name), " ", problem]);
    }
    Ok(())
}

/// An update judges a version by its running programs, and a sleeping program can't fail.
fn check_updates(view: &View, members: &[&Service]) -> Result<(), Notice> {
    let is_member = |id: &ServiceId| members.iter().any(|member| member.id == *id);
    let mut open = view.operations().filter(|one| !one.status.state.has_ended());
    let is_guarded = open
        .any(|one| matches!(one.spec, OperationSpec::UpdateApp(_)) && one.updated_services().any(is_member));
    let mut updates = members.iter().filter_map(|member| member.update_status.as_ref());
    if is_guarded
        || updates.any(|one| matches!(one.state, UpdateState::Updating | UpdateState::RollbackStarted))
    {
        return Err("an update is under way".into());
    }
    Ok(())
}

/// The one board that has all the members' tasks.
fn board(view: &View, members: &[&Service]) -> Result<Option<NodeId>, Notice> {
    let tasks = members
        .iter()
        .flat_map(|member| view.tasks_of_service(&member.id));
    let tasks: Vec<_> = tasks.filter(|task| is_live(task) && !task.is_job()).collect();
    let ids: BTreeSet<&NodeId> = tasks.iter().filter_map(|task| task.node_id.as_ref()).collect();
    let nodes: Vec<_> = ids.into_iter().filter_map(|id| view.node(id)).collect();
    let names: Vec<String> = nodes
        .iter()
        .map(|node| node.description.hostname.clone())
        .collect();
    let node = match nodes.as_slice() {
        [] => return Ok(None),
        [node] => node,
        _ => return Err(format!("it runs on several boards ({})", first_names(&names)).into()),
    };
    let guest = view.tasks_of_node(&node.id).find(|other| {
        let host = other.origin.network_of.as_ref();
        host.is_some_and(|host| tasks.iter().any(|task| task.id == *host)) && is_live(other)
    });
    match guest {
        Some(guest) => Err(Notice::member(&guest.origin.service_name).and(" shares its network")),
        None => Ok(Some(node.id.clone())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::{Operation, OperationState, UpdateApp};
    use model::{Node, SLEEP_LABEL, STACK_LABEL, TaskState, Timestamp};
    use serde_json::{Value, json};
    use state::Transaction;

    /// The app `shop`: `web` is on the board `a`, has the label, and depends on `db`, which has this spec and board.
    fn shop(db: Value, board: &str) -> View {
        let mut all = Transaction::new();
        for name in ["a", "b"] {
            let mut node = Node::default();
            (node.id, node.description.hostname) = (name.into(), name.to_owned());
            all.create(node);
        }
        let web = json!({ "Labels": { SLEEP_LABEL: "1m", "bramble.depends_on": "db" } });
        for (name, spec, board) in [("web", web, "a"), ("db", db, board)] {
            let mut service = Service {
                id: name.into(),
                spec: serde_json::from_value(spec).unwrap(),
                ..Service::default()
            };
            service.spec.name = format!("shop_{name}");
            service
                .spec
                .labels
                .insert(STACK_LABEL.to_owned(), "shop".to_owned());
            all.create(service).create(Task {
                id: name.into(),
                service_id: name.into(),
                node_id: Some(board.into()),
                desired_state: TaskState::Running,
                ..Task::default()
            });
        }
        View::default().apply(1, &all).unwrap()
    }

    fn obstacle(view: &View) -> String {
        permit(view, "shop").unwrap().err().unwrap_or_default().text
    }

    #[test]
    fn one_label_lets_the_whole_app_sleep_with_dependencies_first() {
        let view = shop(json!({}), "a");
        let granted = permit(&view, "shop").unwrap().unwrap();
        for (name, needed) in [("db", vec![]), ("web", vec![ServiceId::from("db")])] {
            let policy = granted.policy(view.task(&name.into()).unwrap()).unwrap();
            assert_eq!((policy.idle_seconds, &policy.dependencies), (60, &needed));
        }
    }

    #[test]
    fn dependencies_are_transitive_and_have_no_cycles() {
        let services =
            [("a", "b"), ("b", "c"), ("c", "d"), ("d", "c"), ("e", "elsewhere")].map(|(name, needed)| {
                Service {
                    id: name.into(),
                    spec: serde_json::from_value(
                        json!({ "Name": name, "Labels": { "bramble.depends_on": needed } }),
                    )
                    .unwrap(),
                    ..Service::default()
                }
            });
        let all = dependencies::within_app(&services.each_ref());
        let names: Vec<String> = all
            .iter()
            .map(|ids| ids.iter().map(ServiceId::as_str).collect())
            .collect();
        assert_eq!(names, ["bcd", "cd", "", "", ""]);
    }

    #[test]
    fn the_longest_idle_time_applies_and_false_overrules_it() {
        for (label, expected) in [("5s", Some(60)), ("1h", Some(3600)), ("false", None)] {
            let view = shop(json!({ "Labels": { SLEEP_LABEL: label } }), "a");
            assert_eq!(idle_seconds(view.members_of("shop")), expected);
        }
    }

    #[test]
    fn a_service_that_no_request_could_wake_keeps_its_app_awake() {
        for (db, reason) in [
            (json!({ "Mode": { "Global": {} } }), "every board"),
            (json!({ "Networks": [{ "Target": "host" }] }), "own network"),
            (json!({ "Labels": { "bramble.tunnel": "true" } }), "tunnel"),
            (json!({ "Labels": { "bramble.network_of": "vpn" } }), "shares"),
        ] {
            let view = shop(db, "a");
            assert!(obstacle(&view).contains(reason), "{reason}");
            assert!(!may_sleep(&view, "shop"));
        }
    }

    #[test]
    fn an_app_sleeps_only_on_one_board() {
        let spread = shop(json!({}), "b");
        assert!(may_sleep(&spread, "shop"));
        assert_eq!(obstacle(&spread), "it runs on several boards (a, b)");
    }

    #[test]
    fn an_update_keeps_its_app_awake_until_it_ends() {
        for (state, expected) in [
            (OperationState::Running, "an update is under way"),
            (OperationState::Failed, ""),
        ] {
            let spec = OperationSpec::UpdateApp(UpdateApp {
                service: "db".into(),
                ..UpdateApp::default()
            });
            let mut update = Operation::new("o".into(), spec, String::new(), Timestamp::UNIX_EPOCH);
            update.status.state = state;
            let view = shop(json!({}), "a")
                .apply(2, Transaction::new().create(update))
                .unwrap();
            assert_eq!(obstacle(&view), expected);
        }
    }
}
