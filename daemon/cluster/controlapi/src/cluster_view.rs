//! The store combined with what a manager knows beside it: the nodes' reports and the state of Raft.

use crate::{PublicView, conditions, nodes, volumes};
use management::{ImageUpdateStatus, Operation, OperationSpec, OperationState, Phase, Progress, StepEvent};
use model::{
    Condition, LocalVolume, ManagerStatus, Node, NodeId, NodeState, Notice, Reachability, ReplicatedVolume,
    Task, TaskState, TaskStatus, Timestamp, VolumeId, VolumeReport,
};
use plan::Reports;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use state::View;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A snapshot of the cluster, secrets included. Only the leader has reports. Users get a [`PublicView`].
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    /// The store.
    pub view: View,
    /// The states of nodes, tasks and copies of volumes.
    pub reports: Arc<Reports>,
    /// The conditions that nodes report about themselves.
    pub node_conditions: BTreeMap<NodeId, Vec<Condition>>,
    /// Nodes that announce on the LAN that their clocks may be wrong.
    pub wrong_clocks: BTreeSet<NodeId>,
    /// Raft's voters by their Raft ids. Learners are left out: they would look like managers that make another manager dispensable.
    pub voters: BTreeMap<u64, ManagerStatus>,
    /// The time of the snapshot.
    pub now: Timestamp,
}

impl ClusterView {
    /// The objects that a rehearsal runs.
    pub fn rehearsal_copy(&self, operation: &management::Operation) -> Option<plan::RehearsalCopy> {
        plan::rehearsal_copy(&self.view, &self.reports, operation, self.now, &mut self.rng())
    }

    /// The view for users.
    pub fn public(self) -> PublicView {
        PublicView::new(self)
    }

    /// A task with its newest status.
    pub fn task(&self, task: &Task) -> Task {
        Task {
            status: self.newer_status(task).unwrap_or(&task.status).clone(),
            ..task.clone()
        }
    }

    /// The same for users, shared with the store if that has the status to show.
    pub(crate) fn shared_task(&self, task: &Arc<Task>) -> Arc<Task> {
        let mut shown = match self.newer_status(task) {
            Some(_) => Arc::new(self.task(task)),
            None => task.clone(),
        };
        let pid = shown
            .status
            .container_status
            .as_ref()
            .map(|container| container.pid);
        if (pid == Some(model::ContainerStatus::SLEEPING_PID) || self.reports.usage.is_asleep(&shown))
            && let Some(container) = &mut Arc::make_mut(&mut shown).status.container_status
        {
            container.pid = 0;
        }
        if self.reports.is_stopped_for_power(&shown) {
            let status = &mut Arc::make_mut(&mut shown).status;
            (status.state, status.message) =
                (TaskState::Starting, "stopped until the power is back".to_owned());
        }
        if let Some(operation) = self.interrupting(&shown) {
            let status = &mut Arc::make_mut(&mut shown).status;
            (status.state, status.message) = (
                TaskState::Starting,
                format!("stopped for \"{}\"", operation.title),
            );
        }
        shown
    }

    /// The operation for whose last copy a board has stopped a task's process. The board still reports the task as running.
    fn interrupting(&self, task: &Task) -> Option<&Operation> {
        let is_running = task.status.state == TaskState::Running && !task.is_standalone();
        let node = task
            .node_id
            .as_ref()
            .filter(|_| is_running && task.spec.volumes().next().is_some())?;
        self.view.operations().map(AsRef::as_ref).find(|operation| {
            let board = match &operation.spec {
                OperationSpec::Move(spec) => &spec.from,
                OperationSpec::Replicate(spec) => &spec.node,
                _ => return false,
            };
            board == node
                && operation.status.state == OperationState::Running
                && matches!(operation.status.phase, Phase::Syncing | Phase::Closing)
                && task.spec.volumes().any(|name| operation.locks(name))
        })
    }

    fn newer_status(&self, task: &Task) -> Option<&TaskStatus> {
        let reported = self.reports.tasks.get(&task.id);
        reported
            .filter(|status| (status.state, status.timestamp) > (task.status.state, task.status.timestamp))
    }

    /// A node with its reported state and its part in the quorum.
    pub fn node(&self, node: &Node) -> Node {
        let mut shown = node.clone();
        // Only the leader's rules read these.
        shown.lan_since = None;
        shown.spec_version = None;
        shown.former_subnets.clear();
        shown.membership.trusted = Some(node.is_trusted_by(self.view.cluster().map(|cluster| &**cluster)));
        if let Some(report) = self.reports.nodes.get(&node.id).cloned() {
            shown.status.state = report.state;
            shown.status.message = report.message.or(report.unfit.map(|unfit| unfit.text));
            shown.status.addr = report.addr.or(shown.status.addr);
        }
        let voter = node.membership.raft_id.and_then(|id| self.voters.get(&id));
        shown.manager_status = voter.cloned();
        if shown.status.state == NodeState::Down {
            shown.status.message = nodes::successor_advice(&self.view, node).or(shown.status.message);
            if let Some(status) = &mut shown.manager_status {
                status.reachability = Reachability::Unreachable;
            }
        }
        shown
    }

    /// The newest report of each node on its copy of a replicated volume.
    pub fn volume_reports(&self, id: &VolumeId) -> Vec<(NodeId, VolumeReport)> {
        let nodes = self.reports.volumes.iter();
        let copies =
            nodes.filter_map(|(node, volumes)| Some((node.clone(), volumes.copies.get(id)?.clone())));
        copies.collect()
    }

    /// Why a replicated volume has too few copies.
    pub fn missing_copy(&self, volume: &ReplicatedVolume) -> Option<String> {
        volumes::missing_copy(&self.view, self.leader_reports()?, volume)
    }

    /// Why the move of a replicated volume has to wait.
    pub fn move_obstacle(&self, volume: &ReplicatedVolume) -> Option<String> {
        volume.move_to.as_ref()?;
        volumes::move_obstacle(
            &self.view,
            self.leader_reports()?,
            volume,
            self.now,
            &mut self.rng(),
        )
    }

    /// All local volumes and folders, sorted by name.
    pub fn local_volumes(&self) -> Vec<Arc<LocalVolume>> {
        self.view.local_volumes().cloned().collect()
    }

    /// All operations with their progress, oldest first.
    pub fn operations(&self) -> Vec<Operation> {
        let shown = self.view.operations().map(|operation| Operation {
            progress: self.progress(operation),
            ..(**operation).clone()
        });
        let mut shown: Vec<Operation> = shown.collect();
        shown.sort_by_key(|operation| operation.meta.created_at);
        shown
    }

    fn progress(&self, operation: &Operation) -> Option<Progress> {
        if let Some(waiting) = &operation.status.waiting {
            return Some(Progress::message(&waiting.message));
        }
        if let Some(part) = operation.current_part().and_then(|id| self.view.operation(id)) {
            return self
                .progress(part)
                .or_else(|| Some(Progress::message(part.notice())));
        }
        if let (OperationSpec::MoveReplicated(spec), None) = (&operation.spec, &operation.status.step) {
            let volumes = self.view.volumes();
            let moving = volumes.filter(|volume| volume.move_to.as_ref() == Some(&spec.to));
            let mut moving = moving.filter(|volume| operation.locks(&volume.spec.name));
            return moving.find_map(|volume| {
                let target = self.reports.volumes.get(&spec.to);
                let report = target.and_then(|target| target.copies.get(&volume.id));
                let copied = report.and_then(|report| report.percent).map(|percent| Progress {
                    current: volume.spec.size / 100 * u64::from(percent),
                    total: volume.spec.size,
                    ..Progress::message(Notice::volume(&volume.spec.name))
                });
                copied.or_else(|| self.move_obstacle(volume).map(Progress::message))
            });
        }
        let report = self.reports.steps.get(&operation.id);
        let report = report.filter(|report| report.number == operation.status.step_number)?;
        match &report.event {
            StepEvent::Progress(progress) => Some(progress.clone()),
            StepEvent::Interrupted(reason) => Some(Progress::message(format!("retrying: {reason}"))),
            StepEvent::Done(_) | StepEvent::Failed(_) => None,
        }
    }

    /// The apps whose names are wanted, by name.
    pub fn apps(&self, is_wanted: &dyn Fn(&str) -> bool) -> Vec<management::AppStatus> {
        plan::app_statuses(&self.view, &self.reports, is_wanted, self.now, &mut self.rng())
    }

    /// The resources that boards and apps use.
    pub fn usage(&self) -> management::ClusterUsage {
        plan::usage::cluster_usage(&self.view, &self.reports)
    }

    /// The crowded boards, and the proposed moves.
    pub fn balance(&self) -> management::BalanceProposal {
        plan::relief_proposal(&self.view, &self.reports, self.now, &mut self.rng())
    }

    /// The plan for a board's retirement or replacement; none if there is no such node.
    pub fn departure(
        &self,
        node: &NodeId,
        choices: management::Departure,
    ) -> Option<management::DeparturePlan> {
        plan::plan_departure(
            &self.view,
            &self.reports,
            (node, choices),
            self.now,
            &mut self.rng(),
        )
    }

    /// The services that follow their tags, by name.
    pub fn image_updates(&self) -> Vec<ImageUpdateStatus> {
        plan::image_updates(&self.view, &self.reports, self.now, &mut self.rng())
    }

    /// The same for any one service.
    pub fn image_update(&self, service: &model::Service) -> ImageUpdateStatus {
        plan::image_update(&self.view, &self.reports, service, self.now, &mut self.rng())
    }

    /// The conditions of the whole cluster.
    pub fn conditions(&self) -> Vec<Condition> {
        conditions::all(self, &mut self.rng())
    }

    /// None on a follower, where every node would seem absent.
    fn leader_reports(&self) -> Option<&Reports> {
        (!self.reports.nodes.is_empty()).then_some(&*self.reports)
    }

    /// For dry runs of the scheduler, which breaks ties at random.
    fn rng(&self) -> StdRng {
        StdRng::seed_from_u64(self.view.index())
    }
}
