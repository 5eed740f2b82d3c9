//! The boards' backup jobs. As on real boards, a job takes time, waits for the job before it, outlives its leader, and ends with its board.

use crate::simulated::SimulatedCluster;
use bramble_plan::StepReport;
use management::*;
use model::*;
use rand::RngExt as _;
use std::collections::BTreeMap;

/// A step, by its operation and number.
type Key = (OperationId, u32);

#[derive(Default)]
pub struct Jobs {
    /// The shortest and the longest time of a job, in seconds.
    pub seconds: (u32, u32),
    /// The share of jobs that fail. Half of those have taken effect.
    pub failure_rate: f64,
    /// The boards and the remaining seconds of each job that runs.
    running: BTreeMap<Key, (Vec<NodeId>, u32)>,
    outcomes: BTreeMap<Key, StepEvent>,
}

fn key(operation: &Operation) -> Key {
    (operation.id.clone(), operation.status.step_number)
}

/// The boards that the operation's backup step occupies, if the leader asks for that step and those boards are up.
fn boards(simulated: &SimulatedCluster, operation: &Operation) -> Option<Vec<NodeId>> {
    let step = operation.status.admitted_step()?;
    let boards: Vec<NodeId> = match &step.action {
        Action::Backup(BackupStep::SaveTogether(shares)) => {
            shares.iter().map(|(node, _)| node.clone()).collect()
        }
        Action::Backup(_) => step.node.iter().cloned().collect(),
        _ => return None,
    };
    boards.iter().all(|node| simulated.is_up(node)).then_some(boards)
}

fn keeps_app_down(operation: &Operation) -> bool {
    match operation.spec {
        OperationSpec::RestoreApp(_) => matches!(
            operation.status.phase,
            Phase::Stopping | Phase::Syncing | Phase::Restoring
        ),
        _ => operation
            .status
            .app
            .as_ref()
            .is_some_and(|progress| progress.stop.is_some()),
    }
}

impl Jobs {
    /// Lets a second pass, and returns the operations whose jobs end now.
    pub fn tick(&mut self, simulated: &mut SimulatedCluster) -> Vec<Operation> {
        let view = simulated.view.clone();
        let asked: BTreeMap<Key, Vec<NodeId>> = view
            .operations()
            .filter_map(|one| Some((key(one), boards(simulated, one)?)))
            .collect();
        self.running.retain(|key, _| asked.contains_key(key));
        self.outcomes.retain(|key, _| asked.contains_key(key));
        for operation in view.operations() {
            let key = key(operation);
            let mut is_queued = operation.status.is_queued();
            if let Some(event) = self.outcomes.get(&key).cloned() {
                self.report(simulated, operation, event);
            } else if let Some(boards) = asked.get(&key).filter(|_| !self.running.contains_key(&key)) {
                is_queued = self
                    .running
                    .values()
                    .flat_map(|(busy, _)| busy)
                    .any(|busy| boards.contains(busy));
                if !is_queued {
                    let seconds = match self.seconds {
                        (_, 0) => 0,
                        (least, most) => simulated.rng.random_range(least..=most),
                    };
                    self.running.insert(key, (boards.clone(), seconds));
                }
            }
            assert!(
                !(is_queued && keeps_app_down(operation)),
                "an app is down only because it queues: {operation:?}"
            );
        }
        let ended = self.running.extract_if(.., |_, (_, seconds)| {
            *seconds = seconds.saturating_sub(1);
            *seconds == 0
        });
        ended
            .map(|((id, _), _)| Operation::clone(view.operation(&id).unwrap()))
            .collect()
    }

    /// Gives the leader a job's outcome, and keeps the outcome for the next leader.
    pub fn report(&mut self, simulated: &mut SimulatedCluster, operation: &Operation, event: StepEvent) {
        self.outcomes.insert(key(operation), event.clone());
        let (id, number) = key(operation);
        simulated.reports.steps.insert(id, StepReport { number, event });
    }
}
