//! What [cross](https://github.com/cross-rs/cross) needs, made from packages alone: the program, a container engine, the base image of
//! `cross/Dockerfile`, and a Rust toolchain for aarch64. All of it is kept below `target`.

mod base_image;
mod engine;

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use self::engine::Engine;
use crate::{
    cargo::{building, cargo},
    command::run,
    docker::on_path,
    docker_releases,
    packages::once,
    paths::{repository, tools},
    setup,
};

/// The release that is installed on a machine without `cross`.
const RELEASE: &str = "cross@0.2.5";
/// The name of `cross/setup`'s folder. cross asks rustup for a toolchain of that name.
const TOOLCHAIN: &str = "toolchain";

/// A running engine, and the settings with which `cross` finds everything. The engine stops when this value is dropped.
#[derive(Debug)]
pub struct Environment {
    engine: Engine,
    path: OsString,
    /// A private home for rustup with the toolchain of `cross/setup`; `None` if cross uses the user's own toolchain.
    rustup_home: Option<PathBuf>,
}

impl Environment {
    /// Installs what is missing, tells what it does, and starts the engine.
    ///
    /// # Errors
    /// Without root or rustup, on a machine with an engine of its own, or when a package cannot be had.
    pub fn prepare(mut tell: impl FnMut(&str)) -> Result<Self> {
        ensure!(
            nix::unistd::geteuid().is_root(),
            "the lab's container engine needs root: run as root, or install Docker and run `cross` itself"
        );
        ensure!(
            on_path("rustup").is_some(),
            "rustup not found, which cross needs: install it (see https://rustup.rs)"
        );
        setup::setup(&mut tell)?;
        let engine = Engine::start(&mut tell)?;
        base_image::load(&engine, &mut tell)?;
        // The engine's own release of the command, which builds images without buildx.
        let programs = [cross_program(&mut tell)?, docker_releases::oldest()?];
        let mut path: Vec<PathBuf> = programs
            .iter()
            .filter_map(|file| Some(file.parent()?.into()))
            .collect();
        let mut rustup_home = None;
        // Without micromamba, cross has rustup download the library for aarch64.
        if on_path("micromamba").is_some() {
            let toolchain = toolchain(&mut tell)?;
            rustup_home = Some(link_in_private_rustup(&toolchain)?);
            path.insert(0, toolchain.join("bin"));
        }
        path.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
        // Containers have no network; cross mounts cargo's home into them.
        run(&mut cargo(&["fetch", "--locked"])).ok()?;
        Ok(Environment {
            engine,
            path: env::join_paths(path)?,
            rustup_home,
        })
    }

    /// A command in the repository that finds `cross`, the engine and the toolchain.
    pub fn command(&self, program: &str) -> Command {
        let mut command = building(program);
        self.engine.connect(&mut command);
        command
            .env("PATH", &self.path)
            .env("CROSS_WAY", "cross")
            .env("CROSS_CONTAINER_ENGINE", "docker")
            // The engine has no bridge, and the Dockerfile installs packages.
            .env("CROSS_BUILD_OPTS", "--network=host")
            // cross would create ~/.xargo.
            .env("XARGO_HOME", tools().join("cross-xargo"));
        if let Some(home) = &self.rustup_home {
            command
                .env("RUSTUP_HOME", home)
                .env("CROSS_CUSTOM_TOOLCHAIN", "1")
                .env_remove("RUSTUP_TOOLCHAIN")
                .env_remove("CARGO");
        }
        command
    }
}

/// The machine's own `cross`, or else [`RELEASE`].
fn cross_program(mut tell: impl FnMut(&str)) -> Result<PathBuf> {
    if let Some(installed) = on_path("cross") {
        return Ok(installed);
    }
    let folder = once("cross", RELEASE, |folder| {
        tell(&format!("building {RELEASE} into target/lab/tools"));
        let mut install = cargo(&["install", "--locked", "--debug", "--bin", "cross", RELEASE]);
        run(install.arg("--root").arg(folder)).ok().map(drop)
    })?;
    Ok(folder.join("bin/cross"))
}

/// The folder of the toolchain that `cross/setup` makes.
fn toolchain(mut tell: impl FnMut(&str)) -> Result<PathBuf> {
    let folder = repository().join("target/cross").join(TOOLCHAIN);
    if !folder.exists() {
        tell("fetching a Rust toolchain for aarch64 into target/cross");
    }
    run(building("cross/setup").arg(&folder)).ok()?;
    Ok(folder)
}

/// Gives a home for rustup that has only this toolchain.
fn link_in_private_rustup(toolchain: &Path) -> Result<PathBuf> {
    let stamp = toolchain.to_str().context("the repository's path is not UTF-8")?;
    once("cross-rustup", stamp, |home| {
        let mut link = Command::new("rustup");
        link.args(["toolchain", "link", TOOLCHAIN, stamp]);
        run(link.env("RUSTUP_HOME", home).env_remove("RUSTUP_TOOLCHAIN"))
            .ok()
            .map(drop)
    })
}
