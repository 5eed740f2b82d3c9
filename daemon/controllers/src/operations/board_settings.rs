//! A board's steps in the trial of settings.

use super::system::failure;
use crate::upkeep::board_settings::publish;
use appliance::from_cluster;
use executor::StepContext;
use fsutil::threads::run_blocking;
use management::{Progress, SettingsStep, StepOutput};
use model::board_settings::TrialOrder;
use node::Node;
use server::Error;

pub(super) async fn perform(
    node: &Node,
    context: &StepContext,
    step: SettingsStep,
    order: Option<Box<TrialOrder>>,
) -> Result<StepOutput, Error> {
    let order = order.ok_or_else(|| Error::invalid("the step has no settings"))?;
    let (root, operation) = (node.config.board_root.clone(), context.operation.clone());
    let mut output = StepOutput::default();

    match step {
        SettingsStep::Check => {
            let checked = run_blocking(move || from_cluster::check(&root, &order)).await;
            checked.map_err(Error::internal)?.map_err(failure)?;
        }
        SettingsStep::Prepare => {
            context.report(Progress::message(format!("preparing {}", node.config.hostname)));
            let prepared = node
                .installer
                .with_idle_slot(move || from_cluster::prepare(&root, &order));
            output.needs_restart = prepared.await.map_err(failure)?;
        }
        SettingsStep::Try { has_peers } => {
            let begun = run_blocking(move || from_cluster::begin(&root, &order, &operation, has_peers)).await;
            begun.map_err(Error::internal)?.map_err(failure)?;
        }
    }

    publish(node).await;
    Ok(output)
}
