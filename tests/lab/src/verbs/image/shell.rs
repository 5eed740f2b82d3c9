//! What an owner does in a board's shell: log in to a registry, use Compose, reach boards by their names.

use anyhow::{Result, ensure};
use machine::{Hardware, Machine, Registry, Site};

use super::{
    Task,
    checks::{BUSYBOX, DEED, PAGE, card_of, fetched, keep, load_image, log_of, reachable},
    cluster::sees,
    story::StepReport,
};

const BOARDS: usize = 2;
const CLUSTER: &str = "two";

/// Two machines, as one of them has to look up the other's name.
pub fn shell(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-shell")?;
    for _ in 0..BOARDS {
        site.add(&task.image, Hardware::ONE_OF_SEVERAL, &card_of(CLUSTER, BOARDS))?
            .power_on()?;
    }
    let (log, machines) = (log_of(&site), site.machines());
    story.step("two machines are one cluster", &log, || {
        machines.iter().try_for_each(reachable)?;
        sees(&machines[0], BOARDS)
    })?;
    story.step("one gets an image", &log, || load_image(&machines[0]))?;
    story.step("docker compose up works", &log, || composes(&machines[0]))?;
    let hosts = machines[0]
        .docker(&["node", "ls", "--format", "{{.Hostname}}"])
        .ok()?;
    let names: Vec<String> = hosts
        .lines()
        .chain([CLUSTER])
        .map(|name| format!("{name}.local"))
        .collect();
    for machine in machines {
        let title = format!("{} and its containers resolve .local names", machine.name());
        story.step(&title, &log, || resolves(machine, &names))?;
    }
    keep(task, &site)
}

/// The login is saved in root's home, where the next command finds it.
pub fn logs_in_and_pushes(machine: &Machine) -> Result<()> {
    let (address, user, password) = (Registry::ADDRESS, Registry::USER, Registry::PASSWORD);
    let login = format!("echo {password} | docker login --username {user} --password-stdin {address}");
    machine.sh(&login).ok()?;
    let image = format!("{address}/pushed:1");
    let push = format!("docker tag {BUSYBOX} {image} && docker push {image}");
    let output = machine.sh(&push).ok()?;
    ensure!(output.contains("digest: sha256:"), "docker push said {output:?}");
    Ok(())
}

/// A Compose file in root's home starts a container that answers at its port.
fn composes(machine: &Machine) -> Result<()> {
    let project = serde_json::json!({ "services": { "site": {
        "image": BUSYBOX,
        "command": ["sh", "-c", PAGE],
        "ports": ["8081:80"],
    } } });
    let up = format!("cd && echo '{project}' >compose.yaml && docker compose up --detach");
    machine.sh(&up).ok()?;
    fetched(machine, 8081).map(drop)
}

/// The `.local` names of all boards and of the cluster resolve on the board, and in containers with either kind of network.
fn resolves(machine: &Machine, names: &[String]) -> Result<()> {
    let names = names.join(" ");
    let on_board = format!("for name in {names}; do getent hosts $name || exit; done");
    machine.wait_for("the names on the board", DEED, || {
        machine.sh(&on_board).ok().map(Some)
    })?;
    let here = format!("constraint:node=={}", machine.sh("hostname").ok()?);
    let script = format!("for name in {names}; do ping -c 1 -W 30 $name || exit; done");
    for network in ["bridge", "host"] {
        let run = ["run", "--rm", "--network", network, "--env", &here, BUSYBOX];
        machine
            .docker(&[&run[..], &["sh", "-c", &script]].concat())
            .ok()?;
    }
    Ok(())
}
