//! Image names that boards kept among themselves, and that an update moves into the store.

use anyhow::{Result, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, docker, script},
};

use super::found::has_protocol_2;

pub struct ImageNames {
    /// The id of the image that got the name `twice:1` last.
    newest: String,
    /// True if the old daemon has noted a removal that board-3 missed.
    has_removal: bool,
}

impl ImageNames {
    /// Has the old daemon leave two images of one name, and an image whose removal its board has missed.
    pub fn make(lab: &Lab) -> Result<Self> {
        import(lab.board(3), "twice:1")?;
        let newest = import(lab.board(2), "twice:1")?;
        let removed = import(lab.board(3), "missed:1")?;
        // What `docker rmi` of 1af505fb tells the boards that are up.
        let note = format!("/bramble/removed-images?name=missed:1&id={removed}&ago=0");
        let has_removal =
            !has_protocol_2(lab.board(1)) && lab.board(1).api("POST", &note, None)?.status == 200;
        Ok(Self { newest, has_removal })
    }

    /// Checks that the store has taken the names over, and that no name was lost or has come back.
    pub fn check(&self, lab: &Lab) -> Result<()> {
        lab::must_become("the image names of the old daemon", TIMEOUT, || {
            for board in lab.boards() {
                let name = board.name();
                ensure!(
                    !board.state_dir().join("removed-images.json").exists(),
                    "{name} has not migrated"
                );
                let shown = docker(board, "images -q --no-trunc twice:1")?;
                ensure!(shown.trim() == self.newest, "twice:1 is {shown} on {name}");
                let shown = docker(board, "images -q missed:1")?;
                ensure!(
                    shown.is_empty() || !self.has_removal,
                    "missed:1 is back on {name}"
                );
            }
            Ok(())
        })
    }
}

/// Moves a name from board to board in a cluster of two versions. A container on the next board gets the newest image each time.
pub fn move_between_versions(lab: &Lab) -> Result<()> {
    for (number, next) in [(1, 2), (2, 3), (3, 1)] {
        let id = import(lab.board(number), "moving:1")?;
        let create = format!(
            "docker create --name moving -e constraint:node==board-{next} moving:1 /none >/dev/null && \
             docker inspect --format {{{{.Image}}}} moving && docker rm moving >/dev/null"
        );
        let used = script(lab.board(next), &create)?;
        ensure!(used.trim() == id, "board-{next} used {used}, not {id}");
    }
    Ok(())
}

/// Makes a new image with a name, and returns its id.
fn import(board: &Board, name: &str) -> Result<String> {
    let id = script(board, &format!("tar c -C /etc passwd | docker import - {name}"))?;
    Ok(id.trim().to_owned())
}
