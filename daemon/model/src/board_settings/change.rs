//! A user's change of the boards' settings.

use super::{FixedAddress, Revised, Revision, TriedSettings, WifiNetwork};
use crate::NodeId;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, Engine as _};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::fmt;

/// The longest comment of an SSH key that listings show, in characters.
const MAX_COMMENT: usize = 80;

/// A change. Settings that it does not name stay as they are.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SettingsChange {
    /// The board; absent for all boards.
    pub node: Option<NodeId>,
    /// Public keys that may log in by SSH, as in `authorized_keys`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub add_keys: Vec<String>,
    /// Keys that may not log in any more, each by its fingerprint, its comment, or in full.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub revoke_keys: Vec<String>,
    /// The names or addresses of NTP servers.
    pub time_servers: Option<Vec<String>>,
    /// The Wi-Fi network.
    pub wifi: Option<WifiChoice>,
    /// The address of one board.
    pub address: Option<AddressChoice>,
    /// Lines of `config.txt`. A line that does not begin with a key of that file, such as `rpi-poe`, is an overlay.
    pub overlays: Option<Vec<String>>,
    /// Kernel modules that are loaded at boot.
    pub modules: Option<Vec<String>>,
    /// Entries of the kernel's `usb-storage.quirks`, such as `152d:0578:u`.
    #[serde(rename = "USBQuirks")]
    pub usb_quirks: Option<Vec<String>>,
    /// False frees the serial ports for other uses.
    pub serial_console: Option<bool>,
    /// Settings that are removed: a board then follows the settings of all boards, and these follow the cards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unset: Vec<SettingName>,
}

/// The value of the setting `wifi`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum WifiChoice {
    /// No network, whatever the card names.
    Off,
    /// This network.
    Join(WifiNetwork),
}

/// The value of the setting `address`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum AddressChoice {
    /// By DHCP, whatever the card names.
    #[serde(rename = "DHCP")]
    Dhcp,
    /// This address.
    Fixed(FixedAddress),
}

/// The settings, in the order of listings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum SettingName {
    /// A key that may log in.
    SshKey,
    /// A key that may not.
    RevokedKey,
    /// The NTP servers.
    TimeServers,
    /// The Wi-Fi network.
    Wifi,
    /// The address.
    Address,
    /// Lines of `config.txt`.
    Overlays,
    /// Kernel modules.
    Modules,
    /// Quirks of USB disks.
    UsbQuirks,
    /// The console on the serial ports.
    SerialConsole,
    /// A setting of a later release.
    #[serde(other)]
    Other,
}

impl SettingName {
    /// The settings that [`SettingsChange::unset`] takes.
    pub const REMOVABLE: [Self; 7] = [
        Self::TimeServers,
        Self::Wifi,
        Self::Address,
        Self::Overlays,
        Self::Modules,
        Self::UsbQuirks,
        Self::SerialConsole,
    ];

    /// As the command writes it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::SshKey => "ssh-key",
            Self::RevokedKey => "revoked-key",
            Self::TimeServers => "time-servers",
            Self::Wifi => "wifi",
            Self::Address => "address",
            Self::Overlays => "overlays",
            Self::Modules => "modules",
            Self::UsbQuirks => "usb-quirks",
            Self::SerialConsole => "serial-console",
            Self::Other => "other",
        }
    }

    /// The removable setting with this name.
    pub fn removable(name: &str) -> Option<Self> {
        Self::REMOVABLE.into_iter().find(|known| known.as_str() == name)
    }
}

impl fmt::Display for SettingName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(self.as_str())
    }
}

impl SettingsChange {
    /// True if the change can cut a board off, so that an operation tries it.
    pub fn needs_trial(&self) -> bool {
        self.applied_to(TriedSettings::default(), 0) != TriedSettings::default()
            || self.unset.iter().any(|name| *name != SettingName::TimeServers)
    }

    /// Tried settings with this change.
    pub fn applied_to(&self, old: TriedSettings, revision: Revision) -> TriedSettings {
        TriedSettings {
            wifi: self.revise(SettingName::Wifi, old.wifi, &self.wifi, revision),
            address: self.revise(SettingName::Address, old.address, &self.address, revision),
            overlays: self.revise(SettingName::Overlays, old.overlays, &self.overlays, revision),
            modules: self.revise(SettingName::Modules, old.modules, &self.modules, revision),
            usb_quirks: self.revise(SettingName::UsbQuirks, old.usb_quirks, &self.usb_quirks, revision),
            serial_console: self.revise(
                SettingName::SerialConsole,
                old.serial_console,
                &self.serial_console,
                revision,
            ),
        }
    }

    /// An unchanged value gets a new revision too: that is how the cluster overrules a card that was edited.
    fn revise<T: Clone>(
        &self,
        name: SettingName,
        old: Option<Revised<T>>,
        new: &Option<T>,
        revision: Revision,
    ) -> Option<Revised<T>> {
        let new = new.clone().map(|value| Revised { value, revision });
        new.or(old.filter(|_| !self.unset.contains(&name)))
    }
}

/// The fingerprint of a public key, as `ssh-keygen -l` prints it; none if the text is no key.
pub fn ssh_fingerprint(key: &str) -> Option<String> {
    let bytes = BASE64_STANDARD.decode(key.split_whitespace().nth(1)?).ok()?;
    let digest = ring::digest::digest(&ring::digest::SHA256, &bytes);
    Some(format!("SHA256:{}", BASE64_STANDARD_NO_PAD.encode(digest)))
}

/// A key for listings: its fingerprint, then its comment.
pub fn ssh_key_label(key: &str) -> String {
    let comment = Vec::from_iter(key.split_whitespace().skip(2)).join(" ");
    let comment: String = comment.chars().take(MAX_COMMENT).collect();
    let label = format!("{} {comment}", ssh_fingerprint(key).unwrap_or_default());
    label.trim().to_owned()
}
