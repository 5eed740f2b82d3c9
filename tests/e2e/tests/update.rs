//! `bramble update`: an image rolls through a cluster. RAUC, the firmware and the restart are played (`src/appliance.rs`); the real
//! ones are in the image's own tests (`cargo lab image`).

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
        let child = Command::new(lab::cargo::daemon_binary())
            .args(["update", "--host", host, "--timeout", "2", whence])
            .arg(bundle)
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
        boards_stream_a_bundle_from_a_url(lab, &mut boards)
    })?;
    lab.part("failures on the way to version 3", || {
        a_failure_ends_it_and_a_killed_run_is_finished(lab, &mut boards)
    })
}

/// A board that does not come back as it should ends the update and goes on as it was; a run that is killed is finished by another.
fn a_failure_ends_it_and_a_killed_run_is_finished(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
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
    std::fs::write(&distant, text.replace("build=protocol-3", "build=protocol-5"))?;
    let (well, said, order) = Update::begin(&host, &distant)?.ended(lab, boards)?;
    ensure!(!well && order.is_empty(), "{said}");
    contains(&said, "install a release with protocol 4 on all boards first")?;
    let file = bundle(&ask.state_dir(), "3")?;

    // Killed while a board is away.
    let killed = Update::begin(&host, &file)?;
    let name = lab.wait_for("a board to restart", TIMEOUT, || Ok(restarted(boards)?.pop()))?;
    drop(killed);
    let marked = node(lab, first, &name)?;
    ensure!(
        marked["Spec"]["Labels"]["bramble.updating"] == "active",
        "{marked}"
    );
    ensure!(marked["Spec"]["Availability"] == "drain", "{marked}");

    let (well, said, order) = Update::begin(&host, &file)?.ended(lab, boards)?;
    ensure!(
        well && order.len() == 2 && !order.contains(&name),
        "{order:?}: {said}"
    );
    for node in nodes(lab, first)? {
        ensure!(
            label(&node, "bramble.system") == "3" && node["Spec"]["Availability"] == "active",
            "{node}"
        );
    }
    Ok(())
}

/// Boards stream a bundle from a web server: it is neither sent by whoever asks nor kept on a card. What is wrong with it is said
/// before any board is drained.
fn boards_stream_a_bundle_from_a_url(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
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
    for board in lab.boards() {
        let got = web.sent(board.address());
        ensure!(got > size, "{} got {got} of {size} bytes", board.name());
    }
    Ok(())
}
