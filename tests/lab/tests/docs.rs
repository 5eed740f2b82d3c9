//! The files, tests, pages and headings that the documentation and the code refer to exist.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use lab::{repository, run};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

/// The name of a page, with an optional anchor.
const PAGE_NAME: &str = r"[A-Za-z0-9_./-]*[A-Za-z0-9]\.md\b(#[a-z0-9_-]+)?";

/// The book's script and settings name the pages in their own copy of the manual, which `book.rs` checks.
const BOOK_SCRIPT: &str = ":!image/manual";
const BOOK_SETTINGS: &str = ":!image/book/book.toml";

#[test]
fn what_the_documentation_names_exists() -> Result<()> {
    if skip_without_git() {
        return Ok(());
    }
    let root = repository();
    let mut missing = Vec::new();
    for name in git(&["ls-files", "*.md"])?.lines() {
        let page = root.join(name);
        let text = read(&page)?;
        let mut names = links(&text);
        names.retain(|link| !link.contains("://") && *link != latest_release(name) && !resolves(&page, link));
        for line in text.lines() {
            names.extend(missing_files(&root, &page, line));
            names.extend(missing_tests(&root, line));
        }
        missing.extend(names.iter().map(|target| format!("{name}: {target}")));
    }
    ensure!(missing.is_empty(), "these are missing:\n{}", missing.join("\n"));
    Ok(())
}

/// Comments, messages and scripts name a page relative to their own folder, or to a folder above it.
#[test]
fn pages_that_the_code_names_exist() -> Result<()> {
    if skip_without_git() {
        return Ok(());
    }
    let root = repository();
    let found = git(&[
        "grep",
        "-I",
        "--only-matching",
        "-E",
        PAGE_NAME,
        "--",
        ":!*.md",
        BOOK_SCRIPT,
        BOOK_SETTINGS,
    ])?;
    let exists = |(file, link): (&str, &str)| {
        let file = root.join(file);
        let mut places = file.ancestors().take_while(|place| *place != root);
        places.any(|place| resolves(place, link))
    };
    let missing: Vec<_> = found
        .lines()
        .filter(|line| !line.split_once(':').is_some_and(exists))
        .collect();
    ensure!(missing.is_empty(), "these are missing:\n{}", missing.join("\n"));
    Ok(())
}

#[test]
fn the_index_lists_every_page_of_the_manual() -> Result<()> {
    if skip_without_git() {
        return Ok(());
    }
    let listed = links(&read(&repository().join("daemon/docs/README.md"))?);
    for page in git(&["ls-files", "daemon/docs/*/*.md"])?.lines() {
        let link = page.trim_start_matches("daemon/docs/");
        ensure!(listed.iter().any(|one| one == link), "the index lacks {page}");
    }
    Ok(())
}

#[test]
fn the_guides_stay_short_enough_to_be_read() -> Result<()> {
    const MAX_WORDS: usize = 25_000;
    let mut words = read(&repository().join("daemon/docs/tutorial.md"))?
        .split_whitespace()
        .count();
    for page in repository().join("daemon/docs/guide").read_dir()? {
        words += read(&page?.path())?.split_whitespace().count();
    }
    ensure!(
        words < MAX_WORDS,
        "the guides have {words} words: remove what is needless, or move details to the reference"
    );
    Ok(())
}

#[test]
fn anchors_are_derived_from_headings_as_on_github() {
    let page = "# Wi-Fi doesn't connect\n## `hardware/flash`\n## Limits\n```\n# comment\n```\n### Limits\n";
    assert_eq!(
        anchors(page),
        ["wi-fi-doesnt-connect", "hardwareflash", "limits", "limits-1"]
    );
}

#[must_use]
fn skip_without_git() -> bool {
    if !repository().join(".git").exists() {
        verdict::skip("needs a git clone, to tell the repository's files from others");
        return true;
    }
    verdict::skip_without(&[("git", "git")])
}

/// The link from a page to the repository's latest release. GitHub shows the page two levels down, in `blob/BRANCH`.
fn latest_release(page: &str) -> String {
    "../".repeat(page.matches('/').count() + 2) + "releases/latest"
}

fn git(args: &[&str]) -> Result<String> {
    let mut git = Command::new("git");
    // In a container, the clone may belong to another user.
    git.args(["-c", "safe.directory=*", "-C"]).arg(repository());
    run(git.args(args)).ok()
}

fn read(page: &Path) -> Result<String> {
    fs::read_to_string(page).with_context(|| format!("reading {}", page.display()))
}

/// The targets of a page's links and images.
fn links(text: &str) -> Vec<String> {
    let target = |event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
            Some(dest_url.into_string())
        }
        _ => None,
    };
    Parser::new_ext(text, Options::ENABLE_TABLES)
        .filter_map(target)
        .collect()
}

/// Whether the file and heading exist that a link in `source` refers to.
fn resolves(source: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => source.to_owned(),
        file => source.with_file_name(file),
    };
    match anchor {
        "" => target.exists(),
        anchor => read(&target).is_ok_and(|text| anchors(&text).iter().any(|one| one == anchor)),
    }
}

fn anchors(text: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut repeats = BTreeMap::new();
    let mut heading = String::new();
    for event in Parser::new(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(&text),
            Event::End(TagEnd::Heading(_)) => {
                let mut anchor = heading.to_lowercase().replace(' ', "-");
                anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
                let count = repeats.entry(anchor.clone()).or_insert(0);
                anchors.push(match *count {
                    0 => anchor,
                    count => format!("{anchor}-{count}"),
                });
                *count += 1;
            }
            _ => {}
        }
    }
    anchors
}

/// The code spans of a line.
fn code(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

/// Missing source files and folders. A name is relative to the page, the repository, or a name earlier in the line.
fn missing_files(root: &Path, page: &Path, line: &str) -> Vec<String> {
    let mut places: Vec<PathBuf> = page.parent().map(Path::to_owned).into_iter().collect();
    places.push(root.to_owned());
    let mut missing = Vec::new();
    for name in code(line).filter(|name| name.ends_with(".rs") || name.contains("/src")) {
        let mut paths = places.iter().map(|place| place.join(name));
        let found = paths.find(|path| path.exists());
        match found {
            None => missing.push(name.to_owned()),
            Some(found) if found.is_dir() => places.push(found),
            Some(found) => places.extend(found.parent().map(Path::to_owned)),
        }
    }
    missing
}

/// Missing tests of whole clusters, such as `faults::the_leader_is_killed`.
fn missing_tests(root: &Path, line: &str) -> Vec<String> {
    let is_missing = |name: &&str| {
        let Some((suite, test)) = name.split_once("::") else {
            return false;
        };
        let file = root.join("tests/e2e/tests").join(format!("{suite}.rs"));
        fs::read_to_string(file).is_ok_and(|text| !text.contains(&format!("fn {test}(")))
    };
    code(line).filter(is_missing).map(str::to_owned).collect()
}
