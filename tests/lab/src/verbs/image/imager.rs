//! The tutorial, with cards as Raspberry Pi Imager writes them and a browser. No card has an SSH key.

use std::fs;

use anyhow::Result;
use e2e::browser::Browser;
use e2e::tutorial::{HASH, RETYPED_HASH, Reader, code_on};
use lab::Stopwatch;
use machine::{Hardware, Machine, Registry, Site};

use super::{
    Task,
    checks::{BOOT, keep, log_of},
    story::StepReport,
};

/// Stands in for nginx.
const SERVER: &str =
    "trap 'exit 0' TERM QUIT; /usr/bin/busybox httpd -f -p 80 -h /usr/share/nginx/html & wait";

pub fn imager(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-imager")?;
    let mirror = site.start_mirror()?;
    mirror.add_busybox("library/nginx", "1.27", SERVER)?;

    let since = Stopwatch::now();
    for (number, hash) in [(1, HASH), (2, HASH), (3, RETYPED_HASH)] {
        // One after another, as a person does it. All at once would take a busy host more than the 300 s that the watchdog allows.
        let machine = add(task, &mut site, number, hash)?;
        machine.power_on()?;
        story.step(&format!("home-{number} shows its page"), &machine.log(), || {
            machine.expect("Web page", BOOT)
        })?;
    }

    let log = log_of(&site);
    let hosts = format!("MAP home-1.local 127.0.0.1:{}", site.machines()[0].page_port()?);
    let mut reader = story.step("Imager's password opens the page", &log, || {
        Reader::sign_in(Browser::for_machines(&hosts)?, "http://home-1.local:2378/")
    })?;
    story.step("the board with the retyped password is adopted", &log, || {
        reader.adopt_by_password("home-3")?;
        reader.sees_boards(3)
    })?;
    story.note(format!("one cluster {:.0} s after power on", since.seconds()));

    story.step(
        "the cluster gets a name, and a USB disk for backups",
        &log,
        || reader.name_and_disk(),
    )?;
    story.step("an app starts, and gets a file", &log, || {
        reader.start_the_app("nginx:1.27")
    })?;
    story.step("a backup brings the deleted file back", &log, || {
        reader.back_up_and_restore()
    })?;

    let untouched = site.add_with(&task.image, Hardware::ONE_OF_SEVERAL, &[])?;
    untouched.power_on()?;
    story.step(
        "an untouched card is adopted by the code on its screen",
        &untouched.log(),
        || {
            let code = untouched.wait_for("its code", BOOT, || {
                code_on(&String::from_utf8_lossy(&fs::read(untouched.log())?)).map(Some)
            })?;
            reader.adopt_by_code(|| Ok(code))?;
            reader.sees_boards(4)?;
            reader.browser.sees("home-4")
        },
    )?;
    keep(task, &site)
}

/// A machine with a card that has what Imager asks a person for. The LAN has no Docker Hub, so the card also names a mirror.
fn add<'a>(task: &Task, site: &'a mut Site, number: usize, hash: &str) -> Result<&'a mut Machine> {
    let preseed = format!(
        "config_version = \"1.0\"\n\n[system]\nhostname = \"home-{number}\"\n\n[user]\nname = \"anna\"\npassword = \"{hash}\"\n\
         password_encrypted = true\ngroups = [\"sudo\"]\n\n[locale]\nkeymap = \"de\"\ntimezone = \"Europe/Berlin\"\n"
    );
    let settings = format!(
        "registry-mirror = \"http://{0}\"\ninsecure-registries = [\"{0}\"]\n",
        Registry::ADDRESS
    );
    // Imager adds the country's Wi-Fi rules to cmdline.txt. On this partition it has no effect.
    let files: [(&str, &[u8]); 3] = [
        ("rpi-preseed.toml", preseed.as_bytes()),
        ("cmdline.txt", b" cfg80211.ieee80211_regdom=DE"),
        ("bramble.toml", settings.as_bytes()),
    ];

    let hardware = Hardware {
        has_usb_disk: number == 1,
        ..Hardware::ONE_OF_SEVERAL
    };
    site.add_with(&task.image, hardware, &files)
}
