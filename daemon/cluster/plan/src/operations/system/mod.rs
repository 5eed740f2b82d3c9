//! Updates of the boards' systems.
//!
//! ```text
//!  writing: each board gets the bundle, and writes its idle slot → restarting: one board after the other, as `management::rollout` decides
//! ```
//! Only the first board fetches the bundle; the others get it from boards that have it. No board is drained before all are written.

pub(super) mod releases;

use super::claims::{self, Resource};
use super::{Failure, Next, Outcome, add_note, check_managers, older_release, present};
use crate::draft::Draft;
use jiff::SignedDuration;
use management::rollout::{self, Cluster, ClusterNode, Step as Turn};
use management::{
    Action, BundlePlaces, FailureKind, Operation, Phase, Step, SystemProgress, SystemStep, UpdateActivity,
    UpdateSystem, is_of_rehearsal,
};
use model::{Node, NodeId, NodeRole, Notice, Protocol, Service, ServiceId, TaskState, first_names};
use state::Format;
use std::collections::BTreeMap;

const MAX_MINUTES: u64 = 365 * 24 * 60;
/// The longest version and URL, in bytes.
const MAX_TEXT: usize = 2048;

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &UpdateSystem) -> Result<Notice, String> {
    let BundlePlaces {
        version,
        holders,
        url,
    } = &spec.bundle;
    let is_plain = |text: &String| (1..=MAX_TEXT).contains(&text.len()) && !text.contains(char::is_control);
    if !is_plain(version)
        || !url.iter().all(is_plain)
        || holders.len() + usize::from(url.is_some()) != 1
        || spec.minutes == 0
    {
        return Err(
            "a system update needs a version, a timeout, and either a URL or one board that has the bundle"
                .to_owned(),
        );
    }
    check_managers(draft, Format::Apps)?;
    let cluster = look(draft);
    if let Some(board) = cluster
        .boards
        .iter()
        .find(|board| board.is_due(version) && board.protocol < Protocol::V3)
    {
        return Err(older_release(&board.name));
    }
    match rollout::blockers(&cluster, version)[..] {
        [] => Ok(format!("update the boards to {version}").into()),
        ref blockers => Err(blockers.join("; ")),
    }
}

pub(super) fn look(draft: &Draft<'_>) -> Cluster {
    let board = |node: &Node| {
        let board = ClusterNode::of(node);
        let tasks = || {
            draft
                .tasks_on(&node.id)
                .filter(|task| !task.status.state.is_final())
                .count()
        };
        ClusterNode {
            manager: node.membership.role == NodeRole::Manager,
            leader: draft.reports.leader.as_ref() == Some(&node.id),
            ready: board.ready && !draft.reports.unreachable_managers.contains_key(&node.id),
            tasks: board.mark.map_or(0, |_| tasks()),
            ..board
        }
    };
    Cluster {
        boards: draft.nodes().map(|node| board(node)).collect(),
        lacking: Vec::new(),
    }
}

/// The names of the services that lack tasks.
pub(super) fn lacking(draft: &Draft<'_>) -> BTreeMap<ServiceId, String> {
    let lacks = |service: &Service| {
        let wanted = || {
            draft
                .tasks_of(&service.id)
                .filter(|task| task.is_wanted() && !task.status.state.is_final())
        };
        let running = wanted()
            .filter(|task| task.status.state == TaskState::Running)
            .count();
        let finished = model::Task::finished(draft.tasks_of(&service.id).map(|task| &**task));
        ((running + finished.len()) as u64) < service.spec.replicas().unwrap_or(wanted().count() as u64)
    };
    let is_meant_to_run = |service: &Service| {
        service.standalone.is_none()
            && !service.spec.is_job()
            && !draft.is_app_stopped(service)
            && !is_of_rehearsal(service.app())
    };
    let services = draft
        .services()
        .into_iter()
        .filter(|service| is_meant_to_run(service) && lacks(service));
    services
        .map(|service| (service.id.clone(), service.spec.name.clone()))
        .collect()
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateSystem,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let mut progress = operation.status.system.take().unwrap_or_else(|| {
        Box::new(SystemProgress {
            holders: spec.bundle.holders.clone(),
            lacking_before: lacking(draft).into_keys().collect(),
            ..SystemProgress::default()
        })
    });
    let mut update = Update {
        spec,
        progress: &mut progress,
    };
    let next = update.advance(draft, operation, outcome);
    operation.status.system = Some(progress);
    next
}

struct Update<'a> {
    spec: &'a UpdateSystem,
    progress: &'a mut SystemProgress,
}

impl Update<'_> {
    fn advance(
        &mut self,
        draft: &mut Draft<'_>,
        operation: &mut Operation,
        outcome: Option<Outcome>,
    ) -> Result<Next, Failure> {
        let (mut cluster, version) = (look(draft), &self.spec.bundle.version);
        rollout::observe(&mut self.progress.rollout, &cluster, version);
        if let Some(Step {
            node: Some(node),
            action,
        }) = &operation.status.step
        {
            match outcome {
                None => return self.wait(draft),
                Some(outcome) => self.absorb(draft, node, action, outcome)?,
            }
            return Ok(Next::Phase(operation.status.phase, None));
        }
        let boards = cluster.in_update_order();
        let is_unwritten = |board: &&&ClusterNode| {
            board.is_due(version) && !self.progress.written.contains(&NodeId::from(board.id.as_str()))
        };
        // A board that has the file first: it loses the file if it restarts.
        let unwritten = boards
            .iter()
            .filter(is_unwritten)
            .min_by_key(|board| !self.progress.holders.contains(&board.id.as_str().into()));
        if let Some(board) = unwritten {
            return self.write(draft, board);
        }
        let mut lacking = lacking(draft);
        lacking.retain(|id, _| !self.progress.lacking_before.contains(id));
        cluster.lacking = lacking.into_values().collect();
        self.restart(draft, operation, &cluster)
    }

    fn absorb(
        &mut self,
        draft: &Draft<'_>,
        node: &NodeId,
        action: &Action,
        outcome: Outcome,
    ) -> Result<(), Failure> {
        match outcome {
            // The board is waited for, and then asked again.
            Err(_) if present(draft, node).is_err() => {}
            Err(error) => {
                return Err(stopped(
                    error.kind,
                    &format!("{}: {error}", draft.node_name(node)),
                ));
            }
            Ok(output) if matches!(action, Action::System(SystemStep::Write(_))) => {
                self.progress.written.insert(node.clone());
                self.progress.holders.retain(|holder| holder != node);
                self.progress
                    .holders
                    .extend((output.bytes > 0).then(|| node.clone()));
            }
            Ok(_) => {}
        }
        Ok(())
    }

    fn write(&mut self, draft: &mut Draft<'_>, board: &ClusterNode) -> Result<Next, Failure> {
        if !board.ready || board.trial {
            self.note(draft, Some(&board.id), "waiting for it to connect");
            return self.wait(draft);
        }
        self.note(draft, Some(&board.id), "writing");
        let bundle = BundlePlaces {
            holders: self.progress.holders.clone(),
            ..self.spec.bundle.clone()
        };
        let step = Step::on(
            &board.id.as_str().into(),
            Action::System(SystemStep::Write(bundle)),
        );
        Ok(Next::Phase(Phase::Writing, Some(step)))
    }

    fn restart(
        &mut self,
        draft: &mut Draft<'_>,
        operation: &mut Operation,
        cluster: &Cluster,
    ) -> Result<Next, Failure> {
        let version = &self.spec.bundle.version;
        let turn = rollout::next_step(cluster, &self.progress.rollout, version);
        let other = claims::check(draft, Some(operation), &[Resource::Cluster.exclusive()]).err();
        if let Some(other) = other.filter(|_| matches!(turn, Turn::Begin(_))) {
            // Without a timeout: a first backup takes hours.
            self.note(
                draft,
                None,
                &format!("waiting for the operation \"{}\"", other.title),
            );
            return Ok(Next::Wait);
        }
        match turn.activity() {
            Some((id, text)) => self.note(draft, Some(id), text),
            None if turn == Turn::AwaitWhole => self.note(
                draft,
                None,
                &format!("waiting for services: {}", first_names(&cluster.lacking)),
            ),
            None => {}
        }
        let step = match turn {
            Turn::Begin(id) => {
                draft.edit_node_spec(&id.as_str().into(), model::NodeSpec::begin_update);
                None
            }
            Turn::Restore(id) => {
                draft.edit_node_spec(&id.as_str().into(), model::NodeSpec::end_update);
                add_note(
                    &mut operation.status,
                    format!("{} runs {version}", cluster.name(&id)),
                );
                None
            }
            Turn::Send(id) => {
                let board = cluster.boards.iter().find(|board| board.id == id);
                let step = Step::on(
                    &id.as_str().into(),
                    Action::System(SystemStep::Restart(version.clone())),
                );
                self.progress
                    .rollout
                    .sent
                    .insert(id, board.and_then(|board| board.failed.clone()));
                Some(step)
            }
            Turn::Fail(id, why) => {
                return Err(stopped(
                    FailureKind::Step,
                    &format!("{}: {why}", cluster.name(&id)),
                ));
            }
            Turn::Stop(why) => return Err(stopped(FailureKind::Precondition, &why)),
            Turn::Done => return Ok(Next::Finish(discards(&self.progress.holders))),
            Turn::AwaitEmpty(_)
            | Turn::AwaitAnswer(_)
            | Turn::AwaitManagers(_)
            | Turn::AwaitReturn(_)
            | Turn::AwaitWhole => return self.wait(draft),
        };
        Ok(Next::Phase(Phase::Restarting, step))
    }

    /// Sets the activity, whose time begins if it is new.
    fn note(&mut self, draft: &Draft<'_>, node: Option<&str>, text: &str) {
        let node = node.map(NodeId::from);
        if self
            .progress
            .activity
            .as_ref()
            .is_none_or(|known| known.node != node || known.text != text)
        {
            let (text, since) = (text.to_owned(), draft.now);
            self.progress.activity = Some(UpdateActivity { node, text, since });
        }
    }

    /// Waits until the activity has timed out.
    fn wait(&self, draft: &mut Draft<'_>) -> Result<Next, Failure> {
        let (activity, minutes) = (
            self.progress.activity.clone().unwrap_or_default(),
            self.spec.minutes.min(MAX_MINUTES),
        );
        let Some(end) = draft.deadline(activity.since, SignedDuration::from_mins(minutes.cast_signed()))
        else {
            let board = activity
                .node
                .map(|node| format!("{}: ", draft.node_name(&node)))
                .unwrap_or_default();
            return Err(stopped(
                FailureKind::Timeout,
                &format!("{board}timed out after {minutes} minutes while {}", activity.text),
            ));
        };
        draft.wake(end);
        Ok(Next::Wait)
    }
}

fn stopped(kind: FailureKind, why: &str) -> Failure {
    Failure::new(kind, rollout::explain_stop(&Cluster::default(), why))
}

fn discards(holders: &[NodeId]) -> Vec<Step> {
    holders
        .iter()
        .map(|node| Step::on(node, Action::System(SystemStep::Discard)))
        .collect()
}

/// Lets a board that was drained take tasks again. Boards that run the new system keep it.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &Operation, spec: &UpdateSystem) -> Vec<Step> {
    for id in draft.nodes().map(|node| node.id.clone()).collect::<Vec<_>>() {
        draft.edit_node_spec(&id, model::NodeSpec::end_update);
    }
    discards(
        operation
            .status
            .system
            .as_ref()
            .map_or(&spec.bundle.holders, |progress| &progress.holders),
    )
}
