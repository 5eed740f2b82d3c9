//! Settings of a node, complete.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// Settings of a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// The cluster to be in; with none, the board waits for `docker swarm init` or `join`.
    pub cluster: Option<String>,
    /// The secret by which boards of one cluster know each other, as of the daemon's start. [`crate::Node::join_key`] follows rotations.
    pub join_key: Option<model::Hidden<String>>,
    /// The number of boards that found the cluster together.
    pub boards: Option<usize>,
    /// Where to look for other boards. Empty if the card names only unusable sources.
    pub discovery: Vec<sources::SourceUrl>,
    /// Host name shown in `docker node ls`.
    pub hostname: String,
    /// Files that last.
    pub state_dir: PathBuf,
    /// Files that go with a reboot.
    pub run_dir: PathBuf,
    /// The root of the kernel's files about the board: `/`, but in tests and on odd hardware.
    pub board_root: PathBuf,
    /// The address at which other boards reach this one.
    pub listen: SocketAddr,
    /// The interface or address to be found by; every interface's if absent.
    pub advertise: Option<Advertise>,
    /// Pool of the subnets of a cluster that this board founds; the usual one if absent.
    pub address_pool: Option<String>,
    /// Workers that answer for a cluster that this board founds; those with the join key if absent.
    pub trusted_workers: Option<String>,
    /// The driver of volumes for which none is named, in a cluster that this board founds; `local` if absent.
    pub volume_driver: Option<String>,
    /// The floating address of a cluster that this board founds.
    pub floating_address: Option<String>,
    /// True if this board only votes, and runs nothing.
    pub witness: bool,
    /// The card's file, whose join key is taken off once the board is in.
    pub card: Option<PathBuf>,
    /// Mistakes on the card, and what of it could not be carried out.
    pub problems: Vec<String>,
}

/// The interface or address by which a board is found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advertise {
    /// All addresses of an interface.
    Interface(String),
    /// One address.
    Address(IpAddr),
}

impl Config {
    /// The settings of a cluster that this board founds: those that were asked for, and the card's.
    pub fn cluster_spec(&self, mut spec: model::ClusterSpec) -> model::ClusterSpec {
        for (label, setting) in [
            (model::settings::TRUSTED_WORKERS.label, &self.trusted_workers),
            (model::settings::VOLUME_DRIVER.label, &self.volume_driver),
            (model::settings::FLOATING_ADDRESS.label, &self.floating_address),
        ] {
            if let Some(value) = setting {
                let labels = spec.labels.get_or_insert_default();
                labels.entry(label.to_owned()).or_insert_with(|| value.clone());
            }
        }
        spec
    }

    /// What this board uses mDNS for.
    pub fn mdns_scope(&self) -> discovery::Scope {
        match self.discovery.iter().any(sources::SourceUrl::is_mdns) {
            true => discovery::Scope::NamesAndBoards,
            false => discovery::Scope::Names,
        }
    }

    /// True if this board is to form or join a cluster by itself.
    pub fn forms(&self) -> bool {
        self.cluster.is_some() && self.join_key.is_some()
    }
}
