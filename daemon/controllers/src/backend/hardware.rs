//! Requests about the board itself: its light, its disks, its restart.

use crate::Backend;
use async_trait::async_trait;
use model::{DataDisk, DiskAction};
use server::Error;
use server::backend::hardware::Hardware;
use std::time::Duration;
use tokio::time::Instant;

/// The time for which the LED blinks: long enough to walk to the board.
const BLINK_TIME: Duration = Duration::from_secs(30);

#[async_trait]
impl Hardware for Backend {
    fn blink(&self) {
        self.blinking.send_replace(Some(Instant::now() + BLINK_TIME));
    }

    async fn disks(&self) -> Vec<DataDisk> {
        self.describe_disks(self.disks.list().await).await
    }

    async fn change_disk(&self, disk: &str, action: DiskAction) -> Result<(), Error> {
        self.act_on_disk(disk, action).await
    }

    async fn restart(&self) -> Result<(), Error> {
        let paths = self.node.installer.paths().clone();
        let restarted =
            tokio::task::spawn_blocking(move || appliance::slots::restart::as_usual(&paths)).await;
        let failed =
            |error: &dyn std::fmt::Display| Error::Internal(format!("restarting the board: {error}"));
        restarted
            .map_err(|error| failed(&error))?
            .map_err(|error| failed(&error))
    }
}
