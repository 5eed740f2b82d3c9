//! Finds the commit for `bramble --version`, and chooses the linker script for the boards' builds.
//!
//! No other crate knows the commit, so a new commit rebuilds only this one.

use std::env;
use std::path::Path;
use std::process::Command;

/// `git archive` replaces this placeholder by the commit's hash (see `.gitattributes`).
const ARCHIVED_COMMIT: &str = "$Format:%H$";
const HASH_LENGTH: usize = 8;

fn main() {
    let folder = env!("CARGO_MANIFEST_DIR");
    println!("cargo::rerun-if-env-changed=BRAMBLE_COMMIT");
    let commit = env::var("BRAMBLE_COMMIT")
        .ok()
        .or_else(|| abbreviate(ARCHIVED_COMMIT))
        .or_else(|| checked_out_commit(&Path::new(folder).join("../..")));
    println!(
        "cargo::rustc-env=BUILT_COMMIT={}",
        commit.as_deref().unwrap_or("unknown")
    );

    let is = |name: &str, value: &str| env::var(name).is_ok_and(|set| set == value);
    let script = match is("PROFILE", "release") {
        true => "no-unwind-tables.ld",
        false => "plt-in-the-middle.ld",
    };
    println!("cargo::rerun-if-changed={script}");
    if is("TARGET", "aarch64-unknown-linux-gnu") {
        println!("cargo::rustc-link-arg-bins=-T{folder}/{script}");
    }
}

/// The beginning of a hash; none for any other text.
fn abbreviate(hash: &str) -> Option<String> {
    let short = hash.get(..HASH_LENGTH)?;
    short
        .bytes()
        .all(|byte| byte.is_ascii_hexdigit())
        .then(|| short.to_owned())
}

/// Asks git, and has cargo run this script again when the answer may have changed.
fn checked_out_commit(repository: &Path) -> Option<String> {
    let rev_parse = |arguments: &[&str]| {
        let mut git = Command::new("git");
        // With `--git-dir`, git ignores a repository around a copy of the sources, and accepts another user's checkout in a container.
        git.current_dir(repository).args(["--git-dir=.git", "rev-parse"]);
        let output = git.args(arguments).output().ok()?;
        let answer = String::from_utf8(output.stdout).ok()?;
        output.status.success().then(|| answer.trim().to_owned())
    };
    // Cargo takes a missing file for a changed one, and would rebuild each time.
    let existing = |name: &str| {
        let path = repository.join(rev_parse(&["--git-path", name])?);
        path.exists().then_some(path)
    };
    let commits = ["logs/HEAD", "reftable", "refs/heads"]
        .into_iter()
        .find_map(existing);
    for path in [existing("HEAD"), commits].into_iter().flatten() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
    abbreviate(&rev_parse(&["HEAD"])?)
}
