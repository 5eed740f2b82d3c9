//! The settings that are in effect: as a board reports them, and as users see them. Nothing here has a secret.

use super::{AddressChoice, Revised, Revisions, SettingName, Settings, WifiChoice, ssh_key_label};
use crate::{NodeId, OperationId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::fmt;

/// A board's report, which is part of its description.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SettingsReport {
    /// The settings in effect.
    pub rows: Vec<SettingRow>,
    /// The SSH keys of its card, or those that it has inherited, unless they are revoked.
    pub own_keys: Vec<String>,
    /// The revisions of the cluster's settings that it has confirmed, or whose boot partition it runs from.
    pub revisions: Revisions,
    /// The trial that is under way, or that has failed last.
    pub trial: Option<TrialReport>,
}

/// A board's trial of settings.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct TrialReport {
    /// The operation that has asked for it.
    pub operation: OperationId,
    /// Why the board took the settings back; absent while it runs with them.
    pub failure: Option<String>,
}

impl SettingsReport {
    /// True while any restart would take the board's settings back.
    pub fn is_on_trial(&self) -> bool {
        self.trial.as_ref().is_some_and(|trial| trial.failure.is_none())
    }
}

/// A setting with its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct SettingRow {
    /// The setting.
    pub name: SettingName,
    /// Its value, for people. That of an SSH key begins with the key's fingerprint.
    pub value: String,
    /// Where the value comes from.
    pub source: SettingSource,
}

/// Where a board's setting comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum SettingSource {
    /// The board's card.
    Card,
    /// The managers' cards, when the board was new.
    Inherited,
    /// The cluster's settings for this board.
    Exception,
    /// The cluster's settings for all boards.
    #[serde(other)]
    Cluster,
}

impl fmt::Display for SettingSource {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(match self {
            Self::Card => "card",
            Self::Inherited => "inherited",
            Self::Exception => "cluster, this board",
            Self::Cluster => "cluster",
        })
    }
}

/// The cluster's settings, and those in effect on each board.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SettingsListing {
    /// The settings for all boards.
    pub all: Vec<SettingRow>,
    /// The boards, by name.
    pub boards: Vec<BoardListing>,
}

/// The settings of one board.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardListing {
    /// Its node.
    pub node: NodeId,
    /// Its host name.
    pub name: String,
    /// False of a machine without Bramble's image, and of a board with an older release.
    pub takes_settings: bool,
    /// True if the stored settings have failed on it, and are not tried again unasked.
    pub has_failed: bool,
    /// The settings in effect, as the board has last reported them.
    pub in_effect: Vec<SettingRow>,
    /// The cluster's settings for this board alone.
    pub exceptions: Vec<SettingRow>,
    /// The reasons why it does not have all of the cluster's settings, a phrase each.
    pub notes: Vec<String>,
}

impl Settings {
    /// The settings as rows from this source.
    pub fn rows(&self, source: SettingSource) -> Vec<SettingRow> {
        let mut rows = Vec::new();
        for (fingerprint, key) in &self.live.ssh_keys {
            rows.push(match &key.value {
                Some(key) => (SettingName::SshKey, ssh_key_label(key)),
                None => (SettingName::RevokedKey, fingerprint.clone()),
            });
        }
        rows.sort();

        let words = |all: &Vec<String>| match all.is_empty() {
            true => "none".to_owned(),
            false => all.join(" "),
        };
        let list = |setting: &Option<Revised<Vec<String>>>| setting.as_ref().map(|list| words(&list.value));
        let tried = &self.tried;
        let console = tried.serial_console.as_ref();
        let others = [
            (
                SettingName::TimeServers,
                self.live.time_servers.as_ref().map(words),
            ),
            (
                SettingName::Wifi,
                tried.wifi.as_ref().map(|wifi| wifi.value.to_string()),
            ),
            (
                SettingName::Address,
                tried.address.as_ref().map(|address| address.value.to_string()),
            ),
            (SettingName::Overlays, list(&tried.overlays)),
            (SettingName::Modules, list(&tried.modules)),
            (SettingName::UsbQuirks, list(&tried.usb_quirks)),
            (
                SettingName::SerialConsole,
                console.map(|is_on| if is_on.value { "on" } else { "off" }.to_owned()),
            ),
        ];
        rows.extend(
            others
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?))),
        );

        let row = |(name, value)| SettingRow { name, value, source };
        rows.into_iter().map(row).collect()
    }
}

impl fmt::Display for WifiChoice {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => out.write_str("off"),
            Self::Join(network) => write!(out, "\"{}\"", network.ssid),
        }
    }
}

impl fmt::Display for AddressChoice {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Fixed(fixed) = self else {
            return out.write_str("dhcp");
        };

        out.write_str(&fixed.address)?;
        if let Some(gateway) = fixed.gateway {
            write!(out, " via {gateway}")?;
        }
        if let Some(interface) = &fixed.interface {
            write!(out, " on {interface}")?;
        }
        Ok(())
    }
}
