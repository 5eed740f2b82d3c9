//! Cards that are read, and messages about their mistakes.

use super::*;
use crate::keys::KEYS;
use model::Hidden;
use proptest::prelude::*;

fn problems(text: &str) -> String {
    let all: Vec<String> = read(text).problems.iter().map(ToString::to_string).collect();
    all.join("\n")
}

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO2mK9vqUcqwS4p4g3sP0m0Zk2pLJ0yq0yAk1m0f1nQz me";

/// Every key, each right.
fn full_card() -> String {
    format!(
        "cluster = \"home\"\njoin-key = \"0123456789\"\nnew-password = \"9876543210\"\nboards = 3\ndiscovery = [\"mdns\", \"etcd://a:b@e/home?ttl=90s\"]\nhostname = \"k-{{serial}}\"\nssh-keys = [\"{KEY}\"]\n\
         timezone = \"Europe/Berlin\"\napi = \"/run/docker.sock\"\napi-tls = \"off\"\nweb = \"0.0.0.0:80\"\nlisten = \"0.0.0.0:2377\"\n\
         advertise = \"eth0\"\naddress-pool = \"10.20.0.0/16\"\ntrusted-workers = \"none\"\nvolume-driver = \"replicated\"\nfloating-address = \"dhcp\"\nwitness = true\nstate-dir = \"/s\"\nrun-dir = \"/r\"\ncontainerd = \"/c\"\nregistry-mirror = \"http://m\"\n\
         insecure-registries = [\"10.0.0.0/8\"]\nproxy = \"http://a:b@p:3128\"\nno-proxy = [\"lan\"]\nimage-cleanup = 80\nreserved-memory = 200\nfallback-dns = [\"9.9.9.9\"]\nbuildkit-image = \"b:1\"\ngeneric-resources = [\"gpu=a\"]\nlog = \"info\"\nled = true\nwatchdog = false\nboard-root = \"/\"\n\n[labels]\nssd = \"true\"\n\n\
         [wifi]\nssid = \"net\"\npassphrase = \"12345678\"\ncountry = \"DE\"\nhidden = true\n\n[network]\n\
         address = \"192.168.1.10/24\"\ngateway = \"192.168.1.1\"\ndns = [\"192.168.1.1\"]\ninterface = \"eth0\"\n"
    )
}

#[test]
fn a_full_card_is_read_and_written_again() {
    let reading = read(&full_card());
    assert_eq!(reading.problems, []);
    assert!(reading.whole && !reading.wifi_spoiled);
    assert_eq!(reading.card.join_key, Some(Hidden::new("0123456789".to_owned())));
    // Every key of the table is there.
    assert_eq!(reading.card.text(), full_card());
    assert_eq!(full_card().matches(" = ").count(), KEYS.len() + 1);
}

#[test]
fn the_manual_explains_each_key() {
    let manual = include_str!("../../../docs/reference/boards.md");
    for key in &KEYS {
        assert!(manual.contains(&format!("`{} = ", key.name)), "{}", key.name);
    }
}

#[test]
fn a_wrong_proxy_is_named_without_its_password() {
    for right in ["p.lan:3128", "https://ann:p@ss@p.lan/", "http://[fd00::1]:3128"] {
        assert_eq!(problems(&format!("proxy = '{right}'")), "", "{right}");
    }
    for wrong in [
        "socks5://ann:sesame@p",
        "http://ann:sesame/1@p",
        "http://ann:sesame",
    ] {
        let said = problems(&format!("proxy = '{wrong}'"));
        assert!(
            said.contains("proxy: must be") && !said.contains("sesame"),
            "{said}"
        );
    }
}

#[test]
fn mistakes_are_named() {
    for (text, says) in [
        (
            "clutser = 'home'",
            "line 1: unknown key clutser (did you mean cluster?)",
        ),
        (
            "\n\nboards = 0",
            "line 3: boards = 0: must be a whole number from 1 to 1000",
        ),
        (
            "boards = 'three'",
            "line 1: boards = 'three': must be a whole number",
        ),
        (
            "join-key = 'short'",
            "line 1: join-key: must be 8 to 256 characters",
        ),
        ("cluster = 'a b'", "letters"),
        ("listen = 'everywhere'", "listen"),
        ("api-tls = 'on'", "or \"off\""),
        ("address-pool = '10.0.0.0'", "such as \"10.20.0.0/16\""),
        ("address-pool = 'fd00::/16'", "an IPv4 network"),
        ("address-pool = '10.0.0.0/30'", "8 to 29 bits"),
        ("trusted-workers = true", "\"join-key\" or \"none\""),
        ("floating-address = '10.0.0.5/24'", "or \"dhcp\""),
        ("volume-driver = 'nfs'", "\"local\" or \"replicated\""),
        ("image-cleanup = 100", "a percentage from 1 to 99"),
        ("ssid = 'home'", "ssid belongs below [wifi]"),
        ("[labels]\nhidden.x = 'a'", "a name with dots needs quotes"),
        (
            "[labels]\nssd = ['a']",
            "line 2: labels.ssd = ['a']: must be a text in quotes",
        ),
        (
            "boards = 1\nBoards = 2",
            "boards is on the card twice, with different spellings",
        ),
        (
            "[wifi]\nssid = 'a'\nboards = 3",
            "boards belongs above all [tables]",
        ),
        ("[wifi]\ncountry = 'DE'", "wifi.ssid is missing"),
        ("[wifi]\nssid = \"my\\net\"", "a \\ is written \\\\"),
        (
            "[wifi]\nssid = 'a'\npassphrase = 'short'",
            "line 3: wifi.passphrase: must be 8 to 63",
        ),
        ("[wlan]\nssid = 'a'", "unknown key wlan"),
        (
            "[network]\naddress = '192.168.1.10'",
            "such as \"192.168.1.10/24\"",
        ),
        (
            "[network]\ngateway = '192.168.1.1'",
            "line 2: network.gateway: requires a static address",
        ),
        (
            "[network]\naddress = '10.0.0.2/24'\ngateway = '10.0.1.1'",
            "not in the network of 10.0.0.2/24",
        ),
        ("wifi = 'home'", "put its keys below [wifi]"),
        ("cluster = \"home", "line 1, column"),
        ("cluster = “home", "quotes must be straight"),
        ("a\nboards = 3\nboards = 4", "line 3, column 1: duplicate key"),
    ] {
        let found = problems(text);
        assert!(found.contains(says), "{text}: {found}");
    }
    assert!(!problems("[wifi]\npassphrase = 'hunter2'\njoin-key = 'hunter'").contains("hunter"));
}

#[test]
fn valid_keys_count_beside_invalid_ones() {
    let reading = read(
        "cluster = \"home\"\njoin-key = \"12345678\nboards = 3\n[network\naddress = 'x'\n[labels]\nssd = 'true'",
    );
    assert_eq!(
        (reading.card.cluster.as_deref(), reading.card.boards),
        (Some("home"), Some(3))
    );
    assert_eq!(reading.card.labels.unwrap()["ssd"], "true");
    assert_eq!(reading.problems.len(), 2, "{:?}", reading.problems);
    assert!(reading.whole);
    let reading = read(&format!("ssh-keys = ['rubbish', '{KEY}']"));
    assert_eq!(reading.card.ssh_keys.unwrap(), [KEY]);
    assert_eq!(reading.problems.len(), 1);
    assert_eq!(read("\u{feff}boards = 3\r\nlog = 'info'\r\n").problems, []);
}

#[test]
fn unreadable_cards_do_not_count() {
    let reading = read(&"nothing but words\n".repeat(40));
    assert!(!reading.whole);
    assert_eq!((reading.card, reading.problems.len()), (Card::default(), 2));
    assert!(!read_bytes(&[0; 300]).whole || read_bytes(&[0; 300]).card == Card::default());
    assert!(!read_bytes(&vec![b'#'; MAX_SIZE + 1]).whole);
}

#[test]
fn a_mistake_does_not_open_a_network() {
    for text in [
        "[wifi]\nssid = 'home'\npassphrase = 'short'",
        "[wifi]\nssid = 'home'\npassphrase = \"unclosed",
        "[wifi]\nssid = 'home'\npass = 'longenough'",
        "[wifi\nssid = 'home'\npassphrase = 'longenough'",
        "[WiFi]\nSSID = 'home'\nPassphrase = \"unclosed",
        "[network]\n[wifi]\npassphrase = 'longenough'",
        "\u{feff}[wifi]\nssid = 'home'\npassword = \"unclosed",
    ] {
        let reading = read(text);
        assert!(
            reading.wifi_spoiled && reading.card.wifi.is_none(),
            "{text}: {reading:?}"
        );
    }
    let open = read("[wifi]\nssid = 'cafe'");
    assert!(!open.wifi_spoiled && open.card.wifi.is_some());
    let junk = read("[wifi]\nssid = 'home'\npassphrase = 'longenough'\nfoo = 1");
    assert!(!junk.wifi_spoiled && junk.card.wifi.is_some());
}

proptest! {
    #[test]
    fn any_text_is_read(text in "\\PC{0,200}|([a-z-]{1,8} ?=? ?[\\[\\]{}'\"a-z0-9.,]{0,12}\n){0,20}") {
        let reading = read(&text);
        for problem in reading.problems {
            prop_assert!(problem.line <= text.lines().count().max(1));
        }
    }

    /// Lines of a full card, with junk between them: what is left of it counts.
    #[test]
    fn junk_does_not_hurt_its_neighbours(
        chosen in proptest::collection::vec(any::<bool>(), 17),
        junk in proptest::collection::vec("[a-z]{3,9}|zz[a-z]{2,5} = [0-9]{1,3}|= 'x'|\\?!|zzz = \"open", 17),
    ) {
        let full = full_card();
        let lines: Vec<&str> = full.lines().take(17).collect();
        let mut kept = String::new();
        let mut mixed = String::new();
        let mut broken = 0;
        for ((line, chosen), junk) in lines.iter().zip(&chosen).zip(&junk) {
            if *chosen {
                kept.push_str(line);
                kept.push('\n');
                mixed.push_str(line);
            } else if broken < 12 {
                broken += 1;
                mixed.push_str(junk);
            }
            mixed.push('\n');
        }
        let (right, reading) = (read(&kept), read(&mixed));
        prop_assert!(reading.whole);
        prop_assert_eq!(reading.card, right.card);
        prop_assert!(reading.problems.len() <= broken);
        prop_assert_eq!(reading.problems.is_empty(), broken == 0);
    }
}
