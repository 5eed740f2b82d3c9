//! Backups of volumes: saved by every board to a disk on one of them or to a server, read by restic, restored.

use crate::backup_servers;
use anyhow::{Context as _, Result, bail, ensure};
use bramble_e2e::{bramble, contains, docker, insist, leader, manager_and_worker, page, until, words_with};
use lab::{Board, Lab, SshServer, run, run_with};
use nix::fcntl::OFlag;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs::OpenOptions;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Runs a script in a container that has a volume, on this board.
pub fn with_volume(board: &Board, volume: &str, script: &str) -> Result<String> {
    let here = format!("constraint:node=={}", board.name());
    let mount = format!("{volume}:/data");
    let run = [
        "run", "--rm", "-e", &here, "-v", &mount, "busybox", "sh", "-c", script,
    ];
    board.docker(&run).ok()
}

fn restic(folder: &Path, key: &str, words: &[&str]) -> Result<String> {
    let mut command = Command::new("restic");
    command.args(["--no-cache", "--repo"]).arg(folder).args(words);
    run(command.env("RESTIC_PASSWORD", key)).ok()
}

/// The key that `bramble backup init` shows.
pub fn key(said: &str) -> Result<String> {
    let key = said
        .lines()
        .map(str::trim)
        .find(|line| line.matches('-').count() == 6 && line.len() == 34);
    Ok(key.with_context(|| format!("no key in: {said}"))?.to_owned())
}

#[test]
fn volumes_of_all_boards_come_back() -> Result<()> {
    let lab = Lab::up("backup", 2)?;
    let (first, second) = manager_and_worker(&lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    let disk = tempfile::tempdir()?;
    let folder = disk.path().join("usb");
    let place = folder.to_str().context("the path is not UTF-8")?;
    with_volume(
        manager,
        "db",
        "umask 077; mkdir /data/d; head -c 3000000 /dev/urandom > /data/d/table; chown -R 999 /data",
    )?;
    with_volume(worker, "photos", "echo one > /data/photo")?;

    contains(&bramble(manager, &["backup"]).fails()?, "bramble backup init")?;
    let key = key(&bramble(manager, &["backup", "init", place]).ok()?)?;
    let said = bramble(worker, &["backup"]).ok()?;
    contains(&said, "db saved")?;
    contains(&said, &format!("{}: photos saved", worker.name()))?;
    contains(&bramble(worker, &["backup", "key"]).ok()?, &key)?;
    contains(
        &bramble(manager, &["backup", "none"]).fails()?,
        "no board that answers has a volume none",
    )?;

    // Half a day away: the test starts the nightly backup itself. The backup by hand stays beside it.
    let time = worker.sh(&["date", "-d", "+12 hours", "+%H:%M"]).ok()?;
    let schedule = ["backup", "--schedule", &time, "--keep", "2"];
    contains(&bramble(worker, &schedule).ok()?, &format!("daily at {time}"))?;
    bramble(manager, &["backup", "--scheduled"]).ok()?;
    let listed = bramble(worker, &["backup", "ls"]).ok()?;
    ensure!(listed.matches(" photos ").count() == 2, "{listed}");

    let said = bramble(worker, &["restore", "--lost"]).ok()?;
    contains(&said, "No replicated volume is lost")?;

    // Without Bramble.
    restic(&folder, &key, &["check", "--read-data"])?;
    let listed = restic(&folder, &key, &["ls", "latest", "--path", "/volumes/db"])?;
    contains(&listed, "/volumes/db/_data/d/table")?;
    let snapshots = restic(&folder, &key, &["snapshots"])?;
    contains(&snapshots, "/volumes/photos")?;

    // A volume that is gone comes back to the board that had it.
    let sum = "cd /data; md5sum d/table; stat -c '%a %u %n' . d d/table";
    let before = with_volume(manager, "db", sum)?;
    until(&lab, manager, "volume rm db", |said| said.contains("db"))?;
    contains(
        &bramble(worker, &["restore", "--volume", "db"]).ok()?,
        &format!("db is on {}", manager.name()),
    )?;
    assert_eq!(with_volume(manager, "db", sum)?, before);
    // One that is there stays, unless somebody says otherwise.
    with_volume(worker, "photos", "echo two > /data/photo")?;
    let there = bramble(manager, &["restore", "--volume", "photos"]).fails()?;
    contains(&there, "--replace")?;
    let file = bramble(manager, &["restore", "--volume", "photos", "--file", "photo"]).ok()?;
    assert_eq!(file, "one");
    bramble(manager, &["restore", "--volume", "photos", "--as", "before"]).ok()?;
    assert_eq!(with_volume(worker, "before", "cat /data/photo")?, "one");
    replaced(worker)?;
    lab.part("a writer ends", || writer_ends_during_backup(manager, &folder))?;
    lab.part("damage", || {
        damage_is_named_and_healed(&lab, manager, &folder, &key)
    })?;
    after_one_that_hangs(&lab, manager, &folder)?;
    without_its_disk(manager, &folder)
}

/// A container that writes all the time stands still for a moment: so its files are of one moment. It must stop before its volume is
/// replaced.
fn replaced(worker: &Board) -> Result<()> {
    let here = format!("constraint:node=={}", worker.name());
    let script = "head -c 20000000 /dev/urandom > /data/middle; n=0; \
                  while true; do n=$((n+1)); echo $n >> /data/a; echo $n >> /data/z; sleep 0.01; done";
    let mut run = vec!["run", "-d", "--name", "camera", "-e", &here, "-v", "photos:/data"];
    run.extend(["--label", "bramble.backup.pre=echo dump > /data/dump"]);
    run.extend(["--label", "bramble.backup.post=rm /data/dump; exit 3"]);
    run.extend(["busybox", "sh", "-c", script]);
    worker.docker(&run).ok()?;
    let numbers = worker.state_dir().join("volumes/photos/_data/z");
    lab::wait_for("it counts", bramble_e2e::TIMEOUT, || {
        Ok(Some(()).filter(|()| numbers.exists()))
    })?;
    let said = bramble(worker, &["backup", "photos"]).fails()?;
    contains(
        &said,
        "container camera: bramble.backup.post: it ended with code 3",
    )?;
    assert_eq!(
        docker(worker, "inspect --format {{.State.Status}} camera")?,
        "running"
    );
    let file = |name: &str| bramble(worker, &["restore", "--volume", "photos", "--file", name]).ok();
    assert_eq!(file("dump")?, "dump");
    let count = |name: &str| -> Result<usize> { Ok(file(name)?.lines().count()) };
    let (first, last) = (count("a")?, count("z")?);
    ensure!(
        first == last || first == last + 1,
        "the files are of two moments: {first} and {last}"
    );
    let replace = ["restore", "--volume", "photos", "--replace"];
    contains(
        &bramble(worker, &replace).fails()?,
        "containers use the volume photos: camera",
    )?;
    docker(worker, "stop -t 0 camera")?;
    bramble(worker, &replace).ok()?;
    assert_eq!(with_volume(worker, "photos", "cat /data/photo")?, "two");
    Ok(())
}

/// A container changes two files between the reading of the first and of the second, and exits.
fn writer_ends_during_backup(board: &Board, folder: &Path) -> Result<()> {
    let fill = "cd /data; echo old > a; for i in $(seq 10 49); do head -c 1000000 /dev/urandom > m$i; done; echo old > z";
    with_volume(board, "job", fill)?;
    let script = "n() { ls /usb/data/*/* | wc -l; }; was=$(n); echo ready; while [ $(n) = $was ]; do sleep 0.02; done; \
                  echo new > /data/a; echo new > /data/z";
    let run = format!(
        "run -d --name job -e constraint:node=={} -v job:/data -v {}:/usb:ro busybox sh -c",
        board.name(),
        folder.display()
    );
    board.docker(&words_with(&run, script)).ok()?;
    lab::wait_for("the writer is ready", bramble_e2e::TIMEOUT, || {
        Ok(Some(()).filter(|()| docker(board, "logs job").is_ok_and(|said| said == "ready")))
    })?;
    // "new" counts both passes.
    contains(&bramble(board, &["backup", "job"]).ok()?, " 40 MB new")?;
    let file = |name: &str| bramble(board, &["restore", "--volume", "job", "--file", name]).ok();
    assert_eq!(file("a")?, file("z")?);
    docker(board, "rm -f job").map(drop)
}

/// One bit of a pack flips, and a snapshot file is empty.
fn damage_is_named_and_healed(lab: &Lab, board: &Board, folder: &Path, key: &str) -> Result<()> {
    let data = folder.join("data");
    let packs = || lab::call("find", &[data.as_os_str(), "-size".as_ref(), "+1500k".as_ref()]);
    let before = packs()?;
    with_volume(
        board,
        "album",
        "for i in $(seq 20); do head -c 100000 /dev/urandom > /data/photo$i; done",
    )?;
    bramble(board, &["backup", "album"]).ok()?;
    let after = packs()?;
    let pack = after
        .lines()
        .find(|pack| !before.contains(pack))
        .context("no new pack")?;
    let mut content = std::fs::read(pack)?;
    content[1_050_000] ^= 1;
    std::fs::write(pack, content)?;
    std::fs::write(folder.join("snapshots").join("ab".repeat(32)), "")?;

    let restore = |more: &[&str]| bramble(board, &[&["restore", "--volume", "album"], more].concat());
    let count = |volume: &str| with_volume(board, volume, "ls /data | wc -l");
    // Files under their saved names would be reused, and make up for the damage.
    with_volume(
        board,
        "album",
        "for photo in /data/*; do mv $photo $photo.jpg; done",
    )?;
    contains(
        &restore(&["--replace"]).fails()?,
        "is damaged, so nothing is replaced",
    )?;
    let partial = restore(&["--as", "rest"]);
    assert_eq!(partial.code, Some(3), "{}", partial.stderr);
    page::picture_of_operation(lab, board, "operation-incomplete")?;
    contains(&partial.stdout, "lost, as the backup is damaged: photo")?;
    contains(&partial.fails()?, "snapshots/abab")?;
    assert_eq!([count("album")?, count("rest")?], ["20", "19"]);

    let said = bramble(board, &["backup", "check"]).fails()?;
    contains(&said, &format!("{} is damaged", &pack[pack.len() - 64..]))?;
    contains(&said, "has lost photo")?;
    contains(&bramble(board, &["backup", "ls"]).ok()?, "damaged")?;
    bramble(board, &["backup", "album"]).ok()?;
    bramble(board, &["backup", "check"]).ok()?;
    restic(folder, key, &["check", "--read-data"]).map(drop)
}

/// Ctrl-C, and the command's end.
pub fn interrupt(command: &mut Child) -> Result<()> {
    kill(Pid::from_raw(command.id().try_into()?), Signal::SIGINT)?;
    Ok(command.wait().map(drop)?)
}

/// The disk hangs while a backup is made. Once that was cancelled, the next one can be made.
fn after_one_that_hangs(lab: &Lab, board: &Board, folder: &Path) -> Result<()> {
    // Whoever reads the repository's index waits for somebody who writes to the pipe.
    let pipe = folder.join("index").join("ab".repeat(32));
    lab::call("mkfifo", &[&pipe])?;
    let program = board.daemon();
    let program = program.to_str().context("the path is not UTF-8")?;
    let mut hangs = board.command(&[program, "backup", "db"])?.spawn()?;
    let mut writing = OpenOptions::new();
    writing.write(true).custom_flags(OFlag::O_NONBLOCK.bits());
    let writer = lab.wait_for("the index is read", bramble_e2e::TIMEOUT, || {
        Ok(Some(writing.open(&pipe)?))
    })?;
    interrupt(&mut hangs)?;
    std::fs::remove_file(&pipe)?;
    lab.wait_for("the next backup", bramble_e2e::TIMEOUT, || {
        Ok(Some(bramble(board, &["backup", "db"]).ok()?))
    })?;
    drop(writer);
    Ok(())
}

/// The disk is pulled out: nothing is written to the card below it, and the words say where to look.
fn without_its_disk(board: &Board, folder: &Path) -> Result<()> {
    std::fs::rename(folder, folder.with_extension("pulled"))?;
    std::fs::create_dir(folder)?;
    let said = bramble(board, &["backup"]).fails()?;
    contains(&said, "is its disk mounted there?")?;
    ensure!(
        std::fs::read_dir(folder)?.next().is_none(),
        "the card was written to"
    );
    Ok(())
}

#[test]
fn backups_go_to_servers() -> Result<()> {
    let lab = &Lab::up("backup-servers", 1)?;
    lab.part("S3", || backup_servers::amazons_rules_are_met(lab))?;
    lab.part("Garage", || backup_servers::garage_takes_backups(lab))?;
    lab.part("ssh", || backups_go_to_a_server_by_ssh(lab))
}

/// Runs `bramble backup init` for a server by ssh, as its user does: compares the host key, and lets the cluster's key in.
fn log_in(board: &Board, server: &SshServer, place: &str) -> Result<String> {
    let program = board.daemon();
    let program = program.to_str().context("the path is not UTF-8")?;
    let mut command = board.command(&[program, "backup", "init", place])?;
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut init = command.spawn()?;
    let pipes = init.stdin.take().zip(init.stderr.take());
    let (mut answers, said) = pipes.context("it has no pipes")?;
    answers.write_all(b"yes\n")?;
    let (mut said, mut before) = (BufReader::new(said).lines(), Vec::new());
    let key = loop {
        let Some(line) = said.next().transpose()? else {
            bail!("it shows no key: {before:?}");
        };
        if line.starts_with("ssh-ed25519 ") {
            break line;
        }
        before.push(line);
    };
    let shown = lab::call("ssh-keygen", &["-lf".as_ref(), server.host_key().as_os_str()])?;
    let fingerprint = shown.split(' ').nth(1).context("no fingerprint")?;
    contains(&before.join("\n"), fingerprint)?;
    server.let_in(&key)?;
    answers.write_all(b"\n")?;
    // If that fails, it does not wait for another try.
    drop(answers);
    let rest: Vec<String> = said.map_while(std::io::Result::ok).collect();
    let ended = init.wait_with_output()?;
    ensure!(ended.status.success(), "{rest:?}");
    Ok(String::from_utf8_lossy(&ended.stdout).into_owned())
}

/// Debian's SSH server takes backups. The cluster knows it by its host key, and it knows the cluster by the key that `init` shows.
fn backups_go_to_a_server_by_ssh(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let disks = (tempfile::tempdir()?, tempfile::tempdir()?);
    let server = SshServer::start(board, disks.0.path())?;
    let key = key(&log_in(board, &server, &server.place("backups"))?)?;
    with_volume(board, "db", "echo one > /data/file")?;
    contains(&bramble(board, &["backup"]).ok()?, "cluster saved")?;
    let file = bramble(board, &["restore", "--volume", "db", "--file", "file"]).ok()?;
    assert_eq!(file, "one");
    restic(
        &disks.0.path().join("home/backups"),
        &key,
        &["check", "--read-data"],
    )?;

    server.let_in("")?;
    let refused = bramble(board, &["backup"]).fails()?;
    contains(&refused, "the server does not accept the cluster's key")?;
    // Another one is there in its place.
    drop(server);
    let _other = SshServer::start(board, disks.1.path())?;
    let refused = bramble(board, &["backup"]).fails()?;
    contains(&refused, "the server shows another host key")
}

/// Creates a service that logs what it finds in its volume, and then writes its own name there.
pub fn create_with_data(lab: &Lab, board: &Board, name: &str, options: &str) -> Result<()> {
    let script = format!(
        "found=$(cat /data/rows || echo nothing); echo {name} > /data/rows; echo \"found $found\"; sleep 1000"
    );
    let create = format!(
        "service create -d --init --name {name} {options} --mount source={name},target=/data busybox sh -c"
    );
    insist(lab, board, &words_with(&create, &script))?;
    until(lab, board, &format!("service logs --raw {name}"), |said| {
        said.contains("found nothing")
    })
    .map(drop)
}

/// Waits until such a service runs on a board, and checks that it began there with its data.
pub fn runs_with_data(lab: &Lab, board: &Board, name: &str) -> Result<()> {
    let list = format!("ps -q -f label=com.docker.swarm.service.name={name} -f status=running");
    let said = lab.wait_for(
        &format!("{name} runs on {}", board.name()),
        bramble_e2e::TIMEOUT,
        || {
            let tasks = docker(
                board,
                &format!("service ps {name} -f desired-state=running --format {{{{.Node}}}}"),
            )?;
            ensure!(tasks == board.name(), "it is on {tasks:?}");
            let said = docker(board, &format!("logs {}", docker(board, &list)?))?;
            Ok(Some(said).filter(|said| said.contains("found")))
        },
    )?;
    contains(&said, &format!("found {name}"))
}

/// All cards are lost. The first board with a new one becomes the cluster again, with its volumes, and the other joins it.
#[test]
fn the_cluster_comes_back_on_new_cards() -> Result<()> {
    let lab = Lab::prepare("newcards", 2)?;
    // As they are written: later the join key is taken off them.
    let cards = lab
        .boards()
        .iter()
        .map(|board| std::fs::read_to_string(board.config()));
    let cards = cards.collect::<std::io::Result<Vec<String>>>()?;
    lab.start_all()?;
    lab.ready()?;
    let board = lab.board(leader(&lab, lab.board(1))?);
    let disk = tempfile::tempdir()?;
    let folder = disk.path().join("usb");
    let place = folder.to_str().context("the path is not UTF-8")?;
    create_with_data(&lab, board, "db", "--constraint node.hostname!=board-2")?;
    create_with_data(&lab, board, "bound", "--constraint node.hostname==board-2")?;
    // Its node comes back, with another card.
    let node = docker(board, "info --format {{.Swarm.NodeID}}")?;
    create_with_data(&lab, board, "large", &format!("--constraint node.id=={node}"))?;
    // It is saved after the volume of that name.
    let twin = "service create --name twin --restart-condition none --mode global-job --constraint node.hostname==board-2 \
                --mount source=db,target=/data busybox sh -c";
    insist(&lab, board, &words_with(twin, "echo twin > /data/rows"))?;
    docker(board, "service rm twin")?;
    let site = "service create -d --name site --replicas 0 --label bramble.route=site busybox";
    docker(board, site)?;
    // Devices have installed it.
    let authority = |board| {
        lab.wait_for("the routes' authority", bramble_e2e::TIMEOUT, || {
            bramble(board, &["https", "authority"]).ok().map(Some)
        })
    };
    let installed = authority(board)?;
    let cluster = docker(board, "info --format {{.Swarm.Cluster.ID}}")?;
    let key = key(&bramble(board, &["backup", "init", place]).ok()?)?;
    contains(&bramble(board, &["backup"]).ok()?, "cluster saved")?;

    lab.power_off_all()?;
    for (board, card) in lab.boards().iter().zip(&cards) {
        std::fs::remove_dir_all(board.state_dir())?;
        std::fs::write(board.config(), card)?;
    }
    let first = lab.board(1);
    first.start()?;
    let typed = disk.path().join("key");
    let restore = |key: &str| {
        std::fs::write(&typed, key)?;
        let program = lab::cargo::daemon_binary();
        let program = program.to_str().context("the path is not UTF-8")?;
        let mut command = first.command(&[program, "restore", "--cluster", place, "--without", "large"])?;
        Ok::<_, anyhow::Error>(run_with(&mut command, std::fs::File::open(&typed)?.into()))
    };
    lab.wait_for("the board answers", bramble_e2e::TIMEOUT, || {
        Ok(first.api("GET", "/info", None).ok())
    })?;
    contains(&restore("WRONG")?.fails()?, "this is not the key")?;
    contains(&restore(&key.to_lowercase())?.ok()?, "db is restored")?;
    until(&lab, first, "info --format {{.Swarm.Cluster.ID}}", |said| {
        said == cluster
    })?;
    contains(&docker(first, "secret ls")?, "bramble-backup")?;
    contains(&installed, "BEGIN CERTIFICATE")?;
    contains(&authority(first)?, &installed)?;
    runs_with_data(&lab, first, "db")?;
    until(&lab, first, "service ps --no-trunc large", |said| {
        said.contains("bramble restore --volume large")
    })?;
    bramble(first, &["restore", "--volume", "large"]).ok()?;
    runs_with_data(&lab, first, "large")?;
    lab.board(2).start()?;
    runs_with_data(&lab, lab.board(2), "bound")
}
