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
use std::sync::Arc;
use std::time::Duration;

/// For a commit of the log. The next step tries again.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The log, kept across terms: a manager with a failing card may lead again and again without ever committing it.
#[derive(Default)]
struct Logs {
    stored: AlertLog,
    current: AlertLog,
}

/// Sends whenever this board leads a quorum.
pub async fn follow(backend: Arc<Backend>) {
    let (mut managers, mut logs) = (backend.node.manager.clone(), Logs::default());
    loop {
        let manager = managers.borrow_and_update().clone();
        let sending = async {
            if let Some(manager) = manager {
                follow_terms(&backend, &manager, &mut logs).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            changed = managers.changed() => if changed.is_err() { return },
            () = sending => {}
        }
    }
}

/// Returns when the store is closed.
async fn follow_terms(backend: &Backend, manager: &Manager, logs: &mut Logs) {
    let mut status = manager.store().status();
    while status
        .wait_for(|raft| raft.is_leader && raft.quorum)
        .await
        .is_ok()
    {
        tokio::select! {
            () = status.wait_for(|raft| !(raft.is_leader && raft.quorum)).map(drop) => {}
            () = lead(backend, manager, logs).boxed() => return,
        }
    }
}

/// Returns when the store is closed.
async fn lead(backend: &Backend, manager: &Manager, logs: &mut Logs) {
    let mut views = manager.store().watch();
    let stored = alerts::log(&manager.store().view());
    if stored != logs.stored {
        (logs.current, logs.stored) = (stored.clone(), stored);
    }
    let (mut dispatcher, mut last_error) = (Dispatcher::default(), LastMessage::default());
    loop {
        let settings = alerts::stored(&manager.store().view()).map(|stored| stored.spec.clone());
        let is_on = settings.as_ref().is_some_and(|spec| spec.is_on());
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
        let changed =
            views.wait_for(|view| alerts::stored(view).map(|stored| &stored.spec) != settings.as_ref());
        tokio::select! {
            is_open = changed.map(|changed| changed.is_ok()) => if !is_open { return },
            () = dispatcher.wait(&mut logs.current), if is_on => {}
            () = backend.alerts_tested.notified() => dispatcher.retry_now(),
        }
    }
}

fn step(backend: &Backend, manager: &Manager, dispatcher: &mut Dispatcher, logs: &mut Logs) {
    let mut cluster = manager.seen();
    cluster.wrong_clocks = backend.wrong_clocks();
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
