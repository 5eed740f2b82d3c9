//! Wi-Fi with the image's own `wpa_supplicant`. The kernel simulates two radios (`mac80211_hwsim`): the board's, and that of an access point
//! with Debian's hostapd, in a network namespace of the same machine. The cable carries the test's commands.

use anyhow::{Result, ensure};
use lab::packages::debian_for_boards;
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{card_of, keep, prints, reachable},
    status_file::{FIRST_PARTITION, read, says},
    story::StepReport,
};

pub(super) const SSID: &str = "Küche 1";
pub(super) const PASSPHRASE: &str = "correct horse";
pub(super) const MISTYPED: &str = "corect horse";
/// The key of [`SSID`] and [`PASSPHRASE`], as Raspberry Pi Imager derives it.
const HASHED_KEY: &str = "2a52891f6f0b8d3069a85536f37b1d28080a5203da0f8bb9b6b20fe36055ff28";

/// Lines of hostapd's configuration.
pub(super) const WPA2: &str = "wpa_key_mgmt=WPA-PSK";
const MIXED: &str = "wpa_key_mgmt=WPA-PSK SAE\nieee80211w=1\nsae_require_mfp=1";
const WPA3: &str = "wpa_key_mgmt=SAE\nieee80211w=2\nsae_pwe=1";

/// Prints what the board's screen shows, on one line.
const SCREEN: &str = "bramble console --once | tr -s '\\n ' ' '";

pub fn wifi(task: &Task, story: &mut StepReport) -> Result<()> {
    typed_passphrase(task, story)?;
    from_imager(task, story)
}

fn typed_passphrase(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-wifi")?;
    let card = format!(
        "{}[wifi]\nssid = {SSID:?}\ncountry = \"DE\"\npassphrase = {MISTYPED:?}\n",
        card_of("one", 1)
    );
    let machine = site.add(&task.image, Hardware::VIRT, &card)?;
    let log = machine.log();
    story.step("the board starts, and gets its radio", &log, || start(machine))?;
    story.step("without a cable, a wrong passphrase is named", &log, || {
        access_point(machine, WPA2, PASSPHRASE)?;
        machine.plug_cable(false)?;
        let status = says(
            machine,
            "no network: the Wi-Fi network \"Küche 1\" rejects the board: wrong passphrase",
        )?;
        ensure!(
            !status.contains("horse"),
            "status.txt has a passphrase:\n{status}"
        );
        Ok(())
    })?;
    story.step("the owner corrects the card as the note says", &log, || {
        machine.cut_power()?;
        let corrected = format!("{}passphrase = {PASSPHRASE:?}\n", read(machine, "bramble.toml")?);
        machine
            .card()
            .put(FIRST_PARTITION, &[("bramble.toml", corrected.as_bytes())])?;
        machine.plug_cable(true)?;
        start(machine)
    })?;
    let machine = &*machine;
    story.step("the access point is still off", &log, || {
        prints(machine, SCREEN, "is not found")
    })?;
    story.step("it comes late, with WPA2", &log, || {
        joins(machine, WPA2, "WPA2-PSK")
    })?;
    story.step("without a cable, the board is healthy on Wi-Fi", &log, || {
        machine.plug_cable(false)?;
        let status = says(machine, "Problem:    none")?;
        ensure!(status.contains("wlan0 UP 192.168.77."), "{status}");
        machine.plug_cable(true)?;
        reachable(machine)
    })?;
    story.step("mixed mode: the board takes WPA2", &log, || {
        joins(machine, MIXED, "WPA2-PSK")
    })?;
    story.step("WPA3 only", &log, || joins(machine, WPA3, "SAE"))?;
    story.step("a wrong passphrase is named with WPA3 too", &log, || {
        access_point(machine, WPA3, MISTYPED)?;
        prints(machine, SCREEN, "rejects the board: wrong passphrase")
    })?;
    keep(task, &site)
}

fn from_imager(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-wifi-imager")?;
    let preseed = format!(
        "config_version = \"1.0\"\n\n[ssh]\nenabled = true\nauthorized_keys = [{:?}]\n\n\
         [wlan]\nssid = {SSID:?}\npassword = {HASHED_KEY:?}\npassword_encrypted = true\nhidden = false\ncountry = \"DE\"\n",
        site.public_key()?
    );
    let machine = site.add_with(
        &task.image,
        Hardware::VIRT,
        &[("rpi-preseed.toml", preseed.as_bytes())],
    )?;
    let log = machine.log();
    story.step("a card from Imager starts", &log, || start(machine))?;
    story.step("its hashed key is named as the obstacle to WPA3", &log, || {
        access_point(machine, WPA3, PASSPHRASE)?;
        let status = says(machine, "cannot use the hashed password")?;
        ensure!(!status.contains(HASHED_KEY), "status.txt has the key:\n{status}");
        Ok(())
    })?;
    story.step("the hashed key works with WPA2", &log, || {
        joins(machine, WPA2, "WPA2-PSK")
    })?;
    story.step("and in mixed mode", &log, || joins(machine, MIXED, "WPA2-PSK"))?;
    keep(task, &site)
}

/// Switches the board on, and plugs both radios in.
fn start(machine: &mut Machine) -> Result<()> {
    machine.power_on()?;
    reachable(machine)?;
    plug_radios(machine)
}

/// The radios are gone after a restart.
pub(super) fn plug_radios(machine: &Machine) -> Result<()> {
    let hostapd = debian_for_boards("hostapd", &["hostapd"])?.join("usr/sbin/hostapd");
    machine
        .feed("cat >/root/hostapd && chmod +x /root/hostapd", &hostapd)
        .ok()?;
    machine.sh(include_str!("radios.sh")).ok().map(drop)
}

/// Starts the access point, or restarts it with other settings.
pub(super) fn access_point(machine: &Machine, security: &str, passphrase: &str) -> Result<()> {
    let script = format!(
        "systemctl stop hostapd\n\
         cat >/run/hostapd.conf <<END\n\
         interface=wlan1\nssid={SSID}\nhw_mode=g\nchannel=6\nwpa=2\nrsn_pairwise=CCMP\nwpa_passphrase={passphrase}\n{security}\n\
         END\n\
         systemd-run --unit hostapd --collect ip netns exec ap /root/hostapd /run/hostapd.conf"
    );
    machine.sh(&script).ok().map(drop)
}

/// Waits until the board reaches a new access point by Wi-Fi, with this key management.
fn joins(machine: &Machine, security: &str, key_management: &str) -> Result<()> {
    access_point(machine, security, PASSPHRASE)?;
    // Only a handshake with the new access point lets a ping through.
    let asked = "ping -c 1 -W 5 -I wlan0 192.168.77.1 >/dev/null && wpa_cli -i wlan0 status | grep ^key_mgmt";
    prints(machine, asked, &format!("key_mgmt={key_management}"))
}
