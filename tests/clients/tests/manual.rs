//! The commands in the manual work.
//!
//! All `sh` blocks of the guides and the reference run on one cluster, in the order of the manual's index; the guide to
//! PostgreSQL has a cluster of its own. A comment before a block changes that:
//!
//! | comment | the block |
//! |---|---|
//! | `<!-- not run: REASON -->` | is only checked against `--help`, like the commands in running text |
//! | `<!-- file: NAME -->` | is saved in the working folder, for later commands |

mod options;
mod postgresql;

use std::io;
use std::{fs, os::unix::fs::symlink, path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use bramble_clients::{
    docker_config,
    manual_page::{self, Item},
};
use lab::{Board, CommandOutput, Lab, docker_command, patience, repository};

use options::OptionChecker;

/// This page locks a board out, so it runs after the others.
const LAST_PAGE: &str = "guide/access";
/// Boards of the lab share this machine's disks, so a forgotten marker must not run `mkfs` or `reboot`.
const RUNNABLE: [&str; 5] = ["docker", "bramble", "curl", "sed", "tar"];
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn commands_in_the_manual_work() -> Result<()> {
    let items = read_pages(guides_and_reference()?)?;
    type_all(&Terminal::new(&Lab::up("manual", 3)?)?, &items)
}

/// Checks all commands, and then runs those that are to run.
fn type_all(terminal: &Terminal<'_>, items: &[(String, Item)]) -> Result<()> {
    let mut checker = OptionChecker::new(terminal);
    let mut mistakes = Vec::new();
    for (page, item) in items {
        let checked = match item {
            Item::Run(line) => terminal.ensure_runnable(line),
            Item::Check(line) => checker.check(line),
            Item::File { .. } => Ok(()),
        };
        mistakes.extend(checked.err().map(|error| format!("{page}: {error:#}")));
    }
    ensure!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    for wrong in [
        "docker service ls --bogus",
        "ssh root@home-2.local bramble volume bogus",
    ] {
        ensure!(checker.check(wrong).is_err(), "`{wrong}` was accepted");
    }
    ensure!(terminal.ensure_runnable("docker info | sort").is_err());

    for (page, item) in items {
        match item {
            Item::Run(line) => {
                println!("{page}: {line}");
                terminal.run(line).ok().with_context(|| page.clone())?;
            }
            Item::File { name, text } => fs::write(terminal.folder.join(name), terminal.adapt(text))?,
            Item::Check(_) => {}
        }
    }
    Ok(())
}

fn read(page: &str) -> io::Result<String> {
    fs::read_to_string(repository().join("daemon/docs").join(page))
}

fn guides_and_reference() -> Result<Vec<String>> {
    let mut pages = manual_page::links(&read("README.md")?);
    pages.retain(|page| page.starts_with("guide/") || page.starts_with("reference/"));
    pages.retain(|page| !page.starts_with(postgresql::PAGE));
    ensure!(pages.iter().any(|page| page.starts_with(LAST_PAGE)), "{pages:?}");
    pages.sort_by_key(|page| page.starts_with(LAST_PAGE));
    Ok(pages)
}

/// The items of these pages, each with the name of its page.
fn read_pages(pages: Vec<String>) -> Result<Vec<(String, Item)>> {
    let mut all = Vec::new();
    for page in pages {
        let items = manual_page::items(&read(&page)?).with_context(|| page.clone())?;
        all.extend(items.into_iter().map(|item| (page.clone(), item)));
    }
    Ok(all)
}

/// A shell on the first board, with `bramble`, `docker` and its plugins.
struct Terminal<'a> {
    board: &'a Board,
    folder: PathBuf,
    docker_config: PathBuf,
}

impl<'a> Terminal<'a> {
    fn new(lab: &'a Lab) -> Result<Self> {
        let board = lab.board(1);
        let folder = lab.name().dir().join("terminal");
        fs::create_dir_all(folder.join("bin"))?;
        fs::create_dir_all(folder.join("usb"))?;
        symlink(board.daemon(), folder.join("bin/bramble"))?;
        symlink(docker_command(), folder.join("bin/docker"))?;
        Ok(Terminal {
            board,
            folder,
            docker_config: docker_config(board)?,
        })
    }

    /// Replaces the manual's boards, paths and images by those of the lab.
    fn adapt(&self, text: &str) -> String {
        text.replace("ssh root@home-1.local ", "")
            .replace("home-", "board-")
            .replace("/var/lib/bramble/disks/disk-3f2a9c1b", "/mnt/usb")
            .replace("/mnt/usb", &self.folder.join("usb").to_string_lossy())
            .replace("/run/docker.sock", &self.board.socket().to_string_lossy())
            .replace("nginx:1.27", "nginx:1.10")
            .replace("nginx:1.28", "nginx:1.11")
            .replace("postgres:17", "postgres:15-alpine")
    }

    fn ensure_runnable(&self, line: &str) -> Result<()> {
        for command in manual_page::commands(&self.adapt(line))? {
            ensure!(
                command
                    .first()
                    .is_some_and(|program| RUNNABLE.contains(&program.as_str())),
                "the lab can't run `{line}`: put <!-- not run: REASON --> before its block"
            );
        }
        Ok(())
    }

    fn run(&self, line: &str) -> CommandOutput {
        self.shell(&self.adapt(line))
    }

    fn shell(&self, line: &str) -> CommandOutput {
        let script =
            format!("cd \"$0\"; export PATH=$PWD/bin:$PATH DOCKER_CONFIG=$1; unset DOCKER_CONTEXT; {line}");
        let limit = patience(COMMAND_TIMEOUT).as_secs().to_string();
        let (folder, config) = (
            self.folder.to_string_lossy(),
            self.docker_config.to_string_lossy(),
        );
        let mut output = self.board.sh(&[
            "timeout", &limit, "bash", "-eo", "pipefail", "-c", &script, &folder, &config,
        ]);
        output.command = line.to_owned();
        output
    }
}
