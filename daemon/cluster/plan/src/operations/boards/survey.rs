//! What the departure of a board would take. The owner's plan, the check of a request and the operation itself use the same survey.

use super::destinations::is_pinned;
use super::{assume_labels, replacement, retirement};
use crate::apps::data::is_gone;
use crate::draft::{Draft, takes_tasks};
use crate::operations::{check_managers, claims};
use crate::{Reports, quorum};
use management::{BoardAction, Departure, DeparturePlan, OperationSpec};
use model::{Node, NodeId, NodeRole, NodeState, Notice, Service, ServiceId, Timestamp};
use rand::Rng;
use state::{Format, View};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The work that is left, and what stands in its way. The notices are those of [`DeparturePlan`].
#[derive(Default)]
pub(super) struct Survey {
    pub steps: Vec<Notice>,
    pub losses: Vec<Notice>,
    pub obstacles: Vec<Notice>,
    pub stuck: Vec<Notice>,
    pub folders: Vec<Notice>,
    /// The moves or restores of volumes.
    pub parts: Vec<OperationSpec>,
    /// The new boards of the services and containers that are bound to the old board.
    pub homes: BTreeMap<ServiceId, NodeId>,
    /// The volumes and folders that the cluster goes on without.
    pub given_up: Vec<String>,
}

impl Survey {
    /// Begins with what any departure needs: other boards, and a quorum among them.
    pub fn of_cluster(draft: &Draft<'_>, node: &Node, choices: &Departure) -> Self {
        let mut survey = Self::default();
        let name = &node.description.hostname;

        let successor = choices.successor.as_ref().map(|id| (id, draft.node(id)));
        let has_others = draft
            .nodes()
            .any(|other| other.id != node.id && takes_tasks(other));
        let obstacle = match successor {
            Some((id, _)) if *id == node.id => Some(format!("{name} can't take its own place")),
            Some((id, None)) => Some(format!("node {id} is not in the cluster")),
            Some((id, Some(new))) if !takes_tasks(new) => Some(format!(
                "{} is down or does not accept tasks: see bramble board",
                draft.node_name(id)
            )),
            _ if !has_others => Some(format!(
                "no other board accepts tasks, so nothing can take the place of {name}: add a board first"
            )),
            _ => quorum_obstacle(draft, node),
        };
        survey.obstacles.extend(obstacle.map(Notice::from));
        survey
    }

    /// Notes files that stay behind: a loss if the owner has agreed, and else a reason to refuse.
    pub fn leave_behind(&mut self, choices: &Departure, what: Notice) {
        match choices.leaves_files {
            true => self.losses.push(what),
            false => self.stuck.push(what),
        }
    }

    /// Refuses with all reasons.
    pub fn check(&self) -> Result<(), String> {
        let with = |all: &[Notice], advice: &str| {
            let first = Notice::first(all.iter().cloned()).text;
            (!all.is_empty()).then(|| format!("{first}{advice}"))
        };
        let reasons = [
            with(&self.obstacles, ""),
            with(
                &self.folders,
                ": copy the folders to the same paths on the new board, and add --same-folders",
            ),
            with(&self.stuck, ": to go on without these files, add --leave-files"),
        ];

        let reasons: Vec<String> = reasons.into_iter().flatten().collect();
        match reasons.is_empty() {
            true => Ok(()),
            false => Err(reasons.join("; ")),
        }
    }
}

/// The reason why the other managers would be no quorum.
fn quorum_obstacle(draft: &Draft<'_>, node: &Node) -> Option<String> {
    if !node.has_manager_rights() {
        return None;
    }
    let name = &node.description.hostname;

    let others = || draft.nodes().filter(|other| other.id != node.id);
    let voters = others().filter(|other| other.membership.role == NodeRole::Manager);
    let (down, up): (Vec<_>, Vec<_>) = voters.partition(|voter| voter.status.state == NodeState::Down);
    if down.is_empty() && up.is_empty() {
        return (!others().any(|other| quorum::may_promote(draft, other))).then(|| {
            format!(
                "{name} is the only manager: make another board a manager first (docker node promote BOARD)"
            )
        });
    }

    // The departure of a dead manager only brings the others closer to a quorum.
    (up.len() <= down.len() && !is_gone(draft, &node.id)).then(|| {
        let names: Vec<String> = down.iter().map(|voter| draft.node_name(&voter.id)).collect();
        node.quorum_refusal_for(&names.join(" and "))
    })
}

/// The steps by which constraints keep working.
fn hand_overs(draft: &Draft<'_>, old: &Node, successor: Option<&NodeId>) -> Vec<String> {
    let (name, new) = (&old.description.hostname, successor.map(|id| draft.node_name(id)));
    let labels = old.spec.labels.keys().filter(|key| *key != model::UPDATING);
    let labels: Vec<&str> = labels.map(String::as_str).collect();
    let is_named = |service: &Arc<Service>| service.standalone.is_none() && is_pinned(service, old);

    let mut steps = Vec::new();
    if let Some(new) = new.as_ref().filter(|_| !labels.is_empty()) {
        steps.push(format!("{new} gets the labels {}.", labels.join(", ")));
    }
    if new.as_ref() != Some(name) && draft.services().iter().any(is_named) {
        steps.push(format!(
            "Constraints that name {name} follow. Change them in your own files too."
        ));
    }
    steps
}

/// Plans the retirement of a board, or its replacement if it is down; none if there is no such node.
pub fn plan_departure(
    view: &View,
    reports: &Reports,
    (id, mut choices): (&NodeId, Departure),
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<DeparturePlan> {
    let mut draft = Draft::new(view, reports, now, rng);
    let node = draft.node(id)?.clone();
    let is_dead = is_gone(&draft, id);

    if is_dead && choices.successor.is_none() {
        let successors = draft
            .nodes()
            .filter(|new| new.succeeds(&node) && takes_tasks(new));
        choices.successor = successors
            .max_by_key(|new| new.meta.created_at)
            .map(|new| new.id.clone());
    }
    assume_labels(&mut draft, &BoardAction::Retire(choices.clone()).on(id));

    let successor = choices.successor.clone();
    let (mut survey, action) = if is_dead {
        let survey = replacement::survey(&draft, &node, &choices);
        choices.given_up.clone_from(&survey.given_up);
        (survey, BoardAction::Replace(choices))
    } else {
        (
            retirement::survey(&draft, &node, &choices, &[]),
            BoardAction::Retire(choices),
        )
    };
    let operation = action.on(id);

    let conflict = claims::check(&draft, None, &claims::locks_of_spec(&draft, &operation)).err();
    survey
        .obstacles
        .extend(conflict.map(|conflict| conflict.refusal().into()));
    survey
        .obstacles
        .extend(check_managers(&draft, Format::Facts).err().map(Notice::from));
    let hand_overs = hand_overs(&draft, &node, successor.as_ref());
    survey.steps.extend(hand_overs.into_iter().map(Notice::from));
    let stays_up = |other: &Arc<Node>| other.id == *id || !is_gone(&draft, &other.id);
    if draft.nodes().len() == 3 && draft.nodes().all(stays_up) {
        let warning = "Two boards remain, with one manager: if that board fails, the other has to take over.";
        survey.steps.push(warning.into());
    }

    Some(DeparturePlan {
        is_dead,
        successor,
        steps: survey.steps,
        losses: survey.losses,
        obstacles: survey.obstacles,
        stuck: survey.stuck,
        folders: survey.folders,
        operation,
    })
}
