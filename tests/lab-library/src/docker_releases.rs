//! The releases of the docker command that the lab runs: the newest for everything, and older ones for tests of their own.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use anyhow::Result;

use crate::{docker::on_path, packages, paths::tools, setup};

/// Packages of conda-forge.
const NEWEST: &str = "docker-cli=29";
const RECORDED: &str = "docker-cli=28";

/// The folder that has the lab's docker command, and no other program.
pub(crate) fn folder() -> PathBuf {
    tools().join("docker/usr/bin")
}

/// The docker command that the lab runs, once `cargo lab setup` has chosen it.
pub fn docker_command() -> PathBuf {
    folder().join("docker")
}

/// Chooses the newest docker command that this machine can get: conda-forge's, the machine's own, or the image's.
pub(crate) fn choose() -> Result<()> {
    let program = if on_path("micromamba").is_some() {
        packages::conda(NEWEST)?.join("bin/docker")
    } else if docker_command().is_file() {
        return Ok(());
    } else {
        on_path("docker").map_or_else(of_image, Ok)?
    };
    let link = |_: &Path| {
        fs::create_dir_all(folder())?;
        Ok(symlink(&program, docker_command())?)
    };
    packages::once("docker", &program.to_string_lossy(), link).map(drop)
}

/// The release that `tests/compat` has recorded. Other releases ask and print differently.
///
/// # Errors
/// When its package cannot be had.
pub fn recorded() -> Result<PathBuf> {
    match on_path("micromamba") {
        Some(_) => Ok(packages::conda(RECORDED)?.join("bin/docker")),
        None => Ok(docker_command()),
    }
}

/// The docker command of Bramble's image, which is Debian 13's.
///
/// # Errors
/// When its package cannot be had.
pub fn of_image() -> Result<PathBuf> {
    Ok(packages::debian("docker-cli")?.join("usr/bin/docker"))
}

/// The docker command of this machine's Debian. Debian 12 has 20.10, the oldest release that Bramble supports.
///
/// # Errors
/// When its package cannot be had.
pub fn oldest() -> Result<PathBuf> {
    const FILE: &str = "usr/bin/docker";
    // Debian 13 has moved the command out of the engine's package.
    let unpack = |package| setup::unpacked("docker-oldest", &[package], FILE);
    Ok(unpack("docker.io").or_else(|_| unpack("docker-cli"))?.join(FILE))
}
