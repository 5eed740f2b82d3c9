//! Clients of other projects, run against clusters of the lab.
//!
//! Each is fetched by ordinary means (Debian's packages, PyPI, conda-forge) at a fixed version, and kept below `target/lab/tools`.

pub mod buildkit;
pub mod expected;
pub mod manual_page;

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};
use lab::{Board, Lab, packages};

/// Boards that wait for `docker swarm init` or for whatever else a client does first.
///
/// # Errors
/// When they can't be made, or don't answer.
pub fn by_hand(name: &str, boards: usize) -> Result<Lab> {
    let lab = Lab::prepare_by_hand(name, boards)?;
    lab.start_all()?;
    for board in lab.boards() {
        lab.wait_for("the board's answer", Duration::from_secs(60), || {
            Ok(board.api("GET", "/_ping", None).ok().map(drop))
        })?;
    }
    Ok(lab)
}

/// A folder for `DOCKER_CONFIG` in which the docker command finds Compose 2 and buildx.
///
/// # Errors
/// When they can't be had.
pub fn docker_config(board: &Board) -> Result<PathBuf> {
    let folder = board.state_dir().with_file_name("docker-clients");
    let plugins = folder.join("cli-plugins");
    fs::create_dir_all(&plugins)?;
    for (package, plugin) in [
        ("docker-compose", "docker-compose"),
        ("docker-buildx", "docker-buildx"),
    ] {
        let unpacked = packages::debian(package)?;
        let program = unpacked.join("usr/libexec/docker/cli-plugins").join(plugin);
        link(&program, &plugins.join(plugin))?;
    }
    Ok(folder)
}

fn link(file: &Path, name: &Path) -> Result<()> {
    if !name.exists() {
        std::os::unix::fs::symlink(file, name).with_context(|| format!("cannot link {}", name.display()))?;
    }
    Ok(())
}
