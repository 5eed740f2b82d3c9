//! The command alone, on a computer that has no daemon, no docker command and no Compose.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, words};
use lab::faults::one_way::{self, Way};
use lab::{Board, CommandOutput, Lab, Running, SshServer, run};
use std::fs;
use std::path::PathBuf;

/// `$0` is the laptop's home, `$1` the command.
const BARE_LAPTOP: &str = r#"set -e
mkdir -p "$0/tools" "$0/shop/site" "$0/Fotos 2026/empty"
ln -s "$1" "$0/tools/bramble"
for tool in sh rm; do ln -s "$(command -v $tool)" "$0/tools/"; done
"#;
const SHOP: &str = r#"
services:
  web:
    image: busybox
    command: [sh, -c, 'cat /site/greeting; echo "$$WORD"; touch /data/inbox; exec tail -f /data/inbox']
    environment: {WORD: "${WORD}"}
    stop_grace_period: 1s
    volumes: ["./site/greeting:/site/greeting:ro", "data:/data"]
volumes: {data: {}}
"#;
const PHOTOS: usize = 30;

struct Laptop<'a> {
    computer: &'a Board,
    home: PathBuf,
}

impl Laptop<'_> {
    /// A shell line in the home folder, with none of the lab's variables and programs.
    fn command(&self, line: &str) -> Vec<String> {
        let home = self.home.display();
        let start = format!("env -i --chdir={home} HOME={home} PATH={home}/tools sh -c");
        start.split(' ').chain([line]).map(str::to_owned).collect()
    }

    fn types(&self, line: &str) -> CommandOutput {
        self.computer
            .sh(&Vec::from_iter(self.command(line).iter().map(String::as_str)))
    }

    fn starts(&self, line: &str) -> Result<Running> {
        self.computer
            .spawn(&Vec::from_iter(self.command(line).iter().map(String::as_str)))
    }
}

#[test]
fn the_command_alone_deploys_uploads_and_follows_a_log() -> Result<()> {
    let program = lab::cargo::command_alone()?.display().to_string();
    let lab = &Lab::prepare_by_hand("laptop", 2)?;
    let (board, computer) = (lab.board(1), lab.board(2));
    board.start()?;
    computer.power_on()?;
    lab.wait_for("the cluster", TIMEOUT, || docker(board, "swarm init").map(Some))?;

    // The user of the SSH server must be able to enter the folder.
    let home = tempfile::tempdir_in("/var/tmp")?;
    let laptop = &Laptop {
        computer,
        home: home.path().to_owned(),
    };
    script(computer, lab::packages::HIDE_DOCKER_PLUGINS)?;
    computer
        .sh(&[
            "sh",
            "-c",
            BARE_LAPTOP,
            &home.path().display().to_string(),
            &program,
        ])
        .ok()?;
    let context = format!(
        "context create --output {}/home.dockercontext",
        home.path().display()
    );
    bramble(board, &words(&context)).ok()?;

    lab.part("no cluster is named", || {
        contains(
            &laptop.types("bramble app ls").fails()?,
            "--context or DOCKER_HOST",
        )
    })?;
    lab.part("a command of the boards", || {
        contains(&laptop.types("bramble membership ls").fails()?, "only on a board")
    })?;
    lab.part("a context's file", || {
        deploys_and_follows_a_log(lab, board, laptop)
    })?;
    lab.part("Docker's contexts", || uses_the_current_context(laptop))?;
    lab.part("addresses and certificates", || {
        explains_wrong_addresses_and_certificates(board, laptop)
    })?;
    lab.part("ssh", || copies_files_by_ssh(lab, board, laptop))?;
    lab.part("a silent board", || {
        gives_up_on_a_silent_board(lab, board, laptop)
    })?;
    lab.part("a worker", || is_sent_to_a_manager(lab, board, laptop))?;
    lab.part("a revoked certificate", || {
        let listed: serde_json::Value =
            serde_json::from_str(&laptop.types("bramble context ls --json").ok()?)?;
        let id = listed[0]["ID"].as_str().with_context(|| listed.to_string())?;
        bramble(board, &["context", "revoke", id]).ok()?;
        contains(&laptop.types("bramble app ls").fails()?, "certificate")
    })
}

fn deploys_and_follows_a_log(lab: &Lab, board: &Board, laptop: &Laptop<'_>) -> Result<()> {
    fs::write(laptop.home.join("shop/compose.yaml"), SHOP)?;
    fs::write(laptop.home.join("shop/.env"), "WORD=from-the-env-file\r\n")?;
    fs::write(laptop.home.join("shop/site/greeting"), "hello from the laptop\n")?;
    laptop
        .types("cd shop && bramble --context ../home.dockercontext app deploy --yes")
        .ok()?;

    let log = laptop.starts("exec bramble app logs shop --follow --context home.dockercontext")?;
    let shows = |text: &str| lab.wait_for(text, TIMEOUT, || contains(&log.said(), text).map(Some));
    shows("hello from the laptop")?;
    shows("from-the-env-file")?;
    let append = "echo a later line | bramble --context home.dockercontext app exec shop web sh -c 'cat >>/data/inbox'";
    laptop.types(append).ok()?;
    shows("a later line")?;

    let files = |line: &str| laptop.types(&format!("bramble --context home.dockercontext files {line}"));
    files("mkdir shop_data:/old").ok()?;
    contains(
        &files("mv shop_data:/old other:/new").fails()?,
        "not in the volume",
    )?;
    files("mv shop_data:/old shop_data:/new").ok()?;
    files("ls shop_data:/new").ok()?;

    // The board's join key is not on the laptop.
    contains(
        &laptop
            .types("bramble password --context home.dockercontext")
            .fails()?,
        "--new",
    )?;
    let password = laptop
        .types("bramble password --new --context home.dockercontext")
        .ok()?;
    ensure!(!password.trim().is_empty());
    contains(&bramble(board, &["password"]).fails()?, "was changed")
}

fn explains_wrong_addresses_and_certificates(board: &Board, laptop: &Laptop<'_>) -> Result<()> {
    const FOLDERS: &str = "tar -xf home.dockercontext tls && \
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other -keyout key.pem -out cert.pem && \
        for name in authority client mixed; do cp -r tls/docker $name; done && \
        cp cert.pem authority/ca.pem && cp cert.pem key.pem client && cp key.pem mixed";
    script(
        laptop.computer,
        &format!("cd {} && {FOLDERS}", laptop.home.display()),
    )?;

    let address = board.address();
    for api in [format!("{address}"), format!("tcp://{address}/")] {
        contains(
            &laptop.types(&format!("bramble --api {api} app ls")).ok()?,
            "shop",
        )?;
    }
    for (folder, port, advice) in [
        ("authority", 2376, "The context is of another cluster"),
        ("client", 2376, "does not accept this certificate"),
        ("mixed", 2376, "key.pem and cert.pem from one context"),
        ("tls/docker", 2378, "check the address and its port"),
    ] {
        let line = format!("DOCKER_CERT_PATH={folder} DOCKER_HOST=tcp://{address}:{port} bramble app ls");
        contains(&laptop.types(&line).fails()?, advice)?;
    }

    // This address leads to the board too, but is not in its certificate.
    let other_name = format!("bramble --api 'tcp://[::ffff:{address}]' app ls");
    contains(&laptop.types(&other_name).fails()?, "or as BOARD.local")
}

/// A board whose packets are lost resets no connection.
fn gives_up_on_a_silent_board(lab: &Lab, board: &Board, laptop: &Laptop<'_>) -> Result<()> {
    let log = laptop.starts("bramble app logs shop --follow; echo \"ended with $?\"")?;
    let shows = |text: &str| lab.wait_for(text, TIMEOUT, || contains(&log.said(), text).map(Some));
    shows("a later line")?;

    fs::File::create(laptop.home.join("film"))?.set_len(4 << 30)?;
    let upload = laptop.starts("exec bramble files upload film shop_data:/")?;
    lab.wait_for("the upload's first 10 MB", TIMEOUT, || {
        script(laptop.computer, "ss -tni | grep -E 'bytes_acked:[0-9]{8}'").map(Some)
    })?;

    one_way::begin(board, Way::Sent)?;
    let (refused, ended) = (laptop.types("bramble app ls"), shows("ended with 1"));
    let stopped = lab.wait_for("the upload's end", TIMEOUT, || {
        contains(&upload.said(), "Check that board's power").map(Some)
    });
    one_way::end(board)?;
    contains(&refused.fails()?, "Check that board's power")?;
    ended.and(stopped)
}

/// The laptop's own machine becomes the worker, which spares a third board.
fn is_sent_to_a_manager(lab: &Lab, manager: &Board, laptop: &Laptop<'_>) -> Result<()> {
    let worker = laptop.computer;
    let token = docker(manager, "swarm join-token -q worker")?;
    let join = format!("swarm join --token {} {}:2377", token.trim(), manager.address());
    worker.start()?;
    lab.wait_for("the worker", TIMEOUT, || docker(worker, &join).map(Some))?;

    let line = format!("bramble --api tcp://{} app ls", worker.address());
    contains(&laptop.types(&line).fails()?, "Only managers accept certificates")
}

/// The real docker command writes the contexts.
fn uses_the_current_context(laptop: &Laptop<'_>) -> Result<()> {
    let config = laptop.home.join(".docker");
    let docker = |line: &str| {
        let line = format!(
            "env -u DOCKER_HOST DOCKER_CONFIG={} docker context {line}",
            config.display()
        );
        script(laptop.computer, &line)
    };
    docker(&format!(
        "import home {}/home.dockercontext",
        laptop.home.display()
    ))?;
    docker("create other --docker host=unix:///run/absent.sock")?;

    docker("use other")?;
    contains(&laptop.types("bramble app ls").fails()?, "/run/absent.sock")?;
    contains(&laptop.types("DOCKER_CONTEXT=home bramble app ls").ok()?, "shop")?;
    contains(
        &laptop.types("bramble --context hom app ls").fails()?,
        "neither a Docker context",
    )?;
    docker("use home")?;
    contains(&laptop.types("bramble app ls").ok()?, "shop")
}

/// The SSH server listens on the laptop's loopback, and has the board's socket.
fn copies_files_by_ssh(lab: &Lab, board: &Board, laptop: &Laptop<'_>) -> Result<()> {
    let (folder, socket) = (
        laptop.home.display().to_string(),
        board.socket().display().to_string(),
    );
    let prepare = include_str!("../programs/moving/ssh.sh");
    let key = laptop
        .computer
        .sh(&["sh", "-c", prepare, "sh", &folder, &socket])
        .ok()?;
    let server = SshServer::start(laptop.computer, &laptop.home)?;
    let counting_ssh = format!(
        "#!/bin/sh\necho \"$*\" >>{folder}/ssh.log\nPATH={} exec {folder}/bin/ssh \"$@\"\n",
        std::env::var("PATH")?
    );
    fs::write(laptop.home.join("tools/ssh"), counting_ssh)?;
    script(laptop.computer, &format!("chmod +x {folder}/tools/ssh"))?;
    let by_ssh = |line: &str| format!("DOCKER_HOST={} exec bramble {line}", server.login());

    contains(&laptop.types(&by_ssh("app ls")).fails()?, "ssh could not log in")?;
    server.let_in(&key)?;
    for number in 0..PHOTOS {
        fs::write(
            laptop.home.join(format!("Fotos 2026/größe {number}.jpg")),
            vec![b'x'; number * 9000],
        )?;
    }
    laptop
        .types(&by_ssh("files upload 'Fotos 2026' shop_data:/"))
        .ok()?;
    laptop
        .types(&by_ssh("files download 'shop_data:/Fotos 2026' back"))
        .ok()?;
    run(std::process::Command::new("diff")
        .current_dir(&laptop.home)
        .args(["-r", "Fotos 2026", "back/Fotos 2026"]))
    .ok()?;
    let calls = || fs::read_to_string(laptop.home.join("ssh.log"));
    ensure!(
        calls()?.lines().count() < PHOTOS,
        "each request had an ssh of its own:\n{}",
        calls()?
    );

    // A command that is killed leaves no login behind.
    let log = laptop.starts(&by_ssh("app logs shop --follow"))?;
    lab.wait_for("the log", TIMEOUT, || {
        contains(&log.said(), "a later line").map(Some)
    })?;
    let all = calls()?;
    let shared = all
        .split_whitespace()
        .rfind(|word| word.ends_with("/socket"))
        .context("no shared login")?;
    let exists = |path: &str| laptop.computer.sh(&["test", "-e", path]).success();
    ensure!(exists(shared));
    log.stop();
    lab.wait_for("the logout", TIMEOUT, || {
        Ok((!exists(shared.trim_end_matches("/socket"))).then_some(()))
    })
}
