//! The check of `verify` that a piece runs every test, and that every name in a filter has a test.

use std::path::Path;

use anyhow::{Result, ensure};
use clap::Args;
use lab::repository;

use super::{
    filters::{self, Filters, terms},
    groups::all_pieces,
    inventory::{Inventory, TestFn, read},
    pieces::Work,
};
use crate::verbs::{image::Image, release::Release};

const VM_SCRIPT: &str = "tests/vm/run";
const TABLE: &str = "tests/lab/src/verbs/test/groups.rs";

/// Checks the repository, without compiling anything.
pub fn check() -> Result<()> {
    let root = repository().canonicalize()?;
    let inventory = Inventory::of_workspace()?;
    let work: Vec<&Work> = all_pieces().map(|piece| &piece.work).collect();

    let mut problems = check_functions(&root, &inventory, &work)?;
    problems.extend(check_qemu_tests(&work));
    ensure!(
        problems.is_empty(),
        "tests that never run, or names without a test:\n  {}",
        problems.join("\n  ")
    );

    println!("a piece runs each of the {} tests", inventory.tests.len());
    Ok(())
}

/// The problems of `#[test]` functions and their filters.
fn check_functions(root: &Path, inventory: &Inventory, work: &[&Work]) -> Result<Vec<String>> {
    let filters = Filters::parse(&read(&root.join(filters::FILE))?)?;
    let script = read(&root.join(VM_SCRIPT))?;
    let relative = |file: &Path| file.strip_prefix(root).unwrap_or(file).display().to_string();
    let mut problems = Vec::new();

    for file in inventory.orphans(root)? {
        problems.push(format!(
            "{}: no target includes this file's tests; add a `mod` line",
            relative(&file)
        ));
    }

    for test in &inventory.tests {
        let problem = if !test.target.is_tested() {
            "is in a target with `test = false`; move the test, or turn the target's tests on"
        } else if filters.hides(test) && !has_parent(test)? && !runs_in_vm(test, &script, work) {
            "is left out by nextest's default filter; start it from a test in its file, or end its \
             #[ignore] text with a piece's command `tests/vm/run NAME` that selects it"
        } else {
            continue;
        };
        problems.push(format!("{}: {} {problem}", relative(&test.file), test.name));
    }

    let of_settings = filters.all.iter().map(|filter| (filters::FILE, filter.as_str()));
    let of_pieces = work.iter().filter_map(|work| match work {
        Work::FirstStories(filter) | Work::Containerd2(filter) => Some((TABLE, *filter)),
        _ => None,
    });
    for (file, filter) in of_settings.chain(of_pieces) {
        for term in terms(filter) {
            if !inventory.tests.iter().any(|test| term.matches(test)) {
                problems.push(format!(
                    "{file}: {}({}) matches no test; write a current name as TEXT, =NAME or #PREFIX*",
                    term.predicate, term.pattern
                ));
            }
        }
    }

    for name in names_in_script(&script) {
        if !inventory.tests.iter().any(|test| test.name.contains(name)) {
            problems.push(format!("{VM_SCRIPT}: {name} matches no test; correct the name"));
        }
    }
    Ok(problems)
}

/// True if the test is a child process, and a string in its file ends with its name.
fn has_parent(test: &TestFn) -> Result<bool> {
    let function = test.name.rsplit("::").next().unwrap_or_default();
    Ok(function.starts_with("child_") && read(&test.file)?.contains(&format!("{function}\"")))
}

/// True if a piece has the command in the test's `#[ignore]`, and the script's branch selects the test.
fn runs_in_vm(test: &TestFn, script: &str, work: &[&Work]) -> bool {
    let Some((_, verb)) = test.ignored_because.split_once(&format!("{VM_SCRIPT} ")) else {
        return false;
    };
    let command = format!("{VM_SCRIPT} {verb}");
    let has_piece = work.iter().any(|work| work.commands().contains(&command));

    let label = format!("{verb})");
    let from_label = script.lines().map(str::trim).skip_while(|line| *line != label);
    let branch = from_label.take_while(|line| *line != ";;");
    has_piece
        && branch
            .flat_map(names_in_script)
            .any(|name| test.name.contains(name))
}

/// The words that are filters for a test program, such as `vpn::`.
fn names_in_script(script: &str) -> impl Iterator<Item = &str> {
    script
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'))
        .flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':'))
        .filter(|word| word.contains("::") && word.starts_with(char::is_lowercase))
}

/// The problems of the tests of `cargo lab image` and `cargo lab release`.
fn check_qemu_tests(work: &[&Work]) -> Vec<String> {
    let mut of_image = Vec::new();
    let mut of_release = Vec::new();
    for work in work {
        match work {
            Work::Image(tests) => of_image.extend_from_slice(tests),
            Work::Release(tests) => of_release.extend_from_slice(tests),
            _ => {}
        }
    }

    // `release` calls the same functions as `image` for these tests.
    of_image.extend(
        of_release
            .iter()
            .filter(|test| ["boot", "cluster"].contains(test)),
    );

    [
        compare::<Image>("image", &of_image),
        compare::<Release>("release", &of_release),
    ]
    .concat()
}

/// Compares the values of a command's `--only` with the tests that pieces name.
fn compare<Verb: Args>(verb: &'static str, named: &[&str]) -> Vec<String> {
    let command = Verb::augment_args(clap::Command::new(verb));
    let only = command
        .get_arguments()
        .filter(|argument| argument.get_id() == "only");
    let values: Vec<_> = only.flat_map(clap::Arg::get_possible_values).collect();
    let existing: Vec<&str> = values.iter().map(|value| value.get_name()).collect();

    let mut problems = Vec::new();
    for test in existing.iter().filter(|test| !named.contains(test)) {
        problems.push(format!(
            "{TABLE}: no piece runs `cargo lab {verb} --only {test}`; add a piece"
        ));
    }
    for test in named.iter().filter(|test| !existing.contains(test)) {
        problems.push(format!(
            "{TABLE}: `cargo lab {verb}` has no test `{test}`; correct the name"
        ));
    }
    problems
}

#[cfg(test)]
mod tests;
