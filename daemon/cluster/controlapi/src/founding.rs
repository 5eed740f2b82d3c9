//! The first transaction of a cluster: its certificate authority, its tokens, its first node.

use crate::{access, authority, cluster};
use model::{
    CaSettings, Cluster, ClusterId, ClusterKeys, ClusterSpec, DispatcherSettings, EncryptionSettings, Hidden,
    Meta, Node, NodeDescription, NodeId, NodeRole, Orchestration, RaftSettings, Timestamp, TlsInfo,
};
use pki::{Ca, Identity, Role};
use state::{Change, Object, Transaction, View};
use std::net::SocketAddr;

/// The first manager's number in Raft.
pub const FIRST_RAFT_ID: u64 = 1;

/// The settings that a cluster is founded with.
#[derive(Clone, Debug)]
pub struct Founding {
    /// The cluster's name; `default` if founded by hand.
    pub name: String,
    /// The key on the cards; none if founded by hand.
    pub join_key: Option<Hidden<String>>,
    /// The founder's own key.
    pub board: String,
    /// The address that the founder listens at.
    pub address: SocketAddr,
    /// The founder's own description.
    pub description: NodeDescription,
    /// The settings that the user gave, if any: missing ones are filled in.
    pub spec: ClusterSpec,
    /// Pools that networks get their subnets from.
    pub pools: Vec<String>,
    /// Prefix length of such a subnet; 24 if 0.
    pub subnet_size: u32,
    /// UDP port of the overlay; 4789 if 0.
    pub data_path_port: u32,
    /// The availability of the founder for tasks.
    pub availability: model::Availability,
}

impl Founding {
    /// The settings of a cluster without a name, for which nothing was asked. `board`, `address`: the founder's own key, and where it listens.
    pub fn new(board: String, address: SocketAddr) -> Self {
        Self {
            name: String::new(),
            join_key: None,
            board,
            address,
            description: NodeDescription::default(),
            spec: ClusterSpec::default(),
            pools: Vec::new(),
            subnet_size: 0,
            data_path_port: 0,
            availability: model::Availability::default(),
        }
    }
}

/// A cluster that was founded.
pub struct Founded {
    /// To be committed first.
    pub first: Transaction,
    /// The founder's identity.
    pub identity: Identity,
    /// The founder's node.
    pub node: NodeId,
}

/// Founds a cluster.
///
/// # Errors
/// Those of key making.
pub fn found(founding: Founding, now: Timestamp, rng: &mut impl rand::Rng) -> Result<Founded, pki::Error> {
    let (id, node_id) = (ClusterId::generate(rng), NodeId::generate(rng));
    let ca = Ca::found(id.as_str(), now)?;
    let tls_info = authority::tls_info(ca.cert_pem());
    let node = first_node(node_id.clone(), &founding, tls_info.clone(), now);
    let spec = filled_in(founding.spec, &founding.name);
    let identity = Identity::issue(
        &ca,
        node_id.as_str(),
        Role::Manager,
        authority::validity(&spec),
        now,
    )?;
    let keys = ClusterKeys {
        ca_certificate: ca.cert_pem().to_owned(),
        ca_key: ca.key_pem(),
        tokens: authority::new_tokens(ca.cert_pem())?,
        join_key: founding.join_key,
        unlock_key: cluster::first_unlock_key(&spec)?,
        access: Some(access::found(&id, now)?),
        next_raft_id: FIRST_RAFT_ID + 1,
        ..ClusterKeys::default()
    };
    let cluster = Cluster {
        id,
        meta: Meta::new(now),
        spec,
        tls_info,
        default_addr_pool: Some(if founding.pools.is_empty() {
            vec!["10.0.0.0/8".to_owned()]
        } else {
            founding.pools
        }),
        subnet_size: if founding.subnet_size == 0 {
            24
        } else {
            founding.subnet_size
        },
        data_path_port: if founding.data_path_port == 0 {
            4789
        } else {
            founding.data_path_port
        },
        keys: Some(keys),
        ..Cluster::default()
    };
    let mut first = Transaction::new();
    first.create(cluster).create(node);
    Ok(Founded {
        first: with_mesh(&View::default(), first, now, rng),
        identity,
        node: node_id,
    })
}

/// The founder as the cluster's only node.
fn first_node(id: NodeId, founding: &Founding, tls_info: TlsInfo, now: Timestamp) -> Node {
    let mut node = Node {
        id,
        meta: Meta::new(now),
        ..Node::default()
    };
    node.spec.role = NodeRole::Manager;
    node.spec.availability = founding.availability;
    node.description = NodeDescription {
        tls_info: Some(tls_info),
        ..founding.description.clone()
    };
    node.status.addr = Some(founding.address.ip().to_string());
    node.membership.role = NodeRole::Manager;
    node.membership.raft_id = Some(FIRST_RAFT_ID);
    node.membership.board.clone_from(&founding.board);
    node.membership.address = Some(founding.address);
    node.membership.by_join_key = Some(founding.join_key.is_some());
    node
}

/// Adds the routing mesh's network to a transaction that makes a cluster. The first plan would create it too, but scripts use it as soon as
/// `docker swarm init` has answered.
pub(crate) fn with_mesh(
    view: &View,
    mut transaction: Transaction,
    now: Timestamp,
    rng: &mut impl rand::Rng,
) -> Transaction {
    if let Ok(founded) = view.apply(view.index() + 1, &transaction) {
        let plan = plan::plan(&founded, &plan::Reports::default(), now, rng);
        let is_mesh = |change: &Change| match change {
            Change::Create(Object::Network(network)) => network.is_ingress(),
            _ => false,
        };
        let planned = plan.changes.changes.into_iter();
        transaction.changes.extend(planned.filter(is_mesh));
    }
    transaction
}

/// Swarm's defaults where nothing was asked for.
pub fn filled_in(spec: ClusterSpec, name: &str) -> ClusterSpec {
    const SECOND: i64 = 1_000_000_000;
    ClusterSpec {
        name: Some(spec.name.unwrap_or_else(|| name.to_owned())),
        labels: Some(spec.labels.unwrap_or_default()),
        orchestration: Orchestration {
            task_history_retention_limit: Some(spec.orchestration.task_history_retention_limit.unwrap_or(5)),
        },
        raft: RaftSettings {
            snapshot_interval: nonzero_or(spec.raft.snapshot_interval, 10_000),
            keep_old_snapshots: Some(spec.raft.keep_old_snapshots.unwrap_or(0)),
            log_entries_for_slow_followers: nonzero_or(spec.raft.log_entries_for_slow_followers, 500),
            election_tick: nonzero_or(spec.raft.election_tick, 10),
            heartbeat_tick: nonzero_or(spec.raft.heartbeat_tick, 1),
        },
        dispatcher: DispatcherSettings {
            heartbeat_period: nonzero_or(spec.dispatcher.heartbeat_period, 5 * SECOND),
        },
        ca_config: CaSettings {
            node_cert_expiry: nonzero_or(spec.ca_config.node_cert_expiry, 90 * 24 * 3600 * SECOND),
            ..spec.ca_config
        },
        task_defaults: spec.task_defaults,
        encryption_config: EncryptionSettings {
            auto_lock_managers: Some(spec.encryption_config.auto_lock_managers.unwrap_or(false)),
        },
    }
}

/// A setting for which 0 means that it is not set.
fn nonzero_or<T: Default + PartialEq>(given: Option<T>, default: T) -> Option<T> {
    given.filter(|value| *value != T::default()).or(Some(default))
}
