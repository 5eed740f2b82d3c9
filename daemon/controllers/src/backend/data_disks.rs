//! Requests about this board's data disks.

use crate::Backend;
use fsutil::threads::run_blocking;
use model::{DataDisk, DiskAction};
use server::Error;

impl Backend {
    /// Adds the board and the volumes to a list of its disks. Waits for no disk.
    pub(crate) async fn describe_disks(&self, mut disks: Vec<DataDisk>) -> Vec<DataDisk> {
        let (volumes, state) = (self.runtime.volumes().clone(), self.node.config.state_dir.clone());
        let placed = run_blocking(move || {
            let local = volumes
                .on_disks()
                .into_iter()
                .map(|(volume, disk)| (disk, volume));
            local.chain(drbd::copies_on_disks(&state)).collect::<Vec<_>>()
        });
        let placed = placed.await.unwrap_or_default();
        for disk in &mut disks {
            let own = placed.iter().filter(|(name, _)| disk.name.as_ref() == Some(name));
            disk.volumes = own.map(|(_, volume)| volume.clone()).collect();
            (disk.board, disk.node_id) = (self.node.config.hostname.clone(), self.node.id());
        }
        disks
    }

    pub(crate) async fn act_on_disk(&self, id: &str, action: DiskAction) -> Result<(), Error> {
        if action == DiskAction::Eject {
            let disks = self.describe_disks(self.disks.last_seen().await).await;
            let mut volumes = disks
                .iter()
                .filter(|disk| disk.is_called(id))
                .flat_map(|disk| &disk.volumes);
            if let Some(volume) = volumes.find(|volume| self.runtime.volumes().is_open(volume)) {
                return Err(Error::Conflict(format!(
                    "the replicated volume {volume} is open on {id}: stop its containers, or drain the board (docker node update \
                     --availability drain {})",
                    self.node.config.hostname
                )));
            }
        }
        self.disks.act(id, action).await
    }
}
