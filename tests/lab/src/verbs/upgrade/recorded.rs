//! State folders that old releases wrote, kept in `tests/lab/recorded` so that their daemons need not be built.
//!
//! Each archive is from the only board of a cluster, after a power cut. Its keys belong to no real cluster. containerd's files are left out for
//! their size, so the board pulls its image again.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, ensure};
use lab::{
    Lab, Options,
    ask::{TIMEOUT, contains, docker, settled, words_with},
    cargo::daemon_binary,
    repository, run,
};

use super::found::SECRET;

/// In place of the lab's random join key, which would not match the recorded one.
const CLUSTER: &str = "cluster = \"recorded\"\njoin-key = \"0123456789abcdef0123456789abcdef\"\n";
/// The port that the service publishes.
const PORT: u16 = 8080;
/// Serves the volume's file, the secret and the config.
const SERVE: &str =
    "mkdir /www; cp /data/page /run/secrets/password /settings /www; exec httpd -f -p 80 -h /www";
/// The content of the volume's file.
const PAGE: &str = "recorded";

fn archive(revision: &str) -> PathBuf {
    repository().join(format!("tests/lab/recorded/{revision}.tar.xz"))
}

/// A lab of one board, which is off.
fn prepare(daemon: PathBuf) -> Result<Lab> {
    let lab = Lab::owned(
        "recorded",
        Options {
            daemon,
            by_hand: true,
            ..Options::new(1)
        },
    )?;
    let config = lab.board(1).config();
    fs::write(&config, CLUSTER.to_owned() + &fs::read_to_string(&config)?)?;
    Ok(lab)
}

/// Has `daemon` found a cluster, and saves its state folder under the name `revision`.
pub fn record(revision: &str, daemon: &Path) -> Result<()> {
    let lab = prepare(daemon.to_owned())?;
    lab.start_all()?;
    lab.ready()?;
    let board = lab.board(1);
    let file = board.state_dir().with_file_name("password");
    fs::write(&file, SECRET)?;
    for line in [
        "network create --driver overlay back".to_owned(),
        format!("secret create password {}", file.display()),
        format!("config create settings {}", file.display()),
        "node update --label-add room=kitchen board-1".to_owned(),
    ] {
        docker(board, &line)?;
    }
    let write = "run --rm --volume data:/data alpine sh -c";
    board
        .docker(&words_with(write, &format!("printf {PAGE} >/data/page")))
        .ok()?;
    // Without a digest: the lab's images differ between machines.
    let service = format!(
        "service create -d --no-resolve-image --name pages --publish {PORT}:80 --network back --secret password --config settings \
         --constraint node.labels.room==kitchen --mount type=volume,source=data,target=/data alpine sh -c"
    );
    board.docker(&words_with(&service, SERVE)).ok()?;
    settled(&lab, board, "pages", 1)?;
    serves_everything(&lab)?;
    board.power_off()?;
    let mut tar = Command::new("tar");
    tar.args(["--exclude=./containerd/*", "--create", "--xz", "--file"])
        .arg(archive(revision));
    run(tar.arg("--directory").arg(board.state_dir()).arg("."))
        .ok()
        .map(drop)
}

/// Starts today's daemon with the state that `revision` wrote.
pub fn opens(revision: &str) -> Result<()> {
    let lab = prepare(daemon_binary())?;
    let board = lab.board(1);
    fs::create_dir_all(board.state_dir())?;
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--file"]).arg(archive(revision));
    run(tar.arg("--directory").arg(board.state_dir())).ok()?;
    lab.start_all()?;
    lab.ready()?;
    serves_everything(&lab)?;
    contains(&docker(board, "network ls")?, "back")?;
    // The store also takes changes.
    docker(board, "service scale -d pages=2")?;
    settled(&lab, board, "pages", 2).map(drop)
}

fn serves_everything(lab: &Lab) -> Result<()> {
    for (path, expected) in [("/page", PAGE), ("/password", SECRET), ("/settings", SECRET)] {
        let answer = lab.wait_for(path, TIMEOUT, || {
            Ok(Some(lab.get((lab.board(1).address(), PORT).into(), path)?.ok()?))
        })?;
        ensure!(answer.body == expected, "{path} is {:?}", answer.body);
    }
    Ok(())
}
