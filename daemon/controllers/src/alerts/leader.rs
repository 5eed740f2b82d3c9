//! The leader sends the cluster's alerts and the ping.
//!
//! The leader works on its own copy of the log, and commits the copy after each change. Sending never waits for a commit: the alert may
//! be about the cards that refuse it.

use super::dispatcher::Dispatcher;
use crate::Backend;
use controlapi::Request;
use controlapi::alerts::{self, AlertChange, Observation};
use futures::FutureExt as _;
use manager::Manager;
use model::LastMessage;
use model::alert::AlertLog;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;

/// For a commit of the log. The next step tries again.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The log, kept across terms: a manager with a failing card may lead again and again without ever committing it.
#[derive(Default)]
pub(crate) struct Logs {
    stored: AlertLog,
    current: AlertLog,
}

/// Sends whenever this board leads a quorum.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let mut logs = backend.alerts.logs.lock().await;
    let mut status = manager.store().status();
    while status
        .wait_for(|raft| raft.is_leader && raft.quorum)
        .await
        .is_ok()
    {
        tokio::select! {
            () = status.wait_for(|raft| !(raft.is_leader && raft.quorum)).map(drop) => {}
            () = lead(&backend, &manager, &mut logs, &mut inputs).boxed() => {}
        }
    }
}

async fn lead(backend: &Backend, manager: &Manager, logs: &mut Logs, inputs: &mut Inputs) {
    let stored = alerts::log(&manager.store().view());
    if stored != logs.stored {
        (logs.current, logs.stored) = (stored.clone(), stored);
    }
    let (mut dispatcher, mut last_error) = (Dispatcher::default(), LastMessage::default());
    loop {
        let is_on = alerts::stored(&manager.store().view()).is_some_and(|stored| stored.spec.is_on());
        if is_on {
            step(backend, manager, &mut dispatcher, logs);
            match commit(manager, logs).await {
                Err(error) if last_error.is_news(&error) => {
                    tracing::warn!(error, "recording alerts failed, retrying");
                }
                Err(_) => {}
                Ok(()) => last_error.clear(),
            }
        } else {
            (dispatcher, *logs) = Default::default();
        }
        tokio::select! {
            () = inputs.changed() => {}
            () = dispatcher.wait(&mut logs.current), if is_on => {}
            () = backend.alerts.tested.notified() => dispatcher.retry_now(),
        }
    }
}

fn step(backend: &Backend, manager: &Manager, dispatcher: &mut Dispatcher, logs: &mut Logs) {
    let mut cluster = manager.seen();
    cluster.wrong_clocks = backend.cluster.wrong_clocks();
    let spec = alerts::spec(&cluster.view);
    let seen = match spec.targets.is_empty() {
        true => Observation::default(),
        false => Observation::of(&cluster),
    };
    logs.stored = alerts::log(&cluster.view);
    dispatcher.step(&mut logs.current, &spec, &seen);
}

async fn commit(manager: &Manager, logs: &mut Logs) -> Result<(), String> {
    if logs.current != logs.stored {
        let request = Request::Alerts(AlertChange::Record(Box::new(logs.current.clone())));
        let committed = tokio::time::timeout(COMMIT_TIMEOUT, manager.submit(request).boxed()).await;
        committed
            .map_err(|_| "timed out")?
            .map_err(|error| error.to_string())?;
        logs.stored = logs.current.clone();
    }
    Ok(())
}
