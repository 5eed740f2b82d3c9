//! What only systemd's units can show: a shutdown that waits for a slow program, and the repair of the system's containerd.

use anyhow::Result;
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{BUSYBOX, DEED, card_of, create, keep, load_image, member, prints, reachable, running},
    story::StepReport,
};

/// Writes its last file a minute after SIGTERM.
const SLOW: &str =
    "trap 'sleep 60; echo closed >/www/last; exit' TERM; touch /www/ready; while :; do sleep 1; done";
const VOLUME: &str = "$(docker volume inspect -f '{{.Mountpoint}}' rows)";

/// Zeroes all of `meta.db` but its two headers, which makes containerd panic. It is stopped, so that it can't write its pages again.
const DAMAGE: &str = "systemctl kill --kill-whom=main --signal=STOP containerd && \
    db=/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db && \
    dd if=/dev/zero of=$db bs=4096 seek=2 count=$(($(stat -c %s $db) / 4096 - 2)) conv=notrunc && sync";

pub fn healing(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-healing")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    let log = machine.log();
    story.step("a service with a grace period of 90 s runs", &log, || {
        start(machine)?;
        load_image(machine)?;
        create(
            machine,
            "db",
            &["--stop-grace-period=90s", "--mount=source=rows,target=/www"],
            SLOW,
        )?;
        prints(machine, &format!("ls {VOLUME}"), "ready")
    })?;

    story.step("a shutdown waits a minute for its last file", &log, || {
        machine.shut_down(DEED)?;
        start(machine)?;
        prints(machine, &format!("cat {VOLUME}/last"), "closed")
    })?;

    story.step(
        "containerd's damaged database is named after a power cut",
        &log,
        || {
            running(machine, "db", 1)?;
            machine.sh(DAMAGE).ok()?;
            machine.cut_power()?;
            start(machine)?;
            prints(
                machine,
                "bramble status || true",
                &format!("the only copy of the image {BUSYBOX}"),
            )
        },
    )?;

    story.step("  and is repaired with consent", &log, || {
        machine.sh("bramble board repair --yes $(hostname)").ok()?;
        load_image(machine)?;
        machine
            .sh(&format!(
                "docker service update -d --no-resolve-image --force --image {BUSYBOX} db"
            ))
            .ok()?;
        prints(
            machine,
            "docker exec $(docker ps -q -f name=db) cat /www/last",
            "closed",
        )
    })?;
    keep(task, &site)
}

fn start(machine: &mut Machine) -> Result<()> {
    machine.power_on()?;
    reachable(machine)?;
    member(machine)
}
