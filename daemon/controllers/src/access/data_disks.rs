//! This board's data disks, with their volumes.

use crate::Backend;
use fsutil::threads::run_blocking;
use model::DataDisk;

impl Backend {
    /// Adds the board and the volumes to a list of its disks. Waits for no disk.
    pub async fn describe_disks(&self, mut disks: Vec<DataDisk>) -> Vec<DataDisk> {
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
}
