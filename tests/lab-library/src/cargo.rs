//! Building: what the lab runs, by the cargo that runs the lab.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::{command::run, paths::repository};

/// The package with the daemon.
const DAEMON: &str = "bramble";
/// The package with the command alone.
const COMMAND: &str = "bramble-cli";
/// The package with this lab.
const LAB: &str = "bramble-lab";

/// Beginnings of the variables by which cargo tells programs of their own packages.
const OF_PACKAGE: [&str; 3] = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_"];

/// A cargo command in the repository.
pub fn cargo(args: &[&str]) -> Command {
    let mut command = building(cargo_program());
    command.args(args);
    command
}

/// The cargo that runs us, or the one on the PATH.
pub(crate) fn cargo_program() -> PathBuf {
    env::var_os("CARGO").unwrap_or_else(|| "cargo".into()).into()
}

/// A program, by its path from the repository's root, that builds something there by cargo. It does not learn of the package that
/// runs now: the build script of `ring` would have it built anew for each such package, and all that stands on it: a minute and
/// a half on two cores.
pub fn building(program: impl AsRef<Path>) -> Command {
    let program = program.as_ref();
    // A mere name is looked for in PATH.
    let is_path = program.components().count() > 1;
    let mut command = match is_path {
        true => Command::new(repository().join(program)),
        false => Command::new(program),
    };
    command.current_dir(repository());
    for (name, _) in env::vars_os() {
        let of_package = |name: &str| OF_PACKAGE.iter().any(|start| name.starts_with(start));
        if name.to_str().is_some_and(of_package) {
            command.env_remove(name);
        }
    }
    command
}

/// Builds the daemon, with the features that its crates' tests need of their dependencies: without them, tokio
/// and the thirty crates above it, ours among them, are built a second time after `cargo test`.
pub fn build_daemon() -> Command {
    cargo(&[
        "build",
        "--package",
        DAEMON,
        "--features",
        "tokio/test-util,model/schema",
    ])
}

/// The daemon: `BRAMBLE_BIN`, or what `cargo build` makes.
pub fn daemon_binary() -> PathBuf {
    match given() {
        Some(file) => std::path::absolute(&file).unwrap_or(file),
        None => target().join("debug").join(DAEMON),
    }
}

/// The daemon in `BRAMBLE_BIN`, if it is set.
pub fn given() -> Option<PathBuf> {
    env::var_os("BRAMBLE_BIN")
        .filter(|value| !value.is_empty())
        .map(PathBuf::from)
}

/// Builds the command alone, as laptops have it, and returns its path.
///
/// # Errors
/// When the build fails, with cargo's output.
pub fn command_alone() -> Result<PathBuf> {
    // With the daemon's package, cargo chooses the libraries' features as it has for the daemon.
    run(build_daemon().args(["--quiet", "--package", COMMAND, "--bin", COMMAND])).ok()?;
    Ok(target().join("debug").join(COMMAND))
}

/// This lab's program.
pub(crate) fn lab_binary() -> PathBuf {
    target().join("debug").join(LAB)
}

/// Builds the daemon and this lab's program, saying nothing unless that fails.
///
/// # Errors
/// When it fails, with cargo's output.
pub(crate) fn build_quietly() -> Result<()> {
    run(&mut cargo(&["build", "--quiet", "--package", LAB])).ok()?;
    if given().is_none() {
        run(build_daemon().arg("--quiet")).ok()?;
    }
    Ok(())
}

/// The daemon to measure: `BRAMBLE_BIN`, or what `cargo build --release` makes.
pub fn release_daemon() -> PathBuf {
    given().unwrap_or_else(|| target().join("release").join(DAEMON))
}

/// The program of `cargo lab bench`.
pub fn release_bench() -> PathBuf {
    target().join("release/bramble-bench")
}

/// The folder that cargo builds in.
pub(crate) fn target() -> PathBuf {
    let given = env::var_os("CARGO_TARGET_DIR").filter(|value| !value.is_empty());
    // A relative one counts from where cargo was called, which is the repository for all of ours.
    repository().join(given.as_deref().map_or(Path::new("target"), Path::new))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_know_nothing_of_the_package_that_asks_for_them() {
        // Cargo has set the variables of this test's package.
        assert!(env::var_os("CARGO_MANIFEST_DIR").is_some());
        let said = run(building("sh").args(["-c", "env"])).ok().unwrap();
        let variable = said
            .lines()
            .find(|line| OF_PACKAGE.iter().any(|start| line.starts_with(start)));
        assert_eq!(variable, None);
    }
}
