//! The gates of the board's tasks. A task gets its gate at the first use, so tasks that never sleep cost nothing.

mod gate;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use async_trait::async_trait;
use exec::{GateState, Gates, Sandbox, Traffic};
use model::TaskId;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

use crate::{Error, kernel};
use gate::{Gate, Reply, Request};

/// The handles of all gates.
pub struct BoardGates {
    attached: watch::Receiver<Arc<BTreeMap<TaskId, Sandbox>>>,
    gates: Mutex<BTreeMap<TaskId, mpsc::Sender<Request>>>,
    /// The tasks that a client waits for.
    requested: watch::Sender<BTreeSet<TaskId>>,
}

impl BoardGates {
    pub fn new(attached: watch::Receiver<Arc<BTreeMap<TaskId, Sandbox>>>) -> Self {
        Self {
            attached,
            gates: Mutex::default(),
            requested: watch::Sender::new(BTreeSet::new()),
        }
    }

    /// Ends the gates of detached tasks, whose sockets would keep the namespaces alive.
    pub fn prune(&self) {
        let mut gates = self.gates.lock();
        gates.retain(|task, _| self.attached.borrow().contains_key(task));
    }

    /// None if the task is not attached.
    fn gate(&self, task: &TaskId) -> Option<mpsc::Sender<Request>> {
        let mut gates = self.gates.lock();
        let namespace = self.attached.borrow().get(task)?.namespace.clone();
        let spawn = || Gate::spawn(task.clone(), namespace, self.requested.clone());
        Some(gates.entry(task.clone()).or_insert_with(spawn).clone())
    }
}

async fn ask<T>(gate: &mpsc::Sender<Request>, request: impl FnOnce(Reply<T>) -> Request) -> Result<T, Error> {
    let (reply, answer) = oneshot::channel();
    gate.send(request(reply)).await.map_err(|_| Error::Closed)?;
    answer.await.map_err(|_| Error::Closed)?
}

#[async_trait]
impl Gates for BoardGates {
    async fn traffic(&self, app: &[TaskId]) -> Result<Traffic, exec::Error> {
        let attached = Arc::clone(&self.attached.borrow());
        let (mut addresses, mut gates) = (BTreeSet::new(), Vec::new());
        for task in app {
            if let Some(sandbox) = attached.get(task) {
                addresses.extend(kernel::gate::addresses(&sandbox.namespace).await?);
                gates.extend(self.gate(task));
            }
        }
        let mut total = Traffic::default();
        for gate in gates {
            let app = addresses.clone();
            let traffic: Traffic = ask(&gate, |reply| Request::Measure { app, reply }).await?;
            total.packets = total.packets.wrapping_add(traffic.packets);
            total.own_packets = total.own_packets.wrapping_add(traffic.own_packets);
            total.connections += traffic.connections;
            total.servers.extend(traffic.servers);
        }
        Ok(total)
    }

    async fn own_packets(&self, task: &TaskId) -> u64 {
        let namespace = self
            .attached
            .borrow()
            .get(task)
            .map(|sandbox| sandbox.namespace.clone());
        match namespace {
            Some(namespace) => gate::own_packets(&namespace).await.unwrap_or_default(),
            None => 0,
        }
    }

    async fn set(&self, task: &TaskId, state: GateState) -> Result<(), exec::Error> {
        match self.gate(task) {
            Some(gate) => Ok(ask(&gate, |reply| Request::Set { state, reply }).await?),
            None if state == GateState::Open => Ok(()),
            None => Err(exec::Error::Temporary(format!(
                "task {task} has no network namespace in which clients could wait"
            ))),
        }
    }

    async fn requested(&self, tasks: &[TaskId]) {
        let mut requested = self.requested.subscribe();
        // Can't fail, as `self` has a sender.
        let _ = requested
            .wait_for(|all| tasks.iter().any(|task| all.contains(task)))
            .await;
    }
}
