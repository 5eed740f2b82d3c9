//! Devices at the header and at USB: I²C, the UART's name, and serial sticks that reset under their containers.

use anyhow::{Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{BUSYBOX, DEED, card_of, comes_up, create, keep, load_image, prints, running},
    story::StepReport,
};

/// Opens its stick once, as most programs do, and notes whether writing to it works.
const WRITER: &str = "exec 3>/dev/stick; trap exit TERM; \
                      while :; do if echo x >&3; then s=works; else s=broken; fi; echo $s >/state; sleep 1; done";

pub fn devices(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-devices")?;
    let hardware = Hardware {
        has_usb_disk: true,
        ..Hardware::VIRT
    };
    site.add(&task.image, hardware, &card_of("devices", 1))?
        .power_on()?;
    let machine = &site.machines()[0];
    let log = machine.log();
    comes_up(machine, story)?;

    story.step("I²C buses get device nodes", &log, || {
        prints(machine, "cat /proc/devices", " i2c")
    })?;
    story.step("two programs write to their sticks", &log, || {
        start_writers(machine)
    })?;
    story.step(
        "a reset stick is dead for its program, until the daemon acts",
        &log,
        || by_id_comes_back(machine),
    )?;
    story.step(
        "a stick that returns under another name gets its old one back",
        &log,
        || by_name_comes_back(machine),
    )?;
    story.step("the first UART is /dev/serial0", &log, || {
        prints(machine, "readlink /dev/serial0", "ttyAMA0")
    })?;
    keep(task, &site)
}

fn start_writers(machine: &Machine) -> Result<()> {
    load_image(machine)?;
    machine.plug_serial_stick("first")?;
    prints(machine, "ls /dev", "ttyUSB0")?;
    machine.plug_serial_stick("second")?;
    prints(machine, "ls /dev/serial/by-id", "second")?;

    let link = machine.sh("ls /dev/serial/by-id/*second*").ok()?;
    let label = format!("bramble.devices={}:/dev/stick", link.trim());
    create(machine, "zigbee", &["--label", &label], WRITER)?;
    let run = [
        "run",
        "--detach",
        "--name=meter",
        "--device=/dev/ttyUSB0:/dev/stick",
        BUSYBOX,
        "sh",
        "-c",
        WRITER,
    ];
    machine.docker(&run).ok()?;

    running(machine, "zigbee", 1)?;
    ["zigbee", "meter"]
        .iter()
        .try_for_each(|name| works(machine, name, ""))
}

fn process_of(machine: &Machine, name: &str) -> Result<String> {
    let inspect =
        format!("docker inspect --format '{{{{.State.Pid}}}}' $(docker ps --quiet --filter name={name})");
    Ok(machine.sh(&inspect).ok()?.trim().to_owned())
}

/// Waits until a container has another process than `former`, whose writes succeed.
fn works(machine: &Machine, name: &str, former: &str) -> Result<()> {
    machine.wait_for(&format!("a working stick in {name}"), DEED / 4, || {
        let process = process_of(machine, name)?;
        let state = machine.sh(&format!("cat /proc/{process}/root/state")).ok()?;
        ensure!(
            process != former && state.contains("works"),
            "process {process}: {state}"
        );
        Ok(Some(()))
    })
}

/// The kernel drops the stick and finds it again at once, as after a reset.
fn reset(machine: &Machine, serial: &str) -> Result<()> {
    let script = format!(
        "cd $(dirname $(grep -lx {serial} /sys/bus/usb/devices/*/serial)) && echo 0 >authorized && echo 1 >authorized"
    );
    machine.sh(&script).ok().map(drop)
}

fn by_id_comes_back(machine: &Machine) -> Result<()> {
    let (former, other) = (process_of(machine, "zigbee")?, process_of(machine, "meter")?);
    let tasks = || machine.docker(&["service", "ps", "--quiet", "zigbee"]).ok();
    let task = tasks()?;

    machine.sh("systemctl stop bramble").ok()?;
    reset(machine, "second")?;
    prints(machine, "readlink /dev/serial/by-id/*second*", "ttyUSB2")?;
    prints(machine, &format!("cat /proc/{former}/root/state"), "broken")?;

    machine.sh("systemctl start bramble").ok()?;
    works(machine, "zigbee", &former)?;
    prints(
        machine,
        "bramble history --service zigbee",
        "was reset or plugged in again",
    )?;
    ensure!(tasks()? == task, "the service has another task");
    ensure!(
        process_of(machine, "meter")? == other,
        "the other stick's container was restarted"
    );
    Ok(())
}

fn by_name_comes_back(machine: &Machine) -> Result<()> {
    let former = process_of(machine, "meter")?;
    reset(machine, "first")?;
    works(machine, "meter", &former)?;
    prints(machine, "readlink /dev/serial/by-id/*first*", "ttyUSB0")?;
    prints(
        machine,
        "bramble history --service meter",
        "/dev/ttyUSB0 was reset",
    )
}
