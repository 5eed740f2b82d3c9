//! `bramble board settings` with the image's own sshd, networkd, `wpa_supplicant` and slots.

use anyhow::{Context as _, Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{BOOT, DEED, card_of, comes_up, keep, log_of, prints, reachable},
    cluster::sees,
    story::StepReport,
    updating::{self, NEXT, Update, context, slots},
    wifi::{MISTYPED, PASSPHRASE, SSID, WPA2, access_point, plug_radios},
};

/// A key whose private half nobody has.
const OTHER_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB other";
const SETTINGS: &str = "bramble board settings --yes";

/// Two machines in one cluster. The worker tries a change first, so the manager can follow the trial.
struct Pair {
    site: Site,
    /// The machines' places in the site.
    manager: usize,
    worker: usize,
    /// The worker's host name.
    name: String,
}

impl Pair {
    fn form(site: &str, task: &Task, story: &mut StepReport) -> Result<Self> {
        let mut site = Site::new(site)?;
        for _ in 0..2 {
            site.add(&task.image, Hardware::ONE_OF_SEVERAL, &card_of("two", 2))?
                .power_on()?;
        }

        let machines = site.machines();
        let manager = story.step("two machines are one cluster", &log_of(&site), || {
            machines.iter().try_for_each(reachable)?;
            sees(&machines[0], 2)?;
            let role = machines[0]
                .docker(&["info", "--format", "{{.Swarm.ControlAvailable}}"])
                .ok()?;
            let leads = machines[0]
                .sh("docker node ls --format '{{.Self}} {{.ManagerStatus}}'")
                .ok()?;
            Ok(usize::from(
                role.trim() != "true" || !leads.contains("true Leader"),
            ))
        })?;
        let worker = 1 - manager;
        let name = machines[worker].sh("hostname").ok()?.trim().to_owned();
        Ok(Self {
            site,
            manager,
            worker,
            name,
        })
    }

    fn manager(&self) -> &Machine {
        &self.site.machines()[self.manager]
    }

    fn worker(&self) -> &Machine {
        &self.site.machines()[self.worker]
    }

    fn settings(&self, arguments: &str) -> lab::CommandOutput {
        self.manager().sh(&format!("{SETTINGS} {arguments}"))
    }

    /// Starts a change on the manager, without waiting for its trial.
    fn begin(&self, arguments: &str) -> Result<()> {
        let script = format!(
            "rm -f /run/said; ({SETTINGS} {arguments}; echo \"exit $?\") >/run/said 2>&1 </dev/null &"
        );
        self.manager().sh(&script).ok().map(drop)
    }

    /// Waits for the end of that command, and checks its success and its words.
    fn ends(&self, succeeds: bool, words: &str) -> Result<()> {
        let said = self.manager().wait_for("the end of the trial", BOOT + DEED, || {
            let said = self.manager().sh("cat /run/said").ok()?;
            ensure!(said.contains("exit "), "{said}");
            Ok(Some(said))
        })?;
        ensure!(
            said.contains("exit 0") == succeeds && said.contains(words),
            "{said}"
        );
        Ok(())
    }

    fn check_manager_is_untouched(&self) -> Result<()> {
        ensure!(self.manager().boots().len() == 1, "the manager has restarted");
        let listed = self.settings("").ok()?;
        ensure!(!listed.contains("(all)"), "{listed}");
        Ok(())
    }
}

pub fn keys_and_address(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut pair = Pair::form("image-settings", task, story)?;
    let (log, key, name) = (pair.worker().log(), pair.site.public_key()?, pair.name.clone());

    story.step("time servers take effect at once", &log, || {
        pair.settings("time-servers ntp.invalid").ok()?;
        prints(
            pair.worker(),
            "timedatectl show-timesync --all",
            "SystemNTPServers=ntp.invalid",
        )
    })?;

    story.step("the card's key is revoked while its board is off", &log, || {
        pair.site.machine(pair.worker + 1).cut_power()?;
        pair.settings(&format!("add-key '{OTHER_KEY}'")).ok()?;
        pair.settings(&format!("revoke-key '{key}' --board {name}"))
            .ok()?;
        pair.site.machine(pair.worker + 1).power_on()?;
        prints(
            pair.manager(),
            &format!("{SETTINGS} --board {name} | grep '^{name} .* other$'"),
            "cluster",
        )
    })?;
    let login_fails = |words: &[&str]| {
        pair.worker().wait_for("a login that fails", DEED, || {
            let said = pair.worker().sh("true").fails()?;
            ensure!(words.iter().any(|word| said.contains(word)), "{said}");
            Ok(Some(()))
        })
    };
    story.step("the key fails there", &log, || {
        let said = pair.worker().sh("true").fails()?;
        ensure!(said.contains("Permission denied"), "{said}");
        Ok(())
    })?;
    story.step(
        "without any key sshd stops, and a new key starts it",
        &log,
        || {
            pair.settings("revoke-key other").ok()?;
            login_fails(&["Connection reset", "Connection closed", "Connection refused"])?;
            pair.settings(&format!("add-key '{key}'")).ok()?;
            reachable(pair.worker())
        },
    )?;

    story.step("a fixed address is tried and kept", &log, || {
        pair.begin(&format!("address 10.0.2.20/24 --gateway 10.0.2.2 --board {name}"))?;
        pair.ends(true, "has the settings")?;
        prints(
            pair.manager(),
            &format!("docker node inspect --format '{{{{.Status.Addr}}}}' {name}"),
            "10.0.2.20",
        )
    })?;
    keep(task, &pair.site)
}

pub fn wifi(task: &Task, story: &mut StepReport) -> Result<()> {
    let pair = Pair::form("image-settings-wifi", task, story)?;
    let (log, worker) = (pair.worker().log(), pair.worker());

    let await_boot = |count: usize| {
        worker.wait_for("a restart", DEED, || {
            Ok((worker.boots().len() >= count).then_some(()))
        })?;
        reachable(worker)
    };
    let try_passphrase = |passphrase: &str, board: &str| {
        let boots = worker.boots().len();
        pair.manager()
            .sh(&format!("echo '{passphrase}' >/run/passphrase"))
            .ok()?;
        pair.begin(&format!(
            "wifi '{SSID}' --country DE --passphrase-file /run/passphrase {board}"
        ))?;

        await_boot(boots + 1)?;
        plug_radios(worker)?;
        access_point(worker, WPA2, PASSPHRASE)
    };

    story.step(
        "a wrong passphrase takes itself back, though the cable works",
        &log,
        || {
            pair.site.machines().iter().try_for_each(plug_radios)?;
            try_passphrase(MISTYPED, "")?;
            pair.ends(false, "wrong passphrase")?;
            worker
                .sh("test ! -e /data/setup/wifi/wpa_supplicant.conf")
                .ok()
                .map(drop)
        },
    )?;
    story.step("it has reached no second board", &log, || {
        pair.check_manager_is_untouched()
    })?;

    story.step("the right passphrase stays", &log, || {
        plug_radios(worker)?;
        try_passphrase(PASSPHRASE, &format!("--board {}", pair.name))?;
        pair.ends(true, "has the settings")?;
        prints(worker, "wpa_cli -i wlan0 status", "wpa_state=COMPLETED")
    })?;
    keep(task, &pair.site)
}

pub fn boot(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut pair = Pair::form("image-settings-boot", task, story)?;
    let (log, name) = (pair.worker().log(), pair.name.clone());

    story.step(
        "an unknown overlay and an unknown module are refused",
        &log,
        || {
            pair.begin("overlays nonesuch")?;
            pair.ends(false, "has no overlay nonesuch")?;
            pair.begin("modules nonesuch")?;
            pair.ends(false, "has no kernel module nonesuch")
        },
    )?;

    story.step("a clock that is too fast takes itself back", &log, || {
        pair.begin("overlays arm_freq=9000")?;
        pair.ends(false, "did not start with them")?;
        ensure!(slots(pair.worker())?.runs == "A");
        Ok(())
    })?;
    story.step("it has reached no second board", &log, || {
        pair.check_manager_is_untouched()
    })?;

    story.step("a power cut during a trial takes a module back", &log, || {
        pair.begin(&format!("modules dummy --board {name}"))?;
        pair.worker().wait_for("the trial's boot", DEED, || {
            pair.worker()
                .sh("test -d /sys/module/dummy && grep -q Running /data/setup/cluster.json")
                .ok()
                .map(Some)
        })?;

        let worker = pair.site.machine(pair.worker + 1);
        worker.cut_power()?;
        worker.power_on()?;
        pair.ends(false, "lost power")?;
        pair.worker().sh("test ! -d /sys/module/dummy").ok().map(drop)
    })?;
    keep(task, &pair.site)
}

/// All boot settings in one request, as the command would restart the board for each.
const CHANGE: &str = r#"{"Overlays":["dtparam=i2c_arm=on"],"Modules":["dummy"],"USBQuirks":["152d:0578:u"],"SerialConsole":false}"#;
const OWN_LINE: &str = "dtparam=spi=on";

pub fn update(task: &Task, story: &mut StepReport) -> Result<()> {
    let next = story.step(
        "a bundle of the next version",
        std::path::Path::new(""),
        updating::next,
    )?;
    let mut site = Site::new("image-settings-kept")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;

    let config = machine
        .card()
        .fat(2)?
        .text("config.txt")?
        .context("no config.txt")?;
    machine
        .card()
        .put(2, &[("config.txt", format!("{config}{OWN_LINE}\n").as_bytes())])?;
    machine.power_on()?;
    let (machine, log) = (&*machine, machine.log());
    comes_up(machine, story)?;

    story.step("a single board tries all boot settings, and keeps them", &log, || {
        let request = format!(
            "PUT /bramble/board-settings?operation={} HTTP/1.1\\r\\nHost: board\\r\\nConnection: close\\r\\n\
             Content-Type: application/json\\r\\nContent-Length: {}\\r\\n\\r\\n{CHANGE}",
            "a".repeat(25),
            CHANGE.len()
        );
        // The client has to stay until the answer has come.
        let send = format!("{{ printf '{request}'; until [ -s /run/answer ]; do sleep 1; done; }} | docker system dial-stdio >/run/answer");
        let answer = machine.sh(&format!("{send}; cat /run/answer")).ok()?;
        ensure!(answer.contains(" 204 "), "{answer}");

        prints(machine, "bramble operation ls | grep settings", "done")?;
        has_boot_settings(machine, "B")
    })?;

    story.step(
        "they survive an update, beside the owner's own line",
        &log,
        || {
            let context = context(machine, log.parent().context("no folder")?)?;
            let (is_good, said) = Update::begin(machine, &context, &next)?.ended(machine)?;
            ensure!(is_good && slots(machine)?.version == NEXT, "{said}");
            has_boot_settings(machine, "A")
        },
    )?;
    keep(task, &site)
}

fn has_boot_settings(machine: &Machine, slot: &str) -> Result<()> {
    let now = slots(machine)?;
    ensure!(now.runs == slot && now.starts == slot, "{now:?}");

    let script = format!(
        "set -ex; read=/usr/lib/bramble/boot-slot
        test -d /sys/module/dummy
        grep -q 'usb-storage.quirks=152d:0578:u' /proc/cmdline
        # The machine adds a serial console of its own, for its log.
        grep -q 'bramble.off.console=ttyAMA10' /proc/cmdline
        test $(tr ' ' '\\n' </proc/cmdline | grep -cE '^console=tty(S|AMA)') = 1
        $read read config.txt | grep -x '{OWN_LINE}'
        $read read config.txt | grep -x 'include cluster.txt'
        $read read cluster.txt | grep -x dtparam=i2c_arm=on
        {SETTINGS} | grep -v '^(all)' | grep 'serial-console .* off'"
    );
    machine.sh(&script).ok().map(drop)
}
