//! The keys of a card: one row each, with the allowed values as a description and as code.

use crate::kinds::{Card, Network, Wifi};
use crate::values::{
    is_address_or_off, is_cluster, is_country, is_hostname, is_interface, is_join_key, is_passphrase,
    is_pool, is_proxy, is_resource, is_ssh_key, is_timezone, log_filter,
};
use model::{FloatingSetting, Hidden, VolumeDriver};
use std::path::PathBuf;

/// A key, and how its value is stored.
pub(crate) struct Key {
    /// The table it is in; empty for none.
    pub table: &'static str,
    /// Its name there.
    pub name: &'static str,
    /// The values that are allowed, as the end of a sentence.
    pub allowed: &'static str,
    /// Stores a value; false if the value is invalid.
    pub take: Take,
    /// Never to be shown.
    pub secret: bool,
}

/// The kind of a key's value.
pub(crate) enum Take {
    /// A text.
    Text(fn(&mut Card, &str) -> bool),
    /// A list of texts, each validated separately.
    Texts(fn(&mut Card, &str) -> bool),
    /// A list of discovery sources, whose parser describes the mistakes itself.
    Sources,
    /// A whole number.
    Number(fn(&mut Card, i64) -> bool),
    /// Yes or no.
    Flag(fn(&mut Card, bool)),
}

/// The tables, and one that takes any key.
pub(crate) const TABLES: [&str; 3] = ["wifi", "network", LABELS];
/// Its keys are the user's own.
pub(crate) const LABELS: &str = "labels";
/// The form of a label.
pub(crate) const LABEL: &str = "a text in quotes, such as ssd = \"true\"";

/// The key of the discovery sources.
pub(crate) const DISCOVERY: &str = "discovery";

/// The key of the fallback name servers.
pub(crate) const FALLBACK_DNS: &str = "fallback-dns";

/// Every key but labels.
pub(crate) const KEYS: [Key; 42] = [
    text(
        "",
        "cluster",
        "a name of 1 to 63 letters, digits, '-', '_' and '.', or \"\" for a standalone board",
        |card, text| {
            put(&mut card.cluster, text.is_empty() || is_cluster(text), || {
                text.into()
            })
        },
    ),
    secret(
        "",
        "join-key",
        "8 to 256 characters in quotes, preferably 20 or more (it authenticates the boards)",
        |card, text| put(&mut card.join_key, is_join_key(text), || Hidden::new(text.into())),
    ),
    secret(
        "",
        "new-password",
        "10 to 256 characters in quotes",
        |card, text| {
            put(&mut card.new_password, model::password::is_allowed(text), || {
                Hidden::new(text.into())
            })
        },
    ),
    key(
        "",
        "boards",
        "a whole number from 1 to 1000 (a cluster has at least one board)",
        Take::Number(|card, number| {
            let boards = usize::try_from(number).unwrap_or_default();
            put(&mut card.boards, (1..=1000).contains(&boards), || boards)
        }),
    ),
    Key {
        secret: true,
        ..key(
            "",
            DISCOVERY,
            "a URL in quotes or a list of them, such as [\"mdns\", \"nodes://10.0.1.5,10.0.2.5\"]",
            Take::Sources,
        )
    },
    text(
        "",
        "hostname",
        "at most 63 letters, digits and '-', optionally with {serial} for the board's serial number",
        |card, text| put(&mut card.hostname, is_hostname(text), || text.into()),
    ),
    key(
        "",
        "ssh-keys",
        "a list of public keys from ssh-keygen, such as [\"ssh-ed25519 AAAA… me\"]",
        Take::Texts(|card, text| add(&mut card.ssh_keys, is_ssh_key(text), || text.trim().into())),
    ),
    text(
        "",
        "timezone",
        "a name such as \"Europe/Berlin\"",
        |card, text| put(&mut card.timezone, is_timezone(text), || text.into()),
    ),
    text("", "api", "a path that begins with '/'", |card, text| {
        path(&mut card.api, text)
    }),
    text(
        "",
        "api-tls",
        "an address with a port such as \"0.0.0.0:2376\", or \"off\"",
        |card, text| {
            let text = text.to_ascii_lowercase();
            put(&mut card.api_tls, is_address_or_off(&text), || text)
        },
    ),
    text(
        "",
        "web",
        "an address with a port such as \"0.0.0.0:2378\", or \"off\"",
        |card, text| {
            let text = text.to_ascii_lowercase();
            put(&mut card.web, is_address_or_off(&text), || text)
        },
    ),
    text(
        "",
        "listen",
        "an address with a port, such as \"0.0.0.0:2377\"",
        |card, text| match text.parse() {
            Ok(listen) => put(&mut card.listen, true, || listen),
            Err(_) => false,
        },
    ),
    text(
        "",
        "advertise",
        "an interface such as \"eth0\", or an address",
        |card, text| {
            put(
                &mut card.advertise,
                is_interface(text) || text.parse::<std::net::IpAddr>().is_ok(),
                || text.into(),
            )
        },
    ),
    text(
        "",
        "address-pool",
        "an IPv4 network for the cluster's own networks, such as \"10.20.0.0/16\" (8 to 29 bits)",
        |card, text| put(&mut card.address_pool, is_pool(text), || text.into()),
    ),
    text(
        "",
        "trusted-workers",
        "\"all\", \"join-key\" or \"none\"",
        |card, text| {
            let text = text.to_ascii_lowercase();
            let known = ["all", "join-key", "none"].contains(&text.as_str());
            put(&mut card.trusted_workers, known, || text)
        },
    ),
    text(
        "",
        "volume-driver",
        "\"local\" or \"replicated\"",
        |card, text| {
            let text = text.to_ascii_lowercase();
            let known = VolumeDriver::parse(&text).is_some();
            put(&mut card.volume_driver, known, || text)
        },
    ),
    text(
        "",
        "floating-address",
        "an unused IPv4 address of the boards' subnet such as \"192.168.1.50\", or \"dhcp\"",
        |card, text| match FloatingSetting::parse(text) {
            Some(setting) => put(&mut card.floating_address, true, || setting.to_string()),
            None => false,
        },
    ),
    key(
        "",
        "witness",
        "true or false",
        Take::Flag(|card, flag| card.witness = Some(flag)),
    ),
    text("", "state-dir", "a path that begins with '/'", |card, text| {
        path(&mut card.state_dir, text)
    }),
    text("", "run-dir", "a path that begins with '/'", |card, text| {
        path(&mut card.run_dir, text)
    }),
    text("", "containerd", "a path that begins with '/'", |card, text| {
        path(&mut card.containerd, text)
    }),
    text(
        "",
        "registry-mirror",
        "an address such as \"http://10.0.0.2:5000\"",
        |card, text| put(&mut card.registry_mirror, !text.is_empty(), || text.into()),
    ),
    key(
        "",
        "insecure-registries",
        "a list such as [\"10.0.0.0/24\", \"registry.lan:5000\"]",
        Take::Texts(|card, text| add(&mut card.insecure_registries, !text.is_empty(), || text.into())),
    ),
    secret(
        "",
        "proxy",
        "an address such as \"http://10.0.0.3:3128\" or \"http://name:password@proxy.lan:3128\", with %2F, %3F and %23 for '/', '?' and '#' \
         in a password",
        |card, text| put(&mut card.proxy, is_proxy(text), || Hidden::new(text.into())),
    ),
    key(
        "",
        "no-proxy",
        "a list such as [\"lan\", \"example.com\", \"203.0.113.0/24\"]",
        Take::Texts(|card, text| {
            let is_entry = !text.is_empty() && !text.contains([',', ' ', '@']);
            add(&mut card.no_proxy, is_entry, || text.to_ascii_lowercase())
        }),
    ),
    key(
        "",
        "reserved-memory",
        "a number of megabytes from 0 to 65536",
        Take::Number(|card, number| {
            let megabytes = u32::try_from(number).unwrap_or(u32::MAX);
            put(&mut card.reserved_memory, megabytes <= 65536, || megabytes)
        }),
    ),
    key(
        "",
        FALLBACK_DNS,
        "a list of addresses such as [\"9.9.9.9\"], or [] for none",
        Take::Texts(|card, text| {
            text.parse()
                .is_ok_and(|address| add(&mut card.fallback_dns, true, || address))
        }),
    ),
    text(
        "",
        "image-cleanup",
        "a percentage from 1 to 99, or \"off\"",
        |card, text| {
            let percent = match text.to_ascii_lowercase().as_str() {
                "off" => Some(0),
                text => text.parse::<u8>().ok().filter(|percent| *percent < 100),
            };
            put(&mut card.image_cleanup, percent.is_some(), || {
                percent.unwrap_or_default()
            })
        },
    ),
    text(
        "",
        "buildkit-image",
        "an image name such as \"moby/buildkit:v0.30.0\"",
        |card, text| put(&mut card.buildkit_image, !text.is_empty(), || text.into()),
    ),
    key(
        "",
        "generic-resources",
        "a list of kind=name or kind=number, such as [\"gpu=UUID1\", \"bandwidth=3\"]",
        Take::Texts(|card, text| add(&mut card.generic_resources, is_resource(text), || text.into())),
    ),
    text(
        "",
        "log",
        "error, warn, info, debug or trace, or a filter such as \"info,bramble_store=trace\"",
        |card, text| put(&mut card.log, !text.is_empty(), || log_filter(text)),
    ),
    key(
        "",
        "led",
        "true or false",
        Take::Flag(|card, flag| card.led = Some(flag)),
    ),
    key(
        "",
        "watchdog",
        "true or false",
        Take::Flag(|card, flag| card.watchdog = Some(flag)),
    ),
    text("", "board-root", "a path that begins with '/'", |card, text| {
        path(&mut card.board_root, text)
    }),
    text(
        "wifi",
        "ssid",
        "a network name of 1 to 32 bytes; in \"…\" a \\ is written \\\\",
        |card, text| {
            let fits = (1..=32).contains(&text.len()) && !text.contains(char::is_control);
            if fits {
                wifi(card).ssid = text.into();
            }
            fits
        },
    ),
    secret(
        "wifi",
        "passphrase",
        "8 to 63 printable ASCII characters or 64 hex digits in quotes, \"\" for an open network; in \"…\" a \\ is written \\\\",
        |card, text| {
            put(&mut wifi(card).passphrase, is_passphrase(text), || {
                Hidden::new(text.into())
            })
        },
    ),
    text(
        "wifi",
        "country",
        "two capital letters, such as \"DE\"",
        |card, text| {
            let text = text.to_ascii_uppercase();
            put(&mut wifi(card).country, is_country(&text), || text)
        },
    ),
    key(
        "wifi",
        "hidden",
        "true or false",
        Take::Flag(|card, flag| wifi(card).hidden = Some(flag)),
    ),
    text(
        "network",
        "address",
        "an address with its prefix length, such as \"192.168.1.10/24\"",
        |card, text| match text.parse() {
            Ok(address) => put(&mut network(card).address, true, || address),
            Err(()) => false,
        },
    ),
    text(
        "network",
        "gateway",
        "an address, such as \"192.168.1.1\"",
        |card, text| match text.parse() {
            Ok(gateway) => put(&mut network(card).gateway, true, || gateway),
            Err(_) => false,
        },
    ),
    key(
        "network",
        "dns",
        "a list of addresses, such as [\"192.168.1.1\"]",
        Take::Texts(|card, text| match text.parse() {
            Ok(server) => add(&mut network(card).dns, true, || server),
            Err(_) => false,
        }),
    ),
    text("network", "interface", "a name such as \"eth0\"", |card, text| {
        put(&mut network(card).interface, is_interface(text), || text.into())
    }),
];

/// True if `given` is this name: letter case, hyphens and underscores make no difference.
pub(crate) fn means(known: &str, given: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        let counts = |letter: &char| !"-_ ".contains(*letter);
        name.chars()
            .filter(counts)
            .map(|letter| letter.to_ascii_lowercase())
    }
    letters(known).eq(letters(given))
}

const fn key(table: &'static str, name: &'static str, allowed: &'static str, take: Take) -> Key {
    Key {
        table,
        name,
        allowed,
        take,
        secret: false,
    }
}

const fn text(
    table: &'static str,
    name: &'static str,
    allowed: &'static str,
    take: fn(&mut Card, &str) -> bool,
) -> Key {
    key(table, name, allowed, Take::Text(take))
}

const fn secret(
    table: &'static str,
    name: &'static str,
    allowed: &'static str,
    take: fn(&mut Card, &str) -> bool,
) -> Key {
    Key {
        secret: true,
        ..text(table, name, allowed, take)
    }
}

fn put<T>(place: &mut Option<T>, allowed: bool, value: impl FnOnce() -> T) -> bool {
    if allowed {
        *place = Some(value());
    }
    allowed
}

fn add<T>(list: &mut Option<Vec<T>>, allowed: bool, value: impl FnOnce() -> T) -> bool {
    if allowed {
        list.get_or_insert_default().push(value());
    }
    allowed
}

fn path(place: &mut Option<PathBuf>, text: &str) -> bool {
    put(place, text.starts_with('/') && !text.contains('\0'), || {
        text.into()
    })
}

fn wifi(card: &mut Card) -> &mut Wifi {
    card.wifi.get_or_insert_default()
}

fn network(card: &mut Card) -> &mut Network {
    card.network.get_or_insert_default()
}
