//! A board that reaches no leader sends an alert about that itself.
//!
//! The leader gives the targets to a few boards, in an order. Of those that reach each other, only the first sends. Each keeps the targets
//! and its own log in `alerts.json`, so that it can send after a restart, and sends once.

use super::dispatcher::Dispatcher;
use crate::Backend;
use controlapi::alerts::{Leadership, Observation, without_leader};
use futures::future::join_all;
use model::alert::{AlertFallback, AlertLog};
use model::{Subject, Timestamp};
use node::loop_inputs::Inputs;
use node::{Node, candidates};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Duration, sleep};

const FILE: &str = "alerts.json";
/// The delay after a failed write of the file.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// The content of [`FILE`].
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Saved {
    fallback: AlertFallback,
    log: AlertLog,
}

/// Sends while this board is responsible, and keeps the file current.
pub async fn follow(backend: Arc<Backend>, inputs: Inputs) {
    let path = backend.node.config.state_dir.join(FILE);
    let saved = load(path.clone()).await;
    let (file, contents) = watch::channel(saved.clone());
    tokio::select! {
        () = watch_leader(&backend.node, inputs, saved, &file) => {}
        () = save(path, contents) => {}
    }
}

async fn watch_leader(
    node: &Node,
    mut inputs: Inputs,
    mut state: Option<Saved>,
    file: &watch::Sender<Option<Saved>>,
) {
    let mut dispatcher = Dispatcher::default();
    loop {
        let sent = node.session_state.borrow().alert_fallback.clone();
        if let Some(sent) = &sent {
            let log = state.take().map(|state| state.log).unwrap_or_default();
            state = sent.clone().map(|fallback| Saved { fallback, log });
        }
        let is_member = {
            let membership = node.membership.borrow();
            membership.member && !membership.standalone
        };
        state = state.filter(|_| is_member);
        match &mut state {
            Some(state) => {
                let seen = observe(node, state).await;
                dispatcher.step(&mut state.log, &state.fallback.spec, &seen);
            }
            None => dispatcher = Dispatcher::default(),
        }
        let content = state.clone().filter(|state| state.fallback.may_be_saved);
        file.send_if_modified(|known| std::mem::replace(known, content.clone()) != content);
        let next_step = async {
            match &mut state {
                Some(state) => dispatcher.wait(&mut state.log).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = next_step => {}
            () = inputs.changed() => {}
        }
    }
}

/// Finds out whether this board has to report that it has no leader.
async fn observe(node: &Node, Saved { fallback, log }: &mut Saved) -> Observation {
    let mut seen = Observation {
        now: Timestamp::now(),
        ..Observation::default()
    };
    let own_id = node.id();
    let Some(rank) = fallback.senders.iter().position(|board| board.id == own_id) else {
        return seen;
    };
    let mut answered = None;
    if !has_leader(node) {
        answered = Some(join_all(fallback.senders.iter().map(|board| answers(node, board))).await);
    }
    // The probes take seconds, and an election may have ended meanwhile.
    let leadership = match answered.filter(|_| !has_leader(node)) {
        Some(answers) => Leadership::Missing(answers),
        None if node.leader() == Some(own_id) => Leadership::Own,
        None => Leadership::Other,
    };
    seen.conditions.extend(without_leader(
        &fallback.senders,
        rank,
        &leadership,
        &node.conditions.list(),
        log,
    ));
    seen
}

fn has_leader(node: &Node) -> bool {
    let has_quorum = node.store().is_none_or(|store| store.status().borrow().quorum);
    has_quorum && node.leader().is_some()
}

async fn answers(node: &Node, board: &Subject) -> bool {
    if board.id == node.id() {
        return true;
    }
    let addresses = candidates::of_node(node, &board.id);
    Box::pin(node.connections.probe(&board.id, &addresses)).await
}

/// A damaged file counts as missing: the next leader sends its content again.
async fn load(path: PathBuf) -> Option<Saved> {
    let loaded = spawn_blocking(move || atomicfile::read_json(&path)).await.ok()?;
    // A parser's message may quote a secret.
    loaded
        .inspect_err(|error| tracing::warn!(kind = %error.kind(), "reading {FILE} failed"))
        .ok()?
}

/// Writes the file apart from the sending, which must go on while the card fails or hangs.
async fn save(path: PathBuf, mut contents: watch::Receiver<Option<Saved>>) {
    let mut has_failed = false;
    while contents.changed().await.is_ok() {
        let (path, content) = (path.clone(), contents.borrow_and_update().clone());
        let written = spawn_blocking(move || {
            atomicfile::remove_unfinished(&path)?;
            match content {
                Some(content) => atomicfile::write_json(&path, &content),
                None => atomicfile::remove(&path),
            }
        });
        let Ok(Err(error)) = written.await else {
            has_failed = false;
            continue;
        };
        if !std::mem::replace(&mut has_failed, true) {
            tracing::warn!(%error, "writing {FILE} failed, retrying");
        }
        sleep(RETRY_INTERVAL).await;
        contents.mark_changed();
    }
}
