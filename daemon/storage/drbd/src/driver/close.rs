//! Closing a copy that another board has taken over, or that is no longer wanted.

use super::Driver;
use crate::device::{Connection, Device};
use crate::holders;
use crate::step::next_of_removed;
use exec::{Error, VolumeMount};
use fsutil::threads::run_blocking;
use model::{GoneVolume, VolumeAssignment};
use std::time::Duration;
use tokio::time::Instant;

/// How long a board that is shutting down waits for its peer to close a volume, or to return.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between steps during shutdown.
const STEP_INTERVAL: Duration = Duration::from_millis(200);

impl Driver {
    /// Discards the writes that did not reach both copies. The order matters: see [`holders`]. Also, a diskless device with a
    /// connection would write to the other copy.
    pub(super) async fn give_up(&mut self, reason: &str) -> Result<(), Error> {
        tracing::warn!(
            volume = self.known.name,
            "{reason}: killing its local containers, whose last writes were not acknowledged"
        );
        self.ready = false;
        // Otherwise containers with a restart policy would restart on what is left of the volume.
        self.shared.hold_up(&self.id, "it is being closed");
        self.kill_holders().await?;
        self.drbd.disconnect().await?;
        let (seen, _) = self.look(None).await?;
        let alone = |device: &Device| device.connection == Connection::StandAlone;
        if !seen.device.as_ref().is_some_and(alone) {
            return Err(Error::Temporary(
                "disconnecting from the other copy failed".to_owned(),
            ));
        }
        self.drbd.detach().await?;
        // A container may have been starting when the others were killed.
        self.kill_holders().await?;
        self.drbd.resume().await
    }

    async fn kill_holders(&self) -> Result<(), Error> {
        let number = self.known.number;
        let killed = run_blocking(move || holders::kill_all(number)).await?;
        killed.map_err(|error| Error::Temporary(format!("killing the containers of a lost volume: {error}")))
    }

    /// The desired state of a copy that is to be removed.
    fn none(&self) -> VolumeAssignment {
        VolumeAssignment {
            id: self.id.clone(),
            name: self.known.name.clone(),
            ..VolumeAssignment::default()
        }
    }

    /// Closes an unused copy that is missing from the last list, as a new volume may already have its name. Its files stay for now.
    /// Writes waiting for the other copy are discarded.
    pub(super) async fn close_unused(&mut self) {
        let none = self.none();
        while let Ok((seen, _)) = self.look(None).await {
            if !seen.mounted {
                let removed = VolumeMount::Waiting(format!("volume {} was removed", none.name));
                self.shared.publish(&self.id, removed, self.report.clone());
            }
            let Some(step) = next_of_removed(&seen) else {
                return;
            };
            if let Err(error) = self.take(&step, &none).await {
                tracing::debug!(volume = none.name, %error, "a removed volume stays open for now");
                return;
            }
        }
    }

    /// Closes and detaches the copy while the network is still up: a writer that has lost its peer would block the board's shutdown.
    pub(super) async fn switch_off(&mut self) {
        let (none, begin) = (self.none(), Instant::now());
        loop {
            let Ok((seen, _)) = self.look(None).await else {
                tokio::time::sleep(STEP_INTERVAL).await;
                continue;
            };
            // All boards may be switched off at once: the one that writes goes first.
            let needs_peer = |device: Device| device.frozen || (device.is_connected() && device.peer_primary);
            if begin.elapsed() > PEER_TIMEOUT || !seen.device.is_some_and(needs_peer) {
                let Some(step) = next_of_removed(&seen) else {
                    break;
                };
                if let Err(error) = self.take(&step, &none).await {
                    tracing::debug!(volume = none.name, %error, "closing it failed, retrying");
                }
            }
            tokio::time::sleep(STEP_INTERVAL).await;
        }
        self.drbd.down().await;
        if let Err(error) = self.copy.detach().await {
            tracing::debug!(volume = none.name, %error, "its loop devices stay");
        }
    }

    /// Closes the copy and removes its files, or preserves them for the user unless the managers have definitely decided that they are
    /// not needed.
    pub(super) async fn remove(&mut self, gone: Option<&GoneVolume>) -> Result<(), Error> {
        let none = self.none();
        while let Some(step) = next_of_removed(&self.look(None).await?.0) {
            self.take(&step, &none).await?;
        }
        self.drbd.down().await;
        self.assigned = None;
        if self.files.missing_disk.is_some() {
            // The files are preserved when the disk returns.
            self.copy.detach().await?;
            return self.forget_place().await;
        }
        let copy = self.copy.clone();
        let (last, is_empty) = run_blocking(move || (copy.last_assigned(), copy.is_empty())).await?;
        let last = last.map(|(generation, _)| generation);
        if !is_empty && !gone.is_some_and(|gone| gone.is_dispensable(last)) {
            return self.copy.keep(&self.known.name, true).await;
        }
        self.copy.set_aside().await?;
        self.forget_place().await?;
        tracing::info!(volume = self.known.name, "copy removed");
        Ok(())
    }
}
