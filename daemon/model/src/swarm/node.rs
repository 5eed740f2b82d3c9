//! Boards: what the user wants of one, what it says of itself, what the managers see of it.

use crate::{Labels, Meta, NetworkId, NodeId, Protocol, Resources, Timestamp, Version, WireguardKey};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

/// The node label of a board that is drained for an update or a restart: its availability before. Local volumes stay on such a board.
pub const UPDATING: &str = "bramble.updating";
/// The most names in [`NodeDescription::volumes`].
pub const MAX_DESCRIBED_VOLUMES: usize = 256;

const MAX_FORMER_NAMES: usize = 8;

/// True of a name that a board can have: a DNS label.
pub fn is_board_name(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        && !name.starts_with('-')
        && !name.ends_with('-')
}

/// A board in the cluster.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Node {
    /// Its identifier, which is its key's: never its address.
    #[serde(rename = "ID")]
    pub id: NodeId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The user's specification.
    pub spec: NodeSpec,
    /// Its description of itself.
    pub description: NodeDescription,
    /// Its state as the leader sees it.
    pub status: NodeStatus,
    /// Only of managers: filled in for the API from the quorum's state, never stored.
    pub manager_status: Option<ManagerStatus>,
    /// Its membership, beside Docker's fields.
    #[serde(rename = "BrambleMembership")]
    pub membership: Membership,
    /// Its own address in each network that its tasks are in, and in the routing mesh's.
    #[serde(rename = "BrambleNetworks", skip_serializing_if = "BTreeMap::is_empty")]
    pub places: BTreeMap<NetworkId, Ipv4Addr>,
    /// The time since which it has the LAN that is in its description.
    #[serde(rename = "BrambleLanSince")]
    pub lan_since: Option<Timestamp>,
    /// The last subnets that it has left, oldest first. They only serve a warning, so a manager may drop them.
    #[serde(rename = "BrambleFormerSubnets", skip_serializing_if = "Vec::is_empty")]
    pub former_subnets: Vec<String>,
    /// The version since which its spec is as it is; written by `state` when a transaction is applied. Absent of nodes whose spec
    /// was last changed under an older release.
    #[serde(rename = "BrambleSpecVersion")]
    pub spec_version: Option<Version>,
    /// The host names that it had before, oldest first. They still name it, until another board takes one.
    #[serde(rename = "BrambleFormerNames", skip_serializing_if = "Vec::is_empty")]
    pub former_names: Vec<String>,
}

impl Node {
    /// True if this is its host name, or one that it had before.
    pub fn is_called(&self, name: &str) -> bool {
        let mut names = self.former_names.iter().chain([&self.description.hostname]);
        names.any(|own| own.eq_ignore_ascii_case(name))
    }

    /// Remembers the host name that it had before its present description.
    pub fn note_former_name(&mut self, name: &str) {
        if !name.is_empty() && !self.is_called(name) {
            self.former_names.push(name.to_owned());
        }

        let own = &self.description.hostname;
        self.former_names
            .retain(|former| !former.eq_ignore_ascii_case(own));
        let surplus = self.former_names.len().saturating_sub(MAX_FORMER_NAMES);
        self.former_names.drain(..surplus);
    }

    /// True if it may be the board of an older node, with a new card: it has that node's name or machine.
    pub fn succeeds(&self, old: &Self) -> bool {
        let (own, other) = (&self.description, &old.description);
        let has_same_name = !own.hostname.is_empty() && own.hostname == other.hostname;
        let has_same_machine = own.machine.is_some() && own.machine == other.machine;
        self.meta.created_at > old.meta.created_at && (has_same_name || has_same_machine)
    }

    /// True if its system is Bramble's image.
    pub fn runs_image(&self) -> bool {
        let mut labels = self.description.engine.labels.iter();
        labels.any(|labels| labels.contains_key(crate::SYSTEM_LABEL))
    }

    /// The board that a person means by a name or an id. A card that was written anew is another node with the name of the one before, which is
    /// down. Only the leader knows that: elsewhere the newest one counts.
    pub fn named<'a>(nodes: &'a [Self], wanted: &str) -> Option<&'a Self> {
        let is_meant = |node: &&Self| {
            node.description.hostname == wanted
                || node.id.as_str() == wanted
                || node.former_names.iter().any(|former| former == wanted)
        };
        let meant = nodes.iter().filter(is_meant);
        meant.min_by_key(|node| {
            (
                node.status.state == NodeState::Down,
                Reverse(node.meta.created_at),
            )
        })
    }

    /// True from its promotion until it is out of the quorum: a demoted node must still be able to vote there.
    pub fn has_manager_rights(&self) -> bool {
        self.spec.role == NodeRole::Manager || self.membership.raft_id.is_some()
    }

    /// The names of the managers that are down, if the cluster's other managers would be no quorum without this one.
    pub fn missing_for_quorum<'a>(&self, all: impl Iterator<Item = &'a Self>) -> Option<String> {
        let is_manager = |node: &Self| node.membership.role == NodeRole::Manager;
        let others = all.filter(|other| other.id != self.id && is_manager(other));
        let (down, up): (Vec<_>, Vec<_>) = others.partition(|other| other.status.state == NodeState::Down);

        let names: Vec<&str> = down
            .iter()
            .map(|node| node.description.hostname.as_str())
            .collect();
        (is_manager(self) && !down.is_empty() && up.len() <= down.len() + 1).then(|| names.join(" and "))
    }

    /// The reason against an absence of this node, if that would cost the quorum.
    pub fn quorum_refusal<'a>(&self, all: impl Iterator<Item = &'a Self>) -> Option<String> {
        let missing = self.missing_for_quorum(all)?;
        Some(self.quorum_refusal_for(&missing))
    }

    /// That reason, with the names of the managers that are down.
    pub fn quorum_refusal_for(&self, missing: &str) -> String {
        format!(
            "without {}, the managers would have no quorum, as {missing} does not answer: switch it on, or replace it first",
            self.description.hostname
        )
    }

    /// True if it joined by the join key, and not with a token.
    pub fn joined_by_key(&self) -> bool {
        // Nodes of older releases don't say it, but a token had a person choose their role.
        self.membership.by_join_key.unwrap_or(!self.membership.by_hand)
    }

    /// True if its spec is still what it was at `version`: a user's change does not conflict with what the cluster itself notes of a node.
    pub fn has_spec_of(&self, version: Version) -> bool {
        self.meta.has_spec_of(version, self.spec_version)
    }
}

/// The user's specification of a node.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NodeSpec {
    /// A name for it, seldom used; its host name is in the description.
    pub name: Option<String>,
    /// Labels (`node.labels.*` in constraints).
    // Not so the others: no role at all does not mean worker.
    #[serde(deserialize_with = "crate::null_is_default")]
    pub labels: Labels,
    /// Wanted role; the observed one is in [`Membership::role`].
    pub role: NodeRole,
    /// Its availability for tasks.
    pub availability: Availability,
}

/// Manager or worker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeRole {
    /// Runs tasks.
    #[default]
    #[serde(alias = "")]
    Worker,
    /// Runs tasks and holds the store.
    Manager,
}

/// The availability of a node for tasks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Availability {
    /// Takes new tasks.
    #[default]
    #[serde(alias = "")]
    Active,
    /// Keeps its tasks, takes no new ones.
    Pause,
    /// Its tasks move away.
    Drain,
}

/// A node's description of itself.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NodeDescription {
    /// Host name.
    pub hostname: String,
    /// Architecture and operating system.
    pub platform: Platform,
    /// All that it has.
    pub resources: Resources,
    /// The engine's version, labels and plugins.
    pub engine: EngineDescription,
    /// The certificate authority that it trusts.
    #[serde(rename = "TLSInfo")]
    pub tls_info: Option<TlsInfo>,
    /// The serial number of the machine that its card is in, or what stands in for one.
    #[serde(rename = "BrambleMachine")]
    pub machine: Option<String>,
    /// Devices that tasks may ask for, as paths.
    #[serde(rename = "BrambleDevices")]
    pub devices: Option<Vec<String>>,
    /// Volumes that have a name, sorted; the first ones if there are very many.
    #[serde(rename = "BrambleVolumes")]
    pub volumes: Option<Vec<String>>,
    /// Its public key for encrypted networks; none if its kernel has no WireGuard.
    #[serde(rename = "BrambleWireguard")]
    pub wireguard: Option<WireguardKey>,
    /// True if its tasks can take the routing mesh's IPv6 connections. False if its kernel lacks IPv6, and from earlier releases.
    #[serde(rename = "BrambleMeshIPv6", skip_serializing_if = "std::ops::Not::not")]
    pub mesh_ipv6: bool,
    /// Networks that it reaches without the cluster, as `10.0.20.0/24`: subnets of its links and routes, its routers and name
    /// servers.
    #[serde(rename = "BrambleLan")]
    pub lan: Option<Vec<String>>,
    /// The subnet of its address, if that is on a cable; absent on Wi-Fi, in a tunnel, and from earlier releases. Nodes with the same
    /// subnet can confirm each other's loss.
    #[serde(rename = "BrambleWiredSubnet")]
    pub wired_subnet: Option<String>,
    /// The version of its protocol; absent before version 2. Read it by [`NodeDescription::protocol`].
    #[serde(rename = "BrambleProtocol")]
    pub protocol: Option<Protocol>,
    /// TCP ports that its settings choose for the web page and the Engine API.
    #[serde(rename = "BrambleChosenPorts", skip_serializing_if = "Vec::is_empty")]
    pub chosen_ports: Vec<u16>,
    /// The id of the join key that it got from the cluster and has saved; absent until the cluster's key is rotated.
    #[serde(rename = "BrambleJoinKeyID")]
    pub join_key_id: Option<String>,
    /// The reason why it can't hold copies of replicated volumes, and what to do; none if it can.
    #[serde(rename = "BrambleNoReplication")]
    pub no_replication: Option<String>,
    /// True if its settings make it a witness: a vote that runs nothing. Its availability is `drain` then.
    #[serde(rename = "BrambleWitness", skip_serializing_if = "std::ops::Not::not")]
    pub witness: bool,
    /// Its settings in effect; absent of machines without Bramble's image, and from earlier releases.
    #[serde(rename = "BrambleSettings")]
    pub settings: Option<Box<crate::board_settings::SettingsReport>>,
}

impl NodeSpec {
    /// The availability from before a system update; none unless the board is being updated.
    pub fn before_update(&self) -> Option<Availability> {
        let before = serde_json::Value::from(self.labels.get(UPDATING)?.as_str());
        Some(serde_json::from_value(before).unwrap_or_default())
    }

    /// Drains the board for a system update.
    pub fn begin_update(&mut self) {
        let before = format!("{:?}", self.availability).to_lowercase();
        self.labels.entry(UPDATING.to_owned()).or_insert(before);
        self.availability = Availability::Drain;
    }

    /// Lets tasks run as before a system update. An availability that a user set meanwhile stays.
    pub fn end_update(&mut self) {
        if let (Some(before), Availability::Drain) = (self.before_update(), self.availability) {
            self.availability = before;
        }
        self.labels.remove(UPDATING);
    }
}

impl NodeDescription {
    /// A label of the node's engine.
    pub fn engine_label(&self, name: &str) -> Option<&String> {
        self.engine.labels.as_ref()?.get(name)
    }

    /// True if the board can hold copies of replicated volumes.
    pub fn replicates_volumes(&self) -> bool {
        let mut plugins = self.engine.plugins.iter().flatten();
        plugins.any(|plugin| plugin.kind == "Volume" && plugin.name == crate::REPLICATED)
    }
}

/// Architecture and operating system, in the kernel's words (`x86_64`, `aarch64`) for nodes and in Go's
/// (`amd64`, `arm64`) in placements: `plan` compares them by [`Platform::normal`].
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Platform {
    /// Such as `aarch64`.
    pub architecture: Option<String>,
    /// Such as `linux`.
    #[serde(rename = "OS")]
    pub os: Option<String>,
    /// Variant of an ARM architecture, such as `v7` (Bramble's own; Swarm compares none).
    pub variant: Option<String>,
}

impl Platform {
    /// Operating system and architecture in Go's words, lower case; empty where nothing is said.
    pub fn normal(&self) -> (String, String) {
        let os = self.os.as_deref().unwrap_or_default().to_lowercase();
        let architecture = match self
            .architecture
            .as_deref()
            .unwrap_or_default()
            .to_lowercase()
            .as_str()
        {
            "x86_64" => "amd64".to_owned(),
            "i386" | "i486" | "i586" | "i686" => "386".to_owned(),
            "aarch64" => "arm64".to_owned(),
            // `armv7l` is the kernel's word; `armv7` is how a registry's answer can name it to the docker command, which
            // takes a plain `arm` for "any".
            "armhf" => "arm".to_owned(),
            word if word.starts_with("armv") => "arm".to_owned(),
            other => other.to_owned(),
        };
        (os, architecture)
    }
}

/// The engine's version, labels and plugins.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct EngineDescription {
    /// Bramble's version.
    pub engine_version: Option<String>,
    /// Labels set in the board's configuration (`engine.labels.*` in constraints).
    pub labels: Option<Labels>,
    /// Its plugins: drivers of volumes, networks and logs.
    pub plugins: Option<Vec<PluginDescription>>,
}

impl EngineDescription {
    /// The value of a label.
    pub fn label(&self, name: &str) -> Option<&str> {
        self.labels.as_ref()?.get(name).map(String::as_str)
    }
}

/// A driver that the engine has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PluginDescription {
    /// `Volume`, `Network` or `Log`.
    #[serde(rename = "Type")]
    pub kind: String,
    /// Such as `local`, `overlay`, `json-file`.
    pub name: String,
}

/// The certificate authority, as inspect shows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TlsInfo {
    /// The root certificate, PEM.
    pub trust_root: String,
    /// Its subject, DER in base 64.
    pub cert_issuer_subject: String,
    /// Its public key, DER in base 64.
    pub cert_issuer_public_key: String,
}

/// The state of a node as the leader sees it.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NodeStatus {
    /// Up or down.
    pub state: NodeState,
    /// The reason, where there is one.
    pub message: Option<String>,
    /// The address that its session comes from.
    pub addr: Option<String>,
}

/// Up or down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// It had no session since this leader took over.
    #[default]
    #[serde(alias = "")]
    Unknown,
    /// It is silent for three heartbeats, or two other boards have found its kernel silent.
    Down,
    /// Has a session.
    Ready,
    /// Its session was ended.
    Disconnected,
}

/// A manager's part in the quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ManagerStatus {
    /// True of one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub leader: bool,
    /// Its reachability for the leader.
    pub reachability: Reachability,
    /// The address that it listens at, `address:port`.
    pub addr: String,
}

/// The reachability of a manager for the leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reachability {
    /// Not known.
    #[default]
    Unknown,
    /// It does not answer.
    Unreachable,
    /// It answers.
    Reachable,
}

/// The membership of a node: fields that Bramble keeps beside Docker's.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Membership {
    /// The role that it really has (its certificate's), which follows the wanted one.
    pub role: NodeRole,
    /// The board's own key, by which boards name each other.
    pub board: String,
    /// The public half of the key pair with which the board proves that [`Membership::board`] is its own; absent until it has reported
    /// it.
    pub board_public: Option<String>,
    /// The start of its machine in which it last had a session, in the short form of [`Membership::start`]'s writer; a card that
    /// doesn't know of it is an older copy.
    pub start: Option<String>,
    /// Its number in Raft, once it is or was a manager. Never reused.
    pub raft_id: Option<u64>,
    /// The number in Raft under which this worker keeps a copy of the only manager's store, without a vote.
    pub standby_id: Option<u64>,
    /// True once that copy is complete: the worker can take over.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub standby: bool,
    /// The address at which it was last known to listen for other managers.
    pub address: Option<SocketAddr>,
    /// True if a person chose its role: the cluster then leaves it alone.
    pub by_hand: bool,
    /// True if it joined by the join key, and not with a token; absent of nodes that joined under an older release.
    pub by_join_key: Option<bool>,
    /// [`Node::is_trusted_by`] its cluster: filled in for the API, never stored. Read it by [`Node::is_trusted`].
    pub trusted: Option<bool>,
}

impl Membership {
    /// Records that the node is no standby, or has to begin its copy again.
    pub fn end_standby(&mut self) {
        (self.standby_id, self.standby) = (None, false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_board_with_a_new_card_is_meant_by_its_name() {
        let nodes = |old, new| {
            [("n1", 1, old), ("n2", 2, new)].map(|(id, created, state)| {
                let mut node = Node {
                    id: id.into(),
                    ..Node::default()
                };
                node.description.hostname = "home-1".to_owned();
                node.meta.created_at = Timestamp::from_second(created).unwrap();
                node.status.state = state;
                node
            })
        };
        let id = |nodes: &[Node], wanted: &str| Node::named(nodes, wanted).map(|node| node.id.to_string());
        let at_leader = nodes(NodeState::Down, NodeState::Ready);
        assert_eq!(id(&at_leader, "home-1").as_deref(), Some("n2"));
        assert_eq!(id(&at_leader, "n1").as_deref(), Some("n1"));
        assert_eq!(id(&at_leader, "home-2"), None);
        let elsewhere = nodes(NodeState::Unknown, NodeState::Unknown);
        assert_eq!(id(&elsewhere, "home-1").as_deref(), Some("n2"));
        // The old card is in the board again.
        let back = nodes(NodeState::Ready, NodeState::Down);
        assert_eq!(id(&back, "home-1").as_deref(), Some("n1"));
    }
}
