//! Settings of a board's network.

use std::path::{Path, PathBuf};

use netstate::BridgeSubnet;

use crate::Error;

/// Settings of a board's network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The bridge's name, at most 15 letters, digits, `-` and `_`.
    pub bridge: String,
    /// The subnet behind the bridge. All boards of a cluster must use the same.
    pub subnet: BridgeSubnet,
    /// The folder in which the tasks' namespaces are mounted. Must not survive a reboot (a place on tmpfs).
    pub netns_dir: PathBuf,
    /// The file in which addresses and host ports are saved for a restarted daemon.
    pub state_file: PathBuf,
    /// The file of the board's private key for encrypted networks.
    pub wireguard_key: PathBuf,
    /// The board's `resolv.conf`, re-read for every forwarded query.
    pub resolv_conf: PathBuf,
    /// The port of a server of the daemon that answers at port 80 while no task and no program of the board does.
    pub port_80: Option<u16>,
    /// The arguments by which this program becomes [the process that answers names](dns::run).
    pub names: Vec<String>,
}

impl Config {
    /// The usual names and addresses, with all files below `run_dir`.
    pub fn in_run_dir(run_dir: impl Into<PathBuf>) -> Self {
        let run_dir = run_dir.into();
        Config {
            bridge: "bramble0".to_owned(),
            subnet: BridgeSubnet::LOCAL,
            netns_dir: run_dir.join("netns"),
            state_file: run_dir.join("network.json"),
            wireguard_key: run_dir.join("wireguard.key"),
            resolv_conf: PathBuf::from("/etc/resolv.conf"),
            port_80: None,
            names: vec!["names".to_owned()],
        }
    }

    /// The folder of all that a restarted daemon reads.
    pub(crate) fn run_dir(&self) -> &Path {
        self.state_file.parent().unwrap_or(Path::new("/"))
    }

    /// Refuses a bridge's name that the kernel or the packet filter's language could misread.
    ///
    /// # Errors
    /// [`Error::Config`] with the reason.
    pub fn check(&self) -> Result<(), Error> {
        let named = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        if self.bridge.is_empty() || self.bridge.len() > 15 || !self.bridge.chars().all(named) {
            return Err(Error::Config(format!(
                "{:?} is not a valid bridge name",
                self.bridge
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_rules_could_misread_are_refused() {
        let mut config = Config::in_run_dir("/run/bramble");
        assert_eq!(config.check(), Ok(()));
        for name in ["", "a b", "x\"; flush ruleset", "sixteen-letters-"] {
            config.bridge = name.to_owned();
            assert!(config.check().is_err(), "{name:?}");
        }
    }
}
