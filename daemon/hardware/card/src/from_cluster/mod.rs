//! The settings that a board has from its cluster, and the rule by which they combine with the card's: **the later change wins**.
//!
//! The cluster's value holds until that setting is edited on the card. The card's value then holds until the setting is changed in the
//! cluster again. No clock is involved: an edit of the card overrules the revision that the board has at that time, and no other.

pub mod boot;
mod check;
#[cfg(test)]
mod tests;

pub use check::checked_change;

use crate::{Card, Network, Wifi};
use model::OperationId;
use model::board_settings::{
    AddressChoice, LiveOrder, LiveSettings, Revised, Revision, SettingName, SettingRow, SettingSource,
    Settings, TriedSettings, WifiChoice, ssh_fingerprint, ssh_key_label,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The most keys of a card that a board reports. Each is stored with its node.
const MAX_REPORTED_KEYS: usize = 32;

/// What a board keeps of its cluster's settings.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct FromCluster {
    /// The settings that took effect at once.
    pub live: LiveSettings,
    /// The settings that have passed their trial.
    pub tried: TriedSettings,
    /// The trial that is under way, or that has failed last.
    pub trial: Option<Trial>,
    /// True of a board that had no SSH key at its first start, until it has inherited the managers' keys.
    pub awaits_keys: bool,
    /// Those keys. They count while the card has none.
    pub inherited_keys: Vec<String>,
    /// The revisions that edits of the card have overruled.
    pub overruled: Overruled,
}

/// The revisions of the cluster's settings that the board had when its card was edited.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Overruled {
    wifi: Option<Revision>,
    address: Option<Revision>,
    /// By fingerprint: revocations of keys that were written to the card afterwards.
    revocations: BTreeMap<String, Revision>,
}

/// A trial of new settings. It lasts for one boot, so any restart or power cut takes the settings back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Trial {
    /// The operation that has asked for it.
    pub operation: OperationId,
    /// The settings.
    pub settings: TriedSettings,
    /// What the board has to prove, beside its return to the cluster.
    pub proofs: Proofs,
    /// How far it has come.
    pub state: TrialState,
    /// Why the board is restarting to take the settings back. The trial only ends with that restart, so the leader keeps the board drained.
    pub rejection: Option<String>,
}

/// What a trial has to show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Proofs {
    /// The firmware starts the other slot, which has the new boot settings.
    pub slot: bool,
    /// The radio joins the network. A cable would hide a wrong passphrase.
    pub radio: bool,
    /// The board has its fixed address, and the router answers there.
    pub address: bool,
    /// The board has an address on a link, as it had before.
    pub link: bool,
    /// Another board reaches this one. The only manager is in its cluster even without any network.
    pub peer: bool,
}

/// The state of a [`Trial`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrialState {
    /// Recorded in the boot with this ID. The next boot uses the settings.
    Requested(String),
    /// The boot with this ID uses the settings.
    Running(String),
    /// The board has its earlier settings again, for this reason.
    Failed(String),
}

/// The facts of the running boot that decide a trial.
#[derive(Clone, Copy, Debug)]
pub struct Boot<'a> {
    /// The kernel's boot ID.
    pub id: &'a str,
    /// The kernel's command line.
    pub command_line: &'a str,
    /// True if the firmware has started the slot only for this once.
    pub is_slot_on_trial: bool,
}

impl FromCluster {
    /// Advances the trial at the start of a boot. The result must be saved before [`Self::applied_to`] is used, or a power cut would
    /// repeat the trial.
    pub fn begin_boot(&mut self, boot: Boot<'_>) {
        let Some(trial) = &mut self.trial else {
            return;
        };
        let has_new_slot = boot::revision(boot.command_line) == trial.settings.revisions().boot;

        match &trial.state {
            TrialState::Failed(_) => {}
            TrialState::Requested(id) | TrialState::Running(id) if id == boot.id => {}
            TrialState::Requested(_) if has_new_slot => trial.state = TrialState::Running(boot.id.to_owned()),
            TrialState::Requested(_) => self.fail_trial("the board did not start with them".to_owned()),
            // The slot was confirmed, but the power failed before that was recorded here.
            TrialState::Running(_) if trial.proofs.slot && has_new_slot && !boot.is_slot_on_trial => {
                self.confirm_trial();
            }
            TrialState::Running(_) => {
                let unexplained = || "the board hung, restarted or lost power during the trial".to_owned();
                let reason = trial.rejection.take().unwrap_or_else(unexplained);
                self.fail_trial(reason);
            }
        }
    }

    /// The trial whose settings this boot uses.
    pub fn running_trial(&self) -> Option<&Trial> {
        let trial = self.trial.as_ref();
        trial.filter(|trial| matches!(trial.state, TrialState::Running(_)))
    }

    /// Keeps the settings of the trial.
    pub fn confirm_trial(&mut self) {
        if let Some(trial) = self.trial.take() {
            self.tried = trial.settings;
        }
    }

    /// Notes why the trial has failed, for the next boot.
    pub fn reject_trial(&mut self, reason: String) {
        if let Some(trial) = &mut self.trial {
            trial.rejection = Some(reason);
        }
    }

    /// Drops the settings of the trial.
    pub fn fail_trial(&mut self, reason: String) {
        if let Some(trial) = &mut self.trial {
            trial.settings = TriedSettings::default();
            trial.state = TrialState::Failed(reason);
        }
    }

    /// Takes the leader's word on the live settings.
    pub fn receive(&mut self, order: LiveOrder) {
        if let Some(settings) = order.settings {
            self.live = settings;
        }
        if self.awaits_keys && !order.shared_keys.is_empty() {
            self.awaits_keys = false;
            self.inherited_keys = order.shared_keys;
        }
    }

    /// Lets the card win where it differs from the card of the last boot. `has_passphrase`: somebody has typed a passphrase, which is an
    /// edit even if the board knew that passphrase before.
    pub fn note_edits(&mut self, before: &Card, now: &Card, has_passphrase: bool) {
        let revisions = self.tried.revisions();
        if has_passphrase || before.wifi != now.wifi {
            self.overruled.wifi = revisions.wifi;
        }
        if before.network != now.network {
            self.overruled.address = revisions.address;
        }

        let fingerprints = |card: &Card| {
            let keys = card.ssh_keys.iter().flatten();
            Vec::from_iter(keys.filter_map(|key| ssh_fingerprint(key)))
        };
        let (known, present) = (fingerprints(before), fingerprints(now));
        self.overruled.revocations.retain(|key, _| present.contains(key));
        for added in present.into_iter().filter(|key| !known.contains(key)) {
            if let Some(entry) = self.live.ssh_keys.get(&added) {
                self.overruled.revocations.insert(added, entry.revision);
            }
        }
    }

    /// The card with the cluster's settings, as this boot uses them.
    #[must_use]
    pub fn applied_to(&self, card: &Card) -> Card {
        self.with_tried(card, self.tried_in_use())
    }

    /// The card as it would be with these tried settings.
    #[must_use]
    pub fn with_tried(&self, card: &Card, tried: &TriedSettings) -> Card {
        let mut result = card.clone();
        let keys = self.keys(card).into_iter().map(|(key, _)| key);
        result.ssh_keys = Some(keys.collect());

        if let Some(choice) = unless_overruled(tried.wifi.as_ref(), self.overruled.wifi) {
            result.wifi = wifi_of(&choice.value, card);
        }
        if let Some(choice) = unless_overruled(tried.address.as_ref(), self.overruled.address) {
            result.network = network_of(&choice.value);
        }
        result
    }

    fn tried_in_use(&self) -> &TriedSettings {
        self.running_trial().map_or(&self.tried, |trial| &trial.settings)
    }

    /// The keys that may log in.
    fn keys(&self, card: &Card) -> Vec<(String, SettingSource)> {
        let (own, source) = match card.ssh_keys.as_deref() {
            Some(keys) if !keys.is_empty() => (keys, SettingSource::Card),
            _ => (self.inherited_keys.as_slice(), SettingSource::Inherited),
        };
        let is_revoked = |key: &str| {
            let fingerprint = ssh_fingerprint(key).unwrap_or_default();
            let overruled = self.overruled.revocations.get(&fingerprint).copied();
            let entry = unless_overruled(self.live.ssh_keys.get(&fingerprint), overruled);
            entry.is_some_and(|entry| entry.value.is_none())
        };
        let mut keys = Vec::from_iter(
            own.iter()
                .filter(|key| !is_revoked(key))
                .map(|key| (key.clone(), source)),
        );

        for added in self
            .live
            .ssh_keys
            .values()
            .filter_map(|entry| entry.value.as_ref())
        {
            let is_known = keys
                .iter()
                .any(|(key, _)| ssh_fingerprint(key) == ssh_fingerprint(added));
            if !is_known {
                keys.push((added.clone(), SettingSource::Cluster));
            }
        }
        keys
    }

    /// The keys of the card, or the inherited ones, that are not revoked.
    pub fn own_keys(&self, card: &Card) -> Vec<String> {
        let own = self.keys(card).into_iter();
        let own = own.filter(|(_, source)| *source != SettingSource::Cluster);
        own.map(|(key, _)| key).take(MAX_REPORTED_KEYS).collect()
    }

    /// The settings in effect, with their sources.
    pub fn rows(&self, card: &Card, command_line: &str) -> Vec<SettingRow> {
        let mut tried = self.tried_in_use().clone();
        // After a rollback, the running slot may have other boot settings than those that were confirmed last.
        if boot::revision(command_line) != tried.revisions().boot {
            tried = TriedSettings {
                wifi: tried.wifi,
                address: tried.address,
                ..TriedSettings::default()
            };
        }
        tried
            .wifi
            .take_if(|wifi| Some(wifi.revision) == self.overruled.wifi);
        tried
            .address
            .take_if(|address| Some(address.revision) == self.overruled.address);

        let live = LiveSettings {
            ssh_keys: BTreeMap::new(),
            time_servers: self.live.time_servers.clone(),
        };
        let mut rows = Settings { live, tried }.rows(SettingSource::Cluster);

        let wifi = card.wifi.as_ref().map(|wifi| format!("\"{}\"", wifi.ssid));
        let address = card.network.as_ref().and_then(|network| network.address);
        let of_card = [
            (SettingName::Wifi, wifi),
            (SettingName::Address, address.map(|address| address.to_string())),
            (SettingName::UsbQuirks, boot::own_quirks(command_line)),
        ];
        for (name, value) in of_card {
            // Hand-written quirks stay in effect beside the cluster's.
            let is_replaced = name != SettingName::UsbQuirks && rows.iter().any(|row| row.name == name);
            if let Some(value) = value.filter(|_| !is_replaced) {
                let source = SettingSource::Card;
                rows.push(SettingRow { name, value, source });
            }
        }

        let keys = self.keys(card).into_iter().take(2 * MAX_REPORTED_KEYS);
        rows.extend(keys.map(|(key, source)| SettingRow {
            name: SettingName::SshKey,
            value: ssh_key_label(&key),
            source,
        }));
        rows.sort_by_key(|row| row.name);
        rows
    }
}

fn unless_overruled<T>(setting: Option<&Revised<T>>, overruled: Option<Revision>) -> Option<&Revised<T>> {
    setting.filter(|setting| Some(setting.revision) != overruled)
}

fn wifi_of(choice: &WifiChoice, card: &Card) -> Option<Wifi> {
    let WifiChoice::Join(network) = choice else {
        return None;
    };
    let card_country = card.wifi.as_ref().and_then(|wifi| wifi.country.clone());
    Some(Wifi {
        ssid: network.ssid.clone(),
        passphrase: network.passphrase.clone(),
        country: network.country.clone().or(card_country),
        hidden: network.hidden.then_some(true),
    })
}

fn network_of(choice: &AddressChoice) -> Option<Network> {
    let AddressChoice::Fixed(fixed) = choice else {
        return None;
    };
    let gateway = fixed.gateway.map(Into::into);
    let dns = match fixed.dns.is_empty() {
        true => Vec::from_iter(gateway),
        false => fixed.dns.clone(),
    };
    Some(Network {
        address: fixed.address.parse().ok(),
        gateway,
        dns: Some(dns),
        interface: fixed.interface.clone(),
    })
}
