//! The daemon and the image of an earlier commit, built from this repository's own history.

mod features;
mod versions;

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};
use toml::Table;

use crate::{
    cargo::{building, cargo_program, target},
    command::run,
    paths::{repository, tools},
};

/// Cargo names what it makes of a workspace's own packages by this program's path too. So the old packages get files of their
/// own, while all libraries are taken as today's build left them.
const WRAPPER: &str = "#!/bin/sh\nexec \"$@\"\n";

/// Settings of the profile: as today's, for libraries, and quick ones for our own packages.
const PROFILE: [&str; 6] = [
    "profile.dev.debug-assertions=false",
    "profile.dev.overflow-checks=true",
    "profile.dev.lto=\"off\"",
    "profile.dev.debug=0",
    "profile.dev.package.bramble-plan.opt-level=0",
    "profile.dev.package.bramble-state.opt-level=0",
];

/// The daemon of that commit. It is built once, by a command that `run` runs, and kept in `target/lab/tools/daemons`.
///
/// # Errors
/// When the repository does not have the commit, with what to do then, or when the build fails.
pub fn daemon_of(revision: &str, run: impl Fn(&mut Command) -> Result<()>) -> Result<PathBuf> {
    let commit = commit_of(revision)?;
    let place = tools().join("daemons").join(&commit);
    let daemon = place.join("bramble");
    if daemon.is_file() {
        return Ok(daemon);
    }
    let source = place.join("source");
    unpack(&commit, &source)?;
    let wrapper = wrapper_in(&place)?;
    let out = place.join("target");
    let mut command = build(&source, &wrapper, &out)?;
    let quick = versions::take_todays(&source)
        .and_then(|()| features::add(&source))
        .and_then(|()| run(command.args(["--package", features::PACKAGE])));
    if quick.is_err() {
        // It may be from before there was a workspace, or ask for what today's features exclude: then all of it is built.
        unpack(&commit, &source)?;
        run(&mut build(&source, &wrapper, &out)?)
            .with_context(|| format!("cannot build the daemon of {revision}"))?;
    }
    // Last, and in one step: what is there is whole.
    fs::rename(out.join("debug/bramble"), &daemon)?;
    fs::remove_dir_all(&out)?;
    fs::remove_dir_all(&source)?;
    Ok(daemon)
}

/// The card's image of that commit, with a debug daemon. It is built once, by the commit's own scripts, which `run` runs, and kept in
/// `target/lab/tools/images`.
///
/// # Errors
/// As for [`daemon_of`].
pub fn image_of(revision: &str, run: impl Fn(&mut Command) -> Result<()>) -> Result<PathBuf> {
    let commit = commit_of(revision)?;
    let source = tools().join("images").join(&commit);
    let image = source.with_extension("img");
    if image.is_file() {
        return Ok(image);
    }
    unpack(&commit, &source)?;
    // Downloaded packages serve both commits. The toolchain does not: each commit's cross/setup would replace the other's.
    let cache = repository().join("target/image/cache");
    if cache.is_dir() {
        fs::create_dir_all(source.join("target/image"))?;
        symlink(cache, source.join("target/image/cache"))?;
    }
    let script = "cross/build --debug && image/build --base debian --version \"$0\" --compress none \
                  --daemon target/cross/build/aarch64-unknown-linux-gnu/debug/bramble";
    // A hash of digits alone would count as a later version than any release's, and the update would be refused as a downgrade.
    let version = format!("commit-{}", &commit[..8]);
    let mut build = building("sh");
    build.args(["-c", script, &version]).current_dir(&source);
    run(build
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_PROFILE_DEV_DEBUG", "0"))?;
    fs::rename(source.join(format!("target/image/bramble-{version}.img")), &image)?;
    fs::remove_dir_all(source)?;
    Ok(image)
}

/// Writes [`WRAPPER`] into a folder. Each commit needs a folder of its own.
pub(crate) fn wrapper_in(folder: &Path) -> Result<PathBuf> {
    fs::create_dir_all(folder)?;
    let wrapper = folder.join("rustc");
    fs::write(&wrapper, WRAPPER)?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755))?;
    Ok(wrapper)
}

/// The same build as today's daemon gets, so that its libraries serve, but for our own packages with all that takes time left out.
fn build(source: &Path, wrapper: &Path, out: &Path) -> Result<Command> {
    let libraries = library_settings(&fs::read_to_string(repository().join("Cargo.toml"))?)?;
    let mut command = building(cargo_program());
    command
        .args([
            "build",
            "--quiet",
            "--package",
            "bramble",
            "--features",
            "tokio/test-util",
        ])
        .args(PROFILE.iter().flat_map(|setting| ["--config", *setting]))
        .args(
            libraries
                .iter()
                .flat_map(|setting| ["--config", setting.as_str()]),
        )
        .current_dir(source)
        .env("RUSTC_WORKSPACE_WRAPPER", wrapper)
        .env("CARGO_BUILD_BUILD_DIR", target())
        .env("CARGO_TARGET_DIR", out)
        .env("CARGO_INCREMENTAL", "0");
    Ok(command)
}

/// The settings that today's `Cargo.toml` has for libraries: with other settings, cargo would rebuild the libraries.
fn library_settings(manifest: &str) -> Result<BTreeSet<String>> {
    let manifest: Table = manifest.parse().context("cannot read today's Cargo.toml")?;
    let packages = ["profile", "dev", "package"]
        .iter()
        .try_fold(&manifest, |table, key| table.get(*key)?.as_table());
    let libraries = packages
        .into_iter()
        .flatten()
        .filter(|(name, _)| !name.starts_with("bramble-"));
    let settings = libraries.flat_map(|(name, settings)| {
        let settings = settings.as_table().into_iter().flatten();
        settings.map(move |(key, value)| format!("profile.dev.package.{name:?}.{key}={value}"))
    });
    Ok(settings.collect())
}

fn unpack(commit: &str, to: &Path) -> Result<()> {
    if to.exists() {
        // Of a build that was killed.
        fs::remove_dir_all(to)?;
    }
    fs::create_dir_all(to)?;
    let archive = to.with_extension("tar");
    run(git(&["archive", "--format=tar", "--output"])
        .arg(&archive)
        .arg(commit))
    .ok()?;
    run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(to)).ok()?;
    Ok(fs::remove_file(archive)?)
}

/// The files that differ from a commit, one on each line, with those that are not committed yet.
///
/// # Errors
/// When the repository does not have the commit.
pub fn changed_since(revision: &str) -> Result<String> {
    let changed = run(&mut git(&[
        "diff",
        "--name-only",
        "--no-renames",
        &commit_of(revision)?,
        "--",
    ]))
    .ok()?;
    let new = run(&mut git(&["ls-files", "--others", "--exclude-standard"])).ok()?;
    Ok(format!("{changed}\n{new}"))
}

fn is_shallow() -> bool {
    let asked = run(&mut git(&["rev-parse", "--is-shallow-repository"]));
    asked.stdout.trim() == "true"
}

/// The full name of a commit.
pub(crate) fn commit_of(revision: &str) -> Result<String> {
    let commit = format!("{revision}^{{commit}}");
    let asked = run(&mut git(&["rev-parse", "--verify", "--end-of-options", &commit]));
    if !asked.success() && is_shallow() {
        bail!(
            "the commit {revision} is not in this clone, whose history is cut off (a shallow clone): \
             `git fetch --unshallow` brings the rest"
        );
    }
    asked
        .ok()
        .with_context(|| format!("there is no commit {revision} in {}", repository().display()))
}

pub(crate) fn git(args: &[&str]) -> Command {
    let mut command = Command::new("git");
    // In a container the clone may belong to another user than the one who tests it.
    command
        .args(["-c", "safe.directory=*"])
        .args(args)
        .current_dir(repository());
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_daemon_gets_libraries_as_today_s_does() {
        let manifest = r#"
            [profile.dev]
            debug = 1
            [profile.dev.package."*"]
            debug = false
            [profile.dev.package.redb]
            debug = false
            opt-level = 2 # It sums up all that it reads.
            [profile.dev.package]
            bramble-plan = { opt-level = 1 }
            h2 = { opt-level = "s" }
        "#;
        let settings = [
            r#"profile.dev.package."*".debug=false"#,
            r#"profile.dev.package."redb".debug=false"#,
            r#"profile.dev.package."h2".opt-level="s""#,
            r#"profile.dev.package."redb".opt-level=2"#,
        ];
        let expected = BTreeSet::from(settings.map(str::to_owned));
        assert_eq!(library_settings(manifest).unwrap(), expected);
        assert!(library_settings("[workspace]").unwrap().is_empty());
    }

    #[test]
    fn a_commit_that_is_not_there_is_named() {
        let error = format!("{:#}", commit_of("no-such-commit").unwrap_err());
        assert!(error.contains("no-such-commit"), "{error}");
    }
}
