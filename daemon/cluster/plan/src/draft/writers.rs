//! Writers of the store's fields: each field has one.
//!
//! | planner | writes |
//! |---|---|
//! | allocator | networks; the endpoints of services; the addresses of tasks and nodes |
//! | orchestrator | tasks and what they are to be; all else of services |
//! | scheduler | nodes for tasks, and their status until they have one |
//! | volumes | replicated volumes: their copies, and which board writes; local volumes |
//! | operations | operations, and what their commits change: the boards of volumes, constraints that name these boards, standalone containers; volumes' last backups, the status of the places of backups; tried releases; the images of apps, whole services and undone versions at an update's release or way back, the state of their updates and rehearsals, and their wishes; nodes' labels after a fire or a replacement, and their availability during a system update or an operation on a board |
//! | apps | apps: their versions, boards, images and outcomes; the wishes of an app without services end |
//! | lost nodes | the status of tasks whose node can't tell it any more |
//! | task reaper | removes tasks |
//! | quorum | the wanted roles of nodes |
//!
//! Of what others write a planner sees the newest state, in the same plan too. The draft looks at each change in builds with debug
//! assertions, so that every test of a plan is a test of this table.

use model::{Service, Task, TaskOrigin, TaskState};

/// A part of the plan that writes fields of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planner {
    /// Networks, ports and addresses.
    Allocator,
    /// Tasks and what they are to be.
    Orchestrator,
    /// Nodes for tasks.
    Scheduler,
    /// Replicated and local volumes.
    Volumes,
    /// Operations. A plan in which this planner changes something ends before the orchestrator's turn.
    Operations,
    /// The objects of apps.
    Apps,
    /// Tasks whose node can't tell their status any more.
    LostNodes,
    /// Tasks that are forgotten.
    TaskReaper,
    /// The roles of nodes.
    Quorum,
}

impl Planner {
    /// True if the planner may make a task of `old` into `new`.
    pub(crate) fn may_change_task(self, old: &Task, new: &Task) -> bool {
        let status = old.status != new.status;
        let is_lost = new.status.state == TaskState::Orphaned;
        let fixed = |task: &Task| {
            (
                task.id.clone(),
                task.service_id.clone(),
                task.slot,
                task.job_iteration,
            )
        };
        let placement = |task: &Task| {
            (
                task.node_id.clone(),
                task.assigned_generic_resources.clone(),
                task.origin.network_of.clone(),
            )
        };
        let origin = |task: &Task| TaskOrigin {
            network_of: None,
            ..task.origin.clone()
        };
        let wanted =
            (&old.spec, origin(old), old.desired_state) != (&new.spec, origin(new), new.desired_state);
        fixed(old) == fixed(new)
            && self.wrote(Self::Orchestrator, wanted)
            && self.wrote(
                Self::Allocator,
                old.networks_attachments != new.networks_attachments,
            )
            && self.wrote(
                Self::Scheduler,
                placement(old) != placement(new) || status && !is_lost,
            )
            && self.wrote(Self::LostNodes, status && is_lost)
    }

    /// True if the planner may make a service of `old` into `new`.
    pub(crate) fn may_change_service(self, old: &Service, new: &Service) -> bool {
        let addressed = Service {
            endpoint: new.endpoint.clone(),
            ..old.clone()
        };
        self.wrote(Self::Allocator, old.endpoint != new.endpoint)
            && (self == Self::Operations || self.wrote(Self::Orchestrator, addressed != *new))
    }

    /// True unless fields of another planner have changed.
    fn wrote(self, writer: Self, changed: bool) -> bool {
        !changed || self == writer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changed(change: impl FnOnce(&mut Task)) -> (Task, Task) {
        let mut task = Task::default();
        change(&mut task);
        (Task::default(), task)
    }

    #[test]
    fn each_field_has_one_writer() {
        const ALL: [Planner; 7] = [
            Planner::Allocator,
            Planner::Orchestrator,
            Planner::Scheduler,
            Planner::Volumes,
            Planner::LostNodes,
            Planner::TaskReaper,
            Planner::Quorum,
        ];
        let writers = |(old, new): (Task, Task)| {
            let may = |planner: &Planner| planner.may_change_task(&old, &new);
            ALL.into_iter().filter(may).collect::<Vec<_>>()
        };
        for (task, writer) in [
            (
                changed(|task| task.desired_state = TaskState::Shutdown),
                Planner::Orchestrator,
            ),
            (
                changed(|task| task.node_id = Some("n".into())),
                Planner::Scheduler,
            ),
            (
                changed(|task| task.status.state = TaskState::Assigned),
                Planner::Scheduler,
            ),
            (
                changed(|task| task.status.state = TaskState::Orphaned),
                Planner::LostNodes,
            ),
            (
                changed(|task| task.networks_attachments = Some(Vec::new())),
                Planner::Allocator,
            ),
        ] {
            assert_eq!(writers(task), [writer]);
        }
        assert_eq!(
            writers(changed(|task| task.slot = Some(7))),
            [],
            "nobody moves a task to another slot"
        );
    }
}
