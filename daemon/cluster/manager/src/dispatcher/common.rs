//! What all nodes are told alike. It takes a look at every node, so sessions share it.

use crate::reported_state::{heartbeat_period, session_pace};
use controlapi::alerts;
use controlapi::image_names::{self, Access};
use model::alert::{AlertFallback, Alerting};
use model::board_settings::{BoardSettings, LiveOrder};
use model::ups::UpsOrder;
use model::{Node, NodeId, ReplicatedVolume};
use rpc::proto::{self, from_leader::Message};
use state::{Kind as _, View};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// What all nodes are told alike.
#[derive(Debug, PartialEq)]
pub(super) struct Common {
    pub heartbeat_period: Duration,
    pub pace: rpc::Pace,
    pub managers: Vec<proto::Manager>,
    /// Of trusted nodes.
    pub image_access: Access,
    /// For its senders only.
    pub alert_fallback: Option<AlertFallback>,
    /// The order about the UPS, and the nodes that get it.
    ups: Option<(UpsOrder, BTreeSet<NodeId>)>,
    /// For the standby.
    pub manager_start: u64,
    volume_names: Vec<String>,
    trust: Option<proto::Trust>,
    standing: proto::Standing,
    floating_address: proto::FloatingAddress,
    settings: model::Labels,
    board_settings: Option<Arc<BoardSettings>>,
    shared_keys: Vec<String>,
}

impl Common {
    pub fn of(view: &View, managers: Vec<proto::Manager>) -> Self {
        Self {
            heartbeat_period: heartbeat_period(view),
            pace: session_pace(view),
            managers,
            image_access: image_names::trusted_access(view),
            alert_fallback: alerts::fallback(view),
            ups: controlapi::ups::order(view),
            manager_start: controlapi::standby::manager_start(view),
            volume_names: view.volumes().map(|volume| volume.spec.name.clone()).collect(),
            board_settings: controlapi::board_settings::stored(view).cloned(),
            shared_keys: controlapi::board_settings::shared_keys(view),
            trust: trust(view),
            standing: crate::standing(view),
            floating_address: floating_address(view).unwrap_or_default(),
            settings: view
                .cluster()
                .map(|cluster| model::settings::for_boards(&cluster.spec))
                .unwrap_or_default(),
        }
    }

    /// A node's SSH keys and time servers.
    pub fn live_settings(&self, node: &NodeId) -> LiveOrder {
        let settings = self
            .board_settings
            .as_ref()
            .map(|settings| settings.live_for(node));
        LiveOrder {
            settings,
            shared_keys: self.shared_keys.clone(),
        }
    }

    /// The login and the order of stops for an outage, if the cluster has a UPS and trusts the node.
    pub fn ups_order(&self, node: &NodeId) -> Option<&UpsOrder> {
        let (order, readers) = self.ups.as_ref()?;
        readers.contains(node).then_some(order)
    }

    /// True if it is the same by both views.
    pub fn is_unchanged(old: &View, new: &View) -> bool {
        old.cluster() == new.cluster()
            && Node::table(old).ptr_eq(Node::table(new))
            && BoardSettings::table(old).ptr_eq(BoardSettings::table(new))
            && Alerting::table(old).ptr_eq(Alerting::table(new))
            && controlapi::ups::has_same_order(old, new)
            && ReplicatedVolume::table(old).ptr_eq(ReplicatedVolume::table(new))
    }

    /// The names of volumes, the root certificate, the standing of nodes, the floating address and the settings, as far as they have changed.
    pub fn messages_since(&self, before: Option<&Self>) -> Vec<Message> {
        let mut messages = Vec::new();
        if before.is_some_and(|before| std::ptr::eq(before, self)) {
            return messages;
        }
        if before.is_none_or(|before| before.volume_names != self.volume_names) {
            let names = self.volume_names.clone();
            messages.push(Message::VolumeNames(proto::VolumeNames { names }));
        }
        if before.is_none_or(|before| before.trust != self.trust) {
            messages.extend(self.trust.clone().map(Message::Trust));
        }
        if before.is_none_or(|before| before.standing != self.standing) {
            messages.push(Message::Standing(self.standing.clone()));
        }
        if before.is_none_or(|before| before.floating_address != self.floating_address) {
            messages.push(Message::FloatingAddress(self.floating_address.clone()));
        }
        if before.is_none_or(|before| before.settings != self.settings) {
            let labels = self.settings.clone().into_iter().collect();
            messages.push(Message::Settings(proto::Settings { labels }));
        }
        messages
    }
}

/// The floating address. Its secret follows from the root key, so a lock-out replaces it.
fn floating_address(view: &View) -> Option<proto::FloatingAddress> {
    let cluster = view.cluster()?;
    Some(proto::FloatingAddress {
        setting: view.setting(model::settings::FLOATING_ADDRESS)?.to_string(),
        secret: pki::derived_secret(&cluster.keys.as_ref()?.ca_key, "floating address"),
        cluster_id: cluster.id.to_string(),
        untrusted: view
            .nodes()
            .filter(|node| !node.is_trusted_by(Some(cluster)))
            .map(|node| node.id.to_string())
            .collect(),
    })
}

/// The root that nodes are to trust, and the one that is to have signed their certificates.
fn trust(view: &View) -> Option<proto::Trust> {
    let cluster = view.cluster()?;
    let keys = cluster.keys.as_ref()?;
    Some(proto::Trust {
        root: keys.ca_certificate.clone(),
        issuer: cluster.tls_info.cert_issuer_public_key.clone(),
    })
}
