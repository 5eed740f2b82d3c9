//! Rotation of the keys on a lost card: only the join key, or all keys that grant access.
//!
//! One transaction replaces them. Nodes get the join key in their sessions, and report its id once they have saved it. The root key takes
//! over step by step ([`authority`]).

use super::{access, authority, certificates, cluster};
use model::errdefs::Error;
use model::{
    Cluster, ClusterKeys, JoinKeyUpdate, KeyStatus, Node, NodeKeyStatus, NodeRole, ReplacedJoinKey, Timestamp,
};
use state::{Format, Transaction, View};

/// Replaced join keys that the store keeps.
const MAX_REPLACED: usize = 100;

/// The keys to replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// The join key.
    JoinKey,
    /// The join key, the join tokens, the root key, the access root key, the unlock key, and the keys of the routes' certificates.
    All,
}

/// Replaces keys.
///
/// # Errors
/// [`Error`] if a manager's release could bring the old join key back, or there is no join key to replace.
pub fn rotate(view: &View, which: Keys, now: Timestamp) -> Result<Transaction, Error> {
    let mut cluster = Cluster::clone(cluster_of(view)?);
    let mut keys = cluster
        .keys
        .take()
        .ok_or_else(|| Error::internal("the cluster has no keys"))?;
    if keys.join_key.is_some() {
        ensure_managers_keep_it(view)?;
        replace_join_key(&mut keys, now).map_err(Error::internal)?;
    } else if which == Keys::JoinKey {
        return Err(Error::precondition(
            "this cluster was founded manually and has no join key: replace its tokens with docker swarm join-token --rotate",
        ));
    }
    if which == Keys::All {
        replace_other_keys(&cluster, &mut keys, now).map_err(Error::internal)?;
    }
    cluster.keys = Some(keys);
    if which == Keys::All {
        let old = cluster.spec.ca_config.clone();
        let mut settings = old.clone();
        settings.force_rotate = Some(old.force_rotate.unwrap_or_default().wrapping_add(1));
        authority::change(&mut cluster, &mut settings, &old, now)?;
        cluster.spec.ca_config = settings;
    }
    cluster.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(cluster);
    if which == Keys::All {
        certificates::replace_keys(view, &mut transaction, now);
        crate::remote::revoke_all(view, &mut transaction, now);
    }
    Ok(transaction)
}

fn cluster_of(view: &View) -> Result<&Cluster, Error> {
    let cluster = view.cluster().map(|cluster| &**cluster);
    cluster.ok_or_else(|| Error::not_found("the cluster"))
}

fn ensure_managers_keep_it(view: &View) -> Result<(), Error> {
    match view.manager_before(Format::ReplacedKeys) {
        None => Ok(()),
        Some(node) => Err(Error::precondition(format!(
            "the join key can't be replaced: manager {} runs an older release, or has a new one on trial, and would keep using \
             the old key. Update it (bramble update) or demote it (docker node demote {}) first",
            node.description.hostname, node.id
        ))),
    }
}

fn replace_join_key(keys: &mut ClusterKeys, now: Timestamp) -> Result<(), pki::Error> {
    let old = keys.join_key.replace(pki::new_join_key()?);
    let replaced = &mut keys.replaced_join_keys;
    replaced.extend(old.map(|key| ReplacedJoinKey { key, at: now }));
    replaced.drain(..replaced.len().saturating_sub(MAX_REPLACED));
    Ok(())
}

fn replace_other_keys(cluster: &Cluster, keys: &mut ClusterKeys, now: Timestamp) -> Result<(), pki::Error> {
    // Completing the root's rotation replaces the tokens too, but has to wait for boards that are off.
    keys.tokens = authority::new_tokens(&keys.ca_certificate)?;
    keys.access = Some(access::found(&cluster.id, now)?);
    keys.unlock_key = cluster::first_unlock_key(&cluster.spec)?;
    Ok(())
}

/// The join key for nodes that joined by one; none until it was rotated, as they have it from their cards.
pub fn join_key_update(keys: &ClusterKeys) -> Option<JoinKeyUpdate> {
    let key = keys
        .join_key
        .as_ref()
        .filter(|_| !keys.replaced_join_keys.is_empty())?;
    let replaced = keys.replaced_join_keys.iter();
    Some(JoinKeyUpdate {
        key: key.clone(),
        replaced: replaced.map(|old| pki::join_key_id(&old.key)).collect(),
    })
}

/// The cluster's keys, and the nodes that lack them. `shown`: a node with the state that the leader knows.
///
/// # Errors
/// [`Error`] if there is no cluster.
pub fn status(view: &View, shown: impl Fn(&Node) -> Node) -> Result<KeyStatus, Error> {
    let cluster = cluster_of(view)?;
    let keys = cluster.keys.clone().unwrap_or_default();
    let wanted = join_key_update(&keys).map(|update| pki::join_key_id(&update.key));
    let of_node = |node: &Node| {
        let tls = node.description.tls_info.clone().unwrap_or_default();
        NodeKeyStatus {
            id: node.id.clone(),
            hostname: node.description.hostname.clone(),
            state: shown(node).status.state,
            is_manager: node.has_manager_rights() || node.membership.role == NodeRole::Manager,
            is_outdated: !Format::ReplacedKeys.is_read_by(node),
            lacks_join_key: node.joined_by_key()
                && wanted.is_some()
                && node.description.join_key_id != wanted,
            lacks_root: match keys.rotation {
                Some(_) => tls.cert_issuer_public_key != cluster.tls_info.cert_issuer_public_key,
                None => tls.trust_root != keys.ca_certificate,
            },
        }
    };
    let mut nodes: Vec<NodeKeyStatus> = view.nodes().map(|node| of_node(node)).collect();
    nodes.sort_by(|one, other| one.hostname.cmp(&other.hostname));
    Ok(KeyStatus {
        cluster: cluster.spec.name.clone().unwrap_or_default(),
        join_key: keys.join_key,
        unlock_key: keys.unlock_key,
        root_rotation_in_progress: cluster.root_rotation_in_progress,
        nodes,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::founding::{Founding, found};
    use model::{AccessRole, Hidden, Protocol};

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn founded(join_key: Option<&str>, protocol: Option<Protocol>) -> View {
        let mut founding = Founding::new("b".to_owned(), "10.0.0.1:2377".parse().unwrap());
        founding.join_key = join_key.map(|key| Hidden::new(key.to_owned()));
        founding.description.hostname = "kitchen".to_owned();
        founding.description.protocol = protocol;
        founding.spec.encryption_config.auto_lock_managers = Some(true);
        let founded = found(founding, NOW, &mut rand::rng()).unwrap();
        View::default().apply(1, &founded.first).unwrap()
    }

    fn applied(view: &View, transaction: &Transaction) -> View {
        view.apply(view.index() + 1, transaction).unwrap()
    }

    fn rotated(view: &View, which: Keys) -> View {
        applied(view, &rotate(view, which, NOW).unwrap())
    }

    #[test]
    fn every_key_that_lets_somebody_in_is_replaced() {
        let view = founded(Some("lost"), Some(Protocol::CURRENT));
        let (granted, client) = access::grant(&view, "finder", AccessRole::Admin, 1, NOW).unwrap();
        let before = applied(&view, &granted);
        let after = rotated(&before, Keys::All);
        let (old, new) = (before.cluster_keys().unwrap(), after.cluster_keys().unwrap());
        assert_ne!(old.join_key, new.join_key);
        assert_ne!(old.tokens.worker, new.tokens.worker);
        assert_ne!(old.tokens.manager, new.tokens.manager);
        assert!(new.unlock_key.is_some() && old.unlock_key != new.unlock_key);
        assert_ne!(old.access.as_ref().unwrap().key, new.access.as_ref().unwrap().key);
        assert!(!access::stands(&after, &client.grant.id));
        assert_ne!(new.rotation.as_ref().unwrap().ca_key, old.ca_key);
        let node = &status(&after, Node::clone).unwrap().nodes[0];
        assert!(node.lacks_join_key && node.lacks_root);
    }

    #[test]
    fn the_join_key_is_replaced_alone_and_old_ones_are_bounded() {
        let mut view = founded(Some("lost"), Some(Protocol::CURRENT));
        let old = view.cluster_keys().unwrap().clone();
        assert_eq!(join_key_update(&old), None);
        view = rotated(&view, Keys::JoinKey);
        let new = view.cluster_keys().unwrap();
        let update = join_key_update(new).unwrap();
        assert_eq!(
            update.replaced,
            [pki::join_key_id(&Hidden::new("lost".to_owned()))]
        );
        assert!(old.tokens == new.tokens && old.access == new.access && new.rotation.is_none());
        for _ in 0..MAX_REPLACED {
            view = rotated(&view, Keys::JoinKey);
        }
        assert_eq!(
            view.cluster_keys().unwrap().replaced_join_keys.len(),
            MAX_REPLACED
        );
    }

    #[test]
    fn a_cluster_founded_by_hand_gets_no_join_key() {
        let view = founded(None, None);
        assert!(rotate(&view, Keys::JoinKey, NOW).is_err());
        let after = rotated(&view, Keys::All);
        let keys = after.cluster_keys().unwrap();
        assert!(keys.join_key.is_none() && keys.rotation.is_some());
    }

    #[test]
    fn no_manager_of_an_older_release_meets_a_replaced_key() {
        let refusal = rotate(&founded(Some("lost"), None), Keys::All, NOW).unwrap_err();
        assert!(
            refusal
                .to_string()
                .contains("manager kitchen runs an older release"),
            "{refusal}"
        );

        let mut joined = Transaction::new();
        joined.create(Node {
            id: "old".into(),
            ..Node::default()
        });
        let view = applied(&founded(Some("lost"), Some(Protocol::CURRENT)), &joined);
        let view = rotated(&view, Keys::JoinKey);
        let old = view.node(&"old".into()).unwrap();
        let mut spec = old.spec.clone();
        spec.role = NodeRole::Manager;
        assert!(crate::nodes::update(&view, &old.id, old.meta.version, spec, NOW).is_err());
    }

    /// A board gives an unused cluster up for another one with its name.
    #[test]
    fn a_cluster_whose_key_was_replaced_is_in_use() {
        let view = founded(Some("lost"), Some(Protocol::CURRENT));
        assert!(crate::single_node::is_unused(&view));
        assert!(!crate::single_node::is_unused(&rotated(&view, Keys::JoinKey)));
    }
}
