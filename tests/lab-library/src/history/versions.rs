//! Today's versions for an earlier commit's libraries. With its own lock file, every library above one that has been updated since would be
//! built a second time.

use std::{fs, path::Path};

use anyhow::Result;
use toml::Table;

use crate::{cargo::cargo, command::run, paths::repository};

/// Libraries that keep the earlier commit's version: they decide what its daemon stores and sends.
const KEPT: [&str; 3] = ["openraft", "rcgen", "redb"];

/// Replaces the lock file in an earlier commit's source.
pub(super) fn take_todays(source: &Path) -> Result<()> {
    let lock = source.join("Cargo.lock");
    let earlier: Table = fs::read_to_string(&lock)?.parse()?;
    fs::copy(repository().join("Cargo.lock"), &lock)?;
    // Adds the libraries that today's daemon has no more.
    run(cargo(&["update", "--workspace"]).current_dir(source)).ok()?;
    for (name, version) in kept(&earlier) {
        run(cargo(&["update", name, "--precise", version]).current_dir(source)).ok()?;
    }
    Ok(())
}

/// Names and versions of the [`KEPT`] libraries in a lock file.
fn kept(lock: &Table) -> Vec<(&str, &str)> {
    let packages = lock.get("package").and_then(|packages| packages.as_array());
    let packages = packages.into_iter().flatten();
    packages
        .filter_map(|package| Some((package.get("name")?.as_str()?, package.get("version")?.as_str()?)))
        .filter(|(name, _)| KEPT.contains(name))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_that_decide_formats_keep_their_versions() {
        let lock =
            r#"package = [{ name = "rcgen", version = "0.14.10" }, { name = "tokio", version = "1.54.1" }]"#;
        assert_eq!(kept(&lock.parse().unwrap()), [("rcgen", "0.14.10")]);
    }
}
