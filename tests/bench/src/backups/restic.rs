//! Debian 13's restic with its own repository and cache. It runs on a board, so it has the same network and processor share as Bramble's jobs.

use anyhow::Result;
use lab::ask::words;
use lab::{Board, Lab, Repository};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::server::Server;

const FORGET: &str = "forget --keep-daily=14 --prune";

pub struct Restic<'a> {
    board: &'a Board,
    program: PathBuf,
    location: String,
    cache: PathBuf,
    password: String,
}

impl<'a> Restic<'a> {
    /// Creates a repository.
    pub fn init(lab: &'a Lab, location: String) -> Result<Self> {
        let restic = Self::at(lab, location, "bench")?;
        restic.run(&lab.name().dir(), "init")?;
        Ok(restic)
    }

    /// Takes a copy of one of Bramble's repositories on the same server.
    pub fn on_copy_of(lab: &'a Lab, server: &Server, repository: &Repository) -> Result<Self> {
        let copy = repository.folder().with_extension("restic");
        lab::run(
            Command::new("cp")
                .arg("--archive")
                .args([repository.folder(), &copy]),
        )
        .ok()?;
        let name = copy.file_name().unwrap_or_default().to_string_lossy();
        Self::at(lab, server.location(&name), repository.key())
    }

    /// Removes the old snapshots of one of Bramble's repositories, without its server.
    pub fn prune_on_disk(lab: &'a Lab, repository: &Repository) -> Result<()> {
        let restic = Self::at(lab, repository.folder().display().to_string(), repository.key())?;
        restic.run(repository.folder(), &format!("--no-cache {FORGET}"))
    }

    fn at(lab: &'a Lab, location: String, password: &str) -> Result<Self> {
        Ok(Self {
            password: password.to_owned(),
            board: lab.board(1),
            program: lab::packages::debian("restic")?.join("usr/bin/restic"),
            location,
            cache: lab.name().dir().join("restic-cache"),
        })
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

    /// The same for a large repository, with a run of restic for each group of volumes.
    pub fn night_of_years(&self, groups: &[&[PathBuf]], is_append_only: bool) -> Result<()> {
        let root = Path::new("/");
        self.run(root, "check --with-cache --read-data-subset=1/30")?;
        for volumes in groups {
            let paths: Vec<_> = volumes.iter().map(|path| path.to_string_lossy()).collect();
            self.run(root, &format!("backup {}", paths.join(" ")))?;
        }
        match is_append_only {
            true => Ok(()),
            false => self.run(root, FORGET),
        }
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
        lab::run(command.env("RESTIC_PASSWORD", &self.password))
            .ok()
            .map(drop)
    }
}
