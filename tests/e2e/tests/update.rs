//! `bramble update`: an image rolls through a cluster. RAUC, the firmware and the restart are played (`src/appliance.rs`); the real
//! ones are in the image's own tests (`cargo lab image`).

use crate::data_disks::{command, condition};
use anyhow::{Context, Result, ensure};
use bramble_e2e::appliance::{Appliance, BROKEN, appliances, bundle};
use bramble_e2e::web::Web;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, running, settled, words};
use lab::{Board, Lab};
use serde_json::Value;
use std::ffi::OsStr;
use std::io::Read as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// For a whole update of a cluster.
const LONG: Duration = Duration::from_secs(300);

/// `bramble update`, which runs beside the boards, as on a person's computer. Ends with this value.
struct Update(Child);

impl Drop for Update {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Update {
    fn begin(host: &str, bundle: &Path) -> Result<Self> {
        Self::with(host, "--bundle", bundle.as_os_str())
    }

    fn with(host: &str, whence: &str, bundle: &OsStr) -> Result<Self> {
        Self::of(host, &[whence.as_ref(), bundle])
    }

    fn of(host: &str, arguments: &[&OsStr]) -> Result<Self> {
        let child = Command::new(lab::cargo::daemon_binary())
            .args(["update", "--host", host, "--timeout", "2"])
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        Ok(Self(child))
    }

    /// Plays the boards' firmware until it ends: whether well, what it said, and who restarted, in turn.
    fn ended(mut self, lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<(bool, String, Vec<String>)> {
        let mut order = Vec::new();
        let status = lab.wait_for("the update to end", LONG, || {
            order.extend(restarted(boards)?);
            Ok(self.0.try_wait()?)
        })?;
        let mut said = String::new();
        self.0
            .stdout
            .take()
            .context("its output")?
            .read_to_string(&mut said)?;
        self.0
            .stderr
            .take()
            .context("its errors")?
            .read_to_string(&mut said)?;
        Ok((status.success(), said, order))
    }
}

/// Plays the firmware of all boards once: who restarted. No two boards are ever away.
fn restarted(boards: &mut [Appliance<'_>]) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for board in boards.iter_mut() {
        if board.firmware()? {
            names.push(board.board().name());
        }
    }
    ensure!(names.len() <= 1, "{names:?} restarted at once");
    Ok(names)
}

/// All nodes, by name: role, availability, labels of theirs and of their engines.
fn nodes(lab: &Lab, ask: usize) -> Result<Vec<Value>> {
    let all = lab.board(ask).api("GET", "/nodes", None)?.ok()?.json()?;
    Ok(all.as_array().context("nodes are a list")?.clone())
}

fn node(lab: &Lab, ask: usize, name: &str) -> Result<Value> {
    let all = nodes(lab, ask)?;
    let found = all
        .into_iter()
        .find(|node| node["Description"]["Hostname"] == name);
    found.with_context(|| format!("no {name}"))
}

fn label(node: &Value, name: &str) -> String {
    node["Description"]["Engine"]["Labels"][name]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

/// Of four boards one is a worker, which can't be asked who leads; any of them may be.
fn a_manager(lab: &Lab) -> Result<&Board> {
    let answers = |board: &&Board| docker(board, "node ls").is_ok();
    lab.boards().iter().find(answers).context("no board is a manager")
}

/// Workers first, the leader last, one at a time; who was drained stays so; a second run has nothing to do.
#[test]
fn an_image_rolls_through_a_cluster() -> Result<()> {
    let lab = Lab::prepare("update", 4)?;
    let mut boards = appliances(&lab, "1")?;
    let first = leader(&lab, a_manager(&lab)?)?;
    let ask = lab.board(first);
    lab.wait_for("three managers", TIMEOUT, || {
        let managers = nodes(&lab, first)?
            .iter()
            .filter(|node| node["ManagerStatus"].is_object())
            .count();
        Ok((managers == 3).then_some(()))
    })?;
    let workers = nodes(&lab, first)?
        .into_iter()
        .filter(|node| !node["ManagerStatus"].is_object());
    let worker = workers.map(|node| {
        node["Description"]["Hostname"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    });
    let worker = worker
        .collect::<Vec<_>>()
        .pop()
        .context("the cluster has no worker")?;
    docker(
        ask,
        "service create -d --name web --replicas 4 --stop-grace-period 1s nginx:1.10 sleep 1000",
    )?;
    settled(&lab, ask, "web", 4)?;
    docker(ask, &format!("node update --availability drain {worker}"))?;
    settled(&lab, ask, "web", 4)?;

    let file = bundle(&ask.state_dir(), "2")?;
    // From another board, with a client certificate.
    let context = ask.state_dir().join("admin.dockercontext");
    let (context, path) = (context.display(), file.display());
    let create = format!("context create --output {context}");
    let on = |board: usize, line: &str| bramble(lab.board(board), &words(line));
    on(first, &create).ok()?;
    let dry = format!("update --bundle {path} --dry-run --context {context}");
    let said = lab.wait_for("the API over TCP", TIMEOUT, || {
        Ok(on(first % 4 + 1, &dry).ok().ok())
    })?;
    contains(&said, &format!("1. {worker} from 1"))?;
    contains(&said, &format!("4. {} from 1", ask.name()))?;

    let (well, said, order) = Update::begin(&ask.docker_host(), &file)?.ended(&lab, &mut boards)?;
    ensure!(well, "{said}");
    contains(&said, "all boards run 2")?;
    ensure!(
        order.len() == 4 && order[0] == worker && order[3] == ask.name(),
        "{order:?}: {said}"
    );
    for node in nodes(&lab, first)? {
        let name = node["Description"]["Hostname"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        ensure!(
            label(&node, "bramble.system") == "2" && label(&node, "bramble.slot") == "B",
            "{node}"
        );
        ensure!(node["Spec"]["Labels"].get("bramble.updating").is_none(), "{node}");
        let wanted = if name == worker { "drain" } else { "active" };
        ensure!(node["Spec"]["Availability"] == wanted, "{node}");
    }
    ensure!(running(ask, "web")?.len() == 4, "services are whole");
    let (well, said, order) = Update::begin(&ask.docker_host(), &file)?.ended(&lab, &mut boards)?;
    ensure!(well && order.is_empty(), "{order:?}: {said}");
    Ok(())
}

#[test]
fn bundles_come_from_web_servers_and_failures_are_survived() -> Result<()> {
    let lab = &Lab::prepare("update-more", 3)?;
    let mut boards = appliances(lab, "1")?;
    lab.part("from a URL, to version 2", || {
        a_board_fetches_a_bundle_from_a_url(lab, &mut boards)
    })?;
    lab.part("failures", || a_failure_ends_it(lab, &mut boards))?;
    lab.part("without its client and its leader, to version 3", || {
        the_managers_finish_alone(lab, &mut boards)
    })?;
    lab.part("a release, version 4", || {
        a_release_is_found_and_installed(lab, &mut boards)
    })?;
    lab.part("shutdown", || {
        bramble(lab.board(2), &["shutdown", "--yes"]).ok()?;
        let is_asked = |board: &Board| board.hardware().join("systemctl-poweroff").exists();
        lab.wait_for("all boards to switch off", TIMEOUT, || {
            Ok(lab.boards().iter().all(is_asked).then_some(()))
        })
    })
}

/// Plays the firmware until all boards run a version and take tasks.
fn all_arrive(lab: &Lab, boards: &mut [Appliance<'_>], version: &str) -> Result<()> {
    lab.wait_for(&format!("version {version} on all boards"), LONG, || {
        restarted(boards)?;
        let has_arrived = |node: &Value| {
            label(node, "bramble.system") == version && node["Spec"]["Availability"] == "active"
        };
        let listed = bramble(lab.board(1), &["operation", "ls"]).ok()?;
        let is_done = listed
            .lines()
            .any(|line| line.contains(&format!("boards to {version} ")) && line.ends_with("done"));
        Ok((is_done && nodes(lab, 1)?.iter().all(has_arrived)).then_some(()))
    })
}

fn the_managers_finish_alone(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
    let first = leader(lab, a_manager(lab)?)?;
    let ask = lab.board(first);
    let killed = Update::begin(&ask.docker_host(), &bundle(&ask.state_dir(), "3")?)?;
    let name = lab.wait_for("a board to restart", TIMEOUT, || Ok(restarted(boards)?.pop()))?;
    drop(killed);
    for board in lab.boards().iter().filter(|board| board.name() != name) {
        let written = std::fs::read_to_string(board.hardware().join("slots/A"))?;
        ensure!(
            written.trim() == "3",
            "{} has {written} in its idle slot",
            board.name()
        );
    }
    let marked = node(lab, first, &name)?;
    ensure!(
        marked["Spec"]["Labels"]["bramble.updating"] == "active" && marked["Spec"]["Availability"] == "drain",
        "{marked}"
    );
    ask.power_off()?;
    ask.start()?;
    all_arrive(lab, boards, "3")
}

fn a_release_is_found_and_installed(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
    let (board, folder) = (lab.board(1), lab.name().dir().join("releases"));
    bundle(&folder, "4")?;
    std::fs::write(folder.join("unsigned.raucb"), "version=5")?;
    let web = Web::serve(lab, &folder)?;
    command(
        board,
        &format!("update --releases-url {}", web.url("unsigned.raucb")?),
    )
    .ok()?;
    condition(lab, board, "release-check-failed", true)?;
    command(board, &format!("update --releases-url {}", web.url("4.raucb")?)).ok()?;
    condition(lab, board, "release-available", true)?;
    contains(&command(board, "update --latest --dry-run").ok()?, "version 4")?;
    contains(
        &command(board, "update --window soon").fails()?,
        "must be a window",
    )?;
    command(board, "update --releases off").ok()?;
    condition(lab, board, "release-available", false)?;
    command(board, "update --releases auto --window 00:00-24:00").ok()?;
    all_arrive(lab, boards, "4")?;
    command(board, "update --releases off").ok().map(drop)
}

/// A release of protocol 2 could not read the operation, so the client drains the board and sends it the bundle.
#[test]
fn a_single_board_goes_back_to_a_distant_release() -> Result<()> {
    let lab = &Lab::prepare("update-back", 1)?;
    let boards = &mut appliances(lab, "4")?;
    let ask = lab.board(1);
    let file = bundle(&ask.state_dir(), "1")?;
    std::fs::write(
        &file,
        std::fs::read_to_string(&file)?.replace("protocol-5", "protocol-2"),
    )?;
    let (well, said, _) = Update::begin(&ask.docker_host(), &file)?.ended(lab, boards)?;
    ensure!(!well && said.contains("is older than 4"), "{said}");
    let arguments = ["--allow-older".as_ref(), "--bundle".as_ref(), file.as_os_str()];
    let (well, said, order) = Update::of(&ask.docker_host(), &arguments)?.ended(lab, boards)?;
    ensure!(
        well && order.len() == 1 && !said.contains("The managers carry on"),
        "{order:?}: {said}"
    );
    Ok(())
}

/// A board that does not come back as it should ends the update and goes on as it was.
fn a_failure_ends_it(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
    let first = leader(lab, a_manager(lab)?)?;
    let ask = lab.board(first);
    let host = ask.docker_host();

    for (version, restarts, says) in [
        (BROKEN, 1, "was tried"),
        ("unwritable", 0, "rauc install: the slot can not be written"),
    ] {
        let file = bundle(&ask.state_dir(), version)?;
        let (well, said, order) = Update::begin(&host, &file)?.ended(lab, boards)?;
        ensure!(!well && order.len() == restarts, "{order:?}: {said}");
        contains(&said, says)?;
        contains(&said, "the remaining boards were not changed")?;
        for node in nodes(lab, first)? {
            ensure!(
                label(&node, "bramble.system") == "2" && node["Spec"]["Availability"] == "active",
                "{node}"
            );
            ensure!(node["Spec"]["Labels"].get("bramble.updating").is_none(), "{node}");
        }
    }
    let refused = bundle(&ask.state_dir(), "3")?;
    let other = std::fs::read_to_string(&refused)?.replace("bramble-arm64", "another-board");
    std::fs::write(&refused, other)?;
    let (well, said, order) = Update::begin(&host, &refused)?.ended(lab, boards)?;
    ensure!(!well && order.is_empty(), "{said}");
    // The same length, which the bundle's last bytes state.
    let distant = bundle(&ask.state_dir(), "9999")?;
    let text = std::fs::read_to_string(&distant)?;
    std::fs::write(&distant, text.replace("build=protocol-5", "build=protocol-7"))?;
    let (well, said, order) = Update::begin(&host, &distant)?.ended(lab, boards)?;
    ensure!(!well && order.is_empty(), "{said}");
    contains(&said, "install a release with protocol 6 on all boards first")
}

/// One board fetches a bundle from a web server, and no card keeps it. What is wrong with it is said before any board is drained.
fn a_board_fetches_a_bundle_from_a_url(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
    let ask = lab.board(leader(lab, a_manager(lab)?)?);
    let folder = ask.state_dir().join("web");
    let file = bundle(&folder, "2")?;
    let other = std::fs::read_to_string(&file)?.replace("bramble-arm64", "another-board");
    std::fs::write(folder.join("other.raucb"), other)?;
    std::fs::write(folder.join("none.raucb"), "no bundle at all")?;
    let web = Web::serve(lab, &folder)?;

    for (name, says) in [
        ("gone.raucb", "404"),
        ("whole/2.raucb", "range requests not supported by server"),
        ("none.raucb", "signature verification failed"),
        (
            "other.raucb",
            "the bundle is for another-board, and this board is bramble-arm64",
        ),
    ] {
        let url = web.url(name)?;
        let (well, said, order) =
            Update::with(&ask.docker_host(), "--url", url.as_ref())?.ended(lab, boards)?;
        ensure!(!well && order.is_empty(), "{url}: {said}");
        contains(&said, says)?;
        ensure!(!said.contains("draining"), "{said}");
    }
    let path = "/bramble/board/update?remote=file:///etc/shadow";
    let answer = ask.api("GET", path, None)?;
    ensure!(answer.status == 400, "{answer:?}");
    contains(
        answer.json()?["message"].as_str().unwrap_or_default(),
        "write http://",
    )?;

    let url = web.url("2.raucb")?;
    let (well, said, order) = Update::with(&ask.docker_host(), "--url", url.as_ref())?.ended(lab, boards)?;
    ensure!(
        well && order.len() == 3 && order[2] == ask.name(),
        "{order:?}: {said}"
    );
    let size = file.metadata()?.len();
    let fetched = lab
        .boards()
        .iter()
        .filter(|board| web.sent(board.address()) >= size);
    ensure!(fetched.count() == 1, "the bundle was not fetched exactly once");
    let is_kept = |board: &Board| board.hardware().join("data/update/bundle.raucb").exists();
    ensure!(!lab.boards().iter().any(is_kept), "a board keeps the bundle");
    Ok(())
}
