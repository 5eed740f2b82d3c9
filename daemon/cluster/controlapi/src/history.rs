//! The rules of the history: which changes are worth an entry, and how the entries of several boards become one list.

use crate::ClusterView;
use management::OperationState;
use model::settings::{self, ROUTES_PASSWORD, ROUTES_TOKENS};
use model::{
    AccessRole, ClusterSpec, EntryType, Event, HistoryEntry, HistoryPage, Notice, OperationId, ServiceSpec,
    Severity, TaskId, TaskState, notice,
};
use state::Key;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The facts of events that are recorded. A node's state and reachability are conditions.
const FACTS: [&str; 5] = ["image", "replicas", "updatestate", "availability", "role"];
/// The number of containers that are remembered as signalled.
const MAX_SIGNALLED: usize = 256;

/// The leader's entries for the change between two snapshots, which has caused `events`. `authors` has the objects that users have changed.
pub fn between(
    before: &ClusterView,
    after: &ClusterView,
    events: &[Event],
    authors: &[(Key, String)],
) -> Vec<HistoryEntry> {
    let of_events = events.iter().filter_map(|event| {
        let by = authors
            .iter()
            .find(|(key, _)| key.noun() == event.kind && key.id() == event.id);
        of_event(before, after, event, by.map(|(_, author)| author))
    });
    let mut entries: Vec<HistoryEntry> = of_events.collect();
    if let Some((old, new)) = before.view.cluster().zip(after.view.cluster())
        && old.spec.labels != new.spec.labels
    {
        let by = authors.iter().find(|(key, _)| *key == Key::Cluster);
        let changes = changes_of_credentials(&old.spec, &new.spec);
        entries.extend(changes.into_iter().map(|message| HistoryEntry {
            by: by.map(|(_, author)| author.clone()),
            ..HistoryEntry::event(after.now, "cluster", "", "update", message)
        }));
    }
    let reported = state::changed(&before.reports.tasks, &after.reports.tasks);
    let mut tasks: BTreeSet<TaskId> = reported.map(|(id, ..)| id.clone()).collect();
    for key in after.view.changed_since(&before.view) {
        let by = authors
            .iter()
            .find(|(known, _)| *known == key)
            .map(|(_, author)| author.clone());
        let entry = |object, name, message| HistoryEntry {
            by: by.clone(),
            ..HistoryEntry::event(after.now, object, name, "update", message)
        };
        match key {
            Key::BoardSettings(_) => {
                let changes = crate::board_settings::live_changes(&before.view, &after.view);
                entries.extend(changes.into_iter().map(|message| entry("cluster", "", message)));
            }
            Key::Share(ref name) => entries
                .extend(change_of_share(before, after, name).map(|message| entry("volume", name, message))),
            Key::Task(id) => drop(tasks.insert(id)),
            Key::Operation(ref id) => {
                entries.extend(of_operation(before, after, id).map(|entry| HistoryEntry {
                    by: by.clone(),
                    ..entry
                }));
            }
            _ => {}
        }
    }
    entries.extend(tasks.iter().filter_map(|id| of_task(before, after, id)));

    let early_ends = after.reports.usage.early_ends_since(&before.reports.usage);
    entries.extend(early_ends.into_iter().filter_map(|(service, other)| {
        let name = &after.view.service(service)?.spec.name;
        let message = notice![
            "put to sleep early with its app, as ",
            Notice::app(other),
            " needed the memory"
        ];
        Some(HistoryEntry::event(after.now, "service", name, "sleep", message))
    }));
    entries
}

fn of_event(
    before: &ClusterView,
    after: &ClusterView,
    event: &Event,
    by: Option<&String>,
) -> Option<HistoryEntry> {
    let is_node = event.kind == "node";
    let message = match event.action.as_str() {
        "create" if is_node => "joined".into(),
        "create"
            if is_public(
                after
                    .view
                    .service(&event.id.as_str().into())
                    .map(|service| &service.spec),
            ) =>
        {
            "created, open to the internet".into()
        }
        "create" => "created".into(),
        "remove" => "removed".into(),
        _ => {
            let mut changes: Vec<Notice> = FACTS.iter().filter_map(|fact| change(event, fact)).collect();
            let id = event.id.as_str().into();
            let specs = [before, after].map(|cluster| cluster.view.service(&id).map(|service| &service.spec));
            if let [Some(old), Some(new)] = specs {
                changes.extend(changes_of_guards(old, new).into_iter().map(Notice::from));
            }
            match changes.is_empty() {
                false => notice!["updated: ", Notice::join(changes, ", ")],
                // The plan changes objects too.
                true if specs[0] == specs[1] && by.is_none() => return None,
                true => "updated".into(),
            }
        }
    };
    let object = if is_node { "board" } else { event.kind };
    let name = event.attributes.get("name")?;
    Some(HistoryEntry {
        by: by.cloned(),
        ..HistoryEntry::event(event.at, object, name, &event.action, message)
    })
}

/// The changes of passwords and tokens. Every role reads the history, so tokens are not named.
fn changes_of_credentials(old: &ClusterSpec, new: &ClusterSpec) -> Vec<String> {
    let roles = AccessRole::ALL
        .into_iter()
        .map(|role| (settings::password(role), format!("the role {role}")));
    let mut changes = Vec::new();
    for (setting, holder) in roles.chain([(ROUTES_PASSWORD, "routes".to_owned())]) {
        if setting.get(old) != setting.get(new) {
            let verb = if setting.is_set(new) { "changed" } else { "removed" };
            changes.push(format!("the password for {holder} was {verb}"));
        }
    }
    let [old, new] = [old, new].map(|spec| ROUTES_TOKENS.get(spec).unwrap_or_default());
    for (tokens, others, verb) in [(&new, &old, "created"), (&old, &new, "revoked")] {
        let apps = tokens
            .missing_in(others)
            .map(|token| token.app.as_deref().unwrap_or("all apps"));
        changes.extend(apps.map(|app| format!("a token for {app} was {verb}")));
    }
    changes
}

fn change_of_share(before: &ClusterView, after: &ClusterView, name: &str) -> Option<String> {
    Some(match (before.view.share(name), after.view.share(name)) {
        (None, Some(new)) => format!("added as the share {}", new.source.address()),
        (Some(old), Some(new)) if old.revision != new.revision => {
            format!("changed: the share is {}", new.source.address())
        }
        (Some(old), None) => format!("removed: its files stay at {}", old.source.address()),
        _ => return None,
    })
}

fn is_public(spec: Option<&ServiceSpec>) -> bool {
    spec.is_some_and(|spec| !spec::LabelOptions::checked(&spec.labels).reach.is_lan())
}

/// The changes of a service's reach, sign-in and tunnel label.
fn changes_of_guards(old: &ServiceSpec, new: &ServiceSpec) -> Vec<String> {
    let [old, new] = [old, new].map(|spec| spec::LabelOptions::checked(&spec.labels));
    let switches = [
        (
            old.reach.is_lan(),
            new.reach.is_lan(),
            "closed to the internet",
            "opened to the internet",
        ),
        (old.sign_in, new.sign_in, "sign-in added", "sign-in removed"),
        (
            old.lan_is_exempt && new.sign_in,
            new.lan_is_exempt,
            "sign-in only from the internet",
            "sign-in for the LAN too",
        ),
        (
            old.is_tunnel,
            new.is_tunnel,
            "marked as a tunnel",
            "no longer marked as a tunnel",
        ),
    ];
    let switched = switches.into_iter().filter(|(was, is, ..)| was != is);
    let mut changes: Vec<String> = switched
        .map(|(_, is, on, off)| String::from(if is { on } else { off }))
        .collect();
    if new.sign_in && old.open_paths != new.open_paths {
        changes.push(match new.open_paths.is_empty() {
            true => "sign-in for all paths".to_owned(),
            false => format!("sign-in except {}", model::first_names(&new.open_paths)),
        });
    }
    changes
}

/// `replicas 2 → 3`
fn change(event: &Event, fact: &str) -> Option<Notice> {
    let value = |age: &str| event.attributes.get(&format!("{fact}.{age}"));
    let new = value("new")?;
    if fact == "updatestate" {
        return Some(format!("state {new}").into());
    }

    let old = value("old")?;
    let old_tag = old.split('@').next();
    let shortened = |value: &str, is_new: bool| match value.split_once("@sha256:") {
        Some((tag, digest)) => {
            let plain = if is_new && old_tag == Some(tag) {
                "another build"
            } else {
                tag
            };
            Notice::term(&format!("{tag}@{digest:.12}"), plain)
        }
        None => value.into(),
    };
    Some(notice![
        fact,
        " ",
        shortened(old, false),
        " → ",
        shortened(new, true)
    ])
}

fn of_task(before: &ClusterView, after: &ClusterView, id: &TaskId) -> Option<HistoryEntry> {
    let current = |cluster: &ClusterView| Some(cluster.shared_task(cluster.view.task(id)?));
    let task = current(after).filter(|task| !task.is_standalone())?;
    let status = &task.status;
    let has_failed = matches!(status.state, TaskState::Failed | TaskState::Rejected);
    if !has_failed || current(before).is_some_and(|task| task.status.state.is_final()) {
        return None;
    }
    let node = task.node_id.as_ref().and_then(|id| after.view.node(id));
    let board = node.map(|node| node.description.hostname.clone());
    let place = board.as_ref().map(|board| format!(" on {board}"));
    let cause = status
        .error_notice()
        .unwrap_or_else(|| Notice::from(&status.message));
    let message = notice![
        Notice::term("a task", "a program"),
        " failed",
        place.unwrap_or_default(),
        ": ",
        cause
    ];
    Some(HistoryEntry {
        board,
        severity: Some(Severity::Warning),
        ..HistoryEntry::event(
            after.now,
            "service",
            &task.origin.service_name,
            "task-failed",
            message,
        )
    })
}

fn of_operation(before: &ClusterView, after: &ClusterView, id: &OperationId) -> Option<HistoryEntry> {
    // The entry of the whole operation has its parts' errors.
    let operation = after
        .view
        .operation(id)
        .filter(|operation| operation.parent.is_none())?;
    let state = operation.status.reported_state();
    let had_ended = before
        .view
        .operation(id)
        .map(|known| known.status.state.has_ended());
    let outcome = match (had_ended, state.has_ended()) {
        (None, false) => "started".to_owned(),
        (None | Some(false), true) => state.to_string(),
        _ => return None,
    };
    let status = &operation.status;
    let error = status
        .error
        .as_ref()
        .map(|error| notice![": ", status.mentions.notice(error)]);
    let message = notice![operation.notice(), ": ", &outcome, error.unwrap_or_default()];
    let app = operation
        .spec
        .updated_service()
        .and_then(|id| after.view.service(id));
    let (object, name) = match (operation.spec.app(), app) {
        (Some(app), _) => ("app", app),
        (None, Some(service)) => ("service", service.spec.name.as_str()),
        (None, None) => ("operation", ""),
    };
    Some(HistoryEntry {
        severity: matches!(state, OperationState::Failed | OperationState::Incomplete)
            .then_some(Severity::Warning),
        ..HistoryEntry::event(after.now, object, name, &format!("operation-{outcome}"), message)
    })
}

/// Finds the failures of standalone containers in a board's events. Only their board knows of them.
#[derive(Default)]
pub struct ContainerFailures {
    /// Containers that a user has signalled, so that their exit is no failure.
    signalled: VecDeque<String>,
}

impl ContainerFailures {
    /// The entry for the next event of `board`.
    pub fn entry(&mut self, event: &Event, board: &str) -> Option<HistoryEntry> {
        if event.kind != "container" || event.only_here {
            return None;
        }
        let signalled = self.signalled.iter().position(|id| *id == event.id);
        let what = match event.action.as_str() {
            "kill" if signalled.is_none() => {
                self.signalled.truncate(MAX_SIGNALLED - 1);
                self.signalled.push_front(event.id.clone());
                return None;
            }
            "die" => match (signalled, event.attributes.get("exitCode")?.as_str()) {
                (Some(at), _) => return self.signalled.remove(at).and(None),
                (None, "0") => return None,
                (None, code) => format!("exited with code {code}"),
            },
            "oom" => "ran out of memory".to_owned(),
            "health_status: unhealthy" => "became unhealthy".to_owned(),
            _ => return None,
        };
        let (name, kind) = (event.attributes.get("name")?, event.action.rsplit(' ').next()?);
        Some(HistoryEntry {
            board: Some(board.to_owned()),
            severity: Some(Severity::Warning),
            ..HistoryEntry::event(event.at, "container", name, kind, format!("{what} on {board}"))
        })
    }
}

/// The part of a board's answer that counts. An untrusted worker speaks only for itself.
pub fn accept(mut page: HistoryPage, board: &str, is_trusted: bool) -> HistoryPage {
    let is_own = |entry: &HistoryEntry| !entry.shared && entry.board.as_deref() == Some(board);
    page.entries.retain(|entry| is_trusted || is_own(entry));
    page
}

/// One list from the answers of several boards. A condition that both a board and the leader have recorded begins and ends once.
pub fn merge(pages: Vec<HistoryPage>, limit: usize) -> HistoryPage {
    let mut all = HistoryPage::default();
    for page in pages {
        all.entries
            .extend(page.entries.into_iter().map(HistoryEntry::tidied));
        all.truncated |= page.truncated;
        all.warnings.extend(page.warnings);
    }
    all.keep_newest(limit);
    // The severity of each condition that is open; none once it has ended.
    let mut states = BTreeMap::new();
    all.entries.retain(|entry| {
        let state = match entry.entry_type {
            EntryType::Begin => Some(entry.severity),
            EntryType::End => None,
            _ => return true,
        };
        let key = entry.condition_key();
        let is_news = states.get(&key).is_none_or(|known| match state {
            Some(_) => state > *known,
            None => state != *known,
        });
        if is_news {
            states.insert(key, state);
        }
        is_news
    });
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Condition, ConditionKind, Replicated, Service, Subject, Task, TaskStatus, Timestamp};
    use state::Transaction;
    use std::sync::Arc;

    fn texts(entries: &[HistoryEntry]) -> Vec<String> {
        let text = |entry: &HistoryEntry| format!("{}: {}", entry.subject(), entry.text());
        entries.iter().map(text).collect()
    }

    fn changes(before: &ClusterView, after: &ClusterView) -> Vec<String> {
        texts(&between(
            before,
            after,
            &crate::events::between(before, after),
            &[],
        ))
    }

    /// A cluster with a service that was written at `index`, and its task.
    fn cluster(index: u64, replicas: u64) -> ClusterView {
        let (mut service, mut task) = (Service::default(), Task::default());
        service.spec.name = "web".into();
        service.spec.mode.replicated = Some(Replicated {
            replicas: Some(replicas),
        });
        task.origin.service_name = "web".into();
        let mut objects = Transaction::new();
        objects.create(service).create(task);
        let mut cluster = ClusterView::default();
        cluster.view = cluster.view.apply(index, &objects).unwrap();
        cluster
    }

    #[test]
    fn only_changes_that_a_user_would_notice_are_recorded() {
        let first = cluster(1, 2);
        assert_eq!(changes(&ClusterView::default(), &first), ["service web: created"]);
        assert_eq!(changes(&first, &cluster(2, 2)), [""; 0]);
        assert_eq!(
            changes(&first, &cluster(2, 3)),
            ["service web: updated: replicas 2 → 3"]
        );
    }

    #[test]
    fn changes_of_sign_in_and_tunnel_are_named() {
        let labels = [
            ("sign_in", "true"),
            ("sign_in.except", "/api"),
            ("tunnel", "true"),
        ];
        let labelled = ServiceSpec {
            labels: labels
                .map(|(name, value)| (format!("bramble.{name}"), value.to_owned()))
                .into(),
            ..ServiceSpec::default()
        };
        let plain = ServiceSpec::default();
        assert_eq!(
            changes_of_guards(&plain, &labelled),
            ["sign-in added", "marked as a tunnel", "sign-in except /api"]
        );
        assert_eq!(
            changes_of_guards(&labelled, &plain),
            ["sign-in removed", "no longer marked as a tunnel"]
        );
    }

    #[test]
    fn a_failed_task_is_recorded_once() {
        let running = cluster(1, 1);
        let fail = |message: &str| {
            let status = TaskStatus {
                state: TaskState::Failed,
                err: Some("non-zero exit (3)".into()),
                message: message.into(),
                ..TaskStatus::default()
            };
            let mut failed = running.clone();
            Arc::make_mut(&mut failed.reports)
                .tasks
                .insert(TaskId::default(), status);
            failed
        };
        assert_eq!(
            changes(&running, &fail("a")),
            ["service web: a task failed: non-zero exit (3)"]
        );
        assert_eq!(changes(&fail("a"), &fail("b")), [""; 0]);
    }

    #[test]
    fn a_container_that_was_stopped_has_not_failed() {
        let mut failures = ContainerFailures::default();
        let events = [
            ("kill", ""),
            ("kill", ""),
            ("die", "137"),
            ("die", "0"),
            ("oom", ""),
            ("die", "137"),
        ];
        let entries = events.into_iter().filter_map(|(action, code)| {
            let attributes = [("name", "db"), ("exitCode", code)];
            let event = Event {
                kind: "container",
                action: action.to_owned(),
                id: "1".to_owned(),
                attributes: attributes
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .into(),
                at: Timestamp::UNIX_EPOCH,
                only_here: false,
            };
            failures.entry(&event, "pi")
        });
        assert_eq!(
            texts(&entries.collect::<Vec<_>>()),
            [
                "container db: ran out of memory on pi",
                "container db: exited with code 137 on pi"
            ]
        );
    }

    #[test]
    fn copies_and_second_witnesses_add_nothing() {
        let full = Condition::new(ConditionKind::VolumeFull, "full").about(Subject::volume("db"));
        let page = |entries: &[(i64, EntryType)]| {
            let entry = |&(second, entry_type): &(i64, EntryType)| HistoryEntry {
                id: second.to_string(),
                entry_type,
                ..HistoryEntry::begin(Timestamp::from_second(second).unwrap(), &full)
            };
            HistoryPage {
                entries: entries.iter().map(entry).collect(),
                ..HistoryPage::default()
            }
        };
        let (begin, end) = (EntryType::Begin, EntryType::End);
        let leader = page(&[(1, end), (2, begin), (5, end), (7, begin)]);
        let pages = vec![leader.clone(), page(&[(3, begin), (6, end)]), leader.clone()];
        assert_eq!(merge(pages.clone(), 10), leader);
        let newest = merge(pages, 1);
        assert_eq!(
            (newest.entries.as_slice(), newest.truncated),
            (&leader.entries[3..], true)
        );
        assert_eq!(accept(leader, "pi", false).entries, []);
    }
}
