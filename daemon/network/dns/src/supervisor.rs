//! The daemon's side of the names process: finds it, starts it, sends it the desired state, and starts it again when it dies.
//!
//! The process is a [`companion`], and runs as long as there are tasks to answer. One of another version exits as soon as the new process
//! serves in its place; both listen on the same ports meanwhile.

use std::{collections::BTreeMap, io, path::Path, sync::Arc, time::Duration};

use companion::{Connection, Launcher};
use model::{Backoff, LastMessage, TaskId, network_map::NetworkMap};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use crate::{
    process::KIND,
    state::{Answer, State, StateChange},
};

/// Between two tries, or two starts of a process that does not live long.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));
/// A process that lived so long is started again at once.
const STABLE: Duration = Duration::from_secs(10);

/// The state that the process is to have, and how often that has changed.
#[derive(Clone, Default)]
pub struct Desired {
    pub revision: u64,
    pub state: State,
}

/// The outcome of a change.
#[derive(Default)]
pub struct Applied {
    /// The last change that it counts for.
    pub revision: u64,
    /// The tasks that are not being served, and why.
    pub failed: BTreeMap<TaskId, String>,
}

/// The one task of the daemon that speaks to the names process.
pub struct Supervisor {
    launcher: Launcher,
    connection: Option<Connection>,
    /// The state that was last sent over the connection.
    sent: State,
    started: Instant,
    /// For a process that has just been started, until the daemon receives the networks.
    saved_map: Arc<NetworkMap>,
}

impl Supervisor {
    /// Finds the process that an earlier daemon started, if there is one.
    ///
    /// # Errors
    /// If this program's own file can't be looked at.
    pub async fn open(folder: &Path, arguments: Vec<String>, saved_map: Arc<NetworkMap>) -> io::Result<Self> {
        let launcher = Launcher::new(KIND, folder, arguments)?;
        Ok(Supervisor {
            connection: launcher.find().await,
            launcher,
            sent: State::default(),
            started: Instant::now(),
            saved_map,
        })
    }

    /// Works until the last [`Names`](crate::Names) is dropped: the process then goes on by itself.
    pub async fn run(mut self, mut desired: watch::Receiver<Desired>, report: watch::Sender<Applied>) {
        let mut backoff = BACKOFF;
        let (mut alone, mut last_failed) = (false, LastMessage::default());
        loop {
            let now = desired.borrow_and_update().clone();
            let mut outcome = self.apply(&now.state).await;
            if outcome.is_err() {
                // The process died during the update: retry with a new one.
                outcome = self.apply(&now.state).await;
            }
            if !alone {
                if self.launcher.shut_down_others().await > 0 {
                    tracing::info!("replaced a DNS process of another version");
                }
                alone = true;
            }
            let failed = outcome.unwrap_or_else(|error| {
                let all = now.state.tasks.keys();
                all.map(|task| (task.clone(), error.to_string())).collect()
            });
            let well = failed.is_empty();
            if well {
                last_failed.clear();
            } else if last_failed.is_news(&format!("{failed:?}")) {
                tracing::warn!(?failed, "some tasks have no DNS server, retrying");
            }
            report.send_replace(Applied {
                revision: now.revision,
                failed,
            });
            tokio::select! {
                biased;
                changed = desired.changed() => if changed.is_err() { return },
                () = ended(self.connection.as_mut()) => {
                    tracing::warn!("the DNS process exited, restarting it");
                    self.forget_process();
                    if self.started.elapsed() < STABLE {
                        sleep(backoff.advance()).await;
                    }
                }
                () = sleep(backoff.delay()), if !well => { backoff.advance(); }
            }
            if well && self.started.elapsed() >= STABLE {
                backoff.reset();
            }
        }
    }

    /// Brings the process to a state. Afterwards it runs if and only if there are tasks to serve.
    async fn apply(&mut self, wanted: &State) -> io::Result<BTreeMap<TaskId, String>> {
        let mut wanted = wanted.clone();
        let nobody = wanted.tasks.is_empty();
        if wanted.network_map.is_some() {
            self.saved_map = Arc::default();
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None if nobody => {
                self.forget_process();
                return Ok(BTreeMap::new());
            }
            None => {
                wanted.network_map.get_or_insert_with(|| self.saved_map.clone());
                self.forget_process();
                self.started = Instant::now();
                self.launcher.start()?
            }
        };
        // The process keeps its map until another is known.
        wanted.network_map = wanted.network_map.or_else(|| self.sent.network_map.clone());
        match connection.ask(&StateChange::between(&self.sent, &wanted)).await {
            Ok(Answer { failed }) => {
                self.sent = wanted;
                if nobody {
                    connection.wait_for_end().await;
                    self.forget_process();
                } else {
                    self.connection = Some(connection);
                }
                Ok(failed)
            }
            Err(error) => {
                connection.kill().await;
                self.forget_process();
                Err(error)
            }
        }
    }

    /// No process is there any more.
    fn forget_process(&mut self) {
        (self.connection, self.sent) = (None, State::default());
        self.launcher.forget();
    }
}

async fn ended(connection: Option<&mut Connection>) {
    match connection {
        Some(connection) => connection.ended().await,
        None => std::future::pending().await,
    }
}
