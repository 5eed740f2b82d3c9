//! libfaketime, by which a board's daemon gets a clock of its own.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

/// The command that makes a board's `/dev/shm` read-only, so that libfaketime does without shared memory; a fixed offset needs none.
///
/// Otherwise each process that is killed leaves a semaphore there, named by its process id. A later process with that id,
/// runc or nft for example, then fails to start.
pub(crate) const NO_SHARED_MEMORY: [&str; 7] = ["mount", "-t", "tmpfs", "-o", "ro", "tmpfs", "/dev/shm"];

/// The variable that the daemon's environment needs for the clock in `file`; none if there is no such file.
pub(crate) fn preload(file: &Path) -> Result<Vec<String>> {
    if !file.exists() {
        return Ok(Vec::new());
    }
    Ok(vec![
        format!("LD_PRELOAD={}", library()?.display()),
        format!("FAKETIME_TIMESTAMP_FILE={}", file.display()),
        "FAKETIME_CACHE_DURATION=1".to_owned(),
        "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
        "DONT_FAKE_MONOTONIC=1".to_owned(),
    ])
}

/// Debian has it in a folder named after the architecture.
fn library() -> Result<PathBuf> {
    let folders = fs::read_dir("/usr/lib")?.flatten();
    let mut found = folders.map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"));
    found
        .find(|path| path.exists())
        .context("libfaketime is not there: `cargo lab setup` installs it")
}
