//! `--since`: the groups that changed files call for.
//!
//! A file calls for every group unless a rule narrows that down. So a new or renamed folder causes more tests
//! to run, never fewer.

use anyhow::Result;
use lab::history;

use super::groups::GROUPS;

const WITHOUT_IMAGE: &[&str] = &["stories", "upgrade", "kernel", "failover", "misc"];

/// Folders, and the only groups that their files call for.
const RULES: [(&[&str], &[&str]); 6] = [
    (
        &["daemon/docs/", "daemon/clients/web/", "tests/clients/"],
        &["stories"],
    ),
    (
        &["daemon/apps/", "daemon/clients/"],
        &["stories", "upgrade", "misc"],
    ),
    (&["daemon/api/"], &["stories", "upgrade"]),
    (
        &[
            "daemon/cluster/",
            "daemon/controllers/",
            "daemon/engine/",
            "daemon/network/",
            "daemon/storage/",
            "tests/e2e/",
            "tests/vm/",
        ],
        WITHOUT_IMAGE,
    ),
    (
        &["cross/", "hardware/", "tests/machine/"],
        &["image", "release", "misc"],
    ),
    (&[".github/", "tests/fuzz/"], &["misc"]),
];

/// Prints each group with the first file that calls for the group.
pub fn print_groups(commit: &str) -> Result<()> {
    let changed = history::changed_since(commit)?;

    let mut groups = Vec::new();
    for (group, _) in GROUPS {
        if let Some(file) = changed.lines().find(|file| calls_for(file, group)) {
            println!("{group:8} {file}");
            groups.push(group);
        }
    }

    if groups.is_empty() {
        println!("the changes since {commit} call for nothing but `cargo lab test`");
    } else {
        println!(
            "\nbeside `cargo lab test`, run:\n\n    cargo lab test {}",
            groups.join(" ")
        );
    }
    Ok(())
}

fn calls_for(file: &str, group: &str) -> bool {
    // Stories run the commands of the manual.
    if file.is_empty() || (file.ends_with(".md") && !file.starts_with("daemon/docs/")) {
        return false;
    }

    // The lab's setup and tests/vm get their packages by these scripts.
    if ["cross/debian-archive", "cross/host-packages"].contains(&file) {
        return true;
    }

    // The code for system updates is spread over the daemon, and only an image runs all of that code.
    let is_daemon_code = file.starts_with("daemon/") && file.ends_with(".rs");
    if is_daemon_code && (file.contains("/update") || file.contains("/system")) {
        return true;
    }

    let rule = RULES
        .iter()
        .find(|(folders, _)| folders.iter().any(|folder| file.starts_with(folder)));
    rule.is_none_or(|(_, groups)| groups.contains(&group))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(file: &str) -> Vec<&'static str> {
        GROUPS
            .iter()
            .map(|(name, _)| *name)
            .filter(|group| calls_for(file, group))
            .collect()
    }

    #[test]
    fn every_change_of_the_daemon_calls_for_all_stories() {
        assert!(calls_for("daemon/clients/workflows/src/put_back.rs", "stories"));
        assert!(calls_for("daemon/fsutil/src/file_tree/put_back.rs", "stories"));

        for (folders, expected) in RULES {
            for folder in folders {
                assert_eq!(groups(folder), expected);
                assert!(!folder.starts_with("daemon/") || expected.contains(&"stories"));
            }
        }
    }

    #[test]
    fn unknown_files_and_system_updates_call_for_all_groups() {
        for file in [
            "Cargo.lock",
            "cross/host-packages",
            "daemon/new/src/lib.rs",
            "daemon/clients/cli/src/update.rs",
        ] {
            assert_eq!(groups(file).len(), GROUPS.len(), "{file}");
        }
    }

    #[test]
    fn only_pages_of_the_manual_call_for_tests() {
        assert_eq!(groups("daemon/docs/guide/postgresql.md"), ["stories"]);
        assert!(groups("image/README.md").is_empty());
        assert!(groups("").is_empty());
    }
}
