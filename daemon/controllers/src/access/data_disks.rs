//! This board's data disks, with their volumes.

use fsutil::threads::run_blocking;
use model::DataDisk;
use node::Node;
use volumes::Volumes;

/// Adds the board and the volumes to a list of the board's disks. Waits for no disk.
pub async fn describe(node: &Node, volumes: &Volumes, mut disks: Vec<DataDisk>) -> Vec<DataDisk> {
    let volumes = volumes.clone();
    let state = node.config.state_dir.clone();
    let placed = run_blocking(move || {
        let local = volumes.on_disks().into_iter();
        let local = local.map(|(volume, disk)| (disk, volume));
        local.chain(drbd::copies_on_disks(&state)).collect::<Vec<_>>()
    });
    let placed = placed.await.unwrap_or_default();

    for disk in &mut disks {
        let own = placed.iter().filter(|(name, _)| disk.name.as_ref() == Some(name));
        disk.volumes = own.map(|(_, volume)| volume.clone()).collect();
        disk.board = node.config.hostname.clone();
        disk.node_id = node.id();
    }
    disks
}
