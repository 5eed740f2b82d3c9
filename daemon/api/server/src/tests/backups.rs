//! Backups.

use super::{MockBackend, ask_in_person, asked, check};
use std::sync::Arc;

#[tokio::test]
async fn a_cluster_without_backup_settings_names_the_command_for_them() {
    let backend = Arc::<MockBackend>::default();
    assert_eq!(asked(backend.clone(), "GET", "/bramble/backup").await.0, 200);
    assert_eq!(
        asked(backend.clone(), "DELETE", "/secrets/bramble-backup")
            .await
            .0,
        204
    );
    let (status, text) = asked(backend, "GET", "/bramble/backup").await;
    assert!(status == 404 && text.contains("bramble backup init"), "{text}");
}

#[tokio::test]
async fn a_node_works_on_backups_and_volumes_and_serves_its_disk() {
    for exchange in [
        "POST /bramble/board/backup -> 200 List at ",
        "POST /bramble/nodes/board-1/backup -> 200 List at ",
        "POST /bramble/nodes/none/backup -> 404 node none not found",
        "GET /bramble/nodes/n1234/repository/%2Fmnt%2Fusb/data/ab -> 200 GET /mnt/usb data/ab",
        "GET /bramble/nodes/n1234/repository/%2Fmnt%2Fusb/keys/ -> 200 GET /mnt/usb keys/",
        "POST /bramble/board/changes/db -> 200 changes of db",
        "POST /bramble/board/repository/%2Fmnt%2Fusb/?create=true -> 200 POST /mnt/usb ",
    ] {
        check(exchange, ask_in_person).await;
    }
}
