//! The one loop that follows the store and the reports for all sessions, and wakes only those that a change concerns.
//!
//! ```text
//!  store, reports ──→ publish ──→ Moment ──┬─→ outgoing       the node's tasks, files, volumes or role have changed
//!                                          └─→ network_sync   one of the node's networks has changed
//! ```
//! Sessions read only published moments. A session that read the store itself could send a task that is created and removed between two
//! moments, and would not be woken for its removal.

use super::common::Common;
use super::network_map::Topology;
use crate::ManagerContext;
use crate::pace::Rest;
use model::{
    Config, ImageName, LocalVolume, MarkRecord, Node, NodeId, ReplicatedVolume, Secret, Service, Task,
};
use parking_lot::Mutex;
use state::{Kind, View, changed};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// The loop rests so many times as long as it has worked.
const REST: u32 = 3;
/// See [`Moment::pause`]: all sessions together take at most 2,000 such steps a second.
const PAUSE_PER_NODE: Duration = Duration::from_micros(500);
/// Well below the time for which the end of a task waits for acknowledgements.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// The cluster at one moment, as sessions need it.
pub(super) struct Moment {
    pub topology: Topology,
    pub common: Arc<Common>,
}

impl Moment {
    /// The least time between two steps of a session that other nodes' changes cause.
    pub fn pause(&self) -> Duration {
        let nodes = u32::try_from(Node::table(self.topology.view()).len()).unwrap_or(u32::MAX);
        PAUSE_PER_NODE.saturating_mul(nodes).min(MAX_PAUSE)
    }
}

/// The nodes that a change concerns.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Concerned {
    All,
    Nodes(BTreeSet<NodeId>),
}

/// The newest moment, and the sessions that follow it.
#[derive(Default)]
pub struct Feed {
    /// None unless this manager leads.
    newest: watch::Sender<Option<Arc<Moment>>>,
    /// A node has two sessions while one replaces the other.
    sessions: Mutex<HashMap<NodeId, Vec<Arc<Signals>>>>,
}

#[derive(Default)]
struct Signals {
    orders: Notify,
    networks: Notify,
}

/// A session's access to the feed.
pub(super) struct Subscription<'a> {
    feed: &'a Feed,
    node: &'a NodeId,
    signals: Arc<Signals>,
}

impl Feed {
    /// Subscribes a node's session.
    pub(super) fn subscribe<'a>(&'a self, node: &'a NodeId) -> Subscription<'a> {
        let signals = Arc::<Signals>::default();
        self.sessions
            .lock()
            .entry(node.clone())
            .or_default()
            .push(signals.clone());
        Subscription {
            feed: self,
            node,
            signals,
        }
    }

    fn wake(&self, concerned: &Concerned, signal: fn(&Signals) -> &Notify) {
        let sessions = self.sessions.lock();
        let wake = |signals: &Arc<Signals>| signal(signals).notify_one();
        match concerned {
            Concerned::All => sessions.values().flatten().for_each(wake),
            Concerned::Nodes(nodes) => nodes
                .iter()
                .filter_map(|id| sessions.get(id))
                .flatten()
                .for_each(wake),
        }
    }
}

impl Subscription<'_> {
    pub fn node(&self) -> &NodeId {
        self.node
    }

    /// Tells of every moment.
    pub fn moments(&self) -> watch::Receiver<Option<Arc<Moment>>> {
        self.feed.newest.subscribe()
    }

    /// The newest moment, once it has the store's transactions up to `index`.
    pub async fn since(&self, index: u64) -> Arc<Moment> {
        let mut moments = self.moments();
        loop {
            let newest = moments.borrow_and_update().clone();
            if let Some(moment) = newest.filter(|moment| moment.topology.view().index() >= index) {
                return moment;
            }
            // The sender is in the feed, which outlives the subscription.
            let _ = moments.changed().await;
        }
    }

    /// Waits for a moment that may have other orders for the node.
    pub async fn orders_changed(&self) {
        self.signals.orders.notified().await;
    }

    /// Waits for a moment that may have another network map for the node.
    pub async fn networks_changed(&self) {
        self.signals.networks.notified().await;
    }
}

impl Drop for Subscription<'_> {
    fn drop(&mut self) {
        let mut sessions = self.feed.sessions.lock();
        let Some(of_node) = sessions.get_mut(self.node) else {
            return;
        };
        of_node.retain(|signals| !Arc::ptr_eq(signals, &self.signals));
        if of_node.is_empty() {
            sessions.remove(self.node);
        }
    }
}

/// Withdraws the newest moment when the leader's loops end.
struct Publishing<'a>(&'a Feed);

impl Drop for Publishing<'_> {
    fn drop(&mut self) {
        self.0.newest.send_replace(None);
    }
}

/// Runs while this node leads.
pub(crate) async fn publish(manager: &ManagerContext) {
    let Publishing(feed) = &Publishing(&manager.feed);
    let (mut views, mut status) = (manager.store.watch(), manager.store.status());
    let mut reports = manager.reported.changes();
    let mut before = Arc::new(Moment {
        topology: Topology::default(),
        common: Arc::new(Common::of(&View::default(), Vec::new())),
    });
    loop {
        let begun = Instant::now();
        status.mark_unchanged();
        reports.mark_unchanged();
        let view = views.borrow_and_update().clone();
        let topology = before.topology.advanced(&view, &manager.reported.reports());
        let (old, managers) = (before.topology.view(), super::manager_addresses(manager));
        let is_unchanged = managers == before.common.managers && Common::is_unchanged(old, &view);
        let common = (!is_unchanged).then(|| Common::of(&view, managers));
        let (common, orders) = match common.filter(|common| *common != *before.common) {
            Some(common) => (Arc::new(common), Concerned::All),
            None => (before.common.clone(), with_other_orders(old, &view)),
        };
        let networks = topology.concerned_since(&before.topology);
        before = Arc::new(Moment { topology, common });
        feed.newest.send_replace(Some(before.clone()));
        feed.wake(&orders, |signals| &signals.orders);
        feed.wake(&networks, |signals| &signals.networks);
        let rest = Rest::after(begun.elapsed(), REST);
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            changed = status.changed() => if changed.is_err() { return },
            changed = reports.changed() => if changed.is_err() { return },
        }
        rest.finish().await;
    }
}

/// The nodes whose tasks, files, volumes or role may differ between two views.
fn with_other_orders(old: &View, new: &View) -> Concerned {
    fn is_same<K: Kind>(old: &View, new: &View) -> bool {
        K::table(old).ptr_eq(K::table(new))
    }
    let are_same = [
        is_same::<Secret>,
        is_same::<Config>,
        is_same::<ImageName>,
        is_same::<model::Share>,
    ];
    if old.cluster() != new.cluster() || !are_same.iter().all(|is_same| is_same(old, new)) {
        return Concerned::All;
    }
    let mut tasks: Vec<&Arc<Task>> = both(old, new).collect();
    tasks.extend(super::sleep::concerned_tasks(old, new));
    // A node gets its service's credentials with a task.
    for service in both::<Service>(old, new).filter(|service| new.login_of(service).is_some()) {
        tasks.extend(new.tasks_of_service(&service.id));
    }
    let mut nodes: BTreeSet<&NodeId> = both::<Node>(old, new).map(|node| &node.id).collect();
    // A copy's node gets the address of the other copy's node.
    let shared = new.volumes();
    let shared = shared.filter(|volume| volume.copies.iter().any(|copy| nodes.contains(&copy.node)));
    let volumes: Vec<&Arc<ReplicatedVolume>> = both(old, new).chain(shared).collect();
    nodes.extend(
        volumes
            .iter()
            .flat_map(|volume| &volume.copies)
            .map(|copy| &copy.node),
    );
    let marked = both::<LocalVolume>(old, new).flat_map(|volume| &volume.copies);
    nodes.extend(marked.filter(|copy| copy.mark.is_some()).map(|copy| &copy.node));
    for record in both::<MarkRecord>(old, new) {
        let replicated = new.volumes().filter(|volume| volume.spec.name == record.name);
        nodes.extend(
            replicated
                .flat_map(|volume| &volume.copies)
                .map(|copy| &copy.node),
        );
        nodes.extend(record.boards.keys());
    }
    nodes.extend(tasks.iter().filter_map(|task| task.node_id.as_ref()));
    Concerned::Nodes(nodes.into_iter().cloned().collect())
}

/// The objects of a kind that differ between two views, as they were and as they are.
pub(super) fn both<'a, K: Kind + 'a>(old: &'a View, new: &'a View) -> impl Iterator<Item = &'a Arc<K>> {
    changed(K::table(old), K::table(new)).flat_map(|(_, old, new)| old.into_iter().chain(new))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Hidden, VolumeCopy};
    use state::Transaction;

    #[test]
    fn a_transaction_wakes_only_the_nodes_that_it_concerns() {
        let task = |id: &str, service: &str, node: &str| Task {
            id: id.into(),
            service_id: service.into(),
            node_id: Some(node.into()),
            ..Task::default()
        };
        let node = |id: &str| Node {
            id: id.into(),
            ..Node::default()
        };
        let service = |registry_auth| Service {
            id: "web".into(),
            registry_auth,
            ..Service::default()
        };
        let copies = ["c", "d"].map(|node| VolumeCopy {
            node: node.into(),
            ..VolumeCopy::default()
        });
        let volume = ReplicatedVolume {
            copies: copies.into(),
            ..ReplicatedVolume::default()
        };
        let mut first = Transaction::new();
        first.create(task("1", "web", "a")).create(task("2", "db", "b"));
        let old = View::default().apply(0, first.create(volume.clone())).unwrap();
        let woken = |change: &mut Transaction| match with_other_orders(&old, &old.apply(1, change).unwrap()) {
            Concerned::All => "all".to_owned(),
            Concerned::Nodes(nodes) => nodes.iter().map(NodeId::as_str).collect(),
        };
        let new = Transaction::new;
        assert_eq!(woken(new().create(task("3", "db", "e"))), "e");
        assert_eq!(woken(new().remove(task("2", "db", "b"))), "b");
        assert_eq!(woken(new().create(service(None))), "");
        assert_eq!(woken(new().create(service(Some(Hidden::default())))), "a");
        let mut sleeper = service(None);
        sleeper
            .spec
            .labels
            .insert(model::SLEEP_LABEL.to_owned(), "true".to_owned());
        assert_eq!(woken(new().create(sleeper)), "a");
        assert_eq!(woken(new().create(node("a"))), "a");
        assert_eq!(woken(new().create(node("c"))), "cd");
        assert_eq!(woken(new().remove(volume)), "cd");
        assert_eq!(woken(new().create(Secret::default())), "all");
    }
}
