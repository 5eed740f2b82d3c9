//! The boards' settings that the cluster keeps: for all boards, with exceptions for single boards.
//!
//! | settings | reach a board |
//! |---|---|
//! | [`LiveSettings`] | over its session, and take effect at once |
//! | [`TriedSettings`] | in a step of an operation, and take effect by a trial boot, because they can cut the board off |
//!
//! Each value has a [`Revision`]. A board reports the revisions that it runs with, so the leader can tell which boards are behind without
//! seeing their passphrases. A value that is absent leaves the setting to the board's card.

mod change;
mod report;

pub use change::{AddressChoice, SettingName, SettingsChange, WifiChoice, ssh_fingerprint, ssh_key_label};
pub use report::{BoardListing, SettingRow, SettingSource, SettingsListing, SettingsReport, TrialReport};

use crate::{Cluster, Hidden, Meta, Node, NodeId, OperationId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// Identifies one change of a setting: the leader's time in milliseconds. Revisions are only compared for equality, as clocks may be wrong.
pub type Revision = i64;

/// A value, and the change that has set it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Revised<T> {
    /// The value.
    pub value: T,
    /// The change.
    pub revision: Revision,
}

/// The stored object. A cluster that has never changed a setting has none.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardSettings {
    /// Always [`Self::ID`].
    #[serde(rename = "ID")]
    pub id: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The settings of all boards.
    pub all: Settings,
    /// The settings that single boards have instead.
    pub exceptions: BTreeMap<NodeId, Exceptions>,
    /// The change that an operation is trying. It becomes part of the settings when that operation commits.
    pub proposal: Option<Proposal>,
    /// The boards on which the stored settings have failed. They are not tried again until they change, or a user asks for it.
    pub failures: BTreeMap<NodeId, FailedTrial>,
}

/// The settings of all boards, or the exceptions of one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Settings {
    /// Those that take effect at once.
    pub live: LiveSettings,
    /// Those that need a trial.
    pub tried: TriedSettings,
}

/// A board's own settings.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Exceptions {
    /// The board's host name. When its node is removed, a node with this name or machine inherits the exceptions.
    pub name: String,
    /// Its serial number.
    pub machine: Option<String>,
    /// The settings.
    pub settings: Settings,
}

/// New settings that are on trial.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Proposal {
    /// The operation that tries them.
    pub operation: OperationId,
    /// The board whose exceptions they replace; absent if they replace the settings of all boards.
    pub node: Option<NodeId>,
    /// The settings.
    pub tried: TriedSettings,
}

/// Settings that a board has taken back or refused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct FailedTrial {
    /// The settings.
    pub revisions: Revisions,
    /// The reason.
    pub reason: String,
}

/// The settings that can't cut a board off.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct LiveSettings {
    /// By fingerprint: a key that may log in beside those of the card, or none for a key that is revoked.
    #[serde(rename = "SSHKeys")]
    pub ssh_keys: BTreeMap<String, Revised<Option<String>>>,
    /// The names or addresses of NTP servers.
    pub time_servers: Option<Vec<String>>,
}

/// What the leader sends to a board over its session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct LiveOrder {
    /// The board's settings; absent if the cluster has never had any. A board that founds a new cluster then keeps its keys and revocations.
    pub settings: Option<LiveSettings>,
    /// The SSH keys that the managers' cards have in common. A new board whose card has no key inherits them.
    pub shared_keys: Vec<String>,
}

/// The settings that can cut a board off.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TriedSettings {
    /// The Wi-Fi network.
    pub wifi: Option<Revised<WifiChoice>>,
    /// The board's address.
    pub address: Option<Revised<AddressChoice>>,
    /// Lines of `config.txt`.
    pub overlays: Option<Revised<Vec<String>>>,
    /// Kernel modules that are loaded at boot.
    pub modules: Option<Revised<Vec<String>>>,
    /// Entries of the kernel's `usb-storage.quirks`.
    #[serde(rename = "USBQuirks")]
    pub usb_quirks: Option<Revised<Vec<String>>>,
    /// False if the serial ports are free for other uses.
    pub serial_console: Option<Revised<bool>>,
}

/// What the leader sends to a board with a step of a trial.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TrialOrder {
    /// The board's settings.
    pub settings: TriedSettings,
    /// True for an untrusted worker, which gets no passphrase, and keeps the network that it has.
    pub keeps_wifi: bool,
}

/// The revisions of [`TriedSettings`].
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Revisions {
    /// Of the Wi-Fi network.
    pub wifi: Option<Revision>,
    /// Of the address.
    pub address: Option<Revision>,
    /// Of the settings in a slot's boot partition, as one word for the kernel's command line.
    pub boot: Option<String>,
}

/// A Wi-Fi network.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct WifiNetwork {
    /// Its name.
    #[serde(rename = "SSID")]
    pub ssid: String,
    /// Absent for an open network.
    pub passphrase: Option<Hidden<String>>,
    /// Two capital letters; absent to keep the card's.
    pub country: Option<String>,
    /// True if the network does not announce its name.
    pub hidden: bool,
}

/// A fixed address.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FixedAddress {
    /// An IPv4 address with the length of its prefix: `192.168.1.10/24`.
    pub address: String,
    /// The router.
    pub gateway: Option<Ipv4Addr>,
    /// The name servers; by default the router.
    #[serde(rename = "DNS")]
    pub dns: Vec<IpAddr>,
    /// By default the wired interface, or else the radio.
    pub interface: Option<String>,
}

impl BoardSettings {
    /// The ID of the only object.
    pub const ID: &str = "boards";

    /// The object of a cluster that has none yet.
    pub fn new(now: crate::Timestamp) -> Self {
        Self {
            id: Self::ID.to_owned(),
            meta: Meta::new(now),
            ..Self::default()
        }
    }

    /// The settings of all boards, or the exceptions of one, which are created if it has none.
    pub fn of_mut(&mut self, node: Option<&Node>) -> &mut Settings {
        let Some(node) = node else {
            return &mut self.all;
        };

        let own = self.exceptions.entry(node.id.clone()).or_default();
        own.name.clone_from(&node.description.hostname);
        own.machine.clone_from(&node.description.machine);
        &mut own.settings
    }

    /// The live settings of a board.
    pub fn live_for(&self, node: &NodeId) -> LiveSettings {
        let mut live = self.all.live.clone();
        if let Some(own) = self.exceptions.get(node) {
            let own = own.settings.live.clone();
            live.ssh_keys.extend(own.ssh_keys);
            live.time_servers = own.time_servers.or(live.time_servers);
        }
        live
    }

    /// The tried settings of a board: the stored ones, with the proposal if that belongs to `operation`.
    pub fn order_for(
        &self,
        node: &Node,
        cluster: Option<&Cluster>,
        operation: Option<&OperationId>,
    ) -> TrialOrder {
        let proposed = |scope: Option<&NodeId>| {
            let proposal = self.proposal.as_ref()?;
            let applies = Some(&proposal.operation) == operation && proposal.node.as_ref() == scope;
            applies.then_some(&proposal.tried)
        };
        let stored = self.exceptions.get(&node.id).map(|own| &own.settings.tried);
        let own = proposed(Some(&node.id)).or(stored).cloned().unwrap_or_default();
        let all = proposed(None).unwrap_or(&self.all.tried).clone();

        let keeps_wifi = !node.is_trusted_by(cluster);
        let settings = TriedSettings {
            wifi: own.wifi.or(all.wifi).filter(|_| !keeps_wifi),
            address: own.address,
            overlays: own.overlays.or(all.overlays),
            modules: own.modules.or(all.modules),
            usb_quirks: own.usb_quirks.or(all.usb_quirks),
            serial_console: own.serial_console.or(all.serial_console),
        };
        TrialOrder { settings, keeps_wifi }
    }
}

impl TriedSettings {
    /// Their revisions.
    pub fn revisions(&self) -> Revisions {
        fn of<T>(setting: Option<&Revised<T>>) -> Option<Revision> {
            setting.map(|setting| setting.revision)
        }

        let boot = [
            of(self.overlays.as_ref()),
            of(self.modules.as_ref()),
            of(self.usb_quirks.as_ref()),
            of(self.serial_console.as_ref()),
        ];
        let words = boot.map(|revision| {
            revision
                .map(|revision| format!("{revision:x}"))
                .unwrap_or_default()
        });
        Revisions {
            wifi: of(self.wifi.as_ref()),
            address: of(self.address.as_ref()),
            boot: boot.iter().any(Option::is_some).then(|| words.join("-")),
        }
    }
}

impl TrialOrder {
    /// True if a board has to try these settings. Boards that report no settings can't take any.
    pub fn is_due_on(&self, node: &Node) -> bool {
        node.description.settings.as_ref().is_some_and(|report| {
            let mut wanted = self.settings.revisions();
            if self.keeps_wifi {
                wanted.wifi = report.revisions.wifi;
            }
            wanted != report.revisions
        })
    }
}
