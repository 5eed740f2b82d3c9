//! A machine of 512 MB: it runs an app and backs it up, withstands a container that takes all memory, and leaves its card alone when idle.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{BUSYBOX, DEED, PAGE, card_of, checked, comes_up, create, fetched, keep, load_image, prints},
    story::StepReport,
};

/// A Zero 2 W, without the memory of its GPU.
const ZERO: Hardware = Hardware {
    memory: 496,
    has_usb_disk: true,
    ..Hardware::VIRT
};
const IDLE: Duration = Duration::from_secs(300);
/// No server answers there.
const FALLBACK: &str = "127.0.0.9";

/// Asks the daemon until the container `hog` has ended. Prints the hundredths of a second that two commands take, and the node's state. The
/// docker command itself has to come back from the card each time.
const ASK: &str = r#"
now() { read -r seconds _ </proc/uptime; echo "${seconds%.*}${seconds#*.}"; }
docker start hog >/dev/null
while [ -n "$(docker ps -q -f name=hog)" ]; do
    begun=$(now); bramble operation ls >/dev/null; asked=$(now)
    state=$(docker node ls --format '{{.Status}}'); echo "$((asked - begun)) $(($(now) - asked)) $state"
done"#;

pub fn small(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-small")?;
    let card = format!("{}fallback-dns = [\"{FALLBACK}\"]\n", card_of("one", 1));
    let machine = site.add(&task.image, ZERO, &card)?;
    machine.power_on()?;
    comes_up(machine, story)?;
    let (machine, log) = (&*machine, machine.log());
    story.step("what the image promises", &log, || {
        checked(machine, include_str!("on_board.sh"))
    })?;
    story.step("an app runs, and is saved on a USB disk", &log, || {
        saves_an_app(machine)
    })?;
    let answers = story.step("a container takes all memory", &log, || withstands_a_hog(machine))?;
    story.note(answers);
    story.step(
        "a fallback stands in for the cluster's own name server",
        &log,
        || falls_back(machine),
    )?;
    story.step("an idle card gets no writes", &log, || {
        leaves_the_card_alone(machine)
    })?;
    keep(task, &site)?;
    let machine = site.machine(1);
    story.step("bramble shutdown", &log, || {
        machine.sh("bramble shutdown --yes").ok()?;
        machine.await_off(DEED)
    })
}

fn saves_an_app(machine: &Machine) -> Result<()> {
    load_image(machine)?;
    let program = format!("[ -e /www/film ] || head -c 100000000 /dev/urandom >/www/film; {PAGE}");
    create(
        machine,
        "web",
        &["--publish", "8080:80", "--mount", "source=data,target=/www"],
        &program,
    )?;
    fetched(machine, 8080)?;
    machine
        .sh("mkfs.ext4 -q -E lazy_itable_init=0 -L BACKUP /dev/sda")
        .ok()?;
    prints(machine, "findmnt /mnt/usb", "/dev/sda")?;
    // The job must compete with the containers, not with the daemon.
    let backup = "bramble backup init /mnt/usb/backups >/dev/null && bramble backup && cat /sys/fs/cgroup/bramble/background.jobs/memory.peak";
    let said = machine.sh(backup).ok()?;
    let peak: u64 = said
        .lines()
        .last()
        .unwrap_or_default()
        .parse()
        .with_context(|| said.clone())?;
    ensure!(said.contains("data saved") && peak > 0, "{said}");
    Ok(())
}

/// Returns how fast the daemon answered.
fn withstands_a_hog(machine: &Machine) -> Result<String> {
    // Random bytes, which the swap can't compress; a step at a time, so that the pressure lasts.
    let eat =
        "head -c 3000000 /dev/urandom | base64 >/tmp/piece; all=$(while cat /tmp/piece; do sleep 0.2; done)";
    machine
        .docker(&["create", "--name", "hog", BUSYBOX, "sh", "-c", eat])
        .ok()?;
    let said = machine.sh(ASK).ok()?;
    let mut longest = [0_u32; 2];
    for line in said.lines() {
        let times = line
            .strip_suffix(" Ready")
            .with_context(|| format!("the board was not ready: {line}"))?;
        for (time, longest) in times.split(' ').zip(&mut longest) {
            *longest = time.parse::<u32>()?.max(*longest);
        }
    }
    prints(
        machine,
        "docker inspect --format '{{.State.OOMKilled}}' hog",
        "true",
    )?;
    machine
        .sh("docker rm hog && ! journalctl --unit bramble --grep 'is down'")
        .ok()?;
    fetched(machine, 8080)?;
    let ([own, docker], calls) = (longest.map(|time| f64::from(time) / 100.0), said.lines().count());
    Ok(format!(
        "beside it, bramble operation ls took at most {own} s, and docker node ls {docker} s ({calls} calls each)"
    ))
}

fn falls_back(machine: &Machine) -> Result<()> {
    machine.sh("resolvectl dns eth0 $(docker info --format '{{.Swarm.NodeAddr}}') && resolvectl domain eth0 attic").ok()?;
    prints(machine, "resolvectl dns", FALLBACK)?;
    prints(machine, "cat /etc/resolv.conf", "search attic")?;
    machine
        .docker(&[
            "run",
            "--detach",
            "--name",
            "dns",
            "--network",
            "host",
            BUSYBOX,
            "httpd",
            "-f",
            "-p",
            "53",
        ])
        .ok()?;
    // The fallback also stays until the clock is set, and the lab has no time server.
    machine.sh("touch /run/systemd/timesync/synchronized").ok()?;
    prints(machine, "resolvectl dns | grep -x Global:", "Global")?;
    machine
        .sh("getent -s dns hosts localhost && resolvectl revert eth0 && docker rm --force dns")
        .ok()
        .map(drop)
}

fn leaves_the_card_alone(machine: &Machine) -> Result<()> {
    // proc_diskstats(5): the fifth number counts writes.
    let writes = || machine.sh("set -- $(cat /sys/block/vda/stat); echo $5").ok();
    // Earlier work settles first: the history is written in batches, and a new card's inode tables in the background.
    machine.wait_for("a quiet minute", DEED, || {
        let before = machine.sh("sync").ok().and_then(|_| writes())?;
        machine.runs_for(IDLE / 5)?;
        Ok((writes()? == before).then_some(()))
    })?;
    let before = machine.sh("touch /run/idle").ok().and_then(|_| writes())?;
    machine.runs_for(IDLE)?;
    let after = writes()?;
    let changed = machine
        .sh("find /data -xdev -newer /run/idle | head -n 20")
        .ok()?;
    ensure!(
        after == before,
        "the card's writes went from {before} to {after}; changed files: {changed}"
    );
    Ok(())
}
