//! The programs that plain `cargo test` leaves out (`test = false`), as their tests need root. Cargo builds them only by name.

use anyhow::{Context, Result};
use lab::{cargo::cargo, run};
use serde::Deserialize;

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    test: bool,
}

/// The options of cargo that select these programs.
pub fn needing_root() -> Result<Vec<String>> {
    options(&run(&mut cargo(&["metadata", "--no-deps", "--format-version", "1"])).ok()?)
}

fn options(metadata: &str) -> Result<Vec<String>> {
    let metadata: Metadata = serde_json::from_str(metadata).context("cannot read cargo's metadata")?;
    let targets = metadata.packages.into_iter().flat_map(|package| package.targets);
    let left_out = targets.filter(|target| target.kind == ["test"] && !target.test);
    Ok(left_out.map(|target| format!("--test={}", target.name)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_test_programs_that_cargo_leaves_out_are_named() {
        let metadata = r#"{ "packages": [{ "targets": [
            { "name": "bramble", "kind": ["bin"], "test": false },
            { "name": "clusters", "kind": ["test"], "test": false },
            { "name": "docs", "kind": ["test"], "test": true }
        ] }] }"#;
        assert_eq!(options(metadata).unwrap(), ["--test=clusters"]);
    }
}
