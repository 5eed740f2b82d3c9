//! The daemon's side of the proxy: starts the process, and sends it tables.

use crate::process::KIND;
use crate::table::{Table, Updated};
use companion::{Connection, Launcher};
use model::route::ProxyPorts;
use model::sign_in::SignedOut;
use std::io;
use std::path::Path;
use tokio::sync::{mpsc, watch};

/// Guesses that wait for the history. Further guesses are dropped.
const MAX_GUESSES: usize = 32;

/// The proxy's reports about its sign-in.
pub struct Reports {
    /// Messages for the history about wrong passwords and tokens.
    pub guesses: mpsc::Receiver<String>,
    /// Changes when the cluster's list lacks sessions that have signed out at this board.
    pub signed_out: watch::Receiver<SignedOut>,
}

/// The daemon's handle to the proxy. The process keeps running when the handle is dropped.
pub struct Supervisor {
    launcher: Launcher,
    connection: Option<Connection>,
    /// The table that the process has confirmed over this connection.
    applied: Option<(Table, ProxyPorts)>,
    /// False until processes of other versions have been shut down.
    is_alone: bool,
    /// True if the process has warnings or reports.
    has_rung: bool,
    guesses: mpsc::Sender<String>,
    signed_out: watch::Sender<SignedOut>,
}

impl Supervisor {
    /// Finds the proxy that an earlier daemon started. `folder` holds its socket, and must not survive a reboot.
    ///
    /// # Errors
    /// If the daemon's executable can't be inspected.
    pub async fn open(folder: &Path) -> io::Result<(Self, Reports)> {
        let launcher = Launcher::new(KIND, folder, vec![KIND.to_owned()])?;
        let (guesses, received) = mpsc::channel(MAX_GUESSES);
        let (signed_out, followed) = watch::channel(SignedOut::default());
        let supervisor = Self {
            connection: launcher.find().await,
            launcher,
            applied: None,
            is_alone: false,
            has_rung: false,
            guesses,
            signed_out,
        };
        Ok((
            supervisor,
            Reports {
                guesses: received,
                signed_out: followed,
            },
        ))
    }

    /// Makes the proxy serve a table, and starts the process if necessary. Returns its ports, or `None` for a table without routes.
    ///
    /// # Errors
    /// If the process can't be started or does not answer. The next call starts a new process.
    pub async fn serve(&mut self, table: &Table) -> io::Result<Option<ProxyPorts>> {
        if table.hosts.is_empty() {
            return Ok(None);
        }
        let applied = self.applied.take();
        let has_rung = std::mem::take(&mut self.has_rung);
        if let Some((_, ports)) = applied.as_ref().filter(|(known, _)| known == table && !has_rung) {
            let ports = *ports;
            self.applied = applied;
            return Ok(Some(ports));
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.launcher.start()?,
        };
        let update = table.update(applied.as_ref().map(|(known, _)| known));
        match connection.ask(&update).await {
            Ok(Updated {
                ports,
                problems,
                warnings,
                guesses,
                signed_out,
            }) => {
                for guess in guesses {
                    let _ = self.guesses.try_send(guess);
                }
                if let Some(new) = signed_out {
                    self.signed_out
                        .send_if_modified(|old| std::mem::replace(old, new.clone()) != new);
                }
                for warning in warnings {
                    tracing::warn!(warning, "the proxy reports");
                }
                for problem in problems {
                    tracing::warn!(problem, "the proxy can't use a certificate");
                }
                (self.connection, self.applied) = (Some(connection), Some((table.clone(), ports)));
                Ok(Some(ports))
            }
            Err(error) => {
                connection.kill().await;
                Err(error)
            }
        }
    }

    /// Shuts down the processes that `table` does not need. Call it once the packet filter sends them no more connections.
    pub async fn retire_unused(&mut self, table: &Table) {
        if table.hosts.is_empty()
            && let Some(connection) = self.connection.take()
        {
            self.applied = None;
            connection.shut_down().await;
            self.launcher.forget();
        }
        if !std::mem::replace(&mut self.is_alone, true) && self.launcher.shut_down_others().await > 0 {
            tracing::info!("replaced a proxy of another version");
        }
    }

    /// Waits until [`Self::serve`] must be called again: the process has warnings or reports, or has exited. True if it has exited. Cancel safe.
    pub async fn exits_or_rings(&mut self) -> bool {
        self.has_rung = match &mut self.connection {
            Some(connection) => connection.rings().await,
            None => std::future::pending().await,
        };
        if !self.has_rung {
            (self.connection, self.applied) = (None, None);
        }
        !self.has_rung
    }
}
