//! Finds every `#[test]` in the sources, with the name that the test harness gives it.
//!
//! Compiled programs can't list the tests that are never compiled, and a parser of Rust would not look into
//! `proptest!`. So this module reads lines, and relies on rustfmt's layout, which `verify` enforces.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use super::targets::{self, Target};

/// A test function in one target. A file that two targets include yields each of its tests twice.
#[derive(Debug)]
pub struct TestFn {
    pub target: Target,
    /// With its modules: `mesh::turns`.
    pub name: String,
    pub file: PathBuf,
    /// The text of `#[ignore = "…"]`, or empty.
    pub ignored_because: String,
}

/// The tests of some targets.
#[derive(Debug, Default)]
pub struct Inventory {
    pub tests: Vec<TestFn>,
    /// The files that the targets include.
    files: BTreeSet<PathBuf>,
}

impl Inventory {
    pub fn of_workspace() -> Result<Self> {
        Self::of(&targets::all()?)
    }

    pub fn of(targets: &[Target]) -> Result<Self> {
        let mut inventory = Inventory::default();
        for target in targets {
            inventory.read_module(target, &target.src_path, &target.src_path.with_file_name(""), "")?;
        }
        Ok(inventory)
    }

    /// The files below a folder that have tests, but belong to no target.
    pub fn orphans(&self, folder: &Path) -> Result<Vec<PathBuf>> {
        let mut orphans = Vec::new();
        for entry in folder.canonicalize()?.read_dir()? {
            let entry = entry?;
            let path = entry.path();
            let name = entry.file_name().to_string_lossy().into_owned();

            // Cargo marks its output with CACHEDIR.TAG, unless the folder existed before.
            if name.starts_with('.') || name == "target" || path.join("CACHEDIR.TAG").exists() {
                continue;
            }

            if entry.file_type()?.is_dir() {
                orphans.extend(self.orphans(&path)?);
            } else if name.ends_with(".rs")
                && !self.files.contains(&path)
                && read(&path)?
                    .lines()
                    .any(|line| is_test_attribute(line.trim_start()))
            {
                orphans.push(path);
            }
        }
        Ok(orphans)
    }

    /// Reads a file and its submodules, whose files are in `folder`. `prefix` is empty or ends with `::`.
    fn read_module(&mut self, target: &Target, file: &Path, folder: &Path, prefix: &str) -> Result<()> {
        let text = read(file)?;
        let file = file.canonicalize()?;
        self.files.insert(file.clone());

        for item in items(&text) {
            let name = format!("{prefix}{}", item.path.join("::"));
            if item.is_test {
                self.tests.push(TestFn {
                    target: target.clone(),
                    name,
                    file: file.clone(),
                    ignored_because: item.attribute("#[ignore = ").unwrap_or_default().to_owned(),
                });
                continue;
            }

            let mut subfolder = folder.join(item.path.join("/"));
            let mut module = subfolder.with_extension("rs");
            if let Some(path) = item.attribute("#[path = ") {
                let sibling = if item.path.len() == 1 { &file } else { &module };
                module = sibling.with_file_name(path);
                subfolder = module.with_file_name("");
            } else if !module.exists() {
                module = subfolder.join("mod.rs");
            }
            self.read_module(target, &module, &subfolder, &format!("{name}::"))?;
        }
        Ok(())
    }
}

/// Reads a text file.
pub fn read(file: &Path) -> Result<String> {
    fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))
}

/// A test function, or a line `mod NAME;`.
struct Item<'a> {
    is_test: bool,
    /// The enclosing inline modules, and the item's name.
    path: Vec<&'a str>,
    attributes: Vec<&'a str>,
}

impl Item<'_> {
    /// The string in the attribute that begins with `start`.
    fn attribute(&self, start: &str) -> Option<&str> {
        self.attributes
            .iter()
            .find_map(|line| line.strip_prefix(start)?.split('"').nth(1))
    }
}

fn items(text: &str) -> Vec<Item<'_>> {
    let mut items = Vec::new();
    let mut modules = Vec::new();
    let mut attributes = Vec::new();

    for line in text.lines() {
        let code = line.trim_start();
        if code.starts_with("#[") {
            attributes.push(code);
            continue;
        }
        let Some((keyword, name)) = declaration(code) else {
            continue;
        };
        let attributes = std::mem::take(&mut attributes);

        // Indentation tells where a module ends. A brace could belong to a string.
        modules.truncate((line.len() - code.len()) / 4);

        let is_test = attributes.iter().copied().any(is_test_attribute);
        if keyword == "mod" && code.contains('{') {
            modules.push(name);
        } else if is_test || (keyword == "mod" && code.contains(';')) {
            let path = [&modules[..], &[name]].concat();
            items.push(Item {
                is_test,
                path,
                attributes,
            });
        }
    }
    items
}

/// The keyword and the name, if the line begins a module, a function or a block of property tests.
fn declaration(code: &str) -> Option<(&str, &str)> {
    let mut words = code
        .split(' ')
        .skip_while(|word| word.starts_with("pub") || *word == "async");
    let keyword = words
        .next()
        .filter(|word| matches!(*word, "mod" | "fn") || word.ends_with("proptest!"))?;
    let name = words.next()?.split(['(', ';']).next()?;
    Some((keyword, name))
}

fn is_test_attribute(code: &str) -> bool {
    let path = code
        .strip_prefix("#[")
        .and_then(|rest| rest.split(['(', ']']).next());
    path.is_some_and(|path| path == "test" || path.ends_with("::test"))
}
