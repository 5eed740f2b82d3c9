//! The manual as `image/manual` builds it. mdBook makes other anchors than GitHub does, and the book lacks the rest of the repository.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, ensure};
use lab::{repository, run};

#[test]
#[ignore = "needs mdBook or micromamba"]
fn the_book_has_every_page_and_each_of_its_links_leads_somewhere() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let book = folder.path().join("manual");
    let built = run(Command::new(repository().join("image/manual"))
        .arg("--output")
        .arg(&book));
    ensure!(
        built.success() && !built.stderr.contains("WARN"),
        "{}",
        built.stderr
    );

    let docs = repository().join("daemon/docs");
    for source in files(&docs, "md")?
        .iter()
        .filter(|page| !page.ends_with("README.md"))
    {
        let page = book.join(source.strip_prefix(&docs)?).with_extension("html");
        ensure!(
            page.exists(),
            "the book lacks {}: list it in the index",
            source.display()
        );
    }

    let kinds = fs::read_to_string(repository().join("daemon/model/src/monitoring/condition/kind.rs"))?;
    let kinds: Vec<&str> = values(&kinds, " = \"").filter(|kind| *kind != "schema").collect();
    ensure!(kinds.contains(&"board-down"), "{kinds:?}");
    for kind in kinds {
        ensure!(
            book.join(format!("condition/{kind}.html")).exists(),
            "{kind} has no remedy in daemon/docs/reference/monitoring.md"
        );
    }

    let mut broken = Vec::new();
    // The server's page for missing pages has links from the site's root.
    for page in files(&book, "html")?
        .iter()
        .filter(|page| !page.ends_with("404.html"))
    {
        let html = fs::read_to_string(page)?;
        let links = values(&html, " href=\"").filter(|link| !link.contains("://"));
        // A board has no internet, so scripts and pictures must be in the book.
        for link in links
            .chain(values(&html, " src=\""))
            .filter(|link| !resolves(page, link))
        {
            broken.push(format!("{}: {link}", page.strip_prefix(&book)?.display()));
        }
    }
    ensure!(
        broken.is_empty(),
        "these links lead nowhere:\n{}",
        broken.join("\n")
    );
    Ok(())
}

/// The quoted texts after each occurrence of `start`.
fn values<'a>(text: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(start)
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
}

fn resolves(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() {
        page.to_owned()
    } else {
        page.with_file_name(file)
    };
    match anchor {
        "" => target.is_file(),
        anchor => fs::read_to_string(target).is_ok_and(|html| html.contains(&format!(" id=\"{anchor}\""))),
    }
}

/// The files with this extension, at any depth.
fn files(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in folder.read_dir()? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path, extension)?);
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push(path);
        }
    }
    Ok(found)
}
