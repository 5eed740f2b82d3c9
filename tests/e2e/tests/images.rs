//! One set of images: what one board has runs on all of them, and a registry is asked only for what none has, once.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, manager_and_worker, refused, settled, until};
use lab::{Board, Lab};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

#[test]
fn what_one_board_has_runs_on_all() -> Result<()> {
    let lab = Lab::up("one-set", 3)?;
    brought_by_hand(&lab)?;
    shown_everywhere(&lab)?;
    removed_while_off(&lab)?;
    pushed(&lab)?;
    let registry = Registry::start(lab.board(1))?;
    fetched_once(&lab, &registry)?;
    docker(lab.board(3), "pull -q nginx:1.10")?;
    registry.stop()?;
    without_registries(&lab)?;
    damaged(&lab)
}

/// Images that nobody needs are removed. Those that a rollback needs stay, and so do those that only this board has.
#[test]
fn unused_images_go_when_a_card_gets_full() -> Result<()> {
    let lab = Lab::prepare("image-room", 2)?;
    for board in lab.boards() {
        board.insert_card(600)?;
        board.set_clock("+0")?;
    }
    lab.start_all()?;
    lab.ready()?;
    let (manager, worker) = manager_and_worker(&lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    // So that no container of an earlier task keeps its image.
    docker(manager, "swarm update --task-history-limit 0")?;
    let options = format!("--constraint node.hostname=={}", worker.name());
    create(&lab, &options, "web", "nginx:1.11", 1)?;
    docker(manager, "service update -d --image redis:alpine web")?;
    until(&lab, worker, "ps -a --format {{.Image}}", |said| {
        said.contains("redis") && !said.contains("nginx")
    })?;
    docker(worker, "pull -q nginx:1.10")?;
    import(worker, "mine")?;
    let fill = format!(
        "cd {} && fallocate -l $(($(stat -f -c '%a*%S' .) - 50000000)) filler",
        worker.state_dir().display()
    );
    worker.sh(&["sh", "-c", &fill]).ok()?;
    // Images that came just now would stay.
    lab.boards().iter().try_for_each(|board| board.set_clock("+3h"))?;
    let left = until(
        &lab,
        worker,
        "image ls --all --format {{.Repository}}={{.Tag}}",
        |said| !said.contains("nginx=1.10"),
    )?;
    contains(&left, "nginx=<none>")?;
    contains(&left, "mine=1")
}

/// Makes an image of one layer on a board, with a file that is called as the image.
fn import(board: &Board, name: &str) -> Result<()> {
    let lines = format!(
        "set -e; d=$(mktemp -d); trap 'rm -rf $d' EXIT; cd $d; mkdir bin; cp $(command -v busybox) bin/sleep; printf original >{name}; \
         tar c bin {name} | docker import -c 'CMD [\"/bin/sleep\",\"1000\"]' - {name}:1"
    );
    board.sh(&["sh", "-c", &lines]).ok().map(drop)
}

fn create(lab: &Lab, options: &str, name: &str, image: &str, tasks: usize) -> Result<()> {
    let line = format!("service create -d --stop-grace-period 1s {options} --name {name} {image}");
    docker(lab.board(1), &line)?;
    settled(lab, lab.board(1), name, tasks).map(drop)
}

/// An image that no registry has, as a service and as containers.
fn brought_by_hand(lab: &Lab) -> Result<()> {
    import(lab.board(2), "made")?;
    create(lab, "--mode global", "made", "made:1", lab.boards().len())?;
    // The name was pinned to the image that it meant then.
    let image = "service inspect --format {{.Spec.TaskTemplate.ContainerSpec.Image}} made";
    contains(&docker(lab.board(1), image)?, "made:1@sha256:")?;
    import(lab.board(3), "own")?;
    let id = docker(lab.board(3), "image inspect --format {{.Id}} own:1")?;
    create(lab, "--mode global", "by-id", id.trim(), lab.boards().len())?;
    for board in lab.boards() {
        let name = board.name();
        let line = format!("run --rm -e constraint:node=={name} own:1 /bin/sleep 0");
        docker(lab.board(1), &line)?;
    }
    docker(lab.board(1), "service rm made by-id").map(drop)
}

/// An image that one board has, asked for on the others.
fn shown_everywhere(lab: &Lab) -> Result<()> {
    const NAMES: &str = "image ls --format {{.Repository}}";
    import(lab.board(2), "there")?;
    for board in lab.boards() {
        let shown = docker(board, NAMES)?;
        let count = shown.lines().filter(|name| *name == "there").count();
        ensure!(count == 1, "{} shows:\n{shown}", board.name());
    }
    let id = "image inspect --format {{.Id}} there:1";
    let (here, there) = (docker(lab.board(1), id)?, docker(lab.board(2), id)?);
    ensure!(here == there, "{here} and {there}");
    let save = lab.board(3).sh(&["sh", "-c", "docker save there:1 | tar t"]);
    contains(&save.ok()?, "manifest.json")?;
    docker(lab.board(1), "rmi there:1")?;
    for board in lab.boards() {
        let shown = docker(board, NAMES)?;
        ensure!(!shown.contains("there"), "{} shows:\n{shown}", board.name());
    }
    Ok(())
}

/// Names that are removed or moved while a board with the old images is off. The board returns with a clock that is ahead.
fn removed_while_off(lab: &Lab) -> Result<()> {
    let (one, away) = (lab.board(1), lab.board(3));
    import(lab.board(2), "left")?;
    let copy = "run --rm -e constraint:node==board-3 left:1 /bin/sleep 0";
    docker(away, copy)?;
    for name in ["moved", "replaced"] {
        import(away, name)?;
    }
    away.power_off()?;
    for name in ["moved", "replaced"] {
        import(one, name)?;
    }
    docker(one, "rmi left:1 replaced:1")?;
    away.set_clock("+10m")?;
    away.start()?;
    lab.ready()?;
    let id = "image inspect --format {{.Id}} moved:1";
    let moved = docker(one, id)?;
    for board in lab.boards() {
        let names = docker(board, "image ls --format {{.Repository}}")?;
        let is_back = names.contains("left") || names.contains("replaced");
        ensure!(!is_back, "a removed name is back on {}:\n{names}", board.name());
        ensure!(docker(board, id)? == moved, "{} has the old image", board.name());
    }
    // The clock of the board that gave a name does not keep others from moving it.
    docker(away, "tag made:1 moved:1")?;
    docker(one, "tag own:1 moved:1")?;
    let own = docker(one, "image inspect --format {{.Id}} own:1")?;
    ensure!(docker(away, id)? == own, "the name has not moved on board-3");
    away.set_clock("+0")
}

/// On a worker whose only manager is off.
pub fn naming_needs_a_leader_and_pulling_does_not(worker: &Board) -> Result<()> {
    docker(worker, "pull -q busybox")?;
    let said = refused(worker, "tag busybox unnamed:1")?;
    contains(&said, "more than half of the managers")?;
    contains(&said, "docker tag ")?;
    let names = docker(worker, "image ls --format {{.Repository}}")?;
    ensure!(names.contains("busybox") && !names.contains("unnamed"), "{names}");
    Ok(())
}

/// Pushes another board's image to the lab's registry. Once no board has it, it is pulled from there, and has the same id.
fn pushed(lab: &Lab) -> Result<()> {
    const NAME: &str = "10.9.0.1:5000/sent/pushed:1";
    import(lab.board(2), "pushed")?;
    docker(lab.board(2), &format!("tag pushed:1 {NAME}"))?;
    let inspect = format!("image inspect --format {{{{.Id}}}}={{{{.RepoDigests}}}} {NAME}");
    for says in [": Pushed", ": Layer already exists"] {
        let said = docker(lab.board(1), &format!("push {NAME}"))?;
        contains(&said, says)?;
        let (_, digest) = said
            .split_once("1: digest: sha256:")
            .with_context(|| said.clone())?;
        let digest = digest.split(' ').next().filter(|digest| digest.len() == 64);
        let name = format!(
            "10.9.0.1:5000/sent/pushed@sha256:{}",
            digest.with_context(|| said.clone())?
        );
        contains(&docker(lab.board(1), &inspect)?, &name)?;
    }
    let id = |said: &str| said.split('=').next().unwrap_or_default().to_owned();
    let before = id(&docker(lab.board(1), &inspect)?);
    docker(lab.board(3), &format!("rmi pushed:1 {NAME}"))?;
    let names = docker(lab.board(2), "image ls --format {{.Repository}}")?;
    ensure!(!names.contains("pushed"), "it was not removed:\n{names}");
    docker(lab.board(1), &format!("run --rm {NAME} /bin/sleep 0"))?;
    let after = id(&docker(lab.board(1), &inspect)?);
    ensure!(before == after, "{before} became {after}");
    docker(lab.board(1), &format!("rmi {NAME}")).map(drop)
}

/// A registry of the lab's images that notes what it is asked for.
struct Registry<'a> {
    board: &'a Board,
    process: String,
    log: PathBuf,
}

impl<'a> Registry<'a> {
    fn start(board: &'a Board) -> Result<Self> {
        let folder = board.state_dir().join("counting");
        fs::create_dir_all(&folder)?;
        let storage = board.state_dir().join("../../registry").canonicalize()?;
        let settings = serde_json::json!({
            "version": 0.1,
            "log": { "level": "warn", "accesslog": { "disabled": false } },
            "storage": { "filesystem": { "rootdirectory": storage } },
            "http": { "addr": Self::address(board), "secret": "lab" },
        });
        let (path, log) = (folder.join("settings.yml"), folder.join("log"));
        fs::write(&path, settings.to_string())?;
        let start = format!(
            "docker-registry serve {} >{} 2>&1 & echo $!",
            path.display(),
            log.display()
        );
        let process = board.sh(&["sh", "-c", &start]).ok()?;
        Ok(Self {
            board,
            process: process.trim().to_owned(),
            log,
        })
    }

    fn address(board: &Board) -> String {
        format!("{}:5001", board.address())
    }

    fn stop(&self) -> Result<()> {
        let line = format!("kill {}", self.process);
        self.board.sh(&["sh", "-c", &line]).ok().map(drop)
    }

    /// Paths of the contents that it has given out.
    fn given(&self) -> Result<Vec<String>> {
        let log = fs::read_to_string(&self.log)?;
        let requests = log.lines().filter_map(|line| line.split_once("\"GET "));
        let paths = requests.filter_map(|(_, rest)| rest.split(' ').next());
        let given = paths.filter(|path| path.contains("/blobs/") || path.contains("/manifests/"));
        Ok(given.map(str::to_owned).collect())
    }
}

fn fetched_once(lab: &Lab, registry: &Registry<'_>) -> Result<()> {
    let image = format!("{}/library/nginx:1.11", Registry::address(registry.board));
    until(lab, registry.board, &format!("pull -q {image}"), |_| true)?;
    docker(registry.board, &format!("rmi {image}"))?;
    let before = registry.given()?.len();
    create(
        lab,
        "--mode global --no-resolve-image",
        "fetched",
        &image,
        lab.boards().len(),
    )?;
    let given = &registry.given()?[before..];
    let different: BTreeSet<&String> = given.iter().collect();
    ensure!(
        !given.is_empty() && given.len() == different.len(),
        "some content was fetched more than once: {given:#?}"
    );
    docker(lab.board(1), "service rm fetched").map(drop)
}

/// Board 3 has an image of a registry that can't be reached any more.
fn without_registries(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        board
            .sh(&["ip", "route", "add", "blackhole", "10.9.0.1/32"])
            .ok()?;
    }
    create(lab, "--mode global", "offline", "nginx:1.10", lab.boards().len())?;
    docker(lab.board(1), "service rm offline").map(drop)
}

/// Two boards have an image, and one of them has a damaged file in it. While the other one is off, a third does not run it.
fn damaged(lab: &Lab) -> Result<()> {
    import(lab.board(2), "odd")?;
    let on = |board: &Board| format!("--no-resolve-image --constraint node.hostname=={}", board.name());
    create(lab, &on(lab.board(3)), "copy", "odd:1", 1)?;
    docker(lab.board(1), "service rm copy")?;
    // Archives that nothing holds go with the next image: then the layer's own files count.
    docker(lab.board(3), "tag odd:1 gone:1")?;
    docker(lab.board(3), "rmi gone:1")?;
    let files = find(&lab.board(3).state_dir(), "odd")?;
    ensure!(!files.is_empty(), "board 3 has no layer of the image");
    for file in files {
        fs::write(file, "damaged!")?;
    }
    lab.board(2).power_off()?;
    let line = format!("service create -d {} --name odd odd:1", on(lab.board(1)));
    docker(lab.board(1), &line)?;
    lab.wait_for("a word about the damaged copy", TIMEOUT, || {
        let log = fs::read_to_string(lab.board(1).log())?;
        Ok(log.contains("a damaged copy of an image").then_some(()))
    })?;
    lab.board(2).start()?;
    settled(lab, lab.board(1), "odd", 1).map(drop)
}

/// Files with this name and the content of [`import`] in unpacked layers.
fn find(folder: &Path, name: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        // Some go while this looks.
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            let path = entry.path();
            match entry.file_type()? {
                kind if kind.is_dir() => folders.push(path),
                kind if kind.is_file() && entry.file_name() == name => {
                    let content = fs::read(&path).unwrap_or_default();
                    found.extend((content == b"original").then_some(path));
                }
                _ => {}
            }
        }
    }
    Ok(found)
}
