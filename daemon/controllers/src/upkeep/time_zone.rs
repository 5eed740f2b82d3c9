//! Puts the cluster's time zone in place of the card's, on a board that runs the image.

use crate::Backend;
use fsutil::threads::run_blocking;
use model::settings::{TIME_ZONE, TimeZoneName};
use node::loop_inputs::Inputs;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

/// The image's `/etc/localtime` and `/etc/timezone` point into this folder, which `bramble setup` fills from the card at each boot.
const FOLDER: &str = "run/bramble";

/// Applies the setting.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let zone = TIME_ZONE.get(&backend.node.membership.borrow().settings);
        let folder = backend.node.config.board_root.join(FOLDER);
        if let Ok(Err(error)) = run_blocking(move || apply(&folder, zone)).await {
            tracing::warn!(%error, "changing the time zone failed");
        }
        inputs.changed().await;
    }
}

/// Sets the zone, or restores the card's if there is none. Blocks.
fn apply(folder: &Path, zone: Option<TimeZoneName>) -> io::Result<()> {
    let [name, of_card, new_link] =
        ["timezone", "timezone.card", "localtime.new"].map(|file| folder.join(file));
    let Ok(current) = fs::read_to_string(&name) else {
        return Ok(());
    };
    let wanted = zone
        .map(|zone| format!("{zone}\n"))
        .or_else(|| fs::read_to_string(&of_card).ok());
    let Some(wanted) = wanted.filter(|wanted| *wanted != current) else {
        return Ok(());
    };
    if !of_card.exists() {
        atomicfile::write_unsynced(&of_card, current.as_bytes(), 0o644)?;
    }
    atomicfile::remove(&new_link)?;
    std::os::unix::fs::symlink(Path::new("/usr/share/zoneinfo").join(wanted.trim()), &new_link)?;
    fs::rename(new_link, folder.join("localtime"))?;
    atomicfile::write_unsynced(&name, wanted.as_bytes(), 0o644)
}
