//! Sends the bundle to one board, and records the result.

use super::boards::boards;
use super::by_client::Run;
use super::rollout::CHECK_INTERVAL;
use management::rollout::{Cluster, Step};
use serde_json::Value;
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The result of sending the bundle.
struct Given {
    ended: Result<Result<(), model::errdefs::Error>, tokio::time::error::Elapsed>,
    /// The board's error, if any.
    trouble: Option<String>,
    /// True if the board accepted the bundle and started installing.
    installing: bool,
}

impl Run<'_> {
    /// Makes a board install the bundle, and returns when the board reboots or reports an error.
    ///
    /// # Errors
    /// If the bundle's file can no longer be read.
    pub(super) async fn send(&mut self, cluster: &Cluster, id: &str) -> anyhow::Result<()> {
        let before = cluster.boards.iter().find(|board| board.id == id);
        let (name, failed_before) = before.map_or((id, None), |board| (&board.name, board.failed.clone()));
        // Save before sending: this process may be running on that board, and exit when it reboots.
        let sent_to = &mut self.rollout.progress.sent;
        sent_to.insert(id.to_owned(), failed_before);
        self.keep();
        let sent = Arc::new(AtomicU64::new(0));
        let count = sent.clone();
        let count = move |percent| count.store(percent, Ordering::Relaxed);
        let version = &self.rollout.manifest.version;
        let (call, upload) = self.rollout.source.request(id, version, count).await?;
        let (doing, mut trouble, mut installing) = (RefCell::new(String::new()), None, false);
        let on_line = |line: &[u8]| {
            let message: Value = serde_json::from_slice(line).unwrap_or_default();
            installing = true;
            trouble = message["error"].as_str().map(str::to_owned).or(trouble.take());
            if let Some(status) = message["status"].as_str() {
                let more = message["progress"].as_str().unwrap_or_default();
                *doing.borrow_mut() = match more {
                    "" => status.to_lowercase(),
                    more => format!("{}: {more}", status.to_lowercase()),
                };
            }
        };
        let sending = tokio::time::timeout(self.timeout(), self.api_client.upload(call, upload, on_line));
        let follower = &mut *self.follower;
        let reporting = async {
            loop {
                let status = match doing.borrow().as_str() {
                    "" => format!("sending: {} %", sent.load(Ordering::Relaxed)),
                    doing => doing.to_owned(),
                };
                follower.boards(&boards(cluster, version, Some((id, &status))));
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        let ended = tokio::select! {
            ended = sending => ended,
            never = reporting => match never {},
        };
        let given = Given {
            ended,
            trouble,
            installing,
        };
        self.took(id, name, given).await;
        Ok(())
    }

    /// Records the result.
    async fn took(&mut self, id: &str, name: &str, given: Given) {
        let failed = |why: String| Some((id.to_owned(), format!("{name}: {why}")));
        match (given.ended, given.trouble) {
            (_, Some(trouble)) => self.rollout.progress.failed = failed(trouble),
            // The board's reboot ends the connection, cleanly or not. After a timeout, the board continues on its own.
            (Ok(Ok(())), _) => {}
            _ if given.installing => {}
            (Err(_), _) => {
                let minutes = self.rollout.minutes;
                self.rollout.progress.failed = failed(format!(
                    "the board did not accept the bundle within {minutes} minutes"
                ));
            }
            (Ok(Err(error)), _) => {
                // Another run's bundle is being installed, or the board is unreachable: retry.
                if matches!(error.status(), 409 | 503) && !self.over_time(&Step::Send(id.to_owned())) {
                    self.rollout.progress.sent.remove(id);
                    self.follower
                        .note(&format!("{name} cannot accept the bundle now: {error:#}"));
                    tokio::time::sleep(CHECK_INTERVAL).await;
                } else {
                    self.rollout.progress.failed = failed(format!("{error:#}"));
                }
            }
        }
    }
}
