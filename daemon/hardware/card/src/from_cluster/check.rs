//! Checks a user's change of the boards' settings. Its texts end up in `config.txt`, the kernel's command line and systemd's files, so each
//! has a narrow form. Whether an overlay or a module exists only a board can tell.

use crate::Subnet;
use crate::values::{is_country, is_interface, is_passphrase, is_ssh_key};
use model::board_settings::{
    AddressChoice, FixedAddress, SettingName, SettingsChange, WifiChoice, WifiNetwork,
};
use std::net::IpAddr;

/// The most entries of a list. Modules and quirks must fit the kernel's command line together.
const MAX_ENTRIES: usize = 16;
const MAX_CONFIG_LINES: usize = 64;
/// The firmware ignores the rest of a longer line.
const MAX_CONFIG_LINE: usize = 98;
/// The kernel keeps `usb-storage.quirks` in 128 bytes.
const MAX_QUIRKS_LENGTH: usize = 127;

/// The keys of `config.txt` that may be set. None of them changes what is booted, or anything for good.
const HARMLESS_KEYS: [&str; 19] = [
    "dtoverlay",
    "dtparam",
    "gpio",
    "arm_boost",
    "arm_freq",
    "arm_freq_min",
    "core_freq",
    "core_freq_min",
    "gpu_freq",
    "over_voltage",
    "over_voltage_delta",
    "temp_limit",
    "temp_soft_limit",
    "usb_max_current_enable",
    "disable_poe_fan",
    "force_eeprom_read",
    "camera_auto_detect",
    "display_auto_detect",
    "hdmi_force_hotplug",
];

/// The beginnings of the lines that Bramble's boot depends on.
const NEEDED: [&str; 17] = [
    "kernel",
    "initramfs",
    "auto_initramfs",
    "ramfs",
    "cmdline",
    "arm_64bit",
    "os_prefix",
    "overlay_prefix",
    "device_tree",
    "include",
    "boot_",
    "tryboot",
    "start_",
    "fixup_file",
    "gpu_mem",
    "enable_uart",
    "dtparam=watchdog",
];

const FILTERS: [&str; 7] = ["[all]", "[pi02]", "[pi3]", "[pi4]", "[pi5]", "[cm4]", "[cm5]"];

/// The change in the form in which it is stored.
///
/// # Errors
/// The first value that is not allowed, with the reason.
pub fn checked_change(mut change: SettingsChange) -> Result<SettingsChange, String> {
    check_list(&change.add_keys, "SSH keys", check_key)?;
    check_list(&change.revoke_keys, "SSH keys", |_| Ok(()))?;
    if let Some(servers) = &change.time_servers {
        check_list(servers, "time servers", check_time_server)?;
    }

    if let Some(WifiChoice::Join(network)) = &mut change.wifi {
        network.country = network.country.take().map(|country| country.to_ascii_uppercase());
        check_wifi(network)?;
    }
    if change.address.is_some() && change.node.is_none() {
        return Err("an address is for one board: name the board (--board)".to_owned());
    }
    if let Some(AddressChoice::Fixed(fixed)) = &change.address {
        check_address(fixed)?;
    }

    if let Some(lines) = &mut change.overlays {
        if lines.len() > MAX_CONFIG_LINES {
            return Err(format!(
                "too many lines for config.txt: at most {MAX_CONFIG_LINES}"
            ));
        }
        *lines = lines
            .iter()
            .map(|line| config_line(line))
            .collect::<Result<_, _>>()?;
    }
    if let Some(modules) = &change.modules {
        check_list(modules, "modules", check_module)?;
    }
    if let Some(quirks) = &change.usb_quirks {
        check_list(quirks, "USB quirks", check_quirk)?;
        if quirks.join(",").len() > MAX_QUIRKS_LENGTH {
            return Err(format!(
                "too many USB quirks: the kernel takes {MAX_QUIRKS_LENGTH} characters"
            ));
        }
    }

    match change
        .unset
        .iter()
        .find(|name| !SettingName::REMOVABLE.contains(name))
    {
        Some(name) => Err(format!(
            "{name} can't be unset: add or revoke each SSH key by itself"
        )),
        None => Ok(change),
    }
}

fn check_list(entries: &[String], what: &str, check: fn(&str) -> Result<(), String>) -> Result<(), String> {
    if entries.len() > MAX_ENTRIES {
        return Err(format!("too many {what}: at most {MAX_ENTRIES}"));
    }
    entries.iter().try_for_each(|entry| check(entry))
}

/// True if the text has 1 to `most` letters, digits and characters of `others`.
fn is_word(text: &str, most: usize, others: &str) -> bool {
    (1..=most).contains(&text.len())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || others.contains(c))
}

/// The beginning of a user's text for a message, with line breaks escaped.
fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(MAX_CONFIG_LINE).collect::<String>())
}

/// The text is not repeated, because it may be a private key.
fn check_key(key: &str) -> Result<(), String> {
    if key.contains("PRIVATE KEY") {
        return Err("this is a private key: use the public one, whose file ends in .pub".to_owned());
    }
    if !is_ssh_key(key) {
        return Err("this is no public SSH key: expected one line such as ssh-ed25519 AAAA… name".to_owned());
    }
    Ok(())
}

fn check_time_server(server: &str) -> Result<(), String> {
    // A name's last label is never a number, so that is a mistyped address.
    let ends_in_number = server
        .rsplit('.')
        .next()
        .is_some_and(|label| label.parse::<u64>().is_ok());
    if is_word(server, 253, "-.") && !ends_in_number || server.parse::<IpAddr>().is_ok() {
        return Ok(());
    }
    Err(format!(
        "invalid time server {}: expected a host name or an address",
        quoted(server)
    ))
}

fn check_module(name: &str) -> Result<(), String> {
    if is_word(name, 40, "-_") {
        return Ok(());
    }
    Err(format!(
        "invalid module {}: expected a name such as i2c-dev, without options",
        quoted(name)
    ))
}

fn check_quirk(quirk: &str) -> Result<(), String> {
    let is_id = |id: &str| id.len() == 4 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    let are_flags = |flags: &str| !flags.is_empty() && flags.bytes().all(|byte| byte.is_ascii_lowercase());
    match Vec::from_iter(quirk.split(':'))[..] {
        [vendor, product, flags] if is_id(vendor) && is_id(product) && are_flags(flags) => Ok(()),
        _ => Err(format!(
            "invalid USB quirk {}: expected VENDOR:PRODUCT:FLAGS, such as 152d:0578:u",
            quoted(quirk)
        )),
    }
}

fn check_wifi(network: &WifiNetwork) -> Result<(), String> {
    let passphrase = network.passphrase.as_ref();
    let mistake = if !(1..=32).contains(&network.ssid.len()) || network.ssid.contains(char::is_control) {
        "a Wi-Fi network's name has 1 to 32 bytes, and no line breaks"
    } else if passphrase.is_some_and(|passphrase| !is_passphrase(passphrase.reveal())) {
        "a Wi-Fi passphrase has 8 to 63 printable ASCII characters"
    } else if network
        .country
        .as_ref()
        .is_some_and(|country| !is_country(country))
    {
        "a country has two letters, such as DE"
    } else {
        return Ok(());
    };
    Err(mistake.to_owned())
}

fn check_address(fixed: &FixedAddress) -> Result<(), String> {
    let subnet = fixed.address.parse::<Subnet>().ok();
    let Some(subnet) = subnet.filter(|subnet| subnet.address.is_ipv4()) else {
        return Err(format!(
            "invalid address {}: expected an IPv4 address with the length of its prefix, such as 192.168.1.10/24",
            quoted(&fixed.address)
        ));
    };

    let network = ipnet::IpNet::new(subnet.address, subnet.prefix)
        .ok()
        .filter(|_| subnet.prefix < 31);
    if network.is_some_and(|network| [network.network(), network.broadcast()].contains(&subnet.address)) {
        return Err(format!(
            "{subnet} is the first or last address of its network, which no board can have"
        ));
    }

    if let Some(gateway) = fixed.gateway.map(IpAddr::V4)
        && (!subnet.holds(gateway) || gateway == subnet.address)
    {
        return Err(format!(
            "the gateway {gateway} must be another address in the network of {subnet}"
        ));
    }
    if fixed.dns.len() > MAX_ENTRIES {
        return Err(format!("too many name servers: at most {MAX_ENTRIES}"));
    }
    match fixed.interface.as_ref().filter(|name| !is_interface(name)) {
        Some(name) => Err(format!(
            "invalid interface {}: expected a name such as wlan0",
            quoted(name)
        )),
        None => Ok(()),
    }
}

/// A line for `config.txt`. An overlay may be named without `dtoverlay=`.
fn config_line(text: &str) -> Result<String, String> {
    if FILTERS.contains(&text) {
        return Ok(text.to_owned());
    }
    if text.starts_with('[') {
        return Err(format!(
            "unknown filter {}: expected one of {}",
            quoted(text),
            FILTERS.join(" ")
        ));
    }

    let names_key = text
        .split(',')
        .next()
        .is_some_and(|first| first.contains(['=', ' ']));
    let line = match names_key {
        true => text.to_owned(),
        false => format!("dtoverlay={text}"),
    };
    let (key, value) = line.split_once(['=', ' ']).unwrap_or((&line, ""));

    if NEEDED.iter().any(|needed| line.starts_with(needed)) {
        return Err(format!(
            "{} can't be set: Bramble needs its own value for the board's memory, to boot, or to take a failed change back",
            quoted(text)
        ));
    }
    if !HARMLESS_KEYS.contains(&key) {
        return Err(format!(
            "{} is not among the keys of config.txt that the cluster sets: {}",
            quoted(key),
            HARMLESS_KEYS.join(", ")
        ));
    }

    let overlay = value.split(',').next().filter(|_| key == "dtoverlay");
    let is_valid = is_word(&line, MAX_CONFIG_LINE, "=,-_.:+")
        && !value.is_empty()
        && overlay.is_none_or(|name| is_word(name, MAX_CONFIG_LINE, "-_"));
    if !is_valid {
        return Err(format!(
            "invalid line {} for config.txt: expected KEY=VALUE in up to {MAX_CONFIG_LINE} characters, without spaces or line breaks",
            quoted(text)
        ));
    }
    Ok(line)
}
