//! The daemon as users get it from `cargo install --git`, which ignores the lock file unless it is told otherwise.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Stdio,
};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::{
    cargo::{cargo, target},
    command::{run, typed},
    history::{commit_of, git, wrapper_in},
    paths::{repository, tools},
};

/// Installs the daemon of `HEAD` as `bin/bramble` in `root`, with more `options` of `cargo install`, and shows cargo's progress. Returns a
/// line for each library whose version is not in the lock file.
///
/// # Errors
/// When the installation fails.
pub fn install(root: &Path, options: &[&str]) -> Result<Vec<String>> {
    let commit = commit_of("HEAD")?;
    let lock = run(&mut git(&["show", &format!("{commit}:Cargo.lock")])).ok()?;
    let url = format!("file://{}", repository().display());
    let mut command = cargo(&["install", "--git", &url, "bramble"]);
    command
        .args(options)
        .arg("--message-format=json-render-diagnostics")
        .arg("--root")
        .arg(root)
        // Libraries that are as in the checkout's build are not compiled again.
        .env(
            "RUSTC_WORKSPACE_WRAPPER",
            wrapper_in(&tools().join("install").join(commit))?,
        )
        .env("CARGO_BUILD_BUILD_DIR", target())
        .env("CARGO_TARGET_DIR", root.join("target"))
        .env("CARGO_INCREMENTAL", "0")
        .stderr(Stdio::inherit());
    let output = command.output().context("cannot start cargo")?;
    ensure!(output.status.success(), "`{}` failed", typed(&command));
    differences(&lock, &String::from_utf8_lossy(&output.stdout))
}

#[derive(Deserialize)]
struct LockFile {
    package: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
}

/// A message of cargo about a package that it has built, or found up to date.
#[derive(Deserialize)]
struct Message {
    package_id: String,
}

/// Compares the libraries in cargo's JSON `messages` with a lock file.
fn differences(lock: &str, messages: &str) -> Result<Vec<String>> {
    let lock: LockFile = toml::from_str(lock).context("cannot read Cargo.lock")?;
    let mut locked = BTreeMap::<_, Vec<_>>::new();
    for Package { name, version } in &lock.package {
        locked.entry(name.as_str()).or_default().push(version.as_str());
    }
    let libraries: BTreeSet<String> = messages
        .lines()
        .filter_map(|line| Some(serde_json::from_str::<Message>(line).ok()?.package_id))
        .filter(|id| !id.starts_with("path+"))
        .collect();
    ensure!(!libraries.is_empty(), "cargo's output names no library");
    let mut lines = Vec::new();
    for id in &libraries {
        let library = id.rsplit_once('#').and_then(|(_, end)| end.split_once('@'));
        let (name, version) = library.with_context(|| format!("cannot read the package ID {id}"))?;
        match locked.get(name) {
            Some(versions) if versions.contains(&version) => {}
            Some(versions) => lines.push(format!("{name} {version} (locked: {})", versions.join(", "))),
            None => lines.push(format!("{name} {version} (new)")),
        }
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_and_new_libraries_are_listed_once() {
        let lock = r#"package = [
            { name = "rcgen", version = "0.14.10" },
            { name = "syn", version = "1.0.9" },
            { name = "syn", version = "2.0.1" },
        ]"#;
        let messages = r#"
            {"package_id":"registry+https://example.org/index#rcgen@0.14.12"}
            {"package_id":"registry+https://example.org/index#rcgen@0.14.12"}
            {"package_id":"registry+https://example.org/index#syn@2.0.1"}
            {"package_id":"registry+https://example.org/index#pem@3.0.0"}
            {"package_id":"path+file:///checkout/daemon/bramble#0.3.0"}
            {"reason":"build-finished","success":true}
        "#;
        assert_eq!(
            differences(lock, messages).unwrap(),
            ["pem 3.0.0 (new)", "rcgen 0.14.12 (locked: 0.14.10)"]
        );
        assert!(differences(lock, "").is_err());
    }
}
