//! The parts of `cargo lab test`, and the rules that choose among them.

mod second_tier;

pub use second_tier::{SECOND_TIER, VM};

/// A part of the tests. Split a part that takes longer than half an hour on two cores.
#[derive(Debug, PartialEq, Eq)]
pub struct Part {
    pub name: &'static str,
    pub covers: &'static str,
    /// Its time on two cores, without the parts that it needs. The nightly run is divided by it.
    pub minutes: u32,
    /// Earlier parts that make what this part runs.
    pub needs: &'static [&'static Part],
    /// Beginnings of the paths whose changes call for a part of the second tier.
    pub paths: &'static [&'static [&'static str]],
    pub work: Work,
}

/// The work of a part.
#[derive(Debug, PartialEq, Eq)]
pub enum Work {
    /// The runner's own.
    BuiltIn,
    /// The tests that need root and match this filter of nextest.
    Clusters(&'static str),
    /// Lines of the shell.
    Commands(&'static [&'static str]),
    /// Lines of the shell that call `tests/vm/run`. These run the tests that this machine's kernel skips.
    OtherKernel(&'static [&'static str]),
}

const fn first_tier(
    name: &'static str,
    covers: &'static str,
    minutes: u32,
    needs: &'static [&'static Part],
    work: Work,
) -> Part {
    Part {
        name,
        covers,
        minutes,
        needs,
        paths: &[],
        work,
    }
}

pub const SETUP: Part = first_tier("setup", "Installs what is missing", 1, &[], Work::BuiltIn);
pub const BUILD: Part = first_tier(
    "build",
    "Compiles the daemon and the tests of clusters",
    14,
    &[&SETUP],
    Work::BuiltIn,
);
pub const VERIFY: Part = first_tier(
    "verify",
    "Format, lints, workflows and imports",
    25,
    &[],
    Work::BuiltIn,
);
pub const UNIT: Part = first_tier(
    "unit",
    "The tests of `cargo test`, and those that need root or tools",
    6,
    &[&SETUP],
    Work::BuiltIn,
);
pub const E2E: Part = first_tier(
    "e2e",
    "Whole clusters and networks, the manual's commands, the stored state of every release",
    14,
    &[&BUILD],
    Work::BuiltIn,
);
pub const CHAOS: Part = first_tier(
    "chaos",
    "Random faults, the same in each run",
    3,
    &[&BUILD],
    Work::Clusters("test(=short_chaos)"),
);

/// The parts that CI runs for every change.
pub const FIRST_TIER: [&Part; 6] = [&SETUP, &BUILD, &VERIFY, &UNIT, &E2E, &CHAOS];

/// All parts, in the order of the table.
pub fn all() -> impl Iterator<Item = &'static Part> {
    FIRST_TIER.into_iter().chain(SECOND_TIER.iter().copied())
}

/// A cell of a table's column of parts: as wide as the longest name.
pub fn padded(name: &str) -> String {
    let width = all().map(|part| part.name.len()).max().unwrap_or_default();
    format!("{name:width$}")
}

/// The chosen parts with all that they need, in order.
pub fn with_needs(chosen: &[&'static Part]) -> Vec<&'static Part> {
    all()
        .filter(|part| chosen.iter().any(|one| one.is_or_needs(part)))
        .collect()
}

/// The filter of the part `e2e`: every test of clusters that no other part has.
pub fn other_clusters() -> String {
    let filters = all().filter_map(|part| match part.work {
        Work::Clusters(filter) => Some(format!(" and not ({filter})")),
        _ => None,
    });
    format!("default(){}", filters.collect::<String>())
}

impl Part {
    /// The first of the changed files that calls for this part. A page of the documentation counts only if the part names that page.
    pub fn called_for_by<'a>(&self, changed: &[&'a str]) -> Option<&'a str> {
        let paths = self.paths.concat();
        changed.iter().copied().find(|file| match file.ends_with(".md") {
            true => paths.contains(file),
            false => paths.iter().any(|path| file.starts_with(path)),
        })
    }

    fn is_or_needs(&self, other: &Part) -> bool {
        self == other || self.needs.iter().any(|needed| needed.is_or_needs(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lab::repository;

    fn names(parts: impl IntoIterator<Item = &'static Part>) -> Vec<&'static str> {
        parts.into_iter().map(|part| part.name).collect()
    }

    #[test]
    fn a_change_calls_for_the_parts_of_its_subject() {
        let called = |file| names(all().filter(|part| part.called_for_by(&[file]).is_some()));
        assert_eq!(called("daemon/clients/apps/ready/immich.yaml"), ["apps"]);
        assert!(called("daemon/storage/drbd/src/lib.rs").contains(&"failover"));
        assert!(called("image/initramfs/init").contains(&"image-cuts"));
        assert!(called("daemon/hardware/card/src/files.rs").contains(&"image-wifi"));
        assert!(called("tests/lab/src/verbs/image/status.rs").contains(&"image-status"));
        assert_eq!(called("daemon/docs/guide/postgresql.md"), ["e2e-data"]);
        assert_eq!(called("image/README.md"), [""; 0]);
        assert_eq!(
            called("daemon/clients/web/src/app.rs"),
            [
                "e2e-boards",
                "e2e-page",
                "e2e-household",
                "e2e-remedies",
                "e2e-page-forms"
            ]
        );
    }

    #[test]
    fn a_part_brings_what_it_needs_before_itself() {
        let release = all().find(|part| part.name == "release").unwrap();
        assert_eq!(
            names(with_needs(&[release])),
            ["setup", "build", "image-build", "release-build", "release"]
        );
        for part in all() {
            assert_eq!(with_needs(&[part]).last(), Some(&part));
        }
    }

    /// After a move, a path that is gone would never call for its part again.
    #[test]
    fn every_path_exists() {
        for path in all().flat_map(|part| part.paths.concat()) {
            let whole = repository().join(path);
            assert!(whole.exists() || whole.with_extension("rs").exists(), "{path}");
        }
    }

    #[test]
    fn the_readme_lists_every_part_with_its_minutes() {
        let readme = include_str!("../../../README.md");
        for part in all() {
            let start = format!("| `{}` |", part.name);
            let row = readme.lines().find(|line| line.starts_with(&start));
            let cell = row.and_then(|row| row.rsplit('|').nth(1)).unwrap_or_default();
            let numbers = cell.split([' ', ',']).filter_map(|word| word.parse::<u32>().ok());
            assert_eq!(numbers.sum::<u32>(), part.minutes, "{}", part.name);
        }
    }
}
