//! Answers requests for this board's history, and runs its checkups.

use crate::Adapter;
use appliance::board::Files;
use appliance::trials;
use async_trait::async_trait;
use history::History;
use model::usage_history::{UsageFilter, UsageHistory};
use model::{
    ClockCheckup, HardwareCheckup, HistoryEntry, HistoryFilter, HistoryPage, Timestamp, WatchdogStatus,
};
use serde_json::{Value, json};
use server::Error;
use server::backend::diagnostics::{Checkup, Diagnostics};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// For a read of the history, and for the trials of the hardware.
const READ_TIMEOUT: Duration = Duration::from_secs(7);
const TRIALS_TIMEOUT: Duration = Duration::from_secs(60);
/// The folders of the dynamic linker and its libraries. The boards' program needs none.
const LIBRARIES: [&str; 3] = ["lib", "lib64", "usr/lib"];

/// Held by blocking work: a card that hangs blocks one thread for each kind, not one for each request.
#[derive(Default)]
pub(crate) struct Turns {
    reading: Arc<Mutex<()>>,
    trials: Arc<Mutex<()>>,
}

async fn on_card<T: Send + 'static>(
    turn: &Arc<Mutex<()>>,
    limit: Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    let done = async {
        let turn = turn.clone().lock_owned().await;
        spawn_blocking(move || (work(), turn).0).await
    };
    let done = timeout(limit, done).await;
    let done = done.map_err(|_| Error::Unavailable("the card does not answer in time".to_owned()))?;
    done.map_err(|error| Error::internal(&error))
}

#[async_trait]
impl Diagnostics for Adapter {
    async fn last_known(&self) -> Result<model::LastKnown, Error> {
        self.without_leader().await
    }

    async fn history(&self, filter: HistoryFilter) -> Result<HistoryPage, Error> {
        let history = self.backend.history.clone();
        on_card(&self.turns.reading, READ_TIMEOUT, move || history.read(&filter)).await
    }

    async fn shared_history(&self, after: String) -> Result<Vec<HistoryEntry>, Error> {
        if let Some(recent) = self.backend.history.recent_after(&after) {
            return Ok(recent);
        }
        let history = self.backend.history.clone();
        on_card(&self.turns.reading, READ_TIMEOUT, move || {
            history.shared_after(&after)
        })
        .await
    }

    async fn usage_history(&self, filter: UsageFilter) -> Result<UsageHistory, Error> {
        let history = self.backend.history.clone();
        on_card(&self.turns.reading, READ_TIMEOUT, move || {
            history.read_usage(&filter, Timestamp::now())
        })
        .await
    }

    async fn checkup(&self, part: Checkup) -> Result<Value, Error> {
        let (node, images) = (self.backend.node.clone(), self.backend.runtime.images());
        Ok(match part {
            Checkup::Hardware => {
                let (history, watchdog) = (
                    self.backend.history.clone(),
                    self.backend.watchdog.borrow().clone(),
                );
                let trials = move || try_hardware(&node, &history, watchdog);
                json!(on_card(&self.turns.trials, TRIALS_TIMEOUT, trials).await?)
            }
            Checkup::Clock => json!(ClockCheckup {
                now: Timestamp::now(),
                synchronized: trials::is_clock_synchronized(&Files::below(&node.config.board_root)),
            }),
            Checkup::Paths => {
                let boards =
                    Box::pin(controllers::image_sharing::boards_that_are_up(&self.backend.node)).await;
                // In a task, which removes its packet filter also if the client has left.
                let trials = tokio::spawn(Box::pin(node::paths::try_all(node, boards))).await;
                json!(trials.map_err(|error| Error::internal(&error))?)
            }
            Checkup::Line(name) => json!(Box::pin(self.try_line(name)).await),
            Checkup::Image(name) => Box::pin(images.digest_in_registry(&name, None))
                .await
                .map(|_| json!({}))?,
        })
    }
}

/// Blocks.
fn try_hardware(node: &node::Node, history: &History, watchdog: WatchdogStatus) -> HardwareCheckup {
    let (config, files) = (&node.config, Files::below(&node.config.board_root));
    let program_mounts = link_program(&config.run_dir.join("program")).unwrap_or_else(|error| {
        tracing::warn!(%error, "linking the daemon's program for the doctor's service failed");
        Vec::new()
    });
    HardwareCheckup {
        board: node::report::gather(node),
        power: trials::power(&files, &config.state_dir),
        card: trials::card(&config.state_dir),
        watchdog: WatchdogStatus {
            armed: trials::is_watchdog_armed(&files),
            ..watchdog
        },
        program_mounts,
        log: history.log_lines(),
    }
}

/// The mounts with which a container runs this program. Their sources are links in the run folder, because the managers would keep track of
/// any other path as a folder with data.
fn link_program(folder: &Path) -> std::io::Result<Vec<(String, String)>> {
    let libraries = LIBRARIES
        .into_iter()
        .map(|name| (Path::new("/").join(name), name));
    let libraries = libraries.filter(|(path, _)| !cfg!(target_feature = "crt-static") && path.exists());
    std::fs::create_dir_all(folder)?;
    let mut mounts = Vec::new();
    for (path, name) in libraries.chain([(std::env::current_exe()?, "bramble")]) {
        let link = folder.join(name.replace('/', "-"));
        let _ = std::fs::remove_file(&link);
        std::os::unix::fs::symlink(path, &link)?;
        mounts.push((link.to_string_lossy().into_owned(), format!("/{name}")));
    }
    Ok(mounts)
}
