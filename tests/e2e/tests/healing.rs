//! A card heals itself: containerd's databases, layers and their descriptions. And containers follow a router that came late.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, until};
use lab::{Board, Lab};
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

const META: &str = "containerd/io.containerd.metadata.v1.bolt/meta.db";
const SNAPSHOTTER: &str = "containerd/io.containerd.snapshotter.v1.overlayfs";
const QUICK: &str = "--init --restart-delay 1s --stop-grace-period 0s";

#[test]
fn a_board_repairs_containerd_and_its_images() -> Result<()> {
    let lab = &Lab::up("healing", 1)?;
    let board = lab.board(1);
    docker(
        board,
        &format!("service create -d --name db {QUICK} --mount source=rows,target=/d busybox sleep 9999"),
    )?;
    in_db(lab, board, "echo precious >/d/rows; sync /d/rows")?;

    lab.part("containerd's databases are damaged", || {
        databases_heal(lab, board)
    })?;
    lab.part("an image is damaged", || an_image_heals(lab, board))?;
    lab.part("the router comes late", || {
        containers_follow_the_router(lab, board)
    })?;
    lab.part("an image's only copy is damaged", || {
        an_only_copy_is_named(lab, board)
    })?;
    lab.part("a repair would lose files", || a_loss_needs_consent(lab, board))
}

#[test]
fn volumes_leave_a_board_that_can_not_run_containers() -> Result<()> {
    let lab = &Lab::up("healing-move", 2)?;
    let (manager, worker) = bramble_e2e::manager_and_worker(lab);
    let (manager, broken) = (lab.board(manager), lab.board(worker));
    let name = broken.name();
    for (service, volume) in [("db", "rows"), ("wiki", "pages")] {
        let here = format!("node.hostname=={name}");
        let place = format!("--mount source={volume},target=/d --constraint {here}");
        docker(
            manager,
            &format!("service create --name {service} {QUICK} {place} busybox sleep 9999"),
        )?;
        docker(
            manager,
            &format!("service update --constraint-rm {here} {service}"),
        )?;
    }
    in_db(lab, broken, "echo precious >/d/rows")?;
    // This container keeps the board from repairing itself.
    docker(
        broken,
        &format!("run -d --name notes -e constraint:node=={name} busybox sleep 9999"),
    )?;
    in_db(lab, broken, "sync")?;

    while_off(broken, || zero(&broken.state_dir().join(META), 0))?;
    warns(lab, manager, &format!("bramble board repair {name}"))?;
    bramble(manager, &["volume", "move", "rows", &manager.name()]).ok()?;
    contains(&in_db(lab, manager, "cat /d/rows")?, "precious")?;

    docker(manager, &format!("node update --availability drain {name}"))?;
    let is_here = |tasks: &str| tasks.contains(&format!("{}=Running", manager.name()));
    until(
        lab,
        manager,
        "service ps --format {{.Node}}={{.CurrentState}} wiki",
        is_here,
    )
    .map(drop)
}

fn databases_heal(lab: &Lab, board: &Board) -> Result<()> {
    let meta = board.state_dir().join(META);
    let layers = board.state_dir().join(SNAPSHOTTER).join("metadata.db");
    let faults: [(&dyn Fn() -> Result<()>, &str); 4] = [
        (&|| zero(&meta, 8192), "(panic: "),
        (&|| zero(&meta, 0), "opening meta.db"),
        (&|| zero(&layers, 0), "listing layers"),
        (&|| Ok(fs::remove_file(&layers)?), "has lost entries"),
    ];
    for (damage, cause) in faults {
        while_off(board, damage)?;
        contains(&in_db(lab, board, "cat /d/rows")?, "precious")?;
        contains(&repairs(board), cause)?;
        ensure!(!board.state_dir().join("containerd/damaged").exists());
    }

    while_off(board, || Ok(fs::remove_file(&meta)?))?;
    contains(&in_db(lab, board, "cat /d/rows")?, "precious")
}

fn an_image_heals(lab: &Lab, board: &Board) -> Result<()> {
    script(board, "docker run --name notes busybox sh -c 'echo mine >/note'")?;
    while_off(board, || {
        let blobs = board
            .state_dir()
            .join("containerd/io.containerd.content.v1.content/blobs/sha256");
        for blob in fs::read_dir(blobs)? {
            zero(&blob?.path(), 0)?;
        }
        in_layers(board, "bin/busybox")?
            .iter()
            .try_for_each(|program| zero(program, 0))
    })?;

    contains(&in_db(lab, board, "cat /d/rows")?, "precious")?;
    contains(&repairs(board), "in the image layer")?;
    contains(&script(board, "docker cp notes:/note - | tar xO")?, "mine")
}

fn containers_follow_the_router(lab: &Lab, board: &Board) -> Result<()> {
    script(
        board,
        ": >/run/resolv.conf && mount --bind /run/resolv.conf /etc/resolv.conf",
    )?;
    docker(board, "run -d --name on-host --network host busybox sleep 9999")?;
    docker(
        board,
        "run -d --name own --dns-search own.test busybox sleep 9999",
    )?;

    board.kill()?;
    script(
        board,
        "printf 'nameserver 10.9.0.1\\nsearch home.test\\n' >/run/resolv.conf",
    )?;
    board.start()?;
    until(lab, board, "exec on-host cat /etc/resolv.conf", |text| {
        text.contains("10.9.0.1")
    })?;
    in_db(lab, board, "grep home.test /etc/resolv.conf")?;
    contains(
        &docker(board, "exec own cat /etc/resolv.conf")?,
        "search own.test",
    )?;
    docker(board, "rm -f on-host own").map(drop)
}

fn an_only_copy_is_named(lab: &Lab, board: &Board) -> Result<()> {
    script(
        board,
        "docker commit notes built:1 && docker save -o /run/built.tar built:1",
    )?;
    // Until containerd has collected the layer's archive, the board repairs the layer from that archive. Removing a name collects at once.
    script(board, "docker tag built:1 spare && docker rmi spare")?;
    for note in in_layers(board, "note")? {
        fs::write(note, "lost\n")?;
    }

    let check = "run --rm built:1 grep mine /note";
    for _ in 0..3 {
        ensure!(docker(board, check).is_err());
    }
    warns(lab, board, "the image built:1 is damaged")?;

    script(board, "docker load -i /run/built.tar")?;
    docker(board, check)?;
    lab.wait_for("the warning to end", TIMEOUT, || {
        Ok((!conditions(board)?.contains("image-damaged")).then_some(()))
    })
}

fn a_loss_needs_consent(lab: &Lab, board: &Board) -> Result<()> {
    let repair = || board.api("POST", "/bramble/nodes/board-1/repair", None);
    assert_eq!(repair()?.status, 409);

    while_off(board, || zero(&board.state_dir().join(META), 8192))?;
    warns(
        lab,
        board,
        "in the container notes, and the only copy of the image built:1",
    )?;
    lab.wait_for("the board to be ready", TIMEOUT, || {
        Ok(docker(board, "node ls --format {{.Status}}")?
            .contains("Ready")
            .then_some(()))
    })?;
    let said = conditions(board)?;
    ensure!(!said.contains("Switch board-1 on"), "{said}");

    assert_eq!(repair()?.status, 204);
    contains(&in_db(lab, board, "cat /d/rows")?, "precious")?;
    until(lab, board, "ps -a --format {{.Names}}", |names| {
        names.contains("notes")
    })?;
    ensure!(board.state_dir().join("containerd/damaged").exists());
    Ok(())
}

/// Damages the card during a power cut.
fn while_off(board: &Board, damage: impl FnOnce() -> Result<()>) -> Result<()> {
    board.power_off()?;
    damage()?;
    board.start()
}

/// Zeroes a file from an offset to its end.
fn zero(path: &Path, from: u64) -> Result<()> {
    let file = File::options()
        .write(true)
        .open(path)
        .with_context(|| path.display().to_string())?;
    let length = usize::try_from(file.metadata()?.len() - from)?;
    Ok(file.write_all_at(&vec![0; length], from)?)
}

/// The files of this path in all of a board's layers.
fn in_layers(board: &Board, path: &str) -> Result<Vec<PathBuf>> {
    let layers = fs::read_dir(board.state_dir().join(SNAPSHOTTER).join("snapshots"))?;
    let files = layers.flatten().map(|layer| layer.path().join("fs").join(path));
    let files: Vec<PathBuf> = files.filter(|file| file.is_file()).collect();
    ensure!(!files.is_empty(), "no layer has {path}");
    Ok(files)
}

/// Runs a shell line in the service's task on a board, until that succeeds.
fn in_db(lab: &Lab, board: &Board, line: &str) -> Result<String> {
    let exec = format!("docker exec $(docker ps -q -f name=db) sh -c '{line}'");
    lab.wait_for(line, TIMEOUT, || script(board, &exec).map(Some))
}

fn conditions(board: &Board) -> Result<String> {
    Ok(board.api("GET", "/bramble/conditions", None)?.body)
}

fn warns(lab: &Lab, board: &Board, text: &str) -> Result<()> {
    lab.wait_for(text, TIMEOUT, || contains(&conditions(board)?, text).map(Some))
}

fn repairs(board: &Board) -> String {
    fs::read_to_string(board.state_dir().join("repairs.json")).unwrap_or_default()
}
