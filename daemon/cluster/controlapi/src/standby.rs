//! The standby: a worker that keeps a copy of the only manager's store, and can take over.

use model::{Availability, Node, NodeRole, NodeState, Protocol, UPDATING};
use plan::Reports;
use state::{Format, View};
use std::sync::Arc;

/// The manager, if there is just one.
pub fn only_manager(view: &View) -> Option<&Arc<Node>> {
    let mut managers = view
        .nodes()
        .filter(|node| node.membership.role == NodeRole::Manager);
    managers.next().filter(|_| managers.next().is_none())
}

/// The node that has a copy, or is getting one.
pub fn current(view: &View) -> Option<&Arc<Node>> {
    view.nodes().find(|node| node.membership.standby_id.is_some())
}

/// The node that should be the standby.
///
/// The store has all secrets and the root key, so only a trusted worker gets it, and none with autolock: a worker starts without being
/// unlocked. A standby that is down is not replaced. It may have taken over, and the manager learns that by calling it.
pub fn wanted<'v>(view: &'v View, reports: &Reports) -> Option<&'v Arc<Node>> {
    let (cluster, manager) = (view.cluster()?, only_manager(view)?);
    if cluster.keys.as_ref()?.unlock_key.is_some() {
        return None;
    }
    // Not compared with this release's version: a manager that is updated first keeps its standby.
    let may_have_copy =
        |node: &Node| cluster.trusts(node) && node.protocol() >= Protocol::V2 && !node.description.witness;
    let ready = |node: &Node| {
        reports
            .nodes
            .get(&node.id)
            .filter(|report| report.state == NodeState::Ready)
    };
    if let Some(standby) = current(view) {
        let is_promoted = standby.spec.role == NodeRole::Manager && ready(standby).is_some();
        return (may_have_copy(standby) && !is_promoted).then_some(standby);
    }
    let others = || view.nodes().filter(|node| node.id != manager.id);
    if others().any(|node| node.has_manager_rights()) || !Format::Upkeep.is_read_by(manager) {
        return None;
    }
    let format = Format::Upkeep.max(view.format());
    let is_fit = |node: &Node| ready(node).is_some_and(|report| report.unfit.is_none());
    others()
        .filter(|node| may_have_copy(node) && format.is_read_by(node) && is_fit(node))
        .min_by_key(|node| (!node.description.replicates_volumes(), node.meta.created_at))
}

/// The standby, while the manager can't know whether it has taken over. No copy of a replicated volume may continue without the other
/// one meanwhile: there could be two writers. A user ends the wait by draining or removing the standby.
pub fn awaited<'v>(view: &'v View, reports: &Reports) -> Option<&'v Arc<Node>> {
    let standby = view.node(reports.unheard_standby.as_ref()?)?;
    let is_given_up =
        standby.spec.availability == Availability::Drain && !standby.spec.labels.contains_key(UPDATING);
    (!is_given_up).then_some(standby)
}

/// The only manager's last start, as a number; 0 without a standby. If it differs between the manager's store and the standby's copy, the
/// manager's card was replaced by an older copy. Raft can't tell: the manager reuses the numbers of log entries.
pub fn manager_start(view: &View) -> u64 {
    let start = current(view).and_then(|_| only_manager(view)?.membership.start.as_deref());
    start
        .and_then(|start| u64::from_str_radix(start, 36).ok())
        .unwrap_or_default()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use model::{Cluster, ClusterKeys, Hidden, TRIAL_LABEL};
    use plan::NodeReport;
    use state::Transaction;

    /// The manager `a` and the trusted worker `b`, both ready.
    pub(crate) struct Pair {
        pub cluster: Cluster,
        pub nodes: Vec<Node>,
        pub reports: Reports,
    }

    impl Pair {
        pub fn new() -> Self {
            let keys = ClusterKeys {
                join_key: Some(Hidden::new("key".to_owned())),
                ..ClusterKeys::default()
            };
            let mut pair = Self {
                cluster: Cluster {
                    keys: Some(keys),
                    ..Cluster::default()
                },
                nodes: Vec::new(),
                reports: Reports::default(),
            };
            pair.join("a", NodeRole::Manager);
            pair.join("b", NodeRole::Worker);
            pair
        }

        /// The same with `b` as the standby.
        pub fn with_standby() -> Self {
            let mut pair = Self::new();
            let membership = &mut pair.nodes[1].membership;
            (membership.standby_id, membership.standby) = (Some(7), true);
            pair
        }

        pub fn join(&mut self, name: &str, role: NodeRole) {
            let mut node = Node {
                id: name.into(),
                ..Node::default()
            };
            (node.spec.role, node.membership.role) = (role, role);
            node.description.hostname = name.to_owned();
            node.description.protocol = Some(Protocol::CURRENT);
            self.nodes.push(node);
            self.report(name, NodeState::Ready);
        }

        pub fn report(&mut self, name: &str, state: NodeState) {
            let report = NodeReport {
                state,
                ..NodeReport::default()
            };
            self.reports.nodes.insert(name.into(), report);
        }

        pub fn view(&self) -> View {
            let mut all = Transaction::new();
            all.create(self.cluster.clone());
            for node in &self.nodes {
                all.create(node.clone());
            }
            View::default().apply(1, &all).unwrap()
        }
    }

    type Change = fn(&mut Pair);

    fn on_trial(node: &mut Node) {
        node.description.engine.labels = Some([(TRIAL_LABEL.to_owned(), "true".to_owned())].into());
    }

    #[test]
    fn a_trusted_worker_of_the_only_manager_is_chosen_and_kept() {
        // Whether `b` is chosen, and whether it is kept.
        let rows: [(&str, Change, [bool; 2]); 14] = [
            ("two boards", |_| {}, [true, true]),
            (
                "a second worker",
                |pair| pair.join("c", NodeRole::Worker),
                [true, true],
            ),
            (
                "a second manager",
                |pair| pair.join("c", NodeRole::Manager),
                [false, false],
            ),
            (
                "joined by token",
                |pair| pair.nodes[1].membership.by_join_key = Some(false),
                [false, false],
            ),
            (
                "an older release",
                |pair| pair.nodes[1].description.protocol = Some(Protocol::V1),
                [false, false],
            ),
            (
                "the release before the manager's",
                |pair| pair.nodes[1].description.protocol = Some(Protocol(Protocol::CURRENT.0 - 1)),
                [true, true],
            ),
            (
                "a witness",
                |pair| pair.nodes[1].description.witness = true,
                [false, false],
            ),
            (
                "promoted",
                |pair| pair.nodes[1].spec.role = NodeRole::Manager,
                [false, false],
            ),
            ("on trial", |pair| on_trial(&mut pair.nodes[1]), [false, true]),
            (
                "the manager on trial",
                |pair| on_trial(&mut pair.nodes[0]),
                [false, true],
            ),
            ("down", |pair| pair.report("b", NodeState::Down), [false, true]),
            (
                "promoted while down",
                |pair| {
                    pair.nodes[1].spec.role = NodeRole::Manager;
                    pair.report("b", NodeState::Down);
                },
                [false, true],
            ),
            (
                "down, beside another worker",
                |pair| {
                    pair.join("c", NodeRole::Worker);
                    pair.report("b", NodeState::Down);
                },
                [false, true],
            ),
            (
                "autolock",
                |pair| pair.cluster.keys.as_mut().unwrap().unlock_key = Some(Hidden::new(String::new())),
                [false, false],
            ),
        ];
        for (what, change, expected) in rows {
            let is_wanted = [Pair::new(), Pair::with_standby()].map(|mut pair| {
                change(&mut pair);
                wanted(&pair.view(), &pair.reports).is_some_and(|node| node.id.as_str() == "b")
            });
            assert_eq!(is_wanted, expected, "{what}");
        }
    }

    #[test]
    fn an_unheard_standby_is_awaited_until_a_user_gives_it_up() {
        let is_awaited = |pair: &Pair| awaited(&pair.view(), &pair.reports).is_some();
        let mut pair = Pair::with_standby();
        assert!(!is_awaited(&pair));
        pair.reports.unheard_standby = Some("b".into());
        assert!(is_awaited(&pair));
        pair.nodes[1].spec.availability = Availability::Drain;
        assert!(!is_awaited(&pair));
        pair.nodes[1]
            .spec
            .labels
            .insert(UPDATING.to_owned(), "active".to_owned());
        assert!(is_awaited(&pair), "an update has drained it, not a user");
        pair.nodes.pop();
        assert!(!is_awaited(&pair));
    }
}
