//! A board moves to an NVMe disk under a PostgreSQL that writes, and loses power at each step. It always starts from exactly one of its two
//! disks, with every row that PostgreSQL had confirmed.

use anyhow::{Result, ensure};
use lab::Postgres;
use machine::{Hardware, Machine, Plugged, Site};

use super::{
    Task,
    checks::{BOOT, DEED, comes_up, keep, prints},
    move_system::{SSD, SSD_BYTES, begin, begin_and_stall, card, ends, restart_with},
    story::StepReport,
};

const CARD: &str = "vda";
const SERVICE: &str = "docker service create --detach --no-resolve-image --name db --user postgres --stop-signal SIGINT \
     --env PATH=/usr/lib/postgresql/17/bin:/usr/bin --env PGDATA=/data/postgresql --env TZ=UTC --env PGHOST=127.0.0.1 \
     --mount source=rows,target=/data lab/postgresql:17 start-postgresql";
const PSQL: &str = "docker exec -i $(docker ps -q -f name=db) psql -tA";
/// Each confirmed row goes to the serial port, whose log outlasts a power cut.
const WRITER: &str = r"INSERT INTO rows SELECT coalesce(max(number), 0) + 1 FROM rows RETURNING 'synced row ' || number || ';' \watch 0.5";

pub fn move_cuts(task: &Task, story: &mut StepReport) -> Result<()> {
    let (mut site, files) = (Site::new("image-move-cuts")?, tempfile::tempdir()?);
    let machine = site.add(&task.image, Hardware::VIRT, &card())?;
    let log = machine.log();
    machine.add_ssd(SSD_BYTES)?;
    machine.power_on()?;
    let database = Postgres::archive_for_boards(files.path())?;
    comes_up(machine, story)?;

    story.step("PostgreSQL writes", &log, || {
        machine
            .feed("docker import - lab/postgresql:17", &database)
            .ok()?;
        machine.sh(SERVICE).ok()?;
        prints(
            machine,
            &format!("{PSQL} -c 'CREATE TABLE rows (number int PRIMARY KEY)'"),
            "CREATE",
        )?;
        write(machine)
    })?;

    story.step(
        "a cut during the copy: the card, and the copy begins again",
        &log,
        || {
            begin_and_stall(machine)?;
            restart_with(machine, Plugged::BOTH)?;
            has_all_rows(machine, CARD)?;
            write(machine)
        },
    )?;
    story.step(
        "a cut during the last pass: the card, and the move fails",
        &log,
        || {
            machine.expect("copying the last changes", DEED)?;
            restart_with(machine, Plugged::BOTH)?;
            has_all_rows(machine, CARD)?;
            ends(machine, "lost power or hung")?;
            write(machine)
        },
    )?;

    story.step("a cut before the restart: the last pass compares all files", &log, || {
        begin(machine)?;
        let requested = "until [ -e /data/move-system/request ]; do sleep 0.2; done; sync; echo move requested >/dev/ttyAMA0";
        machine.sh(&format!("systemd-run sh -c '{requested}'")).ok()?;
        machine.expect("move requested", DEED)?;
        restart_with(machine, Plugged::BOTH)?;
        machine.expect("copying the last changes (recheck)", BOOT).map(drop)
    })?;
    story.step("a cut at the commit: the new disk", &log, || {
        machine.expect("committed", DEED)?;
        restart_with(machine, Plugged::BOTH)?;
        has_all_rows(machine, SSD)?;
        ends(machine, "done")
    })?;
    story.note(format!("{} rows were confirmed", confirmed_rows(machine)?));
    keep(task, &site)
}

/// Writes rows until the database stops.
fn write(machine: &Machine) -> Result<()> {
    let start = format!(
        "cat >/tmp/writer.sql <<'END'\n{WRITER}\nEND\nsystemd-run sh -c \"{PSQL} </tmp/writer.sql >/dev/ttyAMA0\""
    );
    machine.sh(&start).ok()?;
    machine.expect("synced row", DEED).map(drop)
}

fn confirmed_rows(machine: &Machine) -> Result<u64> {
    let log = String::from_utf8_lossy(&std::fs::read(machine.log())?).into_owned();
    let numbers = log
        .split("synced row ")
        .filter_map(|rest| rest.split_once(';')?.0.parse().ok());
    Ok(numbers.max().unwrap_or(0))
}

/// Checks the rows, and that only this disk has partitions from which a system could start.
fn has_all_rows(machine: &Machine, disk: &str) -> Result<()> {
    let count = machine.wait_for("the database", BOOT, || {
        let said = machine
            .sh(&format!("{PSQL} -c 'SELECT count(*) FROM rows'"))
            .ok()?;
        Ok(Some(said.parse::<u64>()?))
    })?;
    let confirmed = confirmed_rows(machine)?;
    ensure!(confirmed > 0 && count >= confirmed, "{count} of {confirmed} rows");

    let found = machine
        .sh("findmnt -no SOURCE /data; ls /dev/vda7 /dev/nvme0n1p7 2>/dev/null; true")
        .ok()?;
    let data = format!("/dev/{disk}");
    ensure!(
        found.lines().count() == 2 && found.lines().all(|line| line.starts_with(&data)),
        "expected DATA only on {disk}:\n{found}"
    );
    Ok(())
}
