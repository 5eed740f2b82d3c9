//! Extracts commands and files from a page of the manual.

use anyhow::{Context, Result, bail, ensure};
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag};

/// What the test does with a part of a page.
#[derive(Debug, PartialEq, Eq)]
pub enum Item {
    /// A shell line to run.
    Run(String),
    /// A shell line whose subcommands and options must exist.
    Check(String),
    /// A file that later commands read.
    File {
        /// Its name in the working folder.
        name: String,
        /// Its content.
        text: String,
    },
}

/// The items of a page, in order. Fails on a code block that the test would otherwise ignore.
pub fn items(page: &str) -> Result<Vec<Item>> {
    let mut items = Vec::new();
    let mut marker = None;
    let mut events = Parser::new_ext(page, Options::ENABLE_TABLES);
    while let Some(event) = events.next() {
        match event {
            Event::Html(html) => {
                let comment = html
                    .trim()
                    .strip_prefix("<!--")
                    .and_then(|rest| rest.strip_suffix("-->"));
                marker = comment.map(|text| text.trim().to_owned());
            }
            Event::Start(Tag::CodeBlock(kind)) => {
                let mut text = String::new();
                while let Some(Event::Text(part)) = events.next() {
                    text.push_str(&part);
                }
                items.extend(block(&kind, marker.take().as_deref(), text)?);
            }
            Event::Code(span) if is_worth_checking(&span) => items.push(Item::Check(span.into_string())),
            Event::Text(text) => ensure!(marker.is_none(), "a marker must precede a block, not: {text}"),
            _ => {}
        }
    }
    Ok(items)
}

/// Each help of the docker command costs 0.1 s, so its subcommands in running text are only checked if they have options.
fn is_worth_checking(span: &str) -> bool {
    span.starts_with("bramble ") || (span.starts_with("docker ") && span.contains(" -"))
}

fn block(kind: &CodeBlockKind<'_>, marker: Option<&str>, text: String) -> Result<Vec<Item>> {
    let language: &str = match kind {
        CodeBlockKind::Fenced(language) => language,
        CodeBlockKind::Indented => "",
    };
    let lines = |item: fn(String) -> Item| -> Vec<Item> {
        let joined = text.replace("\\\n", " ");
        joined.lines().map(str::to_owned).map(item).collect()
    };
    let marker = marker.map(|marker| {
        marker
            .split_once(": ")
            .with_context(|| format!("bad marker: {marker}"))
    });
    Ok(match (language, marker.transpose()?) {
        ("sh", None) => lines(Item::Run),
        ("sh", Some(("not run", _))) => lines(Item::Check),
        ("yaml" | "toml" | "json" | "ini" | "text" | "dockerfile" | "bash", None) => Vec::new(),
        ("yaml" | "toml" | "json", Some(("file", name))) => vec![Item::File {
            name: name.to_owned(),
            text,
        }],
        _ => bail!("this block has an unknown language or marker:\n{text}"),
    })
}

/// The targets of a page's links.
pub fn links(page: &str) -> Vec<String> {
    let target = |event| match event {
        Event::Start(Tag::Link { dest_url, .. }) => Some(dest_url.into_string()),
        _ => None,
    };
    Parser::new(page).filter_map(target).collect()
}

/// The words of each command in a shell line.
pub fn commands(line: &str) -> Result<Vec<Vec<String>>> {
    let words = shell_words::split(line).with_context(|| format!("parsing `{line}`"))?;
    let commands = words.split(|word| ["|", "&&", "||"].contains(&word.as_str()) || word.ends_with(';'));
    Ok(commands.map(<[String]>::to_vec).collect())
}

#[test]
fn blocks_are_run_or_marked() {
    let page = "Use `docker ps -a`.\n\n```sh\na \\\nb\n```\n\n1. Then:\n\n   <!-- not run: reboots -->\n   ```sh\n   c\n   ```\n";
    assert_eq!(
        items(page).unwrap(),
        [
            Item::Check("docker ps -a".into()),
            Item::Run("a  b".into()),
            Item::Check("c".into())
        ]
    );
    for unchecked in [
        "    docker ps\n",
        "```\ndocker ps\n```\n",
        "<!-- not run -->\n```sh\ndocker ps\n```\n",
        "<!-- not run: reboots -->\n\nText\n\n```sh\ndocker ps\n```\n",
    ] {
        assert!(items(unchecked).is_err(), "{unchecked}");
    }
}
