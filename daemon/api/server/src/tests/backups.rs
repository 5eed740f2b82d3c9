//! Backups.

use super::{ask_in_person, check};

#[tokio::test]
async fn a_node_works_on_backups_and_volumes_and_serves_its_disk() {
    for exchange in [
        "GET /bramble/backup -> 404 bramble backup init",
        "POST /bramble/board/backup -> 200 List at ",
        "POST /bramble/nodes/board-1/backup -> 200 List at ",
        "POST /bramble/nodes/none/backup -> 404 node none not found",
        "GET /bramble/nodes/n1234/repository/%2Fmnt%2Fusb/data/ab -> 200 GET /mnt/usb data/ab",
        "GET /bramble/nodes/n1234/repository/%2Fmnt%2Fusb/keys/ -> 200 GET /mnt/usb keys/",
        "POST /bramble/nodes/board-1/moves -> 409",
        "POST /bramble/board/changes/db -> 200 changes of db",
        "POST /bramble/board/repository/%2Fmnt%2Fusb/?create=true -> 200 POST /mnt/usb ",
    ] {
        check(exchange, ask_in_person).await;
    }
}
