//! Forms for starting a ready service, a stack file or an image.

use super::head;
use crate::boards::Level;
use crate::cluster::ClusterState;
use crate::order;
use crate::stack::{self, Plan, Ready};
use maud::{Markup, html};
use model::{Availability, Node, NodeState, ServiceSpec};

/// `id`: "service", "image", "stack", or the name of a ready service.
pub(super) fn panel(state: &ClusterState, id: &str) -> Option<Markup> {
    match id {
        "service" => Some(choice()),
        "image" => Some(image()),
        "stack" => Some(file()),
        _ => stack::find(id).map(|ready| questions(state, &ready)),
    }
}

fn choice() -> Markup {
    html! {
        (head("New service", Level::Quiet, ""))
        ul.ready {
            @for ready in stack::all() {
                li {
                    button type="button" data-open={ "/panel/new/" (ready.id) } {
                        (ready.title) span.quiet { (ready.purpose) }
                    }
                }
            }
        }
        div.buttons {
            button type="button" data-open="/panel/new/image" { "From an image" }
            button type="button" data-open="/panel/new/stack" { "From a stack or compose file" }
        }
    }
}

fn image() -> Markup {
    html! {
        (head("From an image", Level::Quiet, ""))
        form.fields method="post" action="/start" {
            label {
                "Image"
                input name="image" placeholder="nginx:1.27" autocapitalize="none" required;
            }
            label { "Name" input name="name" placeholder="automatic" autocapitalize="none"; }
            label { "Container port" input name="inside" inputmode="numeric" placeholder="80"; }
            label { "Published port, on every board" input name="outside" inputmode="numeric" placeholder="same as the container port"; }
            label {
                "Volumes, on the board that runs the service, one per line"
                textarea name="volumes" rows="2" placeholder="data:/var/lib/mysql" spellcheck="false" autocapitalize="none" {}
            }
            label {
                "Environment variables, one per line"
                textarea name="environment" rows="2" placeholder="TZ=Europe/London" spellcheck="false" autocapitalize="none" {}
            }
            label { "Replicas" input type="number" name="copies" min="0" max="1000" value="1"; }
            button.first { "Start" }
        }
    }
}

fn file() -> Markup {
    html! {
        (head("From a file", Level::Quiet, ""))
        form.fields method="post" action="/stack" {
            label { "Drop a stack or compose file here, or choose one" input type="file" accept=".yml,.yaml,text/yaml"; }
            label { "Name" input name="name" autocapitalize="none" required; }
            label { "File" textarea name="file" rows="12" spellcheck="false" autocapitalize="none" required {} }
            button.first name="act" value="check" { "Check" }
            div data-plan {}
        }
    }
}

fn questions(state: &ClusterState, ready: &Ready) -> Markup {
    // The service would not start on any other board.
    let takes_services = |node: &&Node| {
        node.status.state == NodeState::Ready && node.spec.availability == Availability::Active
    };
    let nodes = state.nodes.iter().filter(takes_services);
    let mut boards: Vec<&str> = nodes.map(|node| node.description.hostname.as_str()).collect();
    boards.sort_by_cached_key(|name| order::key(name));
    let is_member = |name: &&str| {
        let mut names = state.nodes.iter().map(|node| &node.description.hostname);
        names.any(|member| member.eq_ignore_ascii_case(name))
    };
    let last = home_of(state, ready.id);
    let home = last.filter(is_member);
    if let Some(home) = home {
        // On another board it would begin with empty volumes.
        boards = vec![home];
    }
    let last_answer = |name| specs_of(state, ready.id).find_map(|spec| ready.answer_in(spec, name));
    html! {
        (head(ready.title, Level::Quiet, ""))
        @if let Some(home) = home {
            p.note.calm { "Already running on " (home) ". Starting it again restarts it with these settings." }
        } @else if let Some(last) = last {
            p.note { "This service ran on " (last) ", which has left the cluster. On another board, it starts without the data that was only \
                 there." }
        }
        form.fields method="post" action="/stack" {
            input type="hidden" name="ready" value=(ready.id);
            @for question in &ready.questions {
                label {
                    (question.text)
                    @let known = last_answer(question.name);
                    @let value = known.as_deref().or(question.usual);
                    @match question.name {
                        "BOARD" => { select name="BOARD" { @for board in &boards { option { (board) } } } }
                        "PASSWORD" => {
                            input type="password" name="PASSWORD" autocomplete="new-password" minlength=[question.min_length] required;
                        }
                        "PORT" => { input type="number" name="PORT" min="1" max="65535" value=[value] required; }
                        name => {
                            input name=(name) value=[value] data-usual[known.is_none()] autocapitalize="none" required;
                        }
                    }
                }
            }
            @for hint in &ready.hints { p.quiet { (hint) } }
            button.first name="act" value="start" { "Start" }
            div data-plan {}
        }
    }
}

/// The services of a stack.
fn specs_of<'a>(state: &'a ClusterState, stack: &str) -> impl Iterator<Item = &'a ServiceSpec> {
    let specs = state.services.iter().map(|service| &service.spec);
    specs.filter(move |spec| spec.stack() == Some(stack))
}

/// The only board that a stack may run on, if there is such a stack.
fn home_of<'a>(state: &'a ClusterState, stack: &str) -> Option<&'a str> {
    let placements = specs_of(state, stack).filter_map(|spec| spec.task_template.placement.as_ref());
    let mut constraints = placements.flat_map(|placement| placement.constraints.iter().flatten());
    constraints.find_map(|constraint| {
        let (key, board) = constraint.split_once("==")?;
        (key.trim() == "node.hostname").then_some(board.trim())
    })
}

/// The effects of starting a stack.
pub(crate) fn plan(plan: &Plan) -> Markup {
    html! {
        h3 { "Planned changes" }
        ul.plan {
            @for step in &plan.steps {
                li {
                    @if step.changes { "Updates the " } @else { "Creates the " }
                    (step.kind) " " b { (step.name) }
                    @if !step.details.is_empty() { span.quiet { (step.details.join(" · ")) } }
                }
            }
        }
        @for warning in &plan.warnings { p.note { (warning) } }
        button.first name="act" value="start" { "Start" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_boards_that_take_services_can_be_chosen() {
        let node = |name: &str, state: &str, availability: &str| {
            json!({ "ID": name, "Description": { "Hostname": name }, "Status": { "State": state },
                "Spec": { "Availability": availability } })
        };
        let nodes = json!([
            node("silent", "down", "active"),
            node("drained", "ready", "drain"),
            node("well", "ready", "active"),
        ]);
        let state = ClusterState {
            nodes: serde_json::from_value(nodes).unwrap(),
            ..ClusterState::default()
        };
        let text = panel(&state, "postgres").unwrap().into_string();
        assert!(
            text.contains("<select name=\"BOARD\"><option>well</option></select>"),
            "{text}"
        );
    }

    #[test]
    fn a_ready_service_is_changed_from_what_it_has() {
        let endpoint = json!({ "Ports": [
            { "TargetPort": 53, "PublishedPort": 53 },
            { "TargetPort": 80, "PublishedPort": 8888 },
        ] });
        let container = json!({ "Env": ["TZ=Europe/Rome", "PASSWORD=x"] });
        let service = json!([{ "Spec": {
            "Labels": { (model::STACK_LABEL): "pi-hole" },
            "TaskTemplate": { "ContainerSpec": container },
            "EndpointSpec": endpoint,
        } }]);
        let state = ClusterState {
            services: serde_json::from_value(service).unwrap(),
            ..ClusterState::default()
        };
        let text = panel(&state, "pi-hole").unwrap().into_string();
        assert!(text.contains("value=\"8888\""), "{text}");
        assert!(text.contains("value=\"Europe/Rome\" autocapitalize"), "{text}");
        assert!(!text.contains("value=\"x\""), "a password is typed anew: {text}");
        let text = panel(&ClusterState::default(), "pi-hole").unwrap().into_string();
        assert!(
            text.contains("value=\"8053\"") && text.contains("data-usual"),
            "{text}"
        );
    }

    #[test]
    fn a_ready_service_stays_where_its_data_is_while_that_board_is_in_the_cluster() {
        let node = |name: &str, state: &str| json!({ "Description": { "Hostname": name }, "Status": { "State": state } });
        let (attic, hall) = (node("attic", "down"), node("hall", "ready"));
        let service = json!([{ "Spec": {
            "Labels": { (model::STACK_LABEL): "postgres" },
            "TaskTemplate": { "Placement": { "Constraints": ["node.hostname == attic"] } },
        } }]);
        for (nodes, ready, board, note) in [
            (
                json!([attic, hall]),
                "postgres",
                "attic",
                "Already running on attic",
            ),
            (json!([attic, hall]), "pi-hole", "hall", ""),
            (
                json!([hall]),
                "postgres",
                "hall",
                "attic, which has left the cluster",
            ),
        ] {
            let state = ClusterState {
                nodes: serde_json::from_value(nodes).unwrap(),
                services: serde_json::from_value(service.clone()).unwrap(),
                ..ClusterState::default()
            };
            let text = panel(&state, ready).unwrap().into_string();
            let options = format!("<select name=\"BOARD\"><option>{board}</option></select>");
            assert!(text.contains(&options) && text.contains(note), "{text}");
        }
    }
}
