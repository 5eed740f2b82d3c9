//! Files for a restarted daemon: who is attached, and the cluster's networks.

use std::{
    io::{Error as IoError, ErrorKind},
    path::{Path, PathBuf},
};

use model::network_map::NetworkMap;
use netstate::recover::SavedState;

use super::board_network::BoardNetwork;
use crate::Error;

impl BoardNetwork {
    /// Saves the attachments if they changed. A full disk must not stop the board's network: without the file a restarted daemon reads
    /// the addresses from the kernel, and the ports from the requests that come again.
    pub(super) async fn save_attachments(&mut self) {
        let saved_state = SavedState::of(&self.desired, self.forwarding_was_off);
        if self.saved.as_ref() == Some(&saved_state) {
            return;
        }
        self.saved = None;
        match replace(self.config.state_file.clone(), saved_state.text()).await {
            Ok(()) => self.saved = Some(saved_state),
            Err(error) => tracing::warn!(%error, "saving the attached tasks' addresses failed"),
        }
    }

    /// Saves the managers' network map. A restarted daemon makes its first rules of it: those in force must not
    /// be replaced by rules that know of no networks.
    pub(super) async fn save_network_map(&self) {
        // Strings, numbers and lists always serialize.
        let text = serde_json::to_vec(self.desired.network_map()).unwrap_or_default();
        if let Err(error) = replace(self.network_map_file(), text).await {
            tracing::warn!(%error, "saving the cluster's network map failed");
        }
    }

    /// The file of the network map. Daemons of other releases know it by this name.
    pub(super) fn network_map_file(&self) -> PathBuf {
        self.config.run_dir().join("fabric.json")
    }

    /// Removes what a killed daemon had not finished writing. None there is as good.
    pub(super) async fn remove_unfinished(&self) {
        let paths = [self.config.state_file.clone(), self.network_map_file()];
        let remove = move || paths.map(|path| atomicfile::remove_unfinished(&path));
        let _ = tokio::task::spawn_blocking(remove).await;
    }
}

pub(super) async fn read_saved_state(path: &Path) -> Result<SavedState, Error> {
    match tokio::fs::read(path).await {
        Ok(text) => Ok(SavedState::parse(&text).unwrap_or_else(|| {
            tracing::warn!(path = %path.display(), "the saved addresses of tasks are unreadable");
            SavedState::default()
        })),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(SavedState::default()),
        Err(error) => Err(Error::kernel("reading", path.display())(error)),
    }
}

/// The cluster's networks as they were; none if that is not known, as after a reboot.
pub(super) async fn read_network_map(path: &Path) -> Option<NetworkMap> {
    let text = tokio::fs::read(path).await.ok()?;
    serde_json::from_slice(&text)
        .inspect_err(|error| tracing::warn!(%error, "the saved network map is unreadable"))
        .ok()
}

/// Replaces a file. It is not synced: after a power cut there is nothing to take over.
async fn replace(file: PathBuf, text: Vec<u8>) -> Result<(), IoError> {
    let write = move || atomicfile::write_unsynced(&file, &text, atomicfile::PRIVATE);
    let written = tokio::task::spawn_blocking(write).await;
    written.unwrap_or_else(|error| Err(IoError::other(error)))
}
