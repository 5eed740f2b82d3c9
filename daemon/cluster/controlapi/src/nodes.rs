//! Updates and removal of nodes.

use super::{authority, volumes};
use model::errdefs::Error;
use model::{Availability, Cluster, Node, NodeId, NodeRole, NodeSpec, NodeState, Timestamp, Version};
use plan::Reports;
use state::{Transaction, View};
use std::time::Duration;

/// Replaces a node's spec, if `version` is current. A role chosen by a user is exempt from the automatic choice of managers from then on.
///
/// # Errors
/// [`Error`] if the node is gone or the version is stale, or for demoting the last manager, promoting a node that can't read the store,
/// or giving a witness tasks.
pub fn update(
    view: &View,
    id: &NodeId,
    version: Version,
    spec: NodeSpec,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let old = find(view, id)?;
    if !old.has_spec_of(version) {
        return Err(Error::out_of_sequence());
    }
    if old.spec.role == NodeRole::Manager && spec.role == NodeRole::Worker && managers(view) <= 1 {
        return Err(Error::precondition(
            "attempting to demote the last manager of the swarm",
        ));
    }
    if spec.role == NodeRole::Manager && old.spec.role != NodeRole::Manager {
        crate::releases::can_read(view, old)?;
    }
    if old.description.witness && spec.availability != Availability::Drain {
        return Err(Error::precondition(format!(
            "{} is a witness, which runs nothing: to give it tasks, remove witness = true from its bramble.toml and restart it",
            old.description.hostname
        )));
    }
    let mut node = (**old).clone();
    node.membership.by_hand |= spec.role != node.spec.role;
    node.spec = spec;
    node.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(node);
    Ok(transaction)
}

/// Removes a node. Its certificate is barred until it expires, so the node is locked out immediately.
///
/// # Errors
/// [`Error`]: it is a manager; or, unless it is forced, it is not down or has the only good copy of a volume.
pub fn remove(
    view: &View,
    reports: &Reports,
    id: &NodeId,
    force: bool,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let node = find(view, id)?;
    if node.spec.role == NodeRole::Manager || node.membership.role == NodeRole::Manager {
        return Err(Error::precondition(format!(
            "node {id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal"
        )));
    }
    let report = reports.nodes.get(id);
    let state = report.map_or(node.status.state, |report| report.state);
    if state == NodeState::Ready && !force {
        return Err(Error::precondition(format!(
            "node {id} is not down and can't be removed"
        )));
    }
    if !force {
        volumes::others_in_step(view, id)?;
    }
    Ok(removal(view, &[&**node], now))
}

/// Removes nodes and bars their certificates.
pub fn removal(view: &View, nodes: &[&Node], now: Timestamp) -> Transaction {
    let mut transaction = Transaction::new();
    for node in nodes {
        transaction.remove(Node::clone(node));
    }
    if let Some(cluster) = view.cluster().filter(|_| !nodes.is_empty()) {
        let mut cluster = (**cluster).clone();
        let until = barred_until(&cluster, now);
        if let Some(keys) = &mut cluster.keys {
            keys.barred.retain(|_, until| *until > now);
            keys.barred
                .extend(nodes.iter().map(|node| (node.id.clone(), until)));
            transaction.update(cluster);
        }
    }
    transaction
}

/// The newer node with this node's host name or machine: the card was rewritten, or the board replaced.
pub fn successor<'a>(view: &'a View, node: &Node) -> Option<&'a Node> {
    let successors = view.nodes().filter(|other| other.succeeds(node));
    successors
        .max_by_key(|other| other.meta.created_at)
        .map(|other| &**other)
}

/// Advice on a node that is down, if it has a successor.
pub fn successor_advice(view: &View, node: &Node) -> Option<String> {
    let (new, name) = (successor(view, node)?, &node.description.hostname);
    // Boards can share a name, so only the owner knows whether this one is dead.
    Some(format!(
        "{} has joined as a new node. If that is this board with a new card, or its replacement, bring the apps back: bramble board \
         replace {name}. To only remove this old entry: docker node rm {}. Otherwise this board is just switched off",
        new.description.hostname, node.id
    ))
}

/// Clocks of nodes may differ by this much.
const WEEK: Duration = Duration::from_secs(7 * 86_400);

/// The latest expiry of any certificate that a node may hold: under the current setting, a longer earlier setting, or the default.
fn barred_until(cluster: &Cluster, now: Timestamp) -> Timestamp {
    let longest = authority::validity(&cluster.spec).max(pki::DEFAULT_VALIDITY);
    let earlier = cluster.keys.as_ref().and_then(|keys| keys.long_lived_until);
    let last = now.checked_add(longest).unwrap_or(Timestamp::MAX);
    let last = last.max(earlier.unwrap_or_default());
    last.checked_add(WEEK).unwrap_or(Timestamp::MAX)
}

pub(crate) fn find<'a>(view: &'a View, id: &NodeId) -> Result<&'a std::sync::Arc<Node>, Error> {
    view.node(id)
        .ok_or_else(|| Error::not_found(format!("node {id}")))
}

fn managers(view: &View) -> usize {
    view.nodes()
        .filter(|node| node.spec.role == NodeRole::Manager)
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_followed_by_the_newest_of_its_name() {
        let mut all = Transaction::new();
        for (id, name, at) in [
            ("a", "shop", 1),
            ("b", "shop", 2),
            ("c", "shop", 3),
            ("d", "home", 4),
        ] {
            let mut node = Node {
                id: id.into(),
                ..Node::default()
            };
            node.description.hostname = name.into();
            node.meta.created_at = Timestamp::from_second(at).unwrap();
            all.create(node);
        }
        let view = View::default().apply(1, &all).unwrap();
        let follows =
            |id: &str| successor(&view, view.node(&id.into()).unwrap()).map(|node| node.id.to_string());
        assert_eq!(follows("a").as_deref(), Some("c"));
        assert_eq!((follows("c"), follows("d")), (None, None));
    }

    fn view() -> View {
        let mut all = Transaction::new();
        for (id, role) in [("m", NodeRole::Manager), ("w", NodeRole::Worker)] {
            let mut node = Node {
                id: id.into(),
                ..Node::default()
            };
            node.spec.role = role;
            all.create(node);
        }
        all.create(model::Cluster {
            keys: Some(model::ClusterKeys::default()),
            ..Default::default()
        });
        View::default().apply(1, &all).unwrap()
    }

    fn with_role(role: NodeRole) -> NodeSpec {
        NodeSpec {
            role,
            ..NodeSpec::default()
        }
    }

    #[test]
    fn the_last_manager_stays() {
        let refused = update(
            &view(),
            &"m".into(),
            Version { index: 1 },
            with_role(NodeRole::Worker),
            Timestamp::UNIX_EPOCH,
        );
        assert!(
            refused
                .unwrap_err()
                .to_string()
                .contains("demote the last manager")
        );
    }

    #[test]
    fn a_role_chosen_by_hand_is_marked_so() {
        let next = |role| {
            let transaction = update(
                &view(),
                &"w".into(),
                Version { index: 1 },
                with_role(role),
                Timestamp::UNIX_EPOCH,
            )
            .unwrap();
            view()
                .apply(2, &transaction)
                .unwrap()
                .node(&"w".into())
                .unwrap()
                .membership
                .by_hand
        };
        assert!(next(NodeRole::Manager));
        assert!(!next(NodeRole::Worker));
    }

    #[test]
    fn a_ready_node_goes_only_by_force_and_is_barred() {
        let mut reports = Reports::default();
        reports.nodes.entry("w".into()).or_default().state = NodeState::Ready;
        let refused = remove(&view(), &reports, &"w".into(), false, Timestamp::UNIX_EPOCH);
        assert!(refused.unwrap_err().to_string().contains("is not down"));
        let transaction = remove(&view(), &reports, &"w".into(), true, Timestamp::UNIX_EPOCH).unwrap();
        let next = view().apply(2, &transaction).unwrap();
        assert!(next.node(&"w".into()).is_none());
        let barred = &next.cluster().unwrap().keys.as_ref().unwrap().barred;
        assert!(barred.contains_key("w"));
    }

    #[test]
    fn a_removed_node_is_barred_for_longer_than_its_certificate_lives() {
        let (now, year) = (Timestamp::UNIX_EPOCH, Duration::from_secs(365 * 86_400));
        let mut cluster = Cluster::default();
        assert!(barred_until(&cluster, now) > now + pki::DEFAULT_VALIDITY);
        cluster.spec.ca_config.node_cert_expiry = i64::try_from(year.as_nanos()).ok();
        assert!(barred_until(&cluster, now) > now + year);
        // It was shortened since.
        cluster.spec.ca_config.node_cert_expiry = None;
        cluster.keys = Some(model::ClusterKeys {
            long_lived_until: Some(now + 2 * year),
            ..Default::default()
        });
        assert!(barred_until(&cluster, now) > now + 2 * year);
    }

    #[test]
    fn a_manager_is_demoted_first() {
        let refused = remove(
            &view(),
            &Reports::default(),
            &"m".into(),
            true,
            Timestamp::UNIX_EPOCH,
        );
        assert!(refused.unwrap_err().to_string().contains("demoted to worker"));
    }
}
