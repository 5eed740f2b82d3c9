//! Explains why a task can't run where its data is, and what the user can do.

use super::{Anchor, Binding};
use crate::constraint_enforcer::can_hold;
use crate::draft::Draft;
use crate::operations::automatic::{self, Obstacle};
use crate::{Reports, board_constraints, scheduler};
use model::{
    Contents, Mismatch, Node, NodeState, Notice, Service, Task, TaskState, Timestamp, UPDATING, notice,
};
use rand::Rng;
use state::View;
use std::fmt;
use std::sync::Arc;

/// A task that waits for a volume or folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataWait {
    /// The name of the task's service.
    pub service: String,
    /// The volume's name, or the folder's path.
    pub volume: String,
    /// The host name of the board that has the data.
    pub board: String,
    /// The time since which the task waits.
    pub since: Timestamp,
    /// What the task waits for.
    pub message: Notice,
    /// What a user can do; none if the wait ends by itself.
    pub advice: Option<String>,
}

impl fmt::Display for DataWait {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.advice {
            Some(advice) => write!(out, "{}. {advice}", self.message),
            None => out.write_str(&self.message.text),
        }
    }
}

/// All waits for data, one for each service and volume.
pub fn data_waits(view: &View, reports: &Reports, now: Timestamp, rng: &mut impl Rng) -> Vec<DataWait> {
    let is_pending = |task: &Task| task.is_wanted() && task.status.state < TaskState::Assigned;
    if !view
        .tasks()
        .any(|task| is_pending(task) && spec::data_mounts(task).next().is_some())
    {
        return Vec::new();
    }
    let draft = Draft::new(view, reports, now, rng);
    let pending = draft.mounting_tasks().filter(|task| is_pending(task));
    let waits = pending.filter_map(|task| wait(&draft, task, &Binding::of(&draft, task)));
    let mut waits: Vec<DataWait> = waits.collect();
    waits.sort_by(|a, b| (&a.service, &a.volume, a.since).cmp(&(&b.service, &b.volume, b.since)));
    waits.dedup_by(|a, b| (&a.service, &a.volume) == (&b.service, &b.volume));
    waits
}

/// What an unplaced task waits for; `None` if its data does not block scheduling.
pub(crate) fn wait(draft: &Draft<'_>, task: &Task, binding: &Binding) -> Option<DataWait> {
    let first = binding.required.first()?;
    let is_lost = |anchor: &&Anchor| {
        let node = draft.node(&anchor.node);
        anchor.is_unavailable || node.is_none_or(|node| node.status.state == NodeState::Down)
    };
    let apart = binding.required.iter().find(|other| other.node != first.node);
    let (anchor, (message, advice)) = match (binding.required.iter().find(is_lost), apart) {
        (Some(anchor), _) => (anchor, lost(draft, task, anchor)),
        (None, Some(other)) => (other, split(first, other)),
        (None, None) => (first, displaced(draft, task, binding, first)?),
    };
    Some(DataWait {
        service: task.origin.service_name.clone(),
        volume: anchor.volume.name.clone(),
        board: anchor.board.clone(),
        since: task.made_at(),
        message,
        advice,
    })
}

type Words = (Notice, Option<String>);

fn lost(draft: &Draft<'_>, task: &Task, anchor: &Anchor) -> Words {
    let (title, name, board) = (
        Notice::data(&anchor.volume.name),
        &anchor.volume.name,
        &anchor.board,
    );
    let node = draft.node(&anchor.node);
    if node.is_some_and(|node| node.spec.labels.contains_key(UPDATING)) {
        return (title.and(format!(" is on {board}, which is being updated")), None);
    }
    let has_new_card =
        |old: &Arc<Node>| old.status.state == NodeState::Down && draft.nodes().any(|new| new.succeeds(old));
    if node.is_some_and(has_new_card) {
        let advice =
            format!("If {board} has a new card: bramble board replace {board}. Otherwise switch it on");
        return (title.and(format!(" is on {board}, which is down")), Some(advice));
    }

    let mismatch = anchor.mismatch.filter(|_| node.is_some());
    let (message, first) = match (node, anchor.contents, &anchor.missing_disk, mismatch) {
        (.., Some(mismatch)) => (
            title.and(format!(" {}", mismatch.predicate(name, board))),
            String::new(),
        ),
        (_, _, Some(disk), _) => (
            title.and(format!(" is on {disk}, which {board} no longer has")),
            "Plug the disk into any board (bramble disk ls). If it is lost: ".to_owned(),
        ),
        (None, ..) => (
            title.and(format!(" was on {board}, which was removed from the cluster")),
            String::new(),
        ),
        (_, Contents::Missing, ..) => (
            title.and(format!(" was on {board}, which now has another card")),
            String::new(),
        ),
        _ => (
            title.and(format!(" is on {board}, which is down")),
            format!("Switch {board} on. If it is lost: "),
        ),
    };
    let service = draft.service(&task.service_id);
    // A restore rewrites the constraints that ask for the lost board.
    let may_run = |service: &Service, node: &Node| {
        can_hold(draft, service, node)
            || !anchor.volume.is_folder() && board_constraints::boards(service).next().is_some()
    };
    let other = service.and_then(|service| {
        scheduler::board_to_continue(draft, service.app(), |node| may_run(service, node))
    });
    let stack = service.and_then(|service| service.spec.stack());
    let other = other.map_or_else(|| "BOARD".to_owned(), |node| draft.node_name(node));
    let without_backup = mismatch.unwrap_or(Mismatch::Absent).acceptance(name, board);
    let volume = &anchor.volume;
    let has_backup = volume.last_backup.is_some() || volume.second_backup.is_some();
    if !has_backup && !volume.is_folder() && mismatch.is_none() {
        let advice = format!("{first}{without_backup}, as the cluster knows no backup of them");
        return (message, Some(advice));
    }

    let with_files = match anchor.volume.is_folder() {
        true => format!("\"bramble volume use {name} {other}\" continues with the same folder on {other}"),
        false if mismatch.is_some() => Mismatch::restoration(name, stack),
        false if stack.is_some() => format!(
            "\"bramble app continue {} {other}\" continues from the last backup",
            stack.unwrap_or_default()
        ),
        false => {
            format!("\"bramble restore --volume {name} --board {other}\" continues from the last backup")
        }
    };
    (message, Some(format!("{first}{with_files}, {without_backup}")))
}

fn split(one: &Anchor, other: &Anchor) -> Words {
    let (one, other) = if other.volume.is_folder() {
        (other, one)
    } else {
        (one, other)
    };
    let message = notice![
        Notice::data(&other.volume.name),
        format!(" is on {} and ", other.board),
        Notice::data(&one.volume.name),
        format!(" is on {}, but ", one.board),
        Notice::term("a task", "a program"),
        " needs both on the same board"
    ];
    let (name, board) = (&other.volume.name, &one.board);
    let advice = match other.volume.is_folder() {
        true => format!("Copy the folder to {board}, then: bramble volume use {name} {board}"),
        false => format!("Move the volume: bramble volume move {name} {board}"),
    };
    (message, Some(advice))
}

/// The message for a task whose data is on a board that is drained or excluded by its constraints.
fn displaced(draft: &Draft<'_>, task: &Task, binding: &Binding, anchor: &Anchor) -> Option<Words> {
    let (title, board) = (Notice::data(&anchor.volume.name), &anchor.board);
    let cause = automatic::displacement(draft, task, &anchor.node)?;

    let back = cause.remedy(board);
    Some(match automatic::plan_move(draft, task, binding) {
        Ok(_) => (title.and(format!(" is about to move from {board}")), None),
        Err(Obstacle::Busy(operation)) => (
            title.and(format!(
                " is on {board}: waiting for the operation \"{operation}\""
            )),
            None,
        ),
        Err(Obstacle::Updating) => (title.and(format!(" is on {board}, which is being updated")), None),
        Err(Obstacle::Folder(path)) => (
            format!("folder {path} is on {board}, which {cause}").into(),
            Some(format!(
                "{back}, or copy the folder to another board and run: bramble volume use {path} BOARD"
            )),
        ),
        Err(Obstacle::Other(why)) => (
            title.and(format!(" is on {board}, which {cause}, and can't move: {why}")),
            Some(format!("{back}, or fix what blocks the move")),
        ),
    })
}
