//! An owner's two boards: from cards to an app with PostgreSQL, a route, the floating address, a USB disk and a backup. A system update
//! runs under requests, and its leader loses power halfway. Then a board returns to its old system.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use lab::{Postgres, Stopwatch};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{card_of, keep, load_image, log_of, prints, reachable, running},
    cluster::sees,
    story::StepReport,
    updating::{self, NEXT, UPDATE, slots},
};

const ADDRESS: &str = "10.0.2.200";
const APP: &str = r#"
services:
  db:
    image: lab/postgresql:17
    command: [start-postgresql]
    user: postgres
    stop_signal: SIGINT
    environment: {PATH: "/usr/lib/postgresql/17/bin:/usr/bin", PGDATA: /data/postgresql, TZ: UTC, PGHOST: 127.0.0.1}
    volumes: ["rows:/data"]
    deploy: {placement: {constraints: [node.role == manager]}}
  web:
    image: lab/busybox:1
    init: true
    command: [sh, -c, "echo shop >/www/index.html; exec httpd -f -p 80 -h /www"]
    deploy: {mode: global, labels: {bramble.route: "shop:80"}}
volumes: {rows: {}}
"#;
const SQL: &str = "docker exec $(docker ps -q -f name=shop_db) psql -tA -c";
const OWN_LINE: &str = "usb_max_current_enable=1";

pub fn home(task: &Task, story: &mut StepReport) -> Result<()> {
    let next = story.step("a bundle of the next version", Path::new(""), updating::next)?;
    let mut site = Site::new("image-home")?;
    let (url, since) = (site.serve(&next)?, Stopwatch::now());
    let hardware = Hardware {
        has_usb_disk: true,
        ..Hardware::ONE_OF_SEVERAL
    };
    for _ in 0..2 {
        site.add(&task.image, hardware, &card_of("home", 2))?.power_on()?;
    }
    let (log, files) = (log_of(&site), tempfile::tempdir()?);
    let database = Postgres::archive_for_boards(files.path())?;
    let first = story.step("two boards are one cluster", &log, || {
        site.machines()
            .iter()
            .try_for_each(|machine| reachable(machine).and_then(|()| sees(machine, 2)))?;
        let is_manager = site.machines()[0]
            .sh("docker node inspect --format '{{.Spec.Role}}' $(hostname)")
            .ok()?
            == "manager";
        Ok(usize::from(!is_manager))
    })?;
    let (leader, worker) = (&site.machines()[first], &site.machines()[1 - first]);
    story.step("an app runs, with a route at the floating address", &log, || {
        deploy(leader, &database)
    })?;
    story.step("it is saved on the other board's USB disk", &log, || {
        back_up(leader, worker)
    })?;
    story.note(format!(
        "an app and its backup {:.0} s after power on",
        since.seconds()
    ));

    let (old, mut requests) = (slots(leader)?.version, Requests::default());
    story.step(
        "the update writes both boards, and restarts the worker",
        &log,
        || {
            edit_boot(worker, "a", &format!("echo {OWN_LINE} >>config.txt"))?;
            leader
                .sh(&format!("systemd-run bramble update --url {url}"))
                .ok()?;
            leader.wait_for("the worker's restart", UPDATE, || {
                requests.make(leader);
                Ok((worker.boots().len() > 1).then_some(()))
            })?;
            leader
                .sh("grep -q lab-next /data/update/written.json")
                .ok()
                .map(drop)
        },
    )?;
    site.machine(first + 1).cut_power()?;
    site.machine(first + 1).power_on()?;
    let (leader, worker) = (&site.machines()[first], &site.machines()[1 - first]);
    story.step(
        "the leader loses power, and finishes the update without a client",
        &log,
        || {
            worker
                .wait_for("the update's end", UPDATE, || {
                    requests.make(worker);
                    let listed = leader
                        .sh("bramble operation ls | grep 'update the boards'")
                        .ok()?;
                    Ok((listed.ends_with("done") || listed.contains("failed")).then_some(listed))
                })
                .and_then(|listed| {
                    ensure!(listed.ends_with("done"), "{listed}");
                    Ok(())
                })?;
            for machine in [leader, worker] {
                ensure!(
                    slots(machine)?.version == NEXT,
                    "{} runs another version",
                    machine.name()
                );
            }
            edit_boot(worker, "b", &format!("grep -x {OWN_LINE} config.txt"))?;
            is_whole(leader)
        },
    )?;
    story.note(format!(
        "{} of {} requests were answered during the update, with its power cut",
        requests.answered, requests.made
    ));
    story.step("the leader returns to its old system", &log, || {
        leader
            .sh("bramble slot set-primary A && systemd-run --on-active=1 systemctl reboot")
            .ok()?;
        prints(leader, "cat /etc/bramble/release", &format!("VERSION={old}\n"))?;
        is_whole(leader)
    })?;
    keep(task, &site)
}

fn deploy(leader: &Machine, database: &Path) -> Result<()> {
    load_image(leader)?;
    leader.feed("docker import - lab/postgresql:17", database).ok()?;
    leader.sh(&format!("bramble address set {ADDRESS}")).ok()?;
    leader
        .sh(&format!(
            "mkdir shop && cd shop && cat >compose.yaml <<'END' && bramble app deploy --yes\n{APP}\nEND"
        ))
        .ok()?;
    prints(
        leader,
        &format!("{SQL} 'CREATE TABLE orders AS SELECT generate_series(1, 1000) AS number'"),
        "1000",
    )?;
    is_whole(leader)
}

fn back_up(leader: &Machine, worker: &Machine) -> Result<()> {
    let ask = "printf 'GET /bramble/board/disks HTTP/1.0\\r\\n\\r\\n' | { cat; sleep 5; } | docker system dial-stdio | tail -n 1";
    let disk = |field: &str| -> Result<String> {
        let disks: Vec<serde_json::Value> = serde_json::from_str(&worker.sh(ask).ok()?)?;
        let found = disks
            .iter()
            .find(|disk| disk["Device"] == "sda")
            .and_then(|disk| disk[field].as_str());
        found
            .map(str::to_owned)
            .with_context(|| format!("no {field} in {disks:?}"))
    };
    worker
        .sh(&format!(
            "bramble disk use $(hostname):sda --erase {}",
            disk("Consent")?
        ))
        .ok()?;
    worker
        .sh(&format!("bramble backup init {}/backups", disk("Path")?))
        .ok()?;
    let said = leader.sh("bramble backup shop").ok()?;
    ensure!(said.contains("shop_rows saved"), "{said}");
    Ok(())
}

fn request() -> String {
    format!("busybox wget -q -T 5 -O - --header 'Host: shop.local' http://{ADDRESS}/")
}

fn is_whole(leader: &Machine) -> Result<()> {
    running(leader, "shop_web", 2)?;
    prints(
        leader,
        &format!("{SQL} 'SELECT sum(number) FROM orders'"),
        "500500",
    )?;
    // Bramble's own pages at port 80 may name the app too.
    prints(leader, &format!("{} | grep -x shop", request()), "shop")
}

/// Runs a command in a slot's boot partition.
fn edit_boot(machine: &Machine, slot: &str, command: &str) -> Result<()> {
    let line = format!("mount /dev/disk/bramble/boot-{slot} /mnt && (cd /mnt && {command}) && umount /mnt");
    machine.sh(&line).ok().map(drop)
}

/// Requests for the app's route, from a board that is on.
#[derive(Default)]
struct Requests {
    made: usize,
    answered: usize,
}

impl Requests {
    fn make(&mut self, from: &Machine) {
        if let Ok(said) = from.sh(&format!("sleep 5; {} || true", request())).ok() {
            self.made += 1;
            self.answered += usize::from(said == "shop");
        }
    }
}
