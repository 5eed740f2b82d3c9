//! Steps that the leader performs itself, by requests to its store.

use controlapi::leader_steps::requests;
use controlapi::{ClusterView, Request};
use manager::Manager;
use model::{Action, Operation, StepOutput};
use server::Error;

/// Performs a step that names no board.
pub(super) async fn perform(
    manager: &Manager,
    cluster: &ClusterView,
    operation: &Operation,
    action: &Action,
) -> Result<StepOutput, Error> {
    for request in requests(cluster, operation, action)? {
        let is_removal = !matches!(action, Action::CreateReplicated(..) | Action::StartRehearsal);
        let is_awaited = matches!(request, Request::RemoveNetwork(_));
        match manager.submit(request).await {
            Ok(()) => {}
            Err(Error::NotFound(_)) if is_removal => {}
            Err(error @ Error::Unavailable(_)) => return Err(error),
            // The network's tasks are still stopping.
            Err(error) if is_awaited => return Err(Error::Unavailable(error.to_string())),
            Err(error) => return Err(Error::Conflict(error.to_string())),
        }
    }
    Ok(StepOutput::default())
}
