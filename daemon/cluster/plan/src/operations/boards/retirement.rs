//! The retirement of a board that works. The board stays active while its data moves, so that a program that crashes meanwhile can restart there.

mod survey;

pub(super) use survey::survey;

use super::survey::Survey;
use super::{Failure, Next, Outcome, Work, departure, live_tasks, places};
use crate::draft::{Draft, takes_tasks};
use crate::operations::{absence, add_note, apps, claims};
use jiff::SignedDuration;
use management::{Action, BoardStage, BoardStep, Departure, Phase, Step};
use model::{Availability, Node, NodeId, NodeState, Notice, ReplicatedVolume, notice};

/// For an obstacle that has appeared since the start to pass: a job that runs, or boards that a new leader has not heard yet.
const OBSTACLE_LIMIT: SignedDuration = SignedDuration::from_mins(5);

/// For the board to leave.
const LEAVE_LIMIT: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn next(
    draft: &mut Draft<'_>,
    work: &mut Work<'_>,
    choices: &Departure,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let node = work.node.clone();
    if work.progress.stage < BoardStage::Quorum {
        absence::check_not_lost(draft, &node.id)?;
    }

    match work.progress.stage {
        BoardStage::New | BoardStage::Backups => copy_backups(draft, work, choices, outcome),
        BoardStage::Images => copy_images(draft, work, choices, outcome),
        BoardStage::Data | BoardStage::Services if outcome.is_some() => {
            outcome.transpose()?;
            Ok(Next::Phase(Phase::Draining, None))
        }
        BoardStage::Data | BoardStage::Services => empty_board(draft, work, choices),
        BoardStage::Quorum => departure::await_demotion(draft, work).unwrap_or_else(|| {
            let step = Step::on(&node.id, Action::Board(BoardStep::Leave));
            Ok(work.begin(BoardStage::Told, Phase::Removing, Some(step)))
        }),
        BoardStage::Told | BoardStage::Removal if node.status.state == NodeState::Down => {
            if work.progress.stage == BoardStage::Removal {
                outcome.transpose()?;
            }
            Ok(departure::remove(work))
        }
        BoardStage::Told | BoardStage::Removal => match outcome.transpose()? {
            Some(_) => Ok(Next::Phase(Phase::Removing, None)),
            None => work.wait(
                draft,
                LEAVE_LIMIT,
                format!("{} has not left: see bramble history", work.name()),
            ),
        },
    }
}

/// The backups come first: only their copy tells whether they fit.
fn copy_backups(
    draft: &mut Draft<'_>,
    work: &mut Work<'_>,
    choices: &Departure,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if let Some((_, step)) = outcome.transpose()?.zip(work.operation.status.step.clone())
        && let Some(note) = places::commit(draft, &step)
    {
        add_note(&mut work.operation.status, note);
        return Ok(Next::Phase(Phase::Copying, None));
    }

    match places::relocations(draft, &work.node, choices).into_iter().next() {
        Some(Ok(relocation)) => Ok(work.begin(BoardStage::Backups, Phase::Copying, Some(relocation.step()))),
        Some(Err(why)) => work.wait(draft, OBSTACLE_LIMIT, why),
        None => {
            let step = Step::on(&work.node.id, Action::Board(BoardStep::ListImages));
            Ok(work.begin(BoardStage::Images, Phase::Pulling, Some(step)))
        }
    }
}

fn copy_images(
    draft: &Draft<'_>,
    work: &mut Work<'_>,
    choices: &Departure,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let images = outcome.transpose()?.unwrap_or_default().images;
    if images.is_empty() {
        return Ok(work.begin(BoardStage::Data, Phase::Measuring, None));
    }

    let old = &work.node;
    let others = draft
        .nodes()
        .filter(|new| new.id != old.id && new.status.state != NodeState::Down);
    let keeper = others.max_by_key(|new| {
        let free = draft.reports.usage.board(&new.id).map(|usage| usage.disk_free);
        let is_alike = new.description.platform.normal() == old.description.platform.normal();
        (
            is_alike,
            takes_tasks(new),
            choices.successor.as_ref() == Some(&new.id),
            free,
        )
    });
    let keeper = keeper.ok_or_else(|| "no other board can take the images".to_owned())?;
    Ok(Next::Phase(
        Phase::Pulling,
        Some(Step::on(&keeper.id, Action::Pull(images))),
    ))
}

/// Does the next thing that the survey finds. Volumes and containers that users add meanwhile are therefore moved too.
fn empty_board(draft: &mut Draft<'_>, work: &mut Work<'_>, choices: &Departure) -> Result<Next, Failure> {
    let ended = work.ended_parts(draft);
    ended
        .iter()
        .try_for_each(|part| apps::collect(work.operation, part))?;
    if let Some(part) = work.open_part(draft) {
        return Ok(apps::enter(work.operation, part.status.phase));
    }
    if work.operation.status.parts.take().is_some() {
        return Ok(Next::Phase(Phase::Measuring, None));
    }
    if let Some(next) = departure::start_containers(draft, work) {
        return Ok(next);
    }

    let node = work.node.clone();
    let moved: Vec<String> = ended
        .iter()
        .flat_map(|part| part.spec.volumes().to_vec())
        .collect();
    let mut survey = survey(draft, &node, choices, &moved);
    let is_drained = work.progress.stage == BoardStage::Services;
    if is_drained && survey.parts.is_empty() {
        // A task that is being handed over counts twice, so its successor may seem not to fit.
        survey.obstacles.clear();
    }
    if let Err(why) = survey.check() {
        return work.wait(draft, OBSTACLE_LIMIT, why);
    }

    if let Some(part) = survey.parts.first() {
        if claims::check_volumes(draft, part.volumes()).is_err() {
            return Ok(Next::Wait);
        }
        apps::begin_part(draft, work.operation, part.clone())?;
        return Ok(Next::Phase(Phase::Pending, None));
    }

    if !is_drained || node.spec.availability != Availability::Drain {
        return Ok(drain(draft, work, &survey));
    }
    if let Some(awaited) = awaited(draft, &node) {
        if draft
            .deadline(work.operation.phase_start(), OBSTACLE_LIMIT)
            .inspect(|end| draft.wake(*end))
            .is_none()
        {
            add_note(&mut work.operation.status, notice!["waiting for ", awaited]);
        }
        return Ok(Next::Wait);
    }

    give_up(draft, &node.id);
    Ok(work.begin(BoardStage::Quorum, Phase::Demoting, None))
}

fn drain(draft: &mut Draft<'_>, work: &mut Work<'_>, survey: &Survey) -> Next {
    work.progress
        .availability
        .get_or_insert(work.node.spec.availability);
    // The drain comes first: it then replaces the pinned tasks, with a handover and without an update of their services.
    draft.edit_node_spec(&work.node.id, |spec| spec.availability = Availability::Drain);
    departure::rebind(draft, work, survey);
    work.begin(BoardStage::Services, Phase::Draining, None)
}

/// What still needs the board.
fn awaited(draft: &Draft<'_>, node: &Node) -> Option<Notice> {
    let is_transient = |task: &model::Task| {
        let service = draft.service(&task.service_id);
        service.is_some_and(|service| service.standalone.is_some() && survey::ends_with_board(service))
    };
    if let Some(task) = live_tasks(draft, &node.id).find(|task| !is_transient(task)) {
        return Some(Notice::member(&task.origin.service_name).and(" to stop"));
    }

    let needed = draft.volumes().find(|volume| is_needed(draft, volume, node))?;
    Some(notice![
        "another board's copy of ",
        Notice::volume(&needed.spec.name)
    ])
}

/// True while a replicated volume would have fewer complete copies without the board than the other boards can give it.
fn is_needed(draft: &Draft<'_>, volume: &ReplicatedVolume, node: &Node) -> bool {
    if volume.copy_on(&node.id).is_none() {
        return false;
    }

    let others = || {
        volume
            .copies
            .iter()
            .map(|copy| &copy.node)
            .filter(|other| **other != node.id)
    };
    let is_filling = |other: &NodeId| {
        !volume.is_in_step_on(other) && draft.node(other).is_some_and(|new| takes_tasks(new))
    };
    let is_open_here = [&volume.writer, &volume.closing]
        .iter()
        .any(|last| last.as_ref() == Some(&node.id));
    let is_last = volume.is_in_step_on(&node.id) && !others().any(|other| volume.is_in_step_on(other));
    is_open_here || is_last || others().any(is_filling)
}

/// Forgets the files that stay on the board, so that no program waits for them.
fn give_up(draft: &mut Draft<'_>, node: &NodeId) {
    let is_left = |copy: &model::LocalCopy| copy.node == *node && copy.has_data() && !copy.is_unavailable();
    let left = draft
        .local_volumes()
        .filter(|volume| volume.copies.iter().any(is_left));
    for name in left.map(|volume| volume.name.clone()).collect::<Vec<_>>() {
        draft.edit_local_volume(&name, |_, volume| volume.copies.retain(|copy| !is_left(copy)));
    }
}
