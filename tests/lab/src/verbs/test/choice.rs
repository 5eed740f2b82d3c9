//! Turns the names on the command line into pieces and single tests.

use anyhow::{Context, Result, ensure};

use super::{
    filters::Filters,
    groups::{GROUPS, STORIES, all_pieces},
    inventory::{Inventory, TestFn},
    pieces::{BUILD, Piece, SETUP},
};

/// Values of `--only` in release 0.4.0, which now stand for the group `stories`.
const STORY_ALIASES: &str = "apps clients stores e2e-backups e2e-boards e2e-command-line e2e-daily e2e-data \
    e2e-engine e2e-existing-data e2e-faults e2e-guards e2e-household e2e-lan e2e-moving e2e-outside e2e-page \
    e2e-page-forms e2e-remedies e2e-restores e2e-review e2e-room e2e-sources";

/// The contents of a run.
pub struct Choice {
    /// With the pieces that they need, in order.
    pub pieces: Vec<&'static Piece>,
    /// Substrings of tests' names.
    pub patterns: Vec<String>,
    /// The tests that match a pattern.
    pub tests: Vec<TestFn>,
}

impl Choice {
    pub fn of(pieces: impl IntoIterator<Item = &'static Piece>) -> Self {
        Choice {
            pieces: pieces.into_iter().collect(),
            patterns: Vec::new(),
            tests: Vec::new(),
        }
    }

    /// `only` has groups and pieces. `names` may also have substrings of tests' names.
    pub fn named(only: &[String], names: &[String]) -> Result<Self> {
        let mut pieces = Vec::new();
        for name in only {
            pieces.extend(value_of_only(name)?);
        }

        let mut patterns = Vec::new();
        for name in names {
            match group_or_piece(name) {
                Some(found) => pieces.extend(found),
                // No test's name has a hyphen.
                None if name.starts_with("e2e-") => pieces.extend(value_of_only(name)?),
                None => patterns.push(name.clone()),
            }
        }

        let tests = find_tests(&patterns)?;
        pieces.extend(
            tests
                .iter()
                .map(|test| if test.target.has_stories() { &BUILD } else { &SETUP }),
        );
        Ok(Choice {
            pieces: with_needs(&pieces),
            patterns,
            tests,
        })
    }

    pub fn print(&self) {
        println!("{:8} {:17} minutes  runs", "group", "piece");
        for piece in &self.pieces {
            let group = GROUPS.iter().find(|(_, pieces)| pieces.contains(piece));
            let group = group.map_or("", |(name, _)| name);
            println!(
                "{group:8} {:17} {:7}  {}",
                piece.name,
                piece.minutes,
                piece.work.description()
            );
        }

        for test in &self.tests {
            println!("test     {} {}", test.target.name, test.name);
        }
    }
}

/// The chosen pieces with all that they need, in order.
pub fn with_needs(chosen: &[&'static Piece]) -> Vec<&'static Piece> {
    all_pieces()
        .filter(|piece| chosen.iter().any(|wanted| wanted.is_or_needs(piece)))
        .collect()
}

fn group_or_piece(name: &str) -> Option<&'static [Piece]> {
    match GROUPS.iter().find(|(group, _)| *group == name) {
        Some((_, pieces)) => Some(pieces),
        None => all_pieces()
            .find(|piece| piece.name == name)
            .map(std::slice::from_ref),
    }
}

fn value_of_only(name: &str) -> Result<&'static [Piece]> {
    if STORY_ALIASES.split(' ').any(|alias| alias == name) {
        eprintln!(
            "note: `{name}` runs the whole group `stories`. For fewer tests, name them: \
             `cargo lab test git_apps::`"
        );
        return Ok(STORIES);
    }

    group_or_piece(name)
        .with_context(|| format!("no group or piece is named `{name}`: see `cargo lab test --all --list`"))
}

/// Searches the sources, so that a mistyped name fails before anything is compiled.
fn find_tests(patterns: &[String]) -> Result<Vec<TestFn>> {
    if patterns.is_empty() {
        return Ok(Vec::new());
    }
    let mut tests = Inventory::of_workspace()?.tests;
    tests.retain(|test| test.target.is_tested());
    let filters = Filters::read()?;

    for pattern in patterns {
        let mut matching = tests.iter().filter(|test| test.name.contains(pattern)).peekable();
        let first = *matching.peek().with_context(|| {
            format!(
                "`{pattern}` is no group or piece, and is in no test's name: \
                 see `cargo lab test --all --list`"
            )
        })?;
        ensure!(
            matching.any(|test| !filters.hides(test)),
            "{} can't run by its name: {}",
            first.name,
            first.ignored_because
        );
    }

    tests.retain(|test| !filters.hides(test) && patterns.iter().any(|pattern| test.name.contains(pattern)));
    Ok(tests)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn only(name: &str) -> Result<Vec<&'static str>> {
        let choice = Choice::named(&[name.to_owned()], &[])?;
        Ok(choice.pieces.iter().map(|piece| piece.name).collect())
    }

    #[test]
    fn every_piece_runs_singly_after_its_needs() {
        assert_eq!(
            only("release-pi3").unwrap(),
            ["setup", "build", "image-build", "release-build", "release-pi3"]
        );

        for piece in all_pieces() {
            assert_eq!(group_or_piece(piece.name), Some(std::slice::from_ref(piece)));
            assert_eq!(with_needs(&[piece]).last(), Some(&piece));
        }
    }

    #[test]
    fn an_alias_runs_its_group_and_an_unknown_name_fails() {
        assert_eq!(only("e2e-restores").unwrap(), only("stories").unwrap());
        assert!(only("e2e-restors").is_err());

        let without_option = Choice::named(&[], &["e2e-restores".to_owned()]).unwrap();
        assert!(without_option.pieces.contains(&&STORIES[0]));
    }
}
