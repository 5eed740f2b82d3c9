//! The panel: one object in detail, with its actions.

use super::{addresses, conditions, graph, head, notes, operations, password, place_and_time, stack};
use crate::boards::{Board, Level};
use crate::cluster::ClusterState;
use crate::conditions::about;
use crate::history::Day;
use crate::rows;
use crate::tasks::{self, TaskRow};
use maud::{Markup, html};
use model::{AccessRole, Availability, NodeState, Service, SubjectKind, Timestamp};

/// Explains what removing a board does.
const FORGOTTEN: &str = "Only for a board that is permanently lost. The cluster forgets the board, and all containers and \
     volumes that only it has. If the board returns, it does not rejoin until you run docker swarm join on \
     it.";

/// Explains what changing a container's image does.
const ANOTHER_IMAGE: &str = "Data that the container has written outside its volumes is lost. The container keeps running until its \
     board has the new image, and rolls back if the update fails.";

/// The panel of a service, container, board or operation, with the actions that the role allows; none if the object is gone.
pub(crate) fn panel(
    state: &ClusterState,
    role: AccessRole,
    (kind, id): (&str, &str),
    days: &[Day],
    now: Timestamp,
) -> Option<Markup> {
    match kind {
        "services" => service(state, role, id, now),
        "containers" => container(state, role, id, now),
        "nodes" => board(state, role, id, days, now),
        "operations" => operations::panel(&state.operations, role, id, now),
        "addresses" => Some(addresses::panel(state, role, now)),
        "new" => stack::panel(state, id),
        "password" if role == AccessRole::Admin => Some(password::panel()),
        "shell" => Some(shell(id)),
        _ => None,
    }
}

fn service(state: &ClusterState, role: AccessRole, id: &str, now: Timestamp) -> Option<Markup> {
    let service = state.services.iter().find(|service| service.id.as_str() == id)?;
    let row = rows::services(state, "", now)
        .into_iter()
        .find(|row| row.id == id)?;
    let container = service.spec.task_template.container_spec.as_ref();
    let image = container
        .and_then(|container| container.image.as_deref())
        .unwrap_or_default();
    let to = format!("/act/services/{id}");
    Some(html! {
        (head(&row.name, row.level, &row.state))
        (notes(row.level, &row.notes))
        (task_list(tasks::of_service(state, id, now), role))
        @if role >= AccessRole::Deploy { (change_service(service, &to, image)) }
        (log(&format!("/logs/services/{id}")))
        @if role >= AccessRole::Deploy { (remove_service(state, service, &to, &row.name)) }
    })
}

/// Removing a stack's only service removes the whole stack.
fn remove_service(state: &ClusterState, service: &Service, to: &str, name: &str) -> Markup {
    let Some(stack) = service.spec.stack() else {
        return remove(
            to,
            "remove",
            name,
            "The service's containers stop now. Its volumes stay.",
        );
    };
    let all = state.services.iter().map(|service| &service.spec);
    let all = all.filter(|spec| spec.stack() == Some(stack));
    let mut all: Vec<&str> = all.map(|spec| spec.name.as_str()).collect();
    all.sort_unstable();
    if all.len() == 1 {
        let means = "The service's containers stop now. The networks, secrets and configs of its stack are removed \
             too. Its volumes stay.";
        return remove(to, "remove-stack", name, means);
    }
    let means = format!(
        "All services of the stack stop now: {}. Its networks, secrets and configs are removed too. Its \
         volumes stay.",
        all.join(", ")
    );
    html! {
        (remove(to, "remove", name, "The service's containers stop now. Its volumes stay."))
        (remove(to, "remove-stack", &format!("the stack {stack}"), &means))
    }
}

fn change_service(service: &Service, to: &str, image: &str) -> Markup {
    let before = service.previous_spec.as_ref().and_then(|spec| spec.replicas());
    let before = before.unwrap_or_default();
    html! {
        @if let Some(replicas) = service.spec.replicas() {
            form.line method="post" action=(to) {
                label { "Replicas" input type="number" name="value" min="0" max="1000" value=(replicas) required; }
                button name="act" value="scale" { "Set" }
            }
        }
        (change_image(to, image))
        form.buttons method="post" action=(to) {
            @match service.spec.replicas() {
                // Start as many replicas as ran before the service was stopped.
                Some(0) => {
                    input type="hidden" name="value" value=(before.max(1));
                    button name="act" value="scale" { "Start" }
                }
                Some(_) => {
                    button name="act" value="restart" { "Restart" }
                    input type="hidden" name="value" value="0";
                    button name="act" value="scale" { "Stop" }
                }
                None => button name="act" value="restart" { "Restart" },
            }
            @if service.previous_spec.is_some() {
                button name="act" value="rollback" { "Undo the last change" }
            }
        }
    }
}

fn change_image(to: &str, image: &str) -> Markup {
    html! {
        form.line method="post" action=(to) {
            label {
                "Image"
                input name="value" value=(image.split('@').next().unwrap_or(image)) required;
            }
            button name="act" value="image" { "Update" }
        }
    }
}

fn container(state: &ClusterState, role: AccessRole, id: &str, now: Timestamp) -> Option<Markup> {
    let row = rows::containers(state, "", now)
        .into_iter()
        .find(|row| row.id == id)?;
    let container = state.containers.iter().find(|container| container.id == id)?;
    let (may, actions) = (role == AccessRole::Admin, container_actions(&container.state));
    let to = format!("/act/containers/{id}");
    Some(html! {
        (head(&row.name, row.level, &row.state))
        p.quiet { (row.image) br; (place_and_time(&row.place, &row.since)) }
        @if may && !actions.is_empty() {
            form.buttons method="post" action=(to) {
                @for (act, name) in actions { button name="act" value=(act) { (name) } }
                @if container.state == "running" {
                    button type="button" data-open={ "/panel/shell/" (id) } { "Shell" }
                }
            }
        }
        (log(&format!("/logs/containers/{id}")))
        @if may && !actions.is_empty() {
            details #another-image {
                summary { "Change the image …" }
                p { (ANOTHER_IMAGE) }
                (change_image(&to, &container.image))
            }
        }
        @if may {
            (remove(&to, "remove", &row.name, "Data that the container has written outside its volumes is lost."))
        }
    })
}

/// The actions on a container in this state, each with the text of its button.
fn container_actions(state: &str) -> &'static [(&'static str, &'static str)] {
    match state {
        "running" | "restarting" => &[("restart", "Restart"), ("stop", "Stop")],
        "paused" => &[("unpause", "Resume"), ("stop", "Stop")],
        // Its board does not answer.
        "dead" => &[],
        _ => &[("start", "Start")],
    }
}

fn board(state: &ClusterState, role: AccessRole, id: &str, days: &[Day], now: Timestamp) -> Option<Markup> {
    let node = state.nodes.iter().find(|node| node.id.as_str() == id)?;
    let report = state.reports.get(&node.id);
    let board = Board::of_node(node, report, &state.conditions);
    let fact = |name: &str, value: String| html! { div { dt { (name) } dd { (value) } } };
    let active = node.spec.availability == Availability::Active;
    let is_lost = node.status.state == NodeState::Down && board.level == Level::Bad;
    let to = format!("/act/nodes/{id}");
    Some(html! {
        (head(&board.name, board.level, board.state))
        (conditions::notes(&about(&state.conditions, SubjectKind::Board, id), now))
        @if !days.is_empty() {
            h3 { "Last 24 hours" }
            div.days { @for day in days { (graph::day(day)) } }
        }
        dl.facts {
            @if let Some(address) = &node.status.addr { (fact("Address", address.clone())) }
            @if let Some(report) = report {
                @if let Some(tasks) = report.tasks { (fact("Containers", format!("{} of {} running", tasks.running, tasks.wanted))) }
                (fact("Bramble", report.system.version.clone()))
                (fact("System", report.system.operating_system.clone()))
                @if let Some(serial) = &report.serial { (fact("Serial number", serial.clone())) }
            }
        }
        @if role == AccessRole::Admin {
            form.buttons method="post" action=(to) {
                @if active {
                    button name="act" value="drain" { "Move its services away" }
                } @else {
                    button name="act" value="activate" { "Let it run services again" }
                }
                @if !is_lost { button name="act" value="blink" { "Blink its light" } }
            }
            @if is_lost {
                (remove(&to, "remove", &board.name, FORGOTTEN))
            } @else {
                details #restart {
                    summary { "Restart …" }
                    form method="post" action=(to) {
                        p { "The board will be offline for a minute or two." }
                        button.danger name="act" value="restart" { "Restart " (board.name) }
                    }
                }
            }
        }
    })
}

fn shell(id: &str) -> Markup {
    html! {
        (head("Shell", Level::Quiet, ""))
        div.shell data-shell={ "/shell/containers/" (id) } {
            pre aria-live="polite" {}
            textarea aria-label="Type here" rows="1" spellcheck="false" autocapitalize="none" autocomplete="off" {}
            // Phones lack these keys.
            div.buttons.keys {
                button type="button" data-key="Tab" { "Tab" }
                button type="button" data-key="c" data-ctrl { "Ctrl C" }
                button type="button" data-key="d" data-ctrl { "Ctrl D" }
                button type="button" data-key="Escape" { "Esc" }
                button type="button" data-key="ArrowUp" aria-label="Up" { "↑" }
                button type="button" data-key="ArrowDown" aria-label="Down" { "↓" }
            }
        }
        p.quiet.keyboard { "Shift+Tab leaves the shell." }
    }
}

/// `more`: the number of tasks that should run, but are not in the list.
fn task_list((tasks, more): (Vec<TaskRow>, usize), role: AccessRole) -> Markup {
    html! {
        ul.tasks {
            @for task in &tasks {
                li {
                    span class={ "state " (task.level.class()) } { (task.state) }
                    span.quiet { (place_and_time(&task.place, &task.since)) }
                    @if let Some(container) = task.container.as_ref().filter(|_| role == AccessRole::Admin) {
                        button.small type="button" data-open={ "/panel/shell/" (container) } aria-label={ "Shell on " (task.place) } { "Shell" }
                    }
                }
            }
            @if more > 0 { li { span.quiet { "and " (more) " more" } } }
        }
    }
}

fn log(from: &str) -> Markup {
    // Screen readers must not announce every log line.
    html! { pre data-log=(from) tabindex="0" role="log" aria-live="off" aria-label="Log" {} }
}

/// A confirmation that names the object. Its ID distinguishes it from another confirmation in the same place.
fn remove(to: &str, act: &str, name: &str, means: &str) -> Markup {
    html! {
        details id=(act) {
            summary { "Remove " (name) " …" }
            form method="post" action=(to) {
                p { (means) }
                button.danger name="act" value=(act) { "Remove " (name) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn shown(state: &ClusterState, kind: &str) -> String {
        let panel = panel(state, AccessRole::Admin, (kind, "a"), &[], Timestamp::UNIX_EPOCH);
        panel.unwrap().into_string()
    }

    #[test]
    fn a_service_is_stopped_and_started_with_as_many_copies() {
        let spec = |replicas: u64| {
            json!({ "Name": "web", "Mode": { "Replicated": { "Replicas": replicas } },
                "TaskTemplate": { "ContainerSpec": { "Image": "nginx" } } })
        };
        for (now, before, button) in [
            (3, 1, "value=\"0\"><button name=\"act\" value=\"scale\">Stop"),
            (0, 3, "value=\"3\"><button name=\"act\" value=\"scale\">Start"),
            (0, 0, "value=\"1\"><button name=\"act\" value=\"scale\">Start"),
        ] {
            let service = json!([{ "ID": "a", "Spec": spec(now), "PreviousSpec": spec(before) }]);
            let state = ClusterState {
                services: serde_json::from_value(service).unwrap(),
                ..ClusterState::default()
            };
            let text = shown(&state, "services");
            assert!(text.contains(button), "{text}");
            assert_eq!(text.contains("value=\"restart\""), now > 0, "{text}");
        }
    }

    #[test]
    fn a_service_says_that_it_has_more_tasks() {
        for (running, more) in [(8, None), (10, Some("and 2 more"))] {
            let task = |wanted: &str| json!({ "ServiceID": "a", "DesiredState": wanted });
            let mut tasks = vec![task("running"); running];
            tasks.push(task("shutdown"));
            let state = ClusterState {
                services: serde_json::from_value(json!([{ "ID": "a", "Spec": { "Name": "web" } }])).unwrap(),
                tasks: serde_json::from_value(tasks.into()).unwrap(),
                ..ClusterState::default()
            };
            let text = shown(&state, "services");
            assert_eq!(text.contains(" more</span>"), more.is_some(), "{text}");
            assert!(text.contains(more.unwrap_or_default()), "{text}");
        }
    }

    #[test]
    fn a_stack_is_removed_as_a_whole() {
        let service = |id: &str, name: &str, stack: &str| json!({ "ID": id, "Spec": { "Name": name, "Labels": { (model::STACK_LABEL): stack } } });
        let (own, other) = (service("a", "shop_web", "shop"), service("b", "shop_db", "shop"));
        let foreign = service("c", "blog_db", "blog");
        for (services, names) in [
            (json!([own, foreign]), vec!["Remove shop_web"]),
            (
                json!([own, other, foreign]),
                vec!["Remove shop_web", "Remove the stack shop"],
            ),
        ] {
            let state = ClusterState {
                services: serde_json::from_value(services).unwrap(),
                ..ClusterState::default()
            };
            let text = shown(&state, "services");
            let buttons = text.split("class=\"danger\"").skip(1);
            let buttons = buttons.filter_map(|button| button.split(['>', '<']).nth(1));
            assert_eq!(buttons.collect::<Vec<_>>(), names, "{text}");
            assert_eq!(
                text.contains("now: shop_db, shop_web."),
                names.len() == 2,
                "{text}"
            );
            assert_eq!(text.matches("value=\"remove-stack\"").count(), 1, "{text}");
        }
    }

    #[test]
    fn only_a_board_that_is_down_can_be_removed() {
        for (node, is_lost) in [
            (json!({ "Status": { "State": "down" } }), true),
            (json!({ "Status": { "State": "ready" } }), false),
            // It restarts.
            (
                json!({ "Status": { "State": "down" }, "Spec": { "Labels": { "bramble.updating": "active" } } }),
                false,
            ),
        ] {
            let mut node = node;
            node["ID"] = "a".into();
            let state = ClusterState {
                nodes: serde_json::from_value(json!([node])).unwrap(),
                ..ClusterState::default()
            };
            let text = shown(&state, "nodes");
            assert_eq!(text.contains("value=\"remove\""), is_lost, "{text}");
            // If the board goes down while one confirmation is open, the other must not appear open.
            let details = if is_lost { "remove" } else { "restart" };
            assert!(text.contains(&format!("<details id=\"{details}\">")), "{text}");
            for act in ["restart", "blink"] {
                let button = format!("value=\"{act}\"");
                assert_eq!(text.contains(&button), !is_lost, "{text}");
            }
        }
    }

    #[test]
    fn a_container_that_restarts_again_and_again_can_be_stopped() {
        for (container, buttons) in [
            ("running", 3),
            ("restarting", 2),
            ("paused", 2),
            ("exited", 1),
            ("dead", 0),
        ] {
            let container = json!([{ "Id": "a", "Names": ["/web"], "State": container }]);
            let state = ClusterState {
                containers: serde_json::from_value(container).unwrap(),
                ..ClusterState::default()
            };
            let text = shown(&state, "containers");
            let form = text.split("</form>").next().unwrap();
            let found = form.split("class=\"buttons\"").nth(1).unwrap_or_default();
            assert_eq!(found.matches("<button").count(), buttons, "{text}");
        }
    }
}
