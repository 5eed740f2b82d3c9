//! The containerd process that a board uses: whether it keeps crashing, and how it begins anew with an empty root.

use crate::client::answers;
use crate::crashes::{self, Crashes};
use crate::{Client, databases, root};
use exec::Error;
use fsutil::program;
use fsutil::threads::run_blocking;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Notify};

const UNIT: &str = "containerd.service";
/// The timeout for stopping containerd, and for its start with an empty root.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// What the supervisor of our own containerd shares.
#[derive(Default)]
pub(crate) struct Supervisor {
    pub crashes: Crashes,
    /// Held during each start, and while containerd must stay stopped.
    pub starting: Mutex<()>,
    /// Ends the delay before the next start.
    pub hurry: Notify,
}

/// Who starts containerd.
pub(crate) enum Starter {
    /// This daemon.
    Daemon(Arc<Supervisor>),
    /// systemd, on Bramble's image.
    Image {
        crashes: Crashes,
        /// systemd's description of the crash that was counted last.
        counted: Mutex<String>,
    },
    /// Another system, whose containerd may have others' containers too. It is never touched.
    Foreign,
}

/// The containerd process of a board.
pub struct Service {
    pub(crate) client: Client,
    pub(crate) socket: PathBuf,
    pub(crate) root: PathBuf,
    pub(crate) starter: Starter,
}

impl Service {
    /// Its client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// True if only this board's daemon uses it.
    pub fn is_ours(&self) -> bool {
        !matches!(self.starter, Starter::Foreign)
    }

    /// True if a process listens at its socket. That may still hang.
    pub async fn listens(&self) -> bool {
        answers(&self.socket).await
    }

    /// False if its card is full or read-only.
    pub async fn can_write(&self) -> bool {
        let root = self.root.clone();
        run_blocking(move || root::is_writable(&root))
            .await
            .unwrap_or(false)
    }

    /// containerd's last words, if it keeps crashing. systemd's is only seen to crash if this is called while it is down.
    pub async fn keeps_crashing(&self) -> Option<String> {
        match &self.starter {
            Starter::Daemon(supervisor) => supervisor.crashes.repeated(),
            Starter::Image { crashes, counted } => {
                if !self.listens().await {
                    count_crash_of_unit(crashes, &mut *counted.lock().await).await;
                }
                crashes.repeated()
            }
            Starter::Foreign => None,
        }
    }

    /// Starts containerd with an empty root. The old one stays for some days if `keeps_old`. `is_idle` is asked once containerd has
    /// stopped, when no container can start any more. It may block.
    ///
    /// # Errors
    /// If a container runs, or containerd fails with an empty root too. The root is then as before.
    pub async fn start_afresh(&self, keeps_old: bool, is_idle: fn() -> bool) -> Result<(), Error> {
        let set_aside = move |root: &Path| {
            if !is_idle() {
                return Err(std::io::Error::other("a container has just started"));
            }
            // First, so that no failure puts the files of an earlier repair back.
            root::delete_aside(root)?;
            root::set_aside(root).inspect_err(|_| drop(root::put_back(root)))
        };
        self.while_stopped(set_aside).await?;

        if let Err(error) = self.wait_until_usable().await {
            self.while_stopped(root::put_back).await?;
            return Err(Error::Fatal(format!(
                "it also fails with an empty folder: {error}"
            )));
        }

        if !keeps_old && let Err(error) = self.in_root(root::delete_aside).await {
            tracing::warn!(%error, "deleting containerd's damaged state failed");
        }
        Ok(())
    }

    /// Deletes the old root of an earlier repair, once it is old or its room is needed.
    pub async fn expire_old_root(&self) {
        if self.is_ours()
            && let Err(error) = self.in_root(root::expire).await
        {
            tracing::debug!(%error, "deleting containerd's damaged state failed, retrying");
        }
    }

    async fn wait_until_usable(&self) -> Result<(), Error> {
        let usable = async {
            while self.client.check().await.is_err() {
                if let Some(reason) = self.keeps_crashing().await {
                    return Err(Error::Fatal(reason));
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            databases::read(&self.client).await?;
            databases::write(&self.client).await
        };
        let silent = |_| Error::Temporary("containerd does not answer".to_owned());
        tokio::time::timeout(TIMEOUT, usable).await.map_err(silent)?
    }

    /// Stops containerd, changes its root, and has it start again in any case.
    async fn while_stopped(
        &self,
        change: impl FnOnce(&Path) -> std::io::Result<()> + Send + 'static,
    ) -> Result<(), Error> {
        match &self.starter {
            Starter::Daemon(supervisor) => {
                let _stopped = supervisor.starting.lock().await;
                self.kill().await?;
                let changed = self.in_root(change).await;

                supervisor.crashes.forget();
                supervisor.hurry.notify_one();
                changed
            }
            Starter::Image { crashes, .. } => {
                let changed = match systemctl(&["stop", UNIT]).await {
                    Ok(_) => self.in_root(change).await,
                    Err(error) => Err(error),
                };

                crashes.forget();
                if let Err(error) = systemctl(&["start", "--no-block", UNIT]).await {
                    tracing::error!(%error, "starting containerd failed");
                }
                changed
            }
            Starter::Foreign => Err(Error::Fatal(
                "containerd belongs to this machine's system".to_owned(),
            )),
        }
    }

    /// Kills our own containerd, which an earlier daemon may have started.
    async fn kill(&self) -> Result<(), Error> {
        if let Some(pid) = self.client.pid().await {
            // It may have just crashed again.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }

        let ended = async {
            while self.listens().await {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let stuck = |_| Error::Temporary("containerd does not stop".to_owned());
        tokio::time::timeout(TIMEOUT, ended).await.map_err(stuck)
    }

    async fn in_root(
        &self,
        work: impl FnOnce(&Path) -> std::io::Result<()> + Send + 'static,
    ) -> Result<(), Error> {
        let root = self.root.clone();
        let done = run_blocking(move || work(&root)).await?;
        done.map_err(|error| Error::Temporary(format!("changing {}: {error}", self.root.display())))
    }
}

async fn systemctl(words: &[&str]) -> Result<String, Error> {
    program::run("systemctl", words, "", TIMEOUT).await
}

/// Counts the crash after which systemd waits to restart the unit, unless that is `counted` already.
async fn count_crash_of_unit(crashes: &Crashes, counted: &mut String) {
    let shown = systemctl(&["show", "--property=Result,ExecMainExitTimestampMonotonic", UNIT]).await;
    let Some(shown) = shown.ok().filter(|shown| has_crashed(shown) && shown != counted) else {
        return;
    };
    *counted = shown;

    let words = ["--boot", "--unit", UNIT, "--output=cat", "--lines=2000"];
    let log = program::run("journalctl", &words, "", TIMEOUT).await;
    crashes.note(crashes::reason(log.unwrap_or_default().as_bytes()));
}

/// Reads `systemctl show`. A kill has the result `signal` or `oom-kill`.
fn has_crashed(shown: &str) -> bool {
    let mut lines = shown.lines();
    lines.any(|line| matches!(line, "Result=exit-code" | "Result=core-dump"))
}
