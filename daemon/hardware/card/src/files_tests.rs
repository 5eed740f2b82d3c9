use super::*;
use crate::read;

fn content<'a>(all: &'a [SystemFile], name: &str) -> Option<&'a str> {
    all.iter().find_map(|wanted| match wanted {
        SystemFile::File { path, content, .. } if path.ends_with(name) => Some(content.as_str()),
        _ => None,
    })
}

fn made(card: &str, wired: bool) -> Vec<SystemFile> {
    let reading = read(card);
    assert_eq!(reading.problems, [], "{card}");
    files(&reading.card, &Facts { wired })
}

#[test]
fn a_static_address() {
    let card =
        "[network]\naddress = '192.168.1.10/24'\ngateway = '192.168.1.1'\ndns = ['9.9.9.9', '2620:fe::fe']";
    let all = made(card, true);
    assert_eq!(
        content(&all, "10-bramble.network").unwrap(),
        "[Match]\nType=ether\nKind=!*\n\n[Link]\nRequiredForOnline=no\n\n[Network]\nDHCP=ipv6\n\
         LinkLocalAddressing=ipv6\nIPv6AcceptRA=yes\nMulticastDNS=resolve\nIgnoreCarrierLoss=10s\nDNS=9.9.9.9\nDNS=2620:fe::fe\n\n\
         [Address]\nAddress=192.168.1.10/24\nRouteMetric=100\n\n[Route]\nGateway=192.168.1.1\nMetric=100\n\n\
         [DHCPv4]\nClientIdentifier=mac\nRouteMetric=100\nUseDomains=yes\n\n[DHCPv6]\nDUIDType=link-layer\n\n\
         [IPv6AcceptRA]\nRouteMetric=100\n"
    );
    assert!(
        content(&all, "30-bramble-wireless.network")
            .unwrap()
            .contains("Type=wlan\n")
    );
}

/// networkd uses only the first file that matches, so a setting that only the image's files have is not in force.
#[test]
fn the_images_fallback_networks_are_those_of_an_empty_card() {
    let all = made("", true);
    let wired = include_str!("../../../../image/files/usr/lib/systemd/network/80-bramble-wired.network");
    let wireless =
        include_str!("../../../../image/files/usr/lib/systemd/network/81-bramble-wireless.network");
    for (fallback, name) in [
        (wired, "20-bramble-wired.network"),
        (wireless, "30-bramble-wireless.network"),
    ] {
        let settings = fallback
            .split_inclusive('\n')
            .filter(|line| !line.starts_with('#'));
        assert_eq!(settings.collect::<String>(), content(&all, name).unwrap());
    }
}

#[test]
fn which_interface_an_address_is_for() {
    let wifi = "[wifi]\nssid = 'a'\n[network]\naddress = '10.0.0.2/8'";
    let head = |card: &str, wired| {
        let all = made(card, wired);
        let text = content(&all, "10-bramble.network").unwrap();
        text.lines().nth(1).unwrap().to_owned()
    };
    assert_eq!(head(wifi, true), "Type=ether");
    assert_eq!(head(wifi, false), "Type=wlan");
    assert_eq!(head("[network]\naddress = '10.0.0.2/8'", false), "Type=ether");
    assert_eq!(
        head("[network]\naddress = '10.0.0.2/8'\ninterface = 'eth1'", false),
        "Name=eth1"
    );
    assert!(made("", true).contains(&SystemFile::Absent(
        "/run/systemd/network/10-bramble.network".into()
    )));
}

#[test]
fn a_cable_comes_before_wi_fi_that_has_a_static_address() {
    for (interface, metric) in [("eth1", "100"), ("wlan0", "600")] {
        let card = format!(
            "[network]\ninterface = '{interface}'\naddress = '10.0.0.2/8'\ngateway = '10.0.0.1'\n[wifi]\nssid = 'a'"
        );
        let all = made(&card, true);
        let text = content(&all, "10-bramble.network").unwrap();
        let metrics = text.lines().filter_map(|line| line.split_once("Metric="));
        let metrics: Vec<&str> = metrics.map(|(_, metric)| metric).collect();
        assert_eq!(metrics, [metric; 4], "{text}");
    }
}

#[test]
fn wireless_networks() {
    let text = |card: &str| {
        let all = made(card, true);
        content(&all, "wpa_supplicant.conf").unwrap().to_owned()
    };
    assert_eq!(
        text(
            "[wifi]\nssid = 'my \"net'\npassphrase = 'say \"friend\" and enter'\ncountry = 'DE'\nhidden = true"
        ),
        "ctrl_interface=/run/wpa_supplicant\nupdate_config=0\np2p_disabled=1\nsae_pwe=2\ncountry=DE\n\
         network={\n\tssid=6d7920226e6574\n\tscan_ssid=1\n\tpriority=2\n\tkey_mgmt=WPA-PSK WPA-PSK-SHA256\n\tieee80211w=1\n\
         \tpsk=\"say \"friend\" and enter\"\n}\n\
         network={\n\tssid=6d7920226e6574\n\tscan_ssid=1\n\tpriority=1\n\tkey_mgmt=SAE\n\tieee80211w=2\n\
         \tpsk=\"say \"friend\" and enter\"\n}\n"
    );
    assert!(text("[wifi]\nssid = 'a'").contains("key_mgmt=NONE"));
    let key = "0f".repeat(32);
    assert!(text(&format!("[wifi]\nssid = 'a'\npassphrase = '{key}'")).contains(&format!("\tpsk={key}\n")));
    assert!(made("", true).contains(&SystemFile::Absent(WIFI.to_owned())));
    let secret = made("[wifi]\nssid = 'a'\npassphrase = '12345678'", true);
    assert!(
        secret
            .iter()
            .any(|wanted| matches!(wanted, SystemFile::File { path, mode: 0o600, .. } if path == WIFI))
    );
}

#[test]
fn the_time_zone_has_a_name_for_containers() {
    let name = |card: &str| content(&made(card, true), "timezone").unwrap().to_owned();
    assert_eq!(name("timezone = 'Europe/Berlin'"), "Europe/Berlin\n");
    assert_eq!(name(""), "Etc/UTC\n");
}

#[test]
fn ssh_is_off_without_keys_on_the_card() {
    assert!(made("", true).contains(&SystemFile::Absent(AUTHORIZED_KEYS.to_owned())));
    assert!(made("ssh-keys = []", true).contains(&SystemFile::Absent(AUTHORIZED_KEYS.to_owned())));
}

#[test]
fn saved_settings_count_where_the_card_has_none() {
    let kept = || Some(read("hostname = 'old'\n[wifi]\nssid = 'home'\npassphrase = 'hunter22'").card);
    let wifi = |card: &str| effective(read(card), kept()).wifi;
    let passphrase = |card: &str| wifi(card)?.passphrase.map(|text| text.reveal().to_owned());
    assert_eq!(passphrase("[wifi]\nssid = 'home'").as_deref(), Some("hunter22"));
    assert_eq!(
        passphrase("[wifi]\nssid = 'home'\npassphrase = 'newer one'").as_deref(),
        Some("newer one")
    );
    assert_eq!(
        passphrase("[wifi]\nssid = 'home'\npassphrase = ''").as_deref(),
        Some("")
    );
    assert_eq!(passphrase("[wifi]\nssid = 'other'"), None);
    assert_eq!(
        passphrase("[wifi]\nssid = 'new'\npassphrase = 'short'").as_deref(),
        Some("hunter22")
    );
    assert_eq!(wifi("boards = 3"), None);
    assert_eq!(
        effective(read(&"x\n".repeat(99)), kept()).hostname.as_deref(),
        Some("old")
    );
    assert_eq!(effective(read("boards = 3"), None).boards, Some(3));
}
