//! What makes the operations of a long run last: ballast in the journals' volumes, and an app whose updates are watched.

use anyhow::Result;
use lab::{
    Lab,
    ask::{docker, settled, words_with},
    images,
};

use super::journals::JOURNALS;

/// The name of the app, of its volume, and of its image's tag.
pub const APP: &str = "updated";
/// Writes 20 MB in 500 files. Each move and each restore leaves a copy on a card.
const BALLAST: &str = "mkdir /data/ballast && for n in $(seq 500); do head -c 40000 /dev/urandom >/data/ballast/$n; done && sync";

/// Fills the volumes, and starts the app.
pub fn begin(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    for (journal, _) in JOURNALS {
        let run = format!("run --rm -v {journal}:/data alpine sh -c");
        board.docker(&words_with(&run, BALLAST)).ok()?;
    }
    release(lab, 0)?;
    let create = format!(
        "service create -d --name {APP} --init --restart-delay 1s --mount source={APP},target=/data \
         --label bramble.update=notify --label bramble.update.healthy_time=5s alpine:{APP}"
    );
    docker(board, &create)?;
    settled(lab, board, APP, 1).map(drop)
}

/// Gives the app's tag a new image.
pub fn release(lab: &Lab, number: usize) -> Result<()> {
    let script = format!("echo {number} >/data/release; exec sleep 100000");
    images::release_alpine(lab, APP, &["sh", "-c", &script])
}

/// Removes the app, if the run has it.
pub fn end(lab: &Lab) {
    let _ = lab.board(1).api("DELETE", &format!("/services/{APP}"), None);
}
