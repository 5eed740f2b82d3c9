//! The workspace's libraries and programs, from cargo's metadata.

use std::path::PathBuf;

use anyhow::{Context, Result};
use lab::{cargo::cargo, run};
use serde::Deserialize;

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    targets: Vec<Target>,
}

/// A library or a program.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct Target {
    #[serde(skip)]
    pub package: String,
    pub name: String,
    pub kind: Vec<String>,
    pub src_path: PathBuf,
    /// Whether plain `cargo test` runs the target's tests.
    pub test: bool,
}

impl Target {
    /// Stories need root, so their programs have `test = false`, and cargo builds them only by name.
    pub fn has_stories(&self) -> bool {
        self.kind == ["test"] && !self.test
    }

    /// True if `cargo lab test` compiles the target's tests.
    pub fn is_tested(&self) -> bool {
        self.test || self.has_stories()
    }
}

pub fn all() -> Result<Vec<Target>> {
    parse(&run(&mut cargo(&["metadata", "--no-deps", "--format-version", "1"])).ok()?)
}

/// The options of cargo that select the programs with stories.
pub fn needing_root() -> Result<Vec<String>> {
    let programs = all()?.into_iter().filter(Target::has_stories);
    Ok(programs.map(|target| format!("--test={}", target.name)).collect())
}

fn parse(metadata: &str) -> Result<Vec<Target>> {
    let metadata: Metadata = serde_json::from_str(metadata).context("cannot read cargo's metadata")?;

    let mut targets = Vec::new();
    for package in metadata.packages {
        for mut target in package.targets {
            target.package.clone_from(&package.name);
            targets.push(target);
        }
    }
    Ok(targets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_test_programs_that_cargo_leaves_out_have_stories() {
        let metadata = r#"{ "packages": [{ "name": "bramble", "targets": [
            { "name": "bramble", "kind": ["bin"], "src_path": "a.rs", "test": false },
            { "name": "clusters", "kind": ["test"], "src_path": "b.rs", "test": false },
            { "name": "docs", "kind": ["test"], "src_path": "c.rs", "test": true }
        ] }] }"#;
        let found: Vec<bool> = parse(metadata).unwrap().iter().map(Target::has_stories).collect();
        assert_eq!(found, [false, true, false]);
    }
}
