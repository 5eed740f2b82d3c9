//! The gates of tasks that may sleep. A gate is in the task's network namespace, which all ways to the task pass.

use crate::Error;
use async_trait::async_trait;
use model::TaskId;
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// What a gate does with new connections and with datagrams. Established connections and the loopback interface always pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateState {
    /// The program stops or sleeps. Clients outside the app are held, and the app's own tasks pass.
    Closed,
    /// The program starts. Connections from outside the app are held. Datagrams and the app's own tasks are held until their port listens.
    Starting,
    /// The program runs. After another state, clients are still held until their port listens, for two minutes at most.
    Open,
}

/// An app's traffic with everything outside the app.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    /// A counter of clients' packets, including held packets. Keepalives don't count.
    pub packets: u64,
    /// The same for the app's own calls.
    pub own_packets: u64,
    /// Some of the servers that the app has called lately.
    pub servers: BTreeSet<SocketAddr>,
    /// The open TCP connections of clients.
    pub connections: usize,
}

impl Traffic {
    /// True if no packet has come or gone since an earlier measurement.
    pub fn is_unchanged_since(&self, before: &Self) -> bool {
        let counts = |traffic: &Self| (traffic.packets, traffic.own_packets, traffic.connections);
        counts(self) == counts(before)
    }
}

/// Measures apps' traffic, and holds the clients of sleeping tasks. Implemented by `dataplane`.
///
/// To lose no request, close all gates of an app, then check that its [`Traffic`] is unchanged, and only then stop its programs.
///
/// A closed gate stays closed without the daemon, and clients retransmit. The next daemon must set the state again.
#[async_trait]
pub trait Gates: Send + Sync + 'static {
    /// Declares that these tasks are one app, and returns the traffic since the first call. Ignores tasks that are not attached.
    async fn traffic(&self, app: &[TaskId]) -> Result<Traffic, Error>;

    /// One task's part of [`Traffic::own_packets`]; 0 if that can't be read.
    async fn own_packets(&self, task: &TaskId) -> u64;

    /// Sets the state of an attached task's gate. Idempotent.
    async fn set(&self, task: &TaskId, state: GateState) -> Result<(), Error>;

    /// Returns as soon as a gate of these tasks is not open and holds a client from outside the app. Cancel safe.
    async fn requested(&self, tasks: &[TaskId]);
}
