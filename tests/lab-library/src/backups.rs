//! A cluster's backup repository, read by restic as an independent implementation of the format.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{Board, Lab, ask::bramble, run};

/// A repository in a folder that goes with its lab.
#[derive(Debug, Clone)]
pub struct Repository {
    folder: PathBuf,
    key: String,
}

impl Repository {
    /// Runs `bramble backup init` on a board.
    ///
    /// # Errors
    /// When that fails.
    pub fn init(lab: &Lab, board: &Board) -> Result<Self> {
        let folder = lab.name().dir().join("usb");
        Self::init_at(board, &folder.to_string_lossy(), &folder)
    }

    /// The same for any place, such as a server, whose files are in `folder`.
    ///
    /// # Errors
    /// When that fails.
    pub fn init_at(board: &Board, place: &str, folder: &Path) -> Result<Self> {
        bramble(board, &["backup", "init", place]).ok()?;
        let said = bramble(board, &["backup", "key"]).ok()?;
        let mut words = said.split_whitespace();
        let key = words.find(|word| word.matches('-').count() == 6);
        let key = key.with_context(|| format!("no key in: {said}"))?.to_owned();
        Ok(Repository {
            folder: folder.to_owned(),
            key,
        })
    }

    /// Its folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The key that opens it.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// The output of a restic command that only reads.
    ///
    /// # Errors
    /// When the command fails.
    pub fn restic(&self, words: &[&str]) -> Result<String> {
        let mut command = Command::new("restic");
        command.args(["--no-cache", "--no-lock", "--repo"]);
        command.arg(&self.folder).args(words);
        run(command.env("RESTIC_PASSWORD", &self.key)).ok()
    }

    /// Has restic read all data.
    ///
    /// # Errors
    /// When restic finds damage.
    pub fn check(&self) -> Result<()> {
        self.restic(&["check", "--read-data"]).map(drop)
    }
}
