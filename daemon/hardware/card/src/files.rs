//! The files that follow from a card: what `bramble setup` makes at each start.
//!
//! | | |
//! |---|---|
//! | `/run/systemd/network/10-bramble.network` | what `[network]` says, for the interface that it is for |
//! | `/run/systemd/network/20-bramble-wired.network`, `30-bramble-wireless.network` | DHCP for all others |
//! | `/data/setup/wifi/wpa_supplicant.conf` (0600) | the wireless network; absent without one, and then no `wpa_supplicant` runs |
//! | `/run/bramble/authorized_keys` | who may log in; absent without a key, and then no `sshd` runs |
//! | `/run/bramble/localtime` | link to the time zone |
//! | `/run/bramble/timezone` | its name: many containers mount `/etc/timezone` |
//! | `/run/bramble/problems` | mistakes, a line each; absent if there are none |

use crate::kinds::{Card, Network, Wifi};

/// The folder in which networkd looks for what was made at this start.
pub const NETWORKS: &str = "/run/systemd/network";
/// The file that `wpa_supplicant` is started with.
pub const WIFI: &str = "/data/setup/wifi/wpa_supplicant.conf";
/// The file of the keys that `sshd` lets in.
pub const AUTHORIZED_KEYS: &str = "/run/bramble/authorized_keys";
/// The target of the image's `/etc/localtime`.
pub const LOCALTIME: &str = "/run/bramble/localtime";
/// The target of the image's `/etc/timezone`.
const TIMEZONE: &str = "/run/bramble/timezone";
/// The folder of the system's time zones.
pub const ZONES: &str = "/usr/share/zoneinfo";

/// The facts of a board that files depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// True if it has a wired interface.
    pub wired: bool,
}

/// A file as it is to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SystemFile {
    /// With this content.
    File {
        /// Absolute.
        path: String,
        /// Permission bits.
        mode: u32,
        /// All of it.
        content: String,
    },
    /// A symbolic link.
    Link {
        /// Absolute.
        path: String,
        /// Absolute.
        to: String,
    },
    /// Not there.
    Absent(String),
}

/// All files that follow from a card.
pub fn files(card: &Card, facts: &Facts) -> Vec<SystemFile> {
    let mut all = networks(card.network.as_ref(), card.wifi.is_some(), facts);
    all.push(match &card.wifi {
        Some(wifi) => file(WIFI, 0o600, supplicant(wifi)),
        None => SystemFile::Absent(WIFI.to_owned()),
    });
    all.push(match card.ssh_keys.as_deref() {
        Some(keys) if !keys.is_empty() => file(AUTHORIZED_KEYS, 0o600, keys.join("\n") + "\n"),
        _ => SystemFile::Absent(AUTHORIZED_KEYS.to_owned()),
    });
    let zone = card.timezone.as_deref().unwrap_or("Etc/UTC");
    all.push(SystemFile::Link {
        path: LOCALTIME.to_owned(),
        to: format!("{ZONES}/{zone}"),
    });
    all.push(file(TIMEZONE, 0o644, format!("{zone}\n")));
    all
}

fn file(path: impl Into<String>, mode: u32, content: String) -> SystemFile {
    SystemFile::File {
        path: path.into(),
        mode,
        content,
    }
}

/// A real wired interface: `Kind=!*` leaves out the ends of tasks' cables, bridges and overlays.
const WIRED: &str = "Type=ether\nKind=!*";
const WIRELESS: &str = "Type=wlan";

fn networks(network: Option<&Network>, wifi: bool, facts: &Facts) -> Vec<SystemFile> {
    let path = |name: &str| format!("{NETWORKS}/{name}.network");
    let usual = Network::default();
    let own = path("10-bramble");
    let wireless_only = !facts.wired && wifi;
    vec![
        match network {
            Some(network) => {
                // Routes by cable come first.
                let (matched, metric) = match &network.interface {
                    Some(name) if name.starts_with("wl") => (format!("Name={name}"), 600),
                    Some(name) => (format!("Name={name}"), 100),
                    None if wireless_only => (WIRELESS.to_owned(), 600),
                    None => (WIRED.to_owned(), 100),
                };
                file(own, 0o644, networkd(&matched, network, metric))
            }
            None => SystemFile::Absent(own),
        },
        file(path("20-bramble-wired"), 0o644, networkd(WIRED, &usual, 100)),
        file(
            path("30-bramble-wireless"),
            0o644,
            networkd(WIRELESS, &usual, 600),
        ),
    ]
}

/// Settings of systemd-networkd (systemd.network(5)). A link-local IPv4 address comes when no DHCP server answers, so that
/// boards on a bare switch find each other. The DHCP client names itself by its network card: cards that were copied have
/// one machine id, and would else be given one address. systemd-resolved only asks for `.local` names: the daemon answers to the board's own,
/// and both bind port 5353 with `SO_REUSEADDR`.
fn networkd(matched: &str, network: &Network, metric: u32) -> String {
    let mut text = format!("[Match]\n{matched}\n\n[Link]\nRequiredForOnline=no\n\n[Network]\n");
    let mut line = |line: String| {
        text.push_str(&line);
        text.push('\n');
    };
    match network.address {
        // The other family goes on as usual.
        Some(address) if address.address.is_ipv4() => {
            line("DHCP=ipv6\nLinkLocalAddressing=ipv6".to_owned());
        }
        Some(_) => line("DHCP=ipv4\nLinkLocalAddressing=yes".to_owned()),
        None => line("DHCP=yes\nLinkLocalAddressing=yes".to_owned()),
    }
    line("IPv6AcceptRA=yes\nMulticastDNS=resolve".to_owned());
    // A switch or an access point that restarts takes no address away.
    line("IgnoreCarrierLoss=10s".to_owned());
    for server in network.dns.iter().flatten() {
        line(format!("DNS={server}"));
    }
    if let Some(address) = network.address {
        line(format!("\n[Address]\nAddress={address}\nRouteMetric={metric}"));
    }
    if let Some(gateway) = network.gateway {
        line(format!("\n[Route]\nGateway={gateway}\nMetric={metric}"));
    }
    line(format!(
        "\n[DHCPv4]\nClientIdentifier=mac\nRouteMetric={metric}\nUseDomains=yes"
    ));
    line(format!(
        "\n[DHCPv6]\nDUIDType=link-layer\n\n[IPv6AcceptRA]\nRouteMetric={metric}"
    ));
    text
}

/// Settings of `wpa_supplicant` for WPA2 and WPA3 personal, or an open network.
///
/// WPA2 and WPA3 are two networks of one name, WPA2 first. In one block `wpa_supplicant` takes WPA3 wherever an access point
/// has both, and on a Pi's radio that may time out for ever (raspberrypi/linux issue 7634); a network that has WPA3 only does
/// not match the first block. `sae_pwe=2`: access points for Wi-Fi 6 refuse who offers but the old way to prove a passphrase.
fn supplicant(wifi: &Wifi) -> String {
    const WPA2: &str = "key_mgmt=WPA-PSK WPA-PSK-SHA256";
    let mut text =
        "ctrl_interface=/run/wpa_supplicant\nupdate_config=0\np2p_disabled=1\nsae_pwe=2\n".to_owned();
    if let Some(country) = &wifi.country {
        text.push_str(&format!("country={country}\n"));
    }
    match wifi
        .passphrase
        .as_ref()
        .map(|passphrase| passphrase.reveal().as_str())
    {
        None | Some("") => text.push_str(&block(wifi, &["key_mgmt=NONE"])),
        // The key itself: WPA3 needs the passphrase.
        Some(key) if key.len() == 64 => text.push_str(&block(wifi, &[WPA2, &format!("psk={key}")])),
        Some(passphrase) => {
            // It goes up to the last quote of the line: quotes in it need nothing.
            let passphrase = format!("psk=\"{passphrase}\"");
            text.push_str(&block(wifi, &["priority=2", WPA2, "ieee80211w=1", &passphrase]));
            text.push_str(&block(
                wifi,
                &["priority=1", "key_mgmt=SAE", "ieee80211w=2", &passphrase],
            ));
        }
    }
    text
}

/// A way into the network.
fn block(wifi: &Wifi, settings: &[&str]) -> String {
    // In hex, as a name may hold anything.
    let ssid: String = wifi.ssid.bytes().map(|byte| format!("{byte:02x}")).collect();
    let mut text = format!("network={{\n\tssid={ssid}\n");
    let hidden = (wifi.hidden == Some(true)).then_some("scan_ssid=1");
    for line in hidden.iter().chain(settings) {
        text.push_str(&format!("\t{line}\n"));
    }
    text + "}\n"
}

/// The card that counts: what the card says, with what was kept of the last good one where the card can't or need not say it.
///
/// - A card that is none at all: what was kept.
/// - A `[wifi]` that a mistake has hit: the network that was kept.
/// - A network without a passphrase whose name is the kept one's: the passphrase was taken off the card, and still counts.
#[must_use]
pub fn effective(reading: crate::Reading, kept: Option<Card>) -> Card {
    let Some(kept) = kept else { return reading.card };
    if !reading.whole {
        return kept;
    }
    let mut card = reading.card;
    if reading.wifi_spoiled {
        card.wifi = kept.wifi;
    } else if let (Some(wifi), Some(kept)) = (&mut card.wifi, kept.wifi)
        && wifi.passphrase.is_none()
        && wifi.ssid == kept.ssid
    {
        wifi.passphrase = kept.passphrase;
    }
    card
}

#[cfg(test)]
#[path = "files_tests.rs"]
mod tests;
