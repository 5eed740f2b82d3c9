//! Debian 13's restic with its own repository and cache. It runs on a board, so it has the same network and processor share as Bramble's jobs.

use anyhow::Result;
use lab::ask::words;
use lab::{Board, Lab};
use std::fs;
use std::path::{Path, PathBuf};

pub struct Restic<'a> {
    board: &'a Board,
    program: PathBuf,
    location: String,
    cache: PathBuf,
}

impl<'a> Restic<'a> {
    /// Creates a repository.
    pub fn init(lab: &'a Lab, location: String) -> Result<Self> {
        let restic = Self {
            board: lab.board(1),
            program: lab::packages::debian("restic")?.join("usr/bin/restic"),
            location,
            cache: lab.name().dir().join("restic-cache"),
        };
        restic.run(&lab.name().dir(), "init")?;
        Ok(restic)
    }

    pub fn backup(&self, data: &Path) -> Result<()> {
        self.run(data, "backup .")
    }

    /// The work of a scheduled backup. Bramble reads a repository of up to 256 MiB completely. restic only prunes after
    /// it has removed a snapshot.
    pub fn night(&self, data: &Path) -> Result<()> {
        self.run(data, "check --with-cache --read-data")?;
        self.backup(data)?;
        self.run(data, "forget --keep-last=1 --prune")
    }

    /// Restores the last backup into a new folder.
    pub fn restore(&self, target: &Path) -> Result<()> {
        fs::create_dir(target)?;
        self.run(target, "restore latest --target=.")
    }

    fn run(&self, folder: &Path, line: &str) -> Result<()> {
        let mut command = self.board.command(&["env", "--chdir"])?;
        command.arg(folder).arg(&self.program);
        command.args(["--quiet", "--repo", &self.location, "--cache-dir"]);
        command.arg(&self.cache).args(words(line));
        lab::run(command.env("RESTIC_PASSWORD", "bench")).ok().map(drop)
    }
}
