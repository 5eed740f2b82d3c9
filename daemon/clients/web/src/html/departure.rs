//! A board leaves the cluster: the leader's plan for its retirement or replacement, and the question before its reset.

use super::forms::Target;
use super::parts::{head, with_commands};
use crate::place::link;
use crate::view::View;
use management::{DeparturePlan, api};
use maud::{Html, html};
use model::{Availability, Node, NodeState, Notice};

/// Stands for no successor in an address.
const ANY: &str = "any";
const SAME_FOLDERS: &str = "same-folders";
const LEAVE_FILES: &str = "leave-files";

/// The owner's choices, which are parts of the place's address.
#[derive(Clone, Copy, Default)]
struct Choices<'a> {
    successor: Option<&'a str>,
    same_folders: bool,
    leaves_files: bool,
}

impl<'a> Choices<'a> {
    fn of(rest: &[&'a str]) -> Self {
        Self {
            successor: rest.first().copied().filter(|id| *id != ANY),
            same_folders: rest.contains(&SAME_FOLDERS),
            leaves_files: rest.contains(&LEAVE_FILES),
        }
    }

    fn link(self, node: &str) -> String {
        let mut parts = vec!["boards", node, "leave", self.successor.unwrap_or(ANY)];
        parts.extend(self.same_folders.then_some(SAME_FOLDERS));
        parts.extend(self.leaves_files.then_some(LEAVE_FILES));
        link(&parts)
    }
}

/// The address of a board's plan.
pub(super) fn address(node: &str) -> String {
    Choices::default().link(node)
}

pub(super) fn place(view: &View<'_>, node: &Node, rest: &[&str]) -> Html {
    let (id, name, choices) = (node.id.as_str(), &node.description.hostname, Choices::of(rest));
    let is_dead = node.status.state == NodeState::Down;
    let title = format!("{} {name}", if is_dead { "Replace" } else { "Retire" });

    let is_able =
        |new: &&Node| new.status.state == NodeState::Ready && new.spec.availability == Availability::Active;
    let others: Vec<&Node> = view
        .state
        .nodes
        .iter()
        .filter(is_able)
        .filter(|new| new.id != node.id)
        .collect();
    let has_new_card = is_dead && others.iter().any(|new| new.succeeds(node));
    let tab = |successor: Option<&str>, label: &str| {
        let address = Choices { successor, ..choices }.link(id);
        html! { a.button.first[successor == choices.successor] href=(address) aria-current=[(successor == choices.successor).then_some("page")] { (label) } }
    };

    html! {
        (head(&title, Some((&link(&["boards", id]), name)), html! {}))
        p { "Which board gets its apps?" }
        div.buttons #successors {
            (tab(None, if has_new_card { "The board with the new card" } else { "Any that has room" }))
            @for new in &others { (tab(Some(new.id.as_str()), &new.description.hostname)) }
            a.button href="#/boards/add" { "Add a board …" }
        }
        div.card #departure { (question(view, id, name, choices, "leave")) }
        @if view.state.own.node_id.as_deref() == Some(id) {
            p.note { "This page comes from " (name) ", and ends with it. Afterwards, open the page at the cluster's name, or on another board." }
        }
    }
}

/// The plan for a board with a new card, with its button.
pub(super) fn for_new_card(view: &View<'_>, node: &str, name: &str, successor: &str) -> Html {
    let choices = Choices {
        successor: Some(successor),
        ..Choices::default()
    };
    question(view, node, name, choices, &format!("replace-{node}"))
}

fn question(view: &View<'_>, node: &str, name: &str, choices: Choices<'_>, id: &str) -> Html {
    let call = api::plan_departure(
        node,
        choices.successor,
        choices.same_folders,
        choices.leaves_files,
    );
    let plan: DeparturePlan = match view.call(call) {
        Ok(plan) => plan,
        Err(note) => return note,
    };

    if !plan.is_ready() {
        let with_folders = Choices {
            same_folders: true,
            ..choices
        };
        let without_files = Choices {
            leaves_files: true,
            ..choices
        };
        return html! {
            (list(view, &format!("{name} can't leave yet:"), &plan.obstacles))
            (list(view, "These folders don't move. Copy them to the same paths on the new board:", &plan.folders))
            @if !plan.folders.is_empty() { p { a.button href=(with_folders.link(node)) { "The folders are there" } } }
            (list(view, "These files are out of reach:", &plan.stuck))
            @if !plan.stuck.is_empty() { p { a.button href=(without_files.link(node)) { "Plan without these files" } } }
        };
    }

    // The owner agrees to this very operation, with the losses that it lists.
    let operation = serde_json::to_string(&plan.operation).unwrap_or_default();
    let label = if plan.is_dead {
        "Bring its apps back".to_owned()
    } else {
        format!("Retire {name}")
    };
    let content = html! {
        (list(view, "The plan:", &plan.steps))
        (list(view, "The cluster goes on without:", &plan.losses))
    };
    Target(&format!("/act/nodes/{node}"), &[("operation", &operation)]).question(
        id,
        content,
        ("leave", &label),
    )
}

pub(super) fn reset(view: &View<'_>, node: &Node) -> Html {
    let (id, name) = (node.id.as_str(), &node.description.hostname);
    let content = match view.call(api::plan_reset(id)) {
        Err(note) => note,
        Ok(management::ResetPlan {
            refusal: Some(refusal),
            ..
        }) => html! { p.note { (with_commands(&refusal)) } },
        Ok(plan) => {
            let fields = html! {
                (list(view, "A reset erases:", &plan.erased))
                (list(view, "It keeps:", &plan.kept))
                p { "To keep its apps' data, " a href=(address(id)) { "retire the board" } " instead." }
                label.tick { input type="checkbox" required; "I know that this can't be undone." }
            };
            Target(&format!("/act/nodes/{id}"), &[]).question(
                "reset",
                fields,
                ("reset", &format!("Erase {name}")),
            )
        }
    };
    html! {
        (head(&format!("Reset {name}"), Some((&link(&["boards", id]), name)), html! {}))
        div.card { (content) }
    }
}

pub(super) fn list(view: &View<'_>, title: &str, lines: &[Notice]) -> Html {
    html! {
        @if !lines.is_empty() {
            div {
                h3 { (title) }
                @for line in lines { p { (with_commands(&view.say(line))) } }
            }
        }
    }
}
