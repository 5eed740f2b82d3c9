//! Data disks: taken into use only with consent, and followed by their volumes and services.
//!
//! The first test has loop devices. The others need boards that are machines, into which QEMU plugs USB disks: `tests/vm/run disks`.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, insist, manager_and_worker, refused, running, script, settled, until,
    words, words_with,
};
use lab::data_disk::{LoopDisk, image};
use lab::{Board, CommandOutput, Lab};
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;

/// Appends numbers to a file, and prints each once it is synced. At its start, it prints the last number that it finds.
const WRITER: &str = "trap exit TERM; n=$(tail -n 1 /data/rows); echo found ${n:=0}; \
                      while :; do n=$((n+1)); echo $n >>/data/rows && sync /data/rows && echo synced $n; sleep 0.2; done";

pub fn command(board: &Board, line: &str) -> CommandOutput {
    bramble(board, &words(line))
}

/// Waits until a board has a disk in this state whose entry contains `text`.
pub fn disk(lab: &Lab, board: &Board, state: &str, text: &str) -> Result<Value> {
    lab.wait_for(
        &format!("a disk {text} that is {state} on {}", board.name()),
        TIMEOUT,
        || {
            let all = board.api("GET", "/bramble/board/disks", None)?.ok()?.json()?;
            let mut disks = all.as_array().into_iter().flatten();
            let found = disks.find(|disk| disk["State"] == state && disk.to_string().contains(text));
            Ok(Some(found.with_context(|| all.to_string())?.clone()))
        },
    )
}

pub fn field(disk: &Value, name: &str) -> String {
    disk[name].as_str().unwrap_or_default().to_owned()
}

pub fn erase(asked: &Board, disk: &Value) -> CommandOutput {
    let [board, device, consent] = ["Board", "Device", "Consent"].map(|name| field(disk, name));
    command(asked, &format!("disk use {board}:{device} --erase {consent}"))
}

/// Waits until the cluster has a condition of this kind, or has none.
pub fn condition(lab: &Lab, board: &Board, kind: &str, is_there: bool) -> Result<()> {
    lab.wait_for(&format!("{kind}: {is_there}"), TIMEOUT, || {
        let all = board.api("GET", "/bramble/conditions", None)?.ok()?.body;
        ensure!(all.contains(&format!("\"{kind}\"")) == is_there, "{all}");
        Ok(Some(()))
    })
}

pub fn checksum(file: &Path) -> Result<String> {
    lab::call("cksum", &[&*file.to_string_lossy()])
}

/// Starts the service `db` on one board, and leaves it free to go anywhere.
fn start_writer(lab: &Lab, asked: &Board, board: &Board, mount: &str) -> Result<()> {
    let constraint = format!("node.hostname=={}", board.name());
    let create = format!(
        "service create -d --name db --constraint {constraint} --restart-delay 100ms --mount {mount},target=/data busybox sh -c"
    );
    insist(lab, asked, &words_with(&create, WRITER))?;
    writes_on(lab, asked, board, 0)?;
    docker(
        asked,
        &format!("service update -d --constraint-rm {constraint} db"),
    )
    .map(drop)
}

/// The greatest number in the service's log after this word.
fn last(log: &str, word: &str) -> u64 {
    let numbers = log
        .lines()
        .filter_map(|line| line.strip_prefix(word)?.trim().parse().ok());
    numbers.max().unwrap_or(0)
}

fn synced(asked: &Board) -> Result<u64> {
    Ok(last(&docker(asked, "service logs --raw db")?, "synced"))
}

/// Waits until the service writes on a board, where it has found at least so many rows.
fn writes_on(lab: &Lab, asked: &Board, board: &Board, rows: u64) -> Result<()> {
    let node = docker(
        asked,
        &format!("node inspect --format {{{{.ID}}}} {}", board.name()),
    )?;
    let log = lab.wait_for(&format!("db to write on {}", board.name()), TIMEOUT, || {
        let Some(task) = running(asked, "db")?
            .into_iter()
            .find(|task| task["NodeID"] == *node)
        else {
            return Ok(None);
        };
        let log = docker(asked, &format!("service logs --raw {}", field(&task, "ID")))?;
        Ok((last(&log, "synced") > rows.max(last(&log, "found")) + 2).then_some(log))
    })?;
    ensure!(last(&log, "found") >= rows, "{rows} rows were synced: {log}");
    Ok(())
}

/// Waits until the service has stopped for want of its disk. Returns the rows that it has synced.
fn waits(lab: &Lab, asked: &Board, name: &str) -> Result<u64> {
    until(lab, asked, "service ps --no-trunc db", |said| {
        said.contains(&format!("volume db is on {name}"))
    })?;
    until(lab, asked, "ps -q --filter name=db.1", str::is_empty)?;
    synced(asked)
}

#[test]
fn a_disk_is_used_with_consent_and_brings_its_services_along() -> Result<()> {
    let lab = &Lab::up("data-disks", 2)?;
    let (first, second) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    let ssd = &LoopDisk::new(image(lab, "ssd", 3 << 20, false)?)?;
    lab.part("somebody's files", || somebodys_files(lab, manager, worker))?;
    start_writer(lab, manager, worker, "source=db")?;
    worker.plug(ssd)?;
    contains(
        &erase(manager, &disk(lab, worker, "unused", &ssd.name)?).ok()?,
        "is in use on",
    )?;
    let used = &disk(lab, worker, "in-use", &ssd.name)?;
    ensure!(used["Free"].as_u64() > Some(3_000_000_000_000), "{used}");
    let name = &field(used, "Name");
    lab.part("volumes and backups", || {
        volumes_and_backups(lab, manager, worker, used)
    })?;
    lab.part("unplugged", || unplugged(lab, manager, worker, ssd, used))?;
    lab.part("a power cut", || {
        let log = docker(manager, "service logs --raw db")?;
        let (rows, starts) = (last(&log, "synced"), log.matches("found").count());
        worker.power_off()?;
        worker.start()?;
        // The task outlasts the cut, and its log still has the rows from before.
        until(lab, manager, "service logs --raw db", |log| {
            log.matches("found").count() > starts
        })?;
        writes_on(lab, manager, worker, rows)
    })?;
    lab.part("a file system that fails", || fails(lab, manager, worker, used))?;
    lab.part("another board", || {
        command(manager, &format!("disk eject {name}")).ok()?;
        let rows = waits(lab, manager, name)?;
        worker.unplug(ssd)?;
        manager.plug(ssd)?;
        writes_on(lab, manager, manager, rows)?;
        assert_eq!(
            docker(manager, "run --rm -v photos:/data busybox cat /data/first")?,
            "smile"
        );
        condition(lab, manager, "disk-missing", false)?;
        until(lab, manager, "volume ls -q", |said| said == "db\nphotos").map(drop)
    })?;
    lab.part("another cluster", || another_cluster(lab, manager, ssd, name))?;
    lab.part("gone for good", || {
        manager.unplug(ssd)?;
        waits(lab, manager, name)?;
        command(worker, &format!("disk forget {name}")).ok()?;
        condition(lab, manager, "disk-missing", false)?;
        condition(lab, manager, "waits-for-data", true)?;
        command(manager, "volume start-empty db").ok()?;
        bramble_e2e::settled(lab, manager, "db", 1).map(drop)
    })
}

fn somebodys_files(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    // This machine's own disks are not the boards'.
    contains(&command(manager, "disk ls").ok()?, "No board has")?;
    let stick = LoopDisk::new(image(lab, "stick", 80, true)?)?;
    worker.plug(&stick)?;
    let shown = disk(lab, worker, "unused", "PHOTOS")?;
    contains(&command(manager, "disk ls").ok()?, "partition 1: vfat \"PHOTOS\"")?;
    // Somebody works on it after it was shown.
    script(
        worker,
        &format!(
            "mcopy -i /dev/{}p1 /etc/group ::second.jpg && sync /dev/{0}p1",
            stick.name
        ),
    )?;
    let before = checksum(&stick.file)?;
    contains(&erase(manager, &shown).fails()?, "nothing was erased")?;
    let asking = format!("echo y | {} disk use {}", manager.daemon().display(), stick.name);
    let said = manager.sh(&["sh", "-c", &asking]).fails()?;
    contains(&said, "This will be lost:\n  partition 1: vfat \"PHOTOS\"")?;
    contains(&said, "nothing was changed")?;
    contains(
        &command(manager, &format!("disk use {} --adopt", stick.name)).fails()?,
        "is no data disk",
    )?;
    assert_eq!(checksum(&stick.file)?, before);

    script(
        worker,
        &format!(
            "mkfs.ext4 -qF /dev/{0}p1 && mkdir /run/stick && mount /dev/{0}p1 /run/stick",
            stick.name
        ),
    )?;
    contains(
        &command(manager, &format!("disk use {}", stick.name)).fails()?,
        "is mounted",
    )?;
    script(worker, "umount /run/stick")?;
    worker.unplug(&stick)
}

fn volumes_and_backups(lab: &Lab, manager: &Board, worker: &Board, disk: &Value) -> Result<()> {
    let (name, path, board) = (field(disk, "Name"), field(disk, "Path"), worker.name());
    let run = format!(
        "run -d --name album --stop-timeout 0 -e constraint:node=={board} -v photos:/data busybox sh -c"
    );
    manager
        .docker(&words_with(&run, "echo smile >/data/first; sleep 1000"))
        .ok()?;
    let rows = synced(manager)?;
    command(manager, &format!("volume move db {board} --disk {name}")).ok()?;
    writes_on(lab, manager, worker, rows)?;
    script(
        worker,
        &format!("cd {path}/volumes && test -s db/_data/rows -a -s photos/_data/first"),
    )?;
    contains(&docker(manager, "volume inspect db")?, &format!("Disk: {name}"))?;
    assert_eq!(
        script(manager, "docker cp album:/data/first - | tar -xO")?.trim(),
        "smile"
    );
    contains(
        &command(manager, &format!("volume move db {board} --disk disk-00000000")).fails()?,
        "has no disk",
    )?;

    command(manager, &format!("backup init {board}:{path}/backups")).ok()?;
    command(manager, "backup").ok()?;
    command(
        manager,
        &format!("restore --volume photos --as copy --board {board}"),
    )
    .ok()?;
    // The disk with the backups gets no more volumes, and those that it has are warned of.
    script(worker, &format!("test ! -e {path}/volumes/copy"))?;
    assert_eq!(
        crate::backup::with_volume(worker, "copy", "cat /data/first")?,
        "smile"
    );
    condition(lab, manager, "backup-shares-disk", true)?;
    docker(manager, "volume rm copy").map(drop)
}

fn unplugged(lab: &Lab, manager: &Board, worker: &Board, ssd: &LoopDisk, disk: &Value) -> Result<()> {
    let (name, path, board) = (field(disk, "Name"), field(disk, "Path"), worker.name());
    let album = "inspect --format {{.State.Pid}} album";
    worker.unplug(ssd)?;
    let rows = waits(lab, manager, &name)?;
    condition(lab, manager, "disk-missing", true)?;
    until(lab, manager, album, |pid| pid == "0")?;
    contains(
        &refused(manager, "run --rm -v photos:/data busybox true")?,
        "which is missing",
    )?;
    contains(&refused(manager, "volume rm photos")?, "is missing")?;
    refused(
        manager,
        &format!("run --rm -e constraint:node=={board} -v {path}/films:/data busybox true"),
    )?;
    contains(
        &command(manager, &format!("backup init {board}:{path}/other")).fails()?,
        "is its disk missing?",
    )?;
    docker(
        manager,
        &format!("run --rm -e constraint:node=={board} -v /data busybox touch /data/works"),
    )?;
    script(
        worker,
        &format!(
            "test ! -e {path} -a ! -e {}/volumes/db",
            worker.state_dir().display()
        ),
    )?;

    worker.plug(ssd)?;
    writes_on(lab, manager, worker, rows)?;
    until(lab, manager, album, |pid| pid != "0")?;
    condition(lab, manager, "disk-missing", false)?;
    docker(manager, "rm -f album").map(drop)
}

fn fails(lab: &Lab, manager: &Board, worker: &Board, disk: &Value) -> Result<()> {
    let (name, path) = (field(disk, "Name"), field(disk, "Path"));
    // A new daemon finds the disk mounted.
    worker.kill()?;
    worker.start()?;
    self::disk(lab, worker, "in-use", &name)?;
    script(worker, &format!("mount -o remount,abort {path}/ || :"))?;
    condition(lab, manager, "disk-failing", true)?;
    // The last row's fsync may race with the abort of the journal, so only the rows before it count.
    let rows = waits(lab, manager, &name)?.saturating_sub(1);
    lab.wait_for("the disk to be used again", TIMEOUT, || {
        command(manager, &format!("disk use {name}")).ok().map(Some)
    })?;
    writes_on(lab, manager, worker, rows)
}

fn another_cluster(lab: &Lab, board: &Board, ssd: &LoopDisk, name: &str) -> Result<()> {
    command(board, &format!("disk eject {name}")).ok()?;
    let rows = waits(lab, board, name)?;
    board.unplug(ssd)?;
    script(
        board,
        &format!(
            "sfdisk -q --no-tell-kernel --part-label /dev/{} 1 bramble-other",
            ssd.name
        ),
    )?;
    let written = || script(board, &format!("awk '{{print $7}}' /sys/block/{}/stat", ssd.name));
    let before = written()?;
    board.plug(ssd)?;
    disk(lab, board, "other-cluster", name)?;
    contains(&command(board, &format!("disk use {name}")).fails()?, "--adopt")?;
    assert_eq!(written()?, before);
    command(board, &format!("disk use {name} --adopt")).ok()?;
    writes_on(lab, board, board, rows)
}

/// Gives commands to the monitor of a board's QEMU.
fn monitor(board: &Board, commands: &[&str]) -> Result<()> {
    let socket = board.root().context("the board is off")?.join("run/monitor.sock");
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(lab::patience(TIMEOUT)))?;
    writeln!(stream, "{}\ninfo status", commands.join("\n"))?;
    for line in BufReader::new(stream).lines() {
        let line = line?;
        ensure!(!line.starts_with("Error"), "{commands:?}: {line}");
        if line.contains("VM status") {
            break;
        }
    }
    Ok(())
}

/// Plugs a USB disk into a machine. `drive`: QEMU's options for its blocks.
fn plug_usb(board: &Board, id: &str, drive: &str) -> Result<()> {
    let device = format!("device_add usb-storage,id={id},drive={id},serial={id}");
    monitor(board, &[&format!("drive_add 0 if=none,id={id},{drive}"), &device])
}

fn raw(file: &Path) -> String {
    format!("format=raw,cache=unsafe,file={}", file.display())
}

/// A lab whose boards 2 and 3 are machines.
fn machines(name: &str) -> Result<Lab> {
    ensure!(
        std::env::var_os("MACHINE_USB").is_some(),
        "run this test with tests/vm/run disks"
    );
    Lab::up(name, 3)
}

#[test]
#[ignore = "needs boards that are machines: tests/vm/run disks"]
fn on_machines_a_usb_disk_is_pulled_while_a_program_writes_and_goes_on_in_another_machine() -> Result<()> {
    let lab = &machines("usb-disks")?;
    let (asked, one, other) = (lab.board(1), lab.board(2), lab.board(3));
    let (ssd, stick) = (image(lab, "ssd", 1024, false)?, image(lab, "stick", 80, true)?);
    let photos = checksum(&stick)?;
    lab.part("disks that are left alone", || {
        plug_usb(one, "stick", &raw(&stick))?;
        disk(lab, one, "unused", "PHOTOS")?;
        contains(
            &command(asked, "disk use board-2:vda").fails()?,
            "has the board's system",
        )?;
        plug_usb(other, "forged", "driver=null-co,size=2000G,read-zeroes=on")?;
        contains(
            &erase(asked, &disk(lab, other, "unused", "forged")?).fails()?,
            "it is forged or broken",
        )?;
        monitor(other, &["device_del forged"])
    })?;
    plug_usb(one, "ssd", &raw(&ssd))?;
    erase(asked, &disk(lab, one, "unused", "\"ssd\"")?).ok()?;
    let name = &field(&disk(lab, one, "in-use", "\"ssd\"")?, "Name");
    start_writer(lab, asked, one, "source=db")?;
    println!("{}", command(asked, "disk ls").ok()?);
    lab.part("pulled, and plugged into another machine", || {
        monitor(one, &["device_del ssd"])?;
        let rows = waits(lab, asked, name)?;
        condition(lab, asked, "disk-missing", true)?;
        plug_usb(other, "ssd", &raw(&ssd))?;
        writes_on(lab, asked, other, rows)?;
        condition(lab, asked, "disk-missing", false)
    })?;
    assert_eq!(checksum(&stick)?, photos);
    docker(asked, "service rm db")?;
    lab.part("a replicated volume", || replicated(lab, name, &ssd))?;
    lab.part("copies change their disks", || copies_change_their_disks(lab))
}

/// The copy of board 3 is on its disk. Board 2 has its copy on its card.
fn replicated(lab: &Lab, name: &str, ssd: &Path) -> Result<()> {
    let (asked, with_card, with_disk) = (lab.board(1), lab.board(2), lab.board(3));
    let in_step = || {
        until(lab, asked, "volume inspect wiki", |said| {
            said.matches(", in step\"").count() == 2
        })
    };
    docker(asked, "volume create --driver replicated --opt size=64m wiki")?;
    start_writer(lab, asked, with_disk, "source=wiki")?;
    disk(lab, with_disk, "in-use", "wiki")?;
    in_step()?;
    contains(
        &command(asked, &format!("disk eject {name}")).fails()?,
        "wiki is open",
    )?;
    command(asked, "files upload /etc/hosts wiki:/").ok()?;
    let rows = synced(asked)?;
    monitor(with_disk, &["device_del ssd"])?;
    writes_on(lab, asked, with_card, rows)?;
    contains(&command(asked, "files ls wiki").ok()?, "hosts")?;
    until(lab, asked, "volume inspect wiki", |said| {
        said.contains("which is missing")
    })?;
    plug_usb(with_disk, "again", &raw(ssd))?;
    in_step()?;
    // The copy that has caught up has all rows.
    let rows = synced(asked)?;
    docker(
        asked,
        "service update -d --constraint-add node.hostname==board-3 db",
    )?;
    writes_on(lab, asked, with_disk, rows)?;
    docker(
        asked,
        "service update -d --constraint-rm node.hostname==board-3 db",
    )
    .map(drop)
}

/// Board 2 gets a disk, while board 3 has the volume open.
fn copies_change_their_disks(lab: &Lab) -> Result<()> {
    let (asked, two, three) = (lab.board(1), lab.board(2), lab.board(3));
    plug_usb(two, "second", &raw(&image(lab, "second", 1024, false)?))?;
    erase(asked, &disk(lab, two, "unused", "\"second\"")?).ok()?;
    let name = field(&disk(lab, two, "in-use", "\"second\"")?, "Name");
    let refused = command(asked, "volume move wiki board-3 --disk card").fails()?;
    contains(&refused, "wiki is open on board-3")?;
    let rows = synced(asked)?;
    command(asked, &format!("volume move wiki board-2 --disk {name}")).ok()?;
    writes_on(lab, asked, two, rows)?;
    disk(lab, two, "in-use", "wiki")?;
    let rows = synced(asked)?;
    command(asked, "volume move wiki board-3 --disk card").ok()?;
    writes_on(lab, asked, three, rows)?;
    // Without its disk, board 3 has all that it needs.
    monitor(three, &["device_del again"])?;
    two.power_off()?;
    until(lab, asked, "node ls", |nodes| nodes.contains("Down"))?;
    // The service's whole log would need board 2.
    let task = field(&settled(lab, asked, "db", 1)?[0], "ID");
    let logs = format!("service logs --raw {task}");
    let rows = last(&docker(asked, &logs)?, "synced");
    until(lab, asked, &logs, |log| last(log, "synced") > rows + 2).map(drop)
}
