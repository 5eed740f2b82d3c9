//! Debian's rest-server on the lab's switch, at the far end of a [`Line`].

use anyhow::Result;
use lab::ask::bramble;
use lab::{Board, Lab, Repository};
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;

use super::Background;
use super::line::Line;
use crate::TIMEOUT;

pub struct Server {
    pub line: Line,
    /// The near end of the line.
    address: SocketAddr,
    folder: PathBuf,
    _process: Background,
}

impl Server {
    pub fn start(lab: &Lab, is_append_only: bool) -> Result<Self> {
        let program = lab::packages::debian("restic-rest-server")?.join("usr/bin/restic-rest-server");
        let folder = lab.name().dir().join("repositories");
        fs::create_dir_all(&folder)?;
        let listener = lab.listen()?;
        let (address, far_end) = (listener.local_addr()?, lab.listen()?.local_addr()?);
        let log = fs::File::create(lab.name().logs().join("rest-server.log"))?;
        let mut command = Command::new(program);
        command.args(is_append_only.then_some("--append-only"));
        command.args(["--no-auth", &format!("--listen={far_end}"), "--path"]);
        command.arg(&folder).stdout(log.try_clone()?).stderr(log);
        let (process, line) = lab.on_switch(move || {
            let process = Background(command.spawn()?);
            lab::wait_for("rest-server", TIMEOUT, || Ok(Some(TcpStream::connect(far_end)?)))?;
            Ok((process, Line::start(listener, far_end)))
        })?;
        lab::join_lab(lab.name(), "rest-server", process.0.id())?;
        Ok(Self {
            line,
            address,
            folder,
            _process: process,
        })
    }

    /// The location of a repository, for Bramble and restic.
    pub fn location(&self, name: &str) -> String {
        format!("rest:http://{}/{name}/", self.address)
    }

    /// Makes a new repository the place of the cluster's backups.
    pub fn init(&self, board: &Board, name: &str) -> Result<Repository> {
        let repository = Repository::init_at(board, &self.location(name), &self.folder.join(name))?;
        // A night only prunes with a schedule, which must not start a backup during the benchmark.
        let later = board.sh(&["date", "--date=12 hours", "+%H:%M"]).ok()?;
        bramble(board, &["backup", "--schedule", &later, "--keep", "14"]).ok()?;
        Ok(repository)
    }
}
