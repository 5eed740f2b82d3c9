//! A board moves from its card to an NVMe disk that its firmware can't start at first. It is then updated there, and its old card starts
//! the old data only on request.

use anyhow::{Context, Result, ensure};
use lab::Stopwatch;
use machine::{BootDisk, Hardware, Machine, Plugged, Site};

use super::{
    Task,
    checks::{BOOT, DEED, card_of, checked, comes_up, keep, member, prints, reachable},
    status_file::{self, FIRST_PARTITION},
    story::StepReport,
    update, updating,
};

/// Smaller than the card.
pub const SSD_BYTES: u64 = 6 << 30;
pub const SSD: &str = "nvme0n1";
const COMMAND: &str = "bramble board move-system $(hostname)";
const UNIT: &str = "bramble-move-system";
const NODE: &str = "docker info --format {{.Swarm.NodeID}}; cat /etc/machine-id";

const ONLY_SSD: Plugged = Plugged {
    card: false,
    ..Plugged::BOTH
};

pub fn move_system(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-move")?;
    let hardware = Hardware {
        has_usb_disk: true,
        ..Hardware::VIRT
    };
    let machine = site.add(&task.image, hardware, &card())?;
    let log = machine.log();
    machine.add_ssd(SSD_BYTES)?;
    machine.plug_disks(Plugged {
        boot_order: &[BootDisk::Card],
        ..Plugged::BOTH
    });
    machine.power_on()?;
    comes_up(machine, story)?;
    let node = machine.sh(NODE).ok()?;

    story.step("unfit disks are refused, and files are named", &log, || {
        refuses(machine)
    })?;
    story.step("a move is cancelled while it copies", &log, || cancels(machine))?;

    let since = Stopwatch::now();
    story.step(
        "the board moves, though its firmware starts only the card",
        &log,
        || {
            machine.sh("echo before >/root/note").ok()?;
            begin(machine)?;
            // A clean shutdown spares the comparison of all files.
            machine.expect("copying the last changes (finish)", DEED)?;
            machine.expect("is retired: starting the system on nvme0n1", BOOT)?;
            ends(machine, "done")?;
            prints(machine, NODE, &node)?;
            prints(
                machine,
                "bramble status || true; [ -z \"$(grep -x one /data/move-system/result)\" ] || echo still starts the board from its old disk",
                "still starts the board from its old disk",
            )?;
            status_file::says(machine, "this disk is retired").map(drop)
        },
    )?;
    story.note(format!("moved in {:.0} s", since.seconds()));

    story.step("without its card, it starts from the new disk", &log, || {
        machine
            .sh("grep before /root/note && echo after >/root/note && sync")
            .ok()?;
        restart_with(machine, ONLY_SSD)?;
        reachable(machine).and_then(|()| member(machine))?;
        prints(machine, NODE, &node)?;
        let script = format!("disk={SSD} partition={SSD}p\n{}", include_str!("boot_disks.sh"));
        checked(machine, &script).map(drop)
    })?;

    story.step("the old card alone starts nothing", &log, || {
        restart_with(
            machine,
            Plugged {
                ssd: false,
                ..Plugged::BOTH
            },
        )?;
        machine.expect("restarting in 60 s", BOOT)?;
        status_file::says(machine, "the new disk is missing").map(drop)
    })?;
    story.step("it starts its old data on request", &log, || {
        machine.cut_power()?;
        machine
            .card()
            .put(FIRST_PARTITION, &[("use-old-data.txt", b"")])?;
        machine.power_on()?;
        reachable(machine)?;
        prints(
            machine,
            "[ ! -e /boot/firmware/use-old-data.txt ] && cat /root/note",
            "before",
        )
    })?;
    keep(task, &site)
}

/// A board whose firmware prefers the new disk moves, and is updated there. The old card then doesn't take it back to the old system.
pub fn move_update(task: &Task, story: &mut StepReport) -> Result<()> {
    let next = story.step("a bundle of the next version", "".as_ref(), updating::next)?;
    let mut site = Site::new("image-move-update")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card())?;
    let log = machine.log();
    // The checks after an update expect the size of a card.
    machine.add_ssd(machine::CARD_BYTES)?;
    machine.plug_disks(Plugged {
        boot_order: &[BootDisk::Nvme, BootDisk::Card],
        ..Plugged::BOTH
    });
    machine.power_on()?;
    comes_up(machine, story)?;

    story.step(
        "the board moves, and its firmware starts the new disk",
        &log,
        || {
            begin(machine)?;
            machine.expect("committed", DEED)?;
            ends(machine, "done")?;
            machine.sh("[ ! -e /run/bramble/old-disk ]").ok().map(drop)
        },
    )?;
    update::updates(machine, story, &next)?;

    story.step("the old card does not roll the board back", &log, || {
        restart_with(machine, Plugged::BOTH)?;
        machine.expect("restarting in 60 s", BOOT)?;
        status_file::says(machine, "another system by now").map(drop)
    })?;
    keep(task, &site)
}

fn refuses(machine: &Machine) -> Result<()> {
    let refused = |arguments: &str| format!("! {COMMAND} {arguments} 2>&1");
    prints(
        machine,
        &refused("vda --dry-run"),
        "has the board's system already",
    )?;
    prints(machine, &refused("sda --dry-run"), "sda is too small")?;
    prints(machine, &refused("sdz --dry-run"), "has no disk")?;

    machine.sh(&format!("mkfs.vfat -I -n PHOTOS /dev/{SSD}")).ok()?;
    let add_file = format!(
        "mkdir /run/stick && mount /dev/{SSD} /run/stick && touch /run/stick/taxes.pdf && umount /run/stick"
    );
    machine.sh(&add_file).ok()?;
    prints(machine, &format!("{COMMAND} {SSD} --dry-run"), "taxes.pdf")?;
    prints(
        machine,
        &format!("echo no | {{ {} ; }}", refused(SSD)),
        "vfat \"PHOTOS\"",
    )?;
    prints(
        machine,
        &refused(&format!("{SSD} --erase 0")),
        "nothing was erased",
    )?;
    prints(machine, &format!("blkid --probe /dev/{SSD}"), "PHOTOS")
}

fn cancels(machine: &Machine) -> Result<()> {
    begin_and_stall(machine)?;
    machine
        .sh("bramble operation cancel $(bramble operation ls | grep copying | cut -d ' ' -f 1)")
        .ok()?;
    machine
        .sh(&format!("! systemctl is-active {UNIT}"))
        .ok()
        .map(drop)
}

/// Starts a move to the SSD, with the code of its plan, and does not follow it.
pub fn begin(machine: &Machine) -> Result<()> {
    let code = machine.wait_for("a plan", DEED, || {
        let plan = machine.sh(&format!("{COMMAND} {SSD} --dry-run")).ok()?;
        let (_, code) = plan.rsplit_once("--erase ").context("the plan has no code")?;
        Ok(Some(code.to_owned()))
    })?;
    machine.forget_log()?;
    machine
        .sh(&format!("systemd-run {COMMAND} {SSD} --erase {code}"))
        .ok()
        .map(drop)
}

/// Starts a move, and stops its copy once the disk is formatted, as the copy takes only seconds here.
pub fn begin_and_stall(machine: &Machine) -> Result<()> {
    begin(machine)?;
    let is_formatted = format!("grep -q {SSD}p1 /proc/$(systemctl show -P MainPID {UNIT})/mounts");
    let stall = format!("until {is_formatted}; do sleep 0.1; done; systemctl kill --signal=STOP {UNIT}");
    machine.sh(&format!("timeout 300 sh -c '{stall}'")).ok()?;
    prints(machine, "bramble operation ls", "copying (")
}

pub fn card() -> String {
    card_of("one", 1) + "hostname = \"one\"\n"
}

/// Waits until no move is under way, and checks that one has ended with these words.
pub fn ends(machine: &Machine, words: &str) -> Result<()> {
    let moves = machine.wait_for("the move's end", BOOT, || {
        let moves = machine.sh("bramble operation ls | grep 'move the system'").ok()?;
        let has_ended = |line: &str| {
            [" done", " failed", " cancelled"]
                .iter()
                .any(|end| line.contains(end))
        };
        ensure!(moves.lines().all(has_ended), "{moves}");
        Ok(Some(moves))
    })?;
    ensure!(moves.contains(words), "{moves}");
    Ok(())
}

/// Cuts the power, and starts again with these disks.
pub fn restart_with(machine: &mut Machine, disks: Plugged) -> Result<()> {
    machine.cut_power()?;
    machine.plug_disks(disks);
    machine.forget_log()?;
    machine.power_on()
}

#[cfg(test)]
mod tests {
    /// A USB disk appears seconds after the boot, unlike the machines' NVMe disk.
    #[test]
    fn the_initramfs_waits_for_a_disk_that_appears_late() {
        let script = r#". "$0"; looks=0
            load_drivers() { return 1; }; sleep() { :; }; part() { echo /dev/null; }
            find_new_disk() { looks=$((looks + 1)); [ $looks -ge 3 ]; }
            await_new_disk"#;
        let library = lab::repository().join("image/initramfs/lib/move.sh");
        let status = std::process::Command::new("sh")
            .args(["-c", script])
            .arg(library)
            .status();
        assert!(status.unwrap().success());
    }
}
