//! Moves of local volumes.
//!
//! ```text
//!  measuring → pulling → copying → stopping → syncing → commit → settle (both) → start containers (new)
//!  (old board) (new)     (new)     (old)      (new)
//! ```
//! The commit makes the new copies authoritative. The scheduler moves the services' tasks after them, and standalone containers are
//! recreated on the new board. A move to another disk of the same board changes no placement: the board switches to the new files while syncing.

use super::{Failure, Next, Outcome, absence, followers, present, stops};
use crate::board_constraints::{names, retarget, retarget_service};
use crate::draft;
use crate::draft::Draft;
use crate::local_volumes::{self, Sharing};
use crate::scheduler;
use management::{Action, Move, Operation, OperationSpec, Phase, Step, Transfer};
use model::{Contents, Node, NodeId, Notice, ServiceId, Task, TaskState, notice};

pub(super) fn title(draft: &Draft<'_>, spec: &Move) -> Notice {
    let (from, to) = (draft.node_name(&spec.from), draft.node_name(&spec.to));
    let way = match &spec.disk {
        Some(disk) if spec.is_within_board() => format!(" to {disk} of {to}"),
        _ => format!(" from {from} to {to}"),
    };
    let volumes = spec.volumes.iter().map(|name| Notice::volume(name));
    notice!["move ", Notice::join(volumes, ", "), way]
}

/// Checks that a board has the data disk that a move names.
pub(super) fn check_disk(draft: &Draft<'_>, node: &NodeId, disk: Option<&String>) -> Result<(), String> {
    let inventory = draft.reports.inventories.get(node);
    let is_in_use = |disk| inventory.is_some_and(|inventory| inventory.data_disks.contains(disk));
    match disk.filter(|disk| *disk != model::CARD && !is_in_use(*disk)) {
        Some(disk) => Err(format!(
            "{} has no disk {disk:?} in use: see bramble disk ls",
            draft.node_name(node)
        )),
        None => Ok(()),
    }
}

/// Checks a move that a user asks for: constraints that name the old board will name the new one.
pub(super) fn check(draft: &Draft<'_>, spec: &Move) -> Result<(), String> {
    check_move(draft, spec, false)
}

/// Checks that the volumes can go to the new board, with all that uses them.
pub(super) fn check_move(draft: &Draft<'_>, spec: &Move, is_automatic: bool) -> Result<(), String> {
    let (from, to) = (present(draft, &spec.from)?, present(draft, &spec.to)?);
    let board = draft.node_name(&to.id);
    check_disk(draft, &to.id, spec.disk.as_ref())?;
    if spec.is_within_board() {
        return Ok(());
    }
    if from.id == to.id {
        return Err(format!("the volumes are already on {board}"));
    }
    if !draft::takes_tasks(to) && !followers::on_board(draft, &spec.volumes, &from.id).is_empty() {
        return Err(format!(
            "{board} does not accept tasks (docker node update --availability active {board})"
        ));
    }
    let mut tasks = followers::on_board(draft, &spec.volumes, &from.id);
    for task in &mut tasks {
        check_follower(draft, task, spec)?;
        if !is_automatic {
            retarget(&mut task.spec.placement, &|board| names(board, from), Some(to));
        }
    }
    check_copies(draft, spec, is_automatic)?;
    scheduler::check_fit(draft, &followers::newest(&tasks), &to.id)
}

/// Checks that the files are on the old board itself, and that they would replace none on the new one.
fn check_copies(draft: &Draft<'_>, spec: &Move, is_automatic: bool) -> Result<(), String> {
    let board = draft.node_name(&spec.to);
    for volume in spec.volumes.iter().filter_map(|name| draft.local_volume(name)) {
        let (name, contents) = (&volume.name, |node| {
            volume.copy_on(node).map(|copy| copy.contents)
        });
        if matches!(contents(&spec.from), Some(Contents::Device | Contents::Remote)) {
            return Err(format!(
                "volume {name} stores its files externally: create it on the other board with the same options"
            ));
        }
        // A superseded copy may be gone by now. If it is not, the board rejects a move that a user requested.
        let twin = volume
            .copy_on(&spec.to)
            .filter(|copy| is_automatic || !copy.is_superseded);
        if twin.is_some_and(|twin| !matches!(twin.contents, Contents::Empty | Contents::Missing)) {
            return Err(format!(
                "{board} already has a volume {name} that contains files or is in use: see docker volume inspect {board}/{name}"
            ));
        }
    }
    Ok(())
}

fn check_follower(draft: &Draft<'_>, task: &Task, spec: &Move) -> Result<(), String> {
    let (title, to) = (followers::title(task), draft.node_name(&spec.to));
    let is_elsewhere =
        |other: &Task| other.is_wanted() && other.node_id.as_ref().is_some_and(|node| *node != spec.from);
    let mut siblings = draft
        .tasks_of(&task.service_id)
        .filter(|other| !other.status.state.is_final());
    if task.slot.is_none()
        || siblings.any(|other| is_elsewhere(other) && followers::mounts_any(other, &spec.volumes))
    {
        return Err(format!(
            "{title} has tasks on several boards, each with its own volume: restrict it to one board first"
        ));
    }
    if task.is_job() && followers::is_on(task, &spec.from) {
        return Err(format!(
            "job {} uses the volume: try again when the job has completed",
            task.origin.service_name
        ));
    }
    if let Some(other) = shared_container(task) {
        return Err(format!(
            "{title} shares resources with container {other}, which is not moving, so it can't move to another board"
        ));
    }
    if let Some(other) = left_behind(draft, task, spec).next() {
        let all = spec.volumes.join(" ");
        return Err(format!(
            "{title} uses volume {other} too, and needs all its volumes on one board: move them together (bramble volume move \
             {all} {other} {to})"
        ));
    }
    let mut replicated = task.spec.volumes().filter_map(|name| draft.volume_named(name));
    if let Some(volume) = replicated.find(|volume| !volume.is_in_step_on(&spec.to)) {
        return Err(format!(
            "{title} uses the replicated volume {} too, which has no current copy on {to}",
            volume.spec.name
        ));
    }
    followers::check_folders(task, &to, spec.same_folders)
}

/// The task's other volumes on the old board.
pub(super) fn left_behind<'a>(
    draft: &'a Draft<'_>,
    task: &Task,
    spec: &'a Move,
) -> impl Iterator<Item = String> + 'a {
    let service = draft.service(&task.service_id);
    let is_cache = move |mount: &spec::DataMount| {
        service.is_some_and(|service| {
            service.standalone.is_none() && local_volumes::sharing(draft, service, mount) == Sharing::Unbound
        })
    };
    let mounts = local_volumes::mounts(draft, task).into_iter();
    let others = mounts
        .filter(move |mount| !mount.is_folder() && !is_cache(mount) && !spec.volumes.contains(&mount.name));
    others.map(|mount| mount.name).filter(|name| {
        let copy = draft
            .local_volume(name)
            .and_then(|volume| volume.copy_on(&spec.from));
        copy.is_some_and(model::LocalCopy::has_data)
    })
}

/// The container whose network, processes or volumes a standalone container shares.
fn shared_container(task: &Task) -> Option<&str> {
    let host = task.host_config()?;
    let modes = [&host.network_mode, &host.pid_mode, &host.ipc_mode];
    let joined = modes.into_iter().find_map(|mode| mode.strip_prefix("container:"));
    joined.or_else(|| host.volumes_from.iter().flatten().next().map(String::as_str))
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Move,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let (from, to) = (
        present(draft, &spec.from).map_err(absence::lost)?.clone(),
        present(draft, &spec.to).map_err(absence::lost)?.clone(),
    );
    let transfer = Transfer {
        volumes: spec.volumes.clone(),
        from: from.id.clone(),
        bytes: operation.status.bytes,
        into: None,
        disk: spec.disk.clone(),
    };
    if operation.status.phase == Phase::Stopping && operation.status.step.is_none() {
        return Ok(match stops::await_held(draft, operation) {
            true => Next::Phase(Phase::Stopping, Some(Step::on(&from.id, Action::Stop(transfer)))),
            false => Next::Wait,
        });
    }
    let status = &mut operation.status;
    let output = match (status.phase, outcome.transpose()?) {
        (Phase::Pending, _) => {
            let step = Step::on(&from.id, Action::Measure(spec.volumes.clone()));
            return Ok(Next::Phase(Phase::Measuring, Some(step)));
        }
        (_, None) => return Ok(Next::Wait),
        (_, Some(output)) => output,
    };
    let (phase, step) = match status.phase {
        Phase::Measuring => {
            status.bytes = output.bytes;
            let mut images = followers::images(&followers::on_board(draft, &spec.volumes, &from.id));
            images.retain(|_| !spec.is_within_board());
            (Phase::Pulling, Step::on(&to.id, Action::Pull(images)))
        }
        Phase::Pulling => (Phase::Copying, Step::on(&to.id, Action::Copy(transfer))),
        // After a failover the nodes count as unknown for a moment, which would fail the check.
        Phase::Copying if to.status.state != model::NodeState::Ready => return Ok(Next::Wait),
        Phase::Copying => {
            // The copy may have taken hours.
            check_move(draft, spec, operation.is_automatic)?;
            // The board stops all containers at once, so dependants stop first.
            if !stops::dependants_in_move(draft, spec).is_empty() {
                return Ok(Next::Phase(Phase::Stopping, None));
            }
            (Phase::Stopping, Step::on(&from.id, Action::Stop(transfer)))
        }
        Phase::Stopping => {
            status.stopped = output.stopped;
            (Phase::Syncing, Step::on(&to.id, Action::Sync(transfer)))
        }
        _ if spec.is_within_board() => {
            let settle = Step::on(&to.id, Action::Settle { committed: true });
            return Ok(Next::Finish(vec![settle]));
        }
        _ => return Ok(Next::Finish(commit(draft, operation, spec, (&from, &to)))),
    };
    Ok(Next::Phase(phase, Some(step)))
}

fn commit(
    draft: &mut Draft<'_>,
    operation: &Operation,
    spec: &Move,
    (from, to): (&Node, &Node),
) -> Vec<Step> {
    let tasks = followers::on_board(draft, &spec.volumes, &from.id);
    let (board, now) = (draft.node_name(&to.id), draft.now);
    for name in &spec.volumes {
        draft.edit_local_volume(name, |_, volume| {
            volume.hand_over(Some(&from.id), (&to.id, &board), now)
        });
    }
    followers::assign_folders(draft, &tasks, &to.id);
    let mut start = Vec::new();
    for task in &tasks {
        if task.is_standalone() {
            let recreated = recreate(draft, &task.service_id, from, to);
            start.extend(recreated.filter(|_| operation.status.stopped.contains(&task.service_id)));
        } else if !operation.is_automatic {
            retarget_service(draft, &task.service_id, &|board| names(board, from), Some(to));
        }
    }
    let settle = |node: &Node| Step::on(&node.id, Action::Settle { committed: true });
    let start = (!start.is_empty()).then(|| Step::on(&to.id, Action::Start(start)));
    [Some(settle(to)), Some(settle(from)), start]
        .into_iter()
        .flatten()
        .collect()
}

/// True if a clean-up step has to wait. Containers start once they are prepared, or after a timeout. The old board releases the
/// volumes' names only after its tasks have stopped: a task that is unaware of the move would start with empty volumes.
pub(super) fn must_wait(draft: &Draft<'_>, spec: &OperationSpec, step: &Step, is_patient: bool) -> bool {
    if let Action::Start(containers) = &step.action {
        let is_prepared = |id| {
            draft.service(id).is_none()
                || draft
                    .tasks_of(id)
                    .any(|task| task.status.state >= TaskState::Ready)
        };
        return is_patient && !containers.iter().all(is_prepared);
    }
    let OperationSpec::Move(spec) = spec else {
        return false;
    };
    let has_to_end = |task: &Task| {
        let stays = task.is_standalone() && draft.service(&task.service_id).is_some() || task.slot.is_none();
        followers::is_on(task, &spec.from)
            && !stays
            && !task.status.state.is_final()
            && followers::mounts_any(task, &spec.volumes)
    };
    *step == Step::on(&spec.from, Action::Settle { committed: true })
        && !spec.is_within_board()
        && draft.tasks_on(&spec.from).any(|task| has_to_end(task))
}

/// Replaces a standalone container by one with the same name and settings on the new board.
pub(super) fn recreate(draft: &mut Draft<'_>, id: &ServiceId, from: &Node, to: &Node) -> Option<ServiceId> {
    let mut service = (**draft.service(id)?).clone();
    let placement = &mut service.spec.task_template.placement;
    retarget(placement, &|board| names(board, from), Some(to));
    let (constraints, there) = (
        placement
            .get_or_insert_default()
            .constraints
            .get_or_insert_default(),
        format!("node.id=={}", to.id),
    );
    if !constraints.contains(&there) {
        constraints.push(there);
    }
    Some(draft.recreate_container(service))
}

pub(super) fn undo(draft: &mut Draft<'_>, phase: Phase, spec: &Move) -> Vec<Step> {
    if phase == Phase::Syncing && !spec.is_within_board() {
        // The new board may have put its copies in place, and may report them before it has removed them again.
        let (board, now) = (draft.node_name(&spec.to), draft.now);
        let is_in_use = |draft: &Draft<'_>, name: &String| {
            let mut there = draft
                .tasks_on(&spec.to)
                .filter(|task| followers::is_on(task, &spec.to));
            there.any(|task| task.status.state <= TaskState::Running && task.spec.mounts_volume(name))
        };
        for name in &spec.volumes {
            draft.edit_local_volume(name, |draft, volume| {
                if !is_in_use(draft, name) {
                    let copy = volume.copy_entry(&spec.to, &board);
                    (copy.contents, copy.is_superseded, copy.arrived_at) = (Contents::Files, true, Some(now));
                }
            });
        }
    }
    let boards = match phase {
        Phase::Stopping | Phase::Syncing if spec.is_within_board() => vec![&spec.to],
        Phase::Stopping | Phase::Syncing => vec![&spec.from, &spec.to],
        Phase::Pulling | Phase::Copying => vec![&spec.to],
        _ => Vec::new(),
    };
    let settle = |node| Step::on(node, Action::Settle { committed: false });
    boards.into_iter().map(settle).collect()
}
