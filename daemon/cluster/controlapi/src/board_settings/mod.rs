//! The boards' settings: a user's change, and what each board is sent.

mod history;
mod listing;
#[cfg(test)]
mod tests;

pub(crate) use history::live_changes;
pub(crate) use listing::{conditions, listing};

use crate::operations;
use management::{ApplySettings, OperationSpec};
use model::board_settings::{
    AddressChoice, BoardSettings, LiveSettings, Proposal, Revised, Revision, SettingName, SettingsChange,
    TrialOrder, ssh_fingerprint, ssh_key_label,
};
use model::errdefs::Error;
use model::{Node, NodeId, NodeRole, OperationId, Timestamp};
use plan::Reports;
use rand::Rng;
use state::{Transaction, View};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The most keys that may log in, and the most that are revoked, for all boards or for one.
const MAX_KEYS: usize = 32;
const MAX_REVOKED: usize = 256;

/// The stored settings; none if no setting was ever changed.
pub fn stored(view: &View) -> Option<&Arc<BoardSettings>> {
    view.board_settings(BoardSettings::ID)
}

/// The settings that a board is to try in an operation.
pub fn trial_order(view: &View, node: &NodeId, operation: &OperationId) -> Option<TrialOrder> {
    let settings = stored(view).cloned().unwrap_or_default();
    let cluster = view.cluster().map(AsRef::as_ref);
    Some(settings.order_for(view.node(node)?, cluster, Some(operation)))
}

/// The SSH keys that all managers with keys have on their cards. Their holders can already reach every board through the cluster.
pub fn shared_keys(view: &View) -> Vec<String> {
    let managers = view
        .nodes()
        .filter(|node| node.membership.role == NodeRole::Manager);
    let reports = managers.filter_map(|node| node.description.settings.as_ref());
    let mut lists = reports
        .map(|report| &report.own_keys)
        .filter(|keys| !keys.is_empty());

    let mut shared = lists.next().cloned().unwrap_or_default();
    for keys in lists {
        shared.retain(|key| {
            keys.iter()
                .any(|other| ssh_fingerprint(other) == ssh_fingerprint(key))
        });
    }
    shared
}

/// Stores a change. If it needs a trial, it is stored as a proposal, together with the operation `id` that tries it.
pub(crate) fn change(
    view: &View,
    reports: &Reports,
    (id, change): (&OperationId, SettingsChange),
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<Transaction, Error> {
    // An earlier leader has stored it, but could not reply.
    if view.operation(id).is_some() {
        return Ok(Transaction::new());
    }
    let change = card::from_cluster::checked_change(change).map_err(Error::Invalid)?;
    let node = change
        .node
        .as_ref()
        .map(|id| board(view, id, &change))
        .transpose()?;

    let old = stored(view).map_or_else(|| BoardSettings::new(now), |old| BoardSettings::clone(old));
    let mut new = old.clone();
    let revision = now.as_millisecond();
    change_keys(view, &mut new, node, &change, revision)?;

    let own = new.of_mut(node);
    if change.time_servers.is_some() || change.unset.contains(&SettingName::TimeServers) {
        own.live.time_servers.clone_from(&change.time_servers);
    }

    let mut transaction = Transaction::new();
    if change.needs_trial() {
        let spec = OperationSpec::ApplySettings(ApplySettings {
            node: change.node.clone(),
        });
        transaction = operations::create(view, reports, (id, &spec), now, rng)?;
        new.proposal = Some(Proposal {
            operation: id.clone(),
            tried: change.applied_to(own.tried.clone(), revision),
            node: change.node,
        });
    }

    if new != old {
        new.meta.updated_at = now;
        match stored(view) {
            Some(_) => transaction.update(new),
            None => transaction.create(new),
        };
    }
    Ok(transaction)
}

/// The board of a change, if it can take that change.
fn board<'v>(view: &'v View, id: &NodeId, change: &SettingsChange) -> Result<&'v Node, Error> {
    let node = view
        .node(id)
        .ok_or_else(|| Error::not_found(format!("node {id}")))?;
    let name = &node.description.hostname;
    if let Some(reason) = plan::why_without_settings(node) {
        return Err(Error::Conflict(format!("{name} {reason}")));
    }

    if change.wifi.is_some() && !node.is_trusted_by(view.cluster().map(AsRef::as_ref)) {
        return Err(Error::Conflict(format!(
            "{name} is a worker that the cluster does not trust, so it takes its Wi-Fi network only from its card; {}",
            node.trust_advice()
        )));
    }

    if let Some(AddressChoice::Fixed(fixed)) = &change.address {
        if fixed.gateway.is_none() && view.nodes().count() == 1 {
            return Err(Error::invalid(format!(
                "name the gateway: with no other board, only its answer can show that {name} is reachable at the new address"
            )));
        }
        let address = fixed
            .address
            .split('/')
            .next()
            .and_then(|address| address.parse().ok());
        if let Some((address, user)) =
            address.and_then(|address| Some((address, user_of(view, address, id)?)))
        {
            return Err(Error::Conflict(format!(
                "{address} is the address of {user}: choose another one"
            )));
        }
    }
    Ok(node)
}

/// Who in the cluster has an address, apart from one board.
fn user_of(view: &View, address: IpAddr, except: &NodeId) -> Option<String> {
    let text = address.to_string();
    let is_it = |other: &str| other.split('/').next() == Some(text.as_str());

    let floating = view.setting(model::settings::FLOATING_ADDRESS);
    if floating.is_some_and(|floating| is_it(&floating.to_string())) {
        return Some("the cluster itself (its floating address)".to_owned());
    }

    let has_it = |node: &&Arc<Node>| {
        let own = stored(view).and_then(|settings| settings.exceptions.get(&node.id));
        let choice = own.and_then(|own| own.settings.tried.address.as_ref());
        let is_fixed = matches!(choice, Some(Revised { value: AddressChoice::Fixed(fixed), .. }) if is_it(&fixed.address));
        is_fixed || node.status.addr.as_deref().is_some_and(is_it)
    };
    let user = view.nodes().filter(|node| node.id != *except).find(has_it)?;
    Some(user.description.hostname.clone())
}

fn change_keys(
    view: &View,
    settings: &mut BoardSettings,
    node: Option<&Node>,
    change: &SettingsChange,
    revision: Revision,
) -> Result<(), Error> {
    let mut entries = Vec::new();
    for name in &change.revoke_keys {
        entries.push((find_key(view, settings, name.trim())?, None));
    }
    for key in &change.add_keys {
        entries.extend(ssh_fingerprint(key).map(|fingerprint| (fingerprint, Some(key.trim().to_owned()))));
    }

    for (fingerprint, value) in entries {
        // What is said of a key for all boards holds for all of them, whatever was said for one.
        if node.is_none() {
            for own in settings.exceptions.values_mut() {
                own.settings.live.ssh_keys.remove(&fingerprint);
            }
        }
        let keys = &mut settings.of_mut(node).live.ssh_keys;
        keys.insert(fingerprint, Revised { value, revision });
    }
    check_key_count(&settings.of_mut(node).live)
}

fn check_key_count(live: &LiveSettings) -> Result<(), Error> {
    let allowed = live.ssh_keys.values().filter(|key| key.value.is_some()).count();
    if allowed > MAX_KEYS || live.ssh_keys.len() - allowed > MAX_REVOKED {
        return Err(Error::Conflict(format!(
            "the cluster keeps at most {MAX_KEYS} SSH keys, and {MAX_REVOKED} revoked ones"
        )));
    }
    Ok(())
}

/// The fingerprint of the key that a user means. A whole key or fingerprint need not be known: it may be on a board that has yet to join.
fn find_key(view: &View, settings: &BoardSettings, name: &str) -> Result<String, Error> {
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || "+/".contains(c);
    let digest = name.strip_prefix("SHA256:");
    if digest.is_some_and(|digest| digest.len() == 43 && digest.chars().all(is_base64)) {
        return Ok(name.to_owned());
    }
    if let Some(fingerprint) = ssh_fingerprint(name).filter(|_| card::is_ssh_key(name)) {
        return Ok(fingerprint);
    }

    let layers = settings
        .exceptions
        .values()
        .map(|own| &own.settings)
        .chain([&settings.all]);
    let added = layers.flat_map(|layer| layer.live.ssh_keys.values().filter_map(|key| key.value.as_ref()));
    let reports = view.nodes().filter_map(|node| node.description.settings.as_ref());
    let labels = added
        .chain(reports.flat_map(|report| &report.own_keys))
        .map(|key| ssh_key_label(key));

    let with_comment = |label: String| {
        let (fingerprint, comment) = label.split_once(' ')?;
        (comment == name).then(|| fingerprint.to_owned())
    };
    let mut found: BTreeSet<String> = labels.filter_map(with_comment).collect();
    match (found.pop_first(), found.is_empty()) {
        (Some(fingerprint), true) => Ok(fingerprint),
        (Some(_), false) => Err(Error::invalid(
            "several SSH keys have this comment: name the key by its fingerprint (see bramble board settings)",
        )),
        (None, _) => Err(Error::NotFound(
            "no SSH key has this fingerprint or comment: see bramble board settings".to_owned(),
        )),
    }
}
