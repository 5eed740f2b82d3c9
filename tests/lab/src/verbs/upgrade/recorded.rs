//! The stored state and the backups of every release, kept in `tests/lab/recorded` so that old daemons need not be built.
//!
//! `COMMIT.tar.xz` is the state folder of the only board of a cluster, after a power cut. containerd's files are left out for their size, so the board
//! pulls its images again. `COMMIT-backups.tar.xz` is that cluster's repository. The keys in them belong to no real cluster.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab, Options,
    ask::{TIMEOUT, contains, docker, script, settled, until},
    cargo::daemon_binary,
    repository, run,
};

use super::{
    RELEASES,
    contents::{Content, FIRST_WITH_BACKUPS, PAGE, PORT, SAVED_PAGE, contents_of},
    found::SECRET,
};

/// In place of the lab's random join key, which would not match the recorded one.
const CLUSTER: &str = "cluster = \"recorded\"\njoin-key = \"0123456789abcdef0123456789abcdef\"\n";
/// The board's paths of its state and of the repository. The archives name them, so they must be the same on every machine.
const STATE: &str = "/run/card";
const BACKUPS: &str = "/run/usb";

/// One board, with the files of a release.
struct Site {
    lab: Lab,
    /// The release's place in [`RELEASES`].
    release: usize,
}

/// Has `daemon` found a cluster, and saves its state and backups under the name `commit`.
pub fn record(commit: &str, daemon: &Path) -> Result<()> {
    let release = RELEASES.iter().position(|known| *known == commit);
    let release = release.with_context(|| {
        format!("{commit} is no release: add it to RELEASES in tests/lab/src/verbs/upgrade.rs")
    })?;
    let site = Site::prepare(release, daemon.to_owned())?;
    site.start()?;
    for content in contents_of(release) {
        site.sh(content.make).with_context(|| content.make)?;
        site.has(content)?;
    }
    site.serves(PAGE)?;
    site.board().power_off()?;
    pack(&site.board().state_dir(), &site.archive(""))?;
    match site.has_backups() {
        true => pack(&site.disk(), &site.archive("-backups")),
        false => Ok(()),
    }
}

/// Starts today's daemon with the state that a release wrote.
pub fn state_opens(release: usize) -> Result<()> {
    let site = Site::prepare(release, daemon_binary())?;
    unpack(&site.archive(""), &site.board().state_dir())?;
    if site.has_backups() {
        unpack(&site.archive("-backups"), &site.disk())?;
    }
    site.start()?;
    site.serves(PAGE)?;
    contents_of(release).try_for_each(|content| site.has(content))?;
    // The store also takes changes.
    docker(site.board(), "service scale -d pages=2")?;
    settled(&site.lab, site.board(), "pages", 2).map(drop)
}

/// Has today's daemon restore the cluster and its volume on a new card, from the backups that a release made.
pub fn backups_restore(release: usize) -> Result<()> {
    let site = Site::prepare(release, daemon_binary())?;
    unpack(&site.archive("-backups"), &site.disk())?;
    site.start()?;
    site.sh(&format!(
        "bramble restore --cluster {BACKUPS}/backups <{BACKUPS}/key"
    ))?;
    site.serves(SAVED_PAGE)?;
    let mut saved = contents_of(release).filter(|content| content.is_saved);
    saved.try_for_each(|content| site.has(content))?;
    site.sh(&format!(
        "bramble backup && restic --no-cache --repo {BACKUPS}/backups --password-file {BACKUPS}/key check --read-data"
    ))
    .map(drop)
}

impl Site {
    /// The board is off, and its card is empty.
    fn prepare(release: usize, daemon: PathBuf) -> Result<Self> {
        let options = Options {
            daemon,
            by_hand: true,
            ..Options::new(1)
        };
        let lab = Lab::owned("recorded", options)?;
        let board = lab.board(1);
        let card = fs::read_to_string(board.config())?.replace(&*board.state_dir().to_string_lossy(), STATE);
        fs::write(board.config(), CLUSTER.to_owned() + &card)?;
        let site = Site { lab, release };
        fs::create_dir(site.disk())?;
        Ok(site)
    }

    fn start(&self) -> Result<()> {
        let board = self.board();
        board.power_on()?;
        for (folder, at) in [(board.state_dir(), STATE), (self.disk(), BACKUPS)] {
            board
                .sh(&["mount", "--bind", "--mkdir", &folder.to_string_lossy(), at])
                .ok()?;
        }
        board.start()?;
        until(&self.lab, board, "node ls", |nodes| nodes.contains("Ready")).map(drop)
    }

    fn board(&self) -> &Board {
        self.lab.board(1)
    }

    fn disk(&self) -> PathBuf {
        self.lab.name().dir().join("usb")
    }

    fn has_backups(&self) -> bool {
        self.release >= FIRST_WITH_BACKUPS
    }

    fn archive(&self, suffix: &str) -> PathBuf {
        repository().join(format!(
            "tests/lab/recorded/{}{suffix}.tar.xz",
            RELEASES[self.release]
        ))
    }

    /// Runs lines of the shell on the board, with the `bramble` command of its daemon.
    fn sh(&self, lines: &str) -> Result<String> {
        let daemon = lab::typed_words(&[&self.board().daemon().to_string_lossy()]);
        script(
            self.board(),
            &format!("set -e; cd /run; bramble() {{ {daemon} \"$@\"; }}; {lines}"),
        )
    }

    fn has(&self, content: &Content) -> Result<()> {
        lab::must_become(content.ask, TIMEOUT, || {
            contains(&self.sh(content.ask)?, content.answer)
        })
    }

    /// Checks the volume's file, the secret and the config, as the service's task has them.
    fn serves(&self, page: &str) -> Result<()> {
        for (path, expected) in [("/page", page), ("/password", SECRET), ("/settings", SECRET)] {
            let answer = self.lab.wait_for(path, TIMEOUT, || {
                Ok(Some(
                    self.lab.get((self.board().address(), PORT).into(), path)?.ok()?,
                ))
            })?;
            ensure!(answer.body == expected, "{path} is {:?}", answer.body);
        }
        Ok(())
    }
}

fn pack(folder: &Path, archive: &Path) -> Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--exclude=./containerd/*", "--create", "--xz", "--file"])
        .arg(archive);
    run(tar.arg("--directory").arg(folder).arg(".")).ok().map(drop)
}

fn unpack(archive: &Path, folder: &Path) -> Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--file"]).arg(archive);
    run(tar.arg("--directory").arg(folder)).ok().map(drop)
}
