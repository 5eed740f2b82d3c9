//! Backups on an S3 server with Amazon's rules, on Garage, and on restic's `rest-server`.

use crate::backup::{key, with_volume};
use anyhow::{Result, ensure};
use bramble_e2e::{bramble, contains, docker, until, words};
use lab::{Board, CommandOutput, Lab, Running, packages};

const STRICT_S3: &str = include_str!("../programs/strict_s3.py");
const GARAGE: &str = include_str!("../programs/garage.sh");
/// In the form that Garage requires.
pub const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

#[derive(Clone, Copy)]
struct Login {
    place: &'static str,
    access_key: &'static str,
    secret: &'static str,
    /// Only for restic: Bramble learns the region from the server.
    region: &'static str,
}

const OWNER: Login = Login {
    place: "s3:http://127.0.0.1:9797/backups/home",
    access_key: "owner",
    secret: SECRET,
    region: "eu-central-1",
};

impl Login {
    fn run(self, board: &Board, command: &[&str]) -> CommandOutput {
        let keys = format!(
            "env AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY={}",
            self.access_key, self.secret
        );
        board.sh(&[&words(&keys)[..], command].concat())
    }

    fn init(self, board: &Board, options: &[&str]) -> CommandOutput {
        let daemon = board.daemon().display().to_string();
        let init = [daemon.as_str(), "backup", "init", self.place];
        self.run(board, &[&init[..], options].concat())
    }

    fn check_with_restic(self, board: &Board, key: &str) -> Result<()> {
        let line = format!(
            "RESTIC_PASSWORD={key} AWS_DEFAULT_REGION={} restic --no-cache --no-lock --repo {} check --read-data",
            self.region, self.place
        );
        self.run(board, &words(&line)).ok().map(drop)
    }
}

/// Starts a server on the board, and waits for its first answer.
pub fn serve(lab: &Lab, port: u16, command: &[&str]) -> Result<Running> {
    let server = lab.board(1).spawn(command)?;
    lab.wait_for("the server's answer", bramble_e2e::TIMEOUT, || {
        Ok(lab.board(1).get(([127, 0, 0, 1], port).into(), "/").ok())
    })?;
    Ok(server)
}

pub fn serve_strict_s3(lab: &Lab) -> Result<Running> {
    serve(lab, 9797, &["/usr/bin/python3", "-c", STRICT_S3, "9797", SECRET])
}

fn command(board: &Board, line: &str) -> CommandOutput {
    bramble(board, &words(line))
}

/// A night's backup is restored, and restic reads it. The server's keys are kept where nobody sees them.
fn takes_backups(board: &Board, login: Login) -> Result<()> {
    let key = key(&login.init(board, &[]).ok()?)?;
    with_volume(board, "db", "echo one > /data/file")?;
    command(board, "backup --schedule 03:00").ok()?;
    contains(&command(board, "backup prune").ok()?, "cluster saved")?;
    contains(&command(board, "restore --volume db --file file").ok()?, "one")?;
    let inspected = docker(board, "secret inspect bramble-backup")?;
    ensure!(
        inspected.contains(login.place) && !inspected.contains(SECRET),
        "{inspected}"
    );
    login.check_with_restic(board, &key)
}

pub fn amazons_rules_are_met(lab: &Lab) -> Result<()> {
    let (board, _server) = (lab.board(1), serve_strict_s3(lab)?);
    let (place, secret) = ("s3:http://127.0.0.1:9797/none/home", "wrong");
    for (login, reason) in [
        (Login { place, ..OWNER }, "the server has no bucket none"),
        (Login { secret, ..OWNER }, "SignatureDoesNotMatch"),
    ] {
        contains(&login.init(board, &[]).fails()?, reason)?;
    }
    takes_backups(board, OWNER)
}

pub fn garage_takes_backups(lab: &Lab) -> Result<()> {
    let (board, disk) = (lab.board(1), tempfile::tempdir()?);
    let program = packages::program("garage", "conda install --channel conda-forge garage")?;
    let (program, folder) = (program.display().to_string(), disk.path().display().to_string());
    let script = ["sh", "-c", GARAGE, "garage.sh", program.as_str(), folder.as_str()];
    let _server = serve(lab, 3900, &[&script[..], &["serve"]].concat())?;
    let login = Login {
        place: "s3:http://127.0.0.1:3900/backups/home",
        access_key: "GK0123456789abcdef01234567",
        secret: SECRET,
        region: "garage",
    };
    board
        .sh(&[&script[..], &["set-up", login.access_key, SECRET]].concat())
        .ok()?;
    let mistyped = Login {
        secret: "wrong",
        ..login
    };
    contains(&mistyped.init(board, &[]).fails()?, "Invalid signature")?;
    takes_backups(board, login)
}

#[test]
fn append_only_servers_take_backups() -> Result<()> {
    let program = packages::debian("restic-rest-server")?.join("usr/bin/restic-rest-server");
    let (lab, disk) = (&Lab::up("append-only", 1)?, tempfile::tempdir()?);
    let (program, folder) = (program.display().to_string(), disk.path().display().to_string());
    let rest_server = |mode: &str| {
        serve(
            lab,
            8800,
            &[
                &program,
                "--no-auth",
                "--listen=127.0.0.1:8800",
                "--path",
                &folder,
                mode,
            ],
        )
    };
    let (board, server) = (lab.board(1), rest_server("--append-only")?);
    for volume in ["db", "old"] {
        with_volume(board, volume, "echo one > /data/file")?;
    }
    let said = command(board, "backup init rest:http://127.0.0.1:8800/").ok()?;
    let key = key(&said)?;
    command(board, "backup --schedule 03:00").ok()?;
    lab.part("rest-server refuses to delete", || {
        contains(&said, "is append-only")?;
        contains(&command(board, "backup --scheduled").ok()?, "403 Forbidden")?;
        contains(&command(board, "backup ls").ok()?, "bramble backup prune")?;
        until(lab, board, "volume rm old", |said| said.contains("old"))?;
        lab.wait_for("the server's refusal", bramble_e2e::TIMEOUT, || {
            let refusal = command(board, "backup forget --yes old").fails()?;
            contains(&refusal, "is append-only (403 Forbidden)").map(Some)
        })
    })?;
    drop(server);
    let _server = rest_server("--append-only=false")?;
    lab.part("its owner allows deleting", || {
        command(board, "backup prune").ok()?;
        command(board, "backup forget --yes old").ok()?;
        let listed = command(board, "backup ls").ok()?;
        ensure!(
            !listed.contains("is append-only") && !listed.contains("  old  "),
            "{listed}"
        );
        let place = "rest:http://127.0.0.1:8800/";
        Login { place, ..OWNER }.check_with_restic(board, &key)
    })?;
    lab.part("a second place whose key may not delete", || {
        let _server = serve_strict_s3(lab)?;
        let appender = Login {
            access_key: "appender",
            ..OWNER
        };
        contains(&appender.init(board, &["--second"]).ok()?, "prune --second")?;
        let refused = command(board, "backup prune --second");
        contains(&refused.stdout, "not authorized to perform s3:DeleteObject")?;
        contains(&refused.fails()?, "still append-only")?;
        contains(
            &command(board, "restore --second --volume db --file file").ok()?,
            "one",
        )?;
        appender.check_with_restic(board, &key)
    })
}
