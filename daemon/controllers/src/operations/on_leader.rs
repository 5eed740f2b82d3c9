//! Steps that the leader performs itself, by requests to its store.

use controlapi::app_removal::is_stopping;
use controlapi::leader_steps::requests;
use controlapi::{ClusterView, Request};
use management::{Action, Operation, StepOutput};
use manager::Manager;
use model::ServiceId;
use model::errdefs::Reason;
use server::Error;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long an app's removal waits for one container. The board continues to stop it afterwards.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Performs a step that names no board.
pub(super) async fn perform(
    manager: &Manager,
    cluster: &ClusterView,
    operation: &Operation,
    action: &Action,
) -> Result<StepOutput, Error> {
    for request in requests(cluster, operation, action)? {
        if matches!(action, Action::RemoveApp(_)) {
            Box::pin(remove_from_app(manager, request)).await?;
            continue;
        }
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

/// Removes one object of an app.
async fn remove_from_app(manager: &Manager, request: Request) -> Result<(), Error> {
    let (container, may_stay) = match &request {
        Request::RemoveContainer { id, .. } => (Some(id.clone()), false),
        Request::RemoveService(_) => (None, false),
        _ => (None, true),
    };
    if let Err(error) = manager.submit(request).await {
        match error.kind() {
            Error::NotFound(_) => {}
            // Another app uses the network or the file.
            Error::Invalid(_) | Error::Forbidden(_) if may_stay => {}
            _ if error.is(Reason::OutOfSequence) => return Err(Error::Unavailable(error.to_string())),
            _ => return Err(error),
        }
    }
    match container {
        Some(id) => wait_until_stopped(manager, &id).await,
        None => Ok(()),
    }
}

/// A board stops a removed container gracefully. Until then, the container needs its network and the containers that it depends on.
async fn wait_until_stopped(manager: &Manager, id: &ServiceId) -> Result<(), Error> {
    let begun = Instant::now();
    while begun.elapsed() < STOP_TIMEOUT && is_stopping(&manager.merged().await?, id) {
        sleep(CHECK_INTERVAL).await;
    }
    Ok(())
}
