//! The daemon's settings: the card's file, then the system's, or the files named on the command line. Later files override earlier ones.
//!
//! A file named with `--config` is parsed strictly, as the user sees the error and can fix it. The card's and the system's files are
//! parsed leniently, as the board is unattended: valid settings apply, and errors become [`crate::Config::problems`].

mod authorities;
mod log_filter;

pub use authorities::RegistryAuthority;
pub use log_filter::current_log_filter;

use crate::Advertise;
use crate::statedir::join_key::KeptJoinKey;
use anyhow::{Context as _, bail};
use appliance::card_file::{self, CARD, KEPT_CARD, named};
use appliance::serial;
use card::discovery::SourceUrl;
use card::{Card, Reading};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// The system's own file.
const SYSTEM: &str = "/etc/bramble/bramble.toml";

/// The default of `image-cleanup`.
const IMAGE_CLEANUP: u8 = 85;

/// The default of `fallback-dns`: Quad9, which keeps no record of who asks.
const FALLBACK_DNS: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(9, 9, 9, 9)),
    IpAddr::V4(Ipv4Addr::new(149, 112, 112, 112)),
];

/// The sources of settings.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// The card's file, if not at its default path.
    pub card: Option<PathBuf>,
    /// Files that are read strictly. With these alone, neither the usual card nor the system's file counts.
    pub files: Vec<PathBuf>,
}

/// The daemon's settings, complete.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Those of the node.
    pub node: crate::Config,
    /// The Engine API's socket.
    pub api: PathBuf,
    /// The Engine API over TCP.
    pub api_tls: Listen,
    /// The web page.
    pub web: Listen,
    /// The administrators' next password for the page, and the file that asks for it.
    pub new_password: Option<(PathBuf, model::Hidden<String>)>,
    /// A containerd that may be running already.
    pub containerd: PathBuf,
    /// Asked first for images with plain names.
    pub registry_mirror: Option<String>,
    /// Registries that may have any certificate, or no TLS: `host[:port]` or a network; loopback always may.
    pub insecure_registries: Vec<String>,
    /// Certificates that are trusted for registries, beside the system's.
    pub registry_authorities: Vec<RegistryAuthority>,
    /// The URL of the HTTP proxy for registries, which may have a password.
    pub proxy: Option<model::Hidden<String>>,
    /// Hosts that bypass the proxy, instead of the default: the LAN.
    pub no_proxy: Option<Vec<String>>,
    /// The usage of the data partition, in percent, from which unused images are removed automatically; 0 disables that.
    pub image_cleanup: u8,
    /// The bytes that containers can't have, if not the default.
    pub reserved_memory: Option<u64>,
    /// The name servers for the time in which the cluster's own is down.
    pub fallback_dns: Vec<IpAddr>,
    /// The interface that `[network]` names.
    pub interface: Option<String>,
    /// The image of BuildKit, if it is not the usual one.
    pub buildkit_image: Option<String>,
    /// Filter of the log, such as `info` or `info,bramble_store=trace`.
    pub log: String,
    /// Things that services can reserve, as `kind=name` or `kind=number`.
    pub generic_resources: Vec<model::GenericResource>,
    /// `engine.labels.*` of this board, beside those that it finds itself.
    pub labels: BTreeMap<String, String>,
    /// True if the board's LED shows the node's state.
    pub led: bool,
    /// True if the daemon feeds the hardware watchdog.
    pub watchdog: bool,
}

/// The place at which a server of the daemon listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listen {
    /// Not at all.
    Off,
    /// On the default port, if it is free.
    Usual,
    /// On this address.
    At(SocketAddr),
}

impl Listen {
    /// Reads the value of a key.
    fn read(key: &str, value: Option<&str>) -> anyhow::Result<Self> {
        Ok(match value {
            None => Self::Usual,
            Some("off") => Self::Off,
            Some(text) => Self::At(text.parse().with_context(|| format!("{key} = \"{text}\""))?),
        })
    }
}

impl Config {
    /// The ports that `web` and `api-tls` choose in place of the usual ones.
    pub fn chosen_ports(&self) -> Vec<u16> {
        let chosen = |listen| match listen {
            Listen::At(address) => Some(address.port()),
            Listen::Off | Listen::Usual => None,
        };
        [self.web, self.api_tls].into_iter().filter_map(chosen).collect()
    }

    /// Reads the settings.
    ///
    /// # Errors
    /// If a file can't be read, or one that was named for a strict reading has a mistake.
    pub fn read(sources: &Sources) -> anyhow::Result<Self> {
        let usual = sources.card.is_none() && sources.files.is_empty();
        let card = sources
            .card
            .clone()
            .or_else(|| usual.then(|| PathBuf::from(CARD)));
        let mut all = Lenient::default();
        if let Some(path) = &card {
            all.take(path, usual.then_some(Path::new(KEPT_CARD)));
        }
        if usual {
            all.take(Path::new(SYSTEM), None);
        }
        let mut said = all.card;
        for path in &sources.files {
            let card = strictly(path)?;
            all.new_password = new_password(path, &card).or(all.new_password);
            said = said.overlaid(card);
        }
        let mut config = filled_in(said, &kernel_hostname(), &serial::short(Path::new("/")))?;
        let mut files: Vec<&Path> = card.iter().chain(&sources.files).map(PathBuf::as_path).collect();
        files.extend(usual.then_some(Path::new(SYSTEM)));
        let dockers = Path::new(authorities::DOCKERS);
        config.registry_authorities = authorities::read(&files, dockers, &mut all.problems);
        config.new_password = all.new_password;
        let node = &mut config.node;
        node.problems = all.problems;
        restore_join_key(node)?;
        for problem in setups_problems(&node.run_dir) {
            if !node.problems.contains(&problem) {
                node.problems.push(problem);
            }
        }
        node.card = card;
        Ok(config)
    }
}

/// Takes the join key of the state folder, if the settings have none or one that was replaced.
fn restore_join_key(config: &mut crate::Config) -> anyhow::Result<()> {
    let Some(cluster) = &config.cluster else {
        return Ok(());
    };
    if let Some(mut kept) = KeptJoinKey::load(&config.state_dir)?.filter(|kept| kept.is_of(cluster)) {
        if let Some(configured) = config.join_key.take() {
            kept = kept.with_configured(configured);
        }
        config.join_key = Some(kept.key().clone());
    }
    Ok(())
}

/// Parses files leniently, keeping their valid settings.
#[derive(Default)]
struct Lenient {
    card: Card,
    new_password: Option<(PathBuf, model::Hidden<String>)>,
    problems: Vec<String>,
}

impl Lenient {
    /// Loads a file. As in `bramble setup`, the copy kept from the last card replaces a file that is missing or entirely invalid.
    fn take(&mut self, path: &Path, kept: Option<&Path>) {
        let mut is_missing = false;
        let reading = match card_file::read(path) {
            Ok(bytes) => {
                is_missing = card_file::missing(bytes.as_deref()).is_some();
                card::read_bytes(&bytes.unwrap_or_default())
            }
            Err(error) => {
                self.problems.push(format!("reading {}: {error}", path.display()));
                Reading::default()
            }
        };
        self.problems.extend(named(path, &reading));
        let card = match kept.filter(|_| is_missing || reading.is_unusable()) {
            Some(kept) => std::fs::read(kept)
                .map(|bytes| card::read_bytes(&bytes).card)
                .unwrap_or_default(),
            None => reading.card,
        };
        self.new_password = new_password(path, &card).or(self.new_password.take());
        self.card = std::mem::take(&mut self.card).overlaid(with_files_beside(path, card));
    }
}

fn new_password(path: &Path, card: &Card) -> Option<(PathBuf, model::Hidden<String>)> {
    Some((path.to_owned(), card.new_password.clone()?))
}

fn strictly(path: &Path) -> anyhow::Result<Card> {
    let bytes = std::fs::read(path).with_context(|| format!("reading {}", path.display()))?;
    let reading = card::read_bytes(&bytes);
    let problems: Vec<String> = reading.problems.iter().map(ToString::to_string).collect();
    if !problems.is_empty() {
        bail!("in {}: {}", path.display(), problems.join("; "));
    }
    let named = reading.card.cluster.as_ref().is_some_and(|name| !name.is_empty());
    if named && reading.card.join_key.is_none() {
        bail!(
            "in {}: a cluster name requires a join-key: without one, any board could join",
            path.display()
        );
    }
    Ok(with_files_beside(path, reading.card))
}

/// Looks for the files of discovery sources beside the settings file: the card's owner can only write to that partition.
fn with_files_beside(path: &Path, mut card: Card) -> Card {
    for source in card.discovery.iter_mut().flatten() {
        source.locate_files(path.parent().unwrap_or(path));
    }
    card
}

/// Reads the problems that `bramble setup` noted, a line each.
fn setups_problems(run_dir: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(run_dir.join("problems")).unwrap_or_default();
    text.lines().take(64).map(str::to_owned).collect()
}

fn filled_in(said: Card, kernels: &str, serial: &str) -> anyhow::Result<Config> {
    let path = |given: Option<PathBuf>, default: &str| given.unwrap_or_else(|| default.into());
    let listen = match said.listen {
        Some(listen) => listen,
        None => "0.0.0.0:2377".parse()?,
    };
    let api_tls = Listen::read("api-tls", said.api_tls.as_deref())?;
    let web = match Listen::read("web", said.web.as_deref())? {
        // A user who turns off the Engine API on the network does not want a page there with the same powers.
        Listen::Usual if api_tls == Listen::Off => Listen::Off,
        web => web,
    };
    Ok(Config {
        node: crate::Config {
            cluster: said.cluster.filter(|name| !name.is_empty()),
            join_key: said.join_key,
            boards: said.boards,
            discovery: said.discovery.unwrap_or_else(|| vec![SourceUrl::mdns()]),
            hostname: match said.hostname {
                Some(pattern) => card::host_name(Some(&pattern), serial),
                None => kernels.to_owned(),
            },
            state_dir: path(said.state_dir, "/var/lib/bramble"),
            run_dir: path(said.run_dir, "/run/bramble"),
            board_root: path(said.board_root, "/"),
            listen,
            advertise: said.advertise.map(|text| match text.parse() {
                Ok(address) => Advertise::Address(address),
                Err(_) => Advertise::Interface(text),
            }),
            address_pool: said.address_pool,
            trusted_workers: said.trusted_workers,
            volume_driver: said.volume_driver,
            floating_address: said.floating_address,
            witness: said.witness.unwrap_or(false),
            card: None,
            problems: Vec::new(),
        },
        api: path(said.api, "/run/docker.sock"),
        api_tls,
        web,
        new_password: None,
        containerd: path(said.containerd, "/run/containerd/containerd.sock"),
        registry_mirror: said.registry_mirror,
        insecure_registries: said.insecure_registries.unwrap_or_default(),
        registry_authorities: Vec::new(),
        proxy: said.proxy,
        no_proxy: said.no_proxy,
        reserved_memory: said.reserved_memory.map(|megabytes| u64::from(megabytes) << 20),
        fallback_dns: said.fallback_dns.unwrap_or_else(|| FALLBACK_DNS.into()),
        interface: said.network.and_then(|network| network.interface),
        image_cleanup: said.image_cleanup.unwrap_or(IMAGE_CLEANUP),
        buildkit_image: said.buildkit_image,
        log: said.log.unwrap_or_else(|| "info".to_owned()),
        generic_resources: resources(&said.generic_resources.unwrap_or_default()),
        labels: said.labels.unwrap_or_default(),
        led: said.led.unwrap_or(true),
        watchdog: said.watchdog.unwrap_or(false),
    })
}

fn kernel_hostname() -> String {
    nix::unistd::gethostname()
        .ok()
        .and_then(|name| name.into_string().ok())
        .unwrap_or_else(|| "board".to_owned())
}

/// `gpu=UUID1` is one of a kind, `bandwidth=3` three of them (as Docker's `node-generic-resources`).
fn resources(texts: &[String]) -> Vec<model::GenericResource> {
    let resource = |(kind, value): (&str, &str)| match value.parse() {
        Ok(value) => model::GenericResource {
            discrete_resource_spec: Some(model::DiscreteResource {
                kind: kind.to_owned(),
                value,
            }),
            ..Default::default()
        },
        Err(_) => model::GenericResource {
            named_resource_spec: Some(model::NamedResource {
                kind: kind.to_owned(),
                value: value.to_owned(),
            }),
            ..Default::default()
        },
    };
    texts
        .iter()
        .filter_map(|text| text.split_once('='))
        .map(resource)
        .collect()
}

#[cfg(test)]
mod tests;
