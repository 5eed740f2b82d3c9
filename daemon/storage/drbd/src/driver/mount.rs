//! Mounting a volume's file system, after checking and repairing it.

use super::Driver;
use crate::file_system::{self, unless_frozen};
use crate::shared::DesiredCopy;
use exec::Error;
use model::VolumeAssignment;
use std::time::Duration;
use tokio::time::Instant;

/// The interval between checks of a file system that needs manual repair: each check reads all of it.
const CHECK_INTERVAL: Duration = Duration::from_secs(300);

impl Driver {
    /// Mounts the volume, but aborts if it is no longer assigned to this board: a check may take an hour, and other boards wait until
    /// the device is closed. The next check completes an aborted one, as after a power cut.
    pub(super) async fn mount(&mut self, want: &VolumeAssignment) -> Result<(), Error> {
        let mut wanted = self.wanted.clone();
        let is_over = |wanted: &DesiredCopy| !matches!(wanted, DesiredCopy::Keep { assignment, .. } if assignment.writer);
        tokio::select! {
            mounted = self.check_and_mount(want) => mounted,
            _ = wanted.wait_for(is_over) => Err(Error::Temporary("the volume is no longer assigned to this board".to_owned())),
        }
    }

    async fn check_and_mount(&mut self, want: &VolumeAssignment) -> Result<(), Error> {
        let (number, place) = (self.known.number, self.place());
        if want.accepted {
            file_system::repair(number, &place).await?;
            self.damaged = None;
        }
        let is_due = self.damaged.is_none_or(|since| since.elapsed() > CHECK_INTERVAL);
        if is_due && !want.is_new {
            self.shared
                .hold_up(&self.id, "its file system is being checked and repaired");
            let is_whole = unless_frozen(number, file_system::check(number, &place)).await?;
            self.damaged = (!is_whole).then(Instant::now);
        }
        if self.damaged.is_some() {
            return Err(Error::Temporary(format!(
                "its file system has errors that need manual repair: {}",
                file_system::repair_advice(number, &place)
            )));
        }
        unless_frozen(number, file_system::mount(number, &place, want.is_new, want.size)).await?;
        self.ready = true;
        tracing::info!(volume = want.name, "volume mounted");
        Ok(())
    }
}
