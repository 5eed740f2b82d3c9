//! Boards' steps in a trial of settings. A trial takes no time, and fails if the settings have the module [`HANGS`].

use super::SimulatedCluster;
use management::{SettingsStep, StepEvent, StepOutput};
use model::board_settings::TrialReport;
use model::{NodeId, OperationId, UPDATING};

/// A module with which no board starts.
pub const HANGS: &str = "hangs";
/// A module that board 3 lacks.
pub const RARE: &str = "rare";

pub(super) fn act(
    simulated: &mut SimulatedCluster,
    id: &OperationId,
    node: &NodeId,
    step: SettingsStep,
) -> StepEvent {
    let order = controlapi::board_settings::trial_order(&simulated.view, node, id).unwrap();
    let modules = order.settings.modules.as_ref();
    let has = |name: &str| modules.is_some_and(|modules| modules.value.iter().any(|one| one == name));
    let number = node.as_str()[1..].parse().unwrap();

    match step {
        SettingsStep::Check if has(RARE) && number == 3 => {
            return StepEvent::Failed(format!("its system has no kernel module {RARE}"));
        }
        SettingsStep::Check | SettingsStep::Prepare => {}
        SettingsStep::Try { .. } => {
            let drained = simulated
                .view
                .nodes()
                .filter(|node| node.spec.labels.contains_key(UPDATING));
            assert_eq!(Vec::from_iter(drained.map(|node| &node.id)), [node]);

            if simulated.disks.trials.last() != Some(&(number, id.clone())) {
                simulated.disks.trials.push((number, id.clone()));
            }
            simulated.edit_node(number, |node| {
                let report = node.description.settings.as_mut().unwrap();
                report.trial = has(HANGS).then(|| TrialReport {
                    operation: id.clone(),
                    failure: Some("the board did not start with them".to_owned()),
                });
                if report.trial.is_none() {
                    report.revisions = order.settings.revisions();
                }
            });
        }
    }
    StepEvent::Done(StepOutput {
        needs_restart: true,
        ..StepOutput::default()
    })
}
