//! Steps that the leader performs itself, by requests to its store.

use controlapi::app_removal::is_stopping;
use controlapi::leader_steps::requests;
use controlapi::{ClusterView, Request, last_lines};
use futures::StreamExt as _;
use management::{Action, Operation, StepOutput};
use manager::Manager;
use model::errdefs::Reason;
use model::{LogOptions, LogSelector, ServiceId, TaskId};
use server::Error;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long an app's removal waits for one container. The board continues to stop it afterwards.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a rehearsal's clean-up waits for the log of its failed task.
const LOG_TIMEOUT: Duration = Duration::from_secs(10);

/// Performs a step that names no board.
pub(super) async fn perform(
    manager: &Manager,
    cluster: &ClusterView,
    operation: &Operation,
    action: &Action,
) -> Result<StepOutput, Error> {
    if let Action::ReadLog(task) = action {
        return Ok(Box::pin(read_log(manager, cluster, task)).await);
    }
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

/// A log that can't be read does not hold up the clean-up.
async fn read_log(manager: &Manager, cluster: &ClusterView, task: &TaskId) -> StepOutput {
    let options = LogOptions {
        stdout: true,
        stderr: true,
        tail: Some(last_lines::COUNT as u64),
        ..LogOptions::default()
    };
    let lines = manager.logs(LogSelector::Task(task.clone()), options);
    let lines = lines.take(last_lines::MAX_PIECES).take_until(sleep(LOG_TIMEOUT));
    let (mut text, mut problem) = (Vec::new(), None);
    for line in lines.collect::<Vec<_>>().await {
        match line {
            Ok(line) => text.extend_from_slice(&line.data),
            Err(error) => problem = Some(format!("the log of the failed task is incomplete: {error}")),
        }
    }
    let mut notes = last_lines::notes(&cluster.view, task, &String::from_utf8_lossy(&text));
    notes.extend(problem);
    StepOutput {
        notes,
        ..StepOutput::default()
    }
}

/// Removes one object of an app.
async fn remove_from_app(manager: &Manager, request: Request) -> Result<(), Error> {
    let (container, may_stay) = match &request {
        Request::RemoveContainer { id, .. } => (Some(id.clone()), false),
        Request::RemoveService(..) => (None, false),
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
