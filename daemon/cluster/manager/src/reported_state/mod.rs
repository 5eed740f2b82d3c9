//! State that nodes report and the leader need not keep: that they are there, and how their tasks are.
//!
//! Nodes report all of it again to a new leader, which starts with none of it. Every call is short; the lock
//! is never held over an await.

mod clocks;
mod conditions;
mod deadlines;
mod image_checks;
mod losses;
mod operations;
mod usage;
mod volumes;

use jiff::SignedDuration;
use model::{Condition, Node, NodeId, NodeState, TaskId, TaskStatus, Timestamp, Unfit};
use parking_lot::Mutex;
use pki::Clock;
use plan::{NodeReport, Reports};
use state::{Kind as _, View};
use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use store::MemberInfo;
use tokio::sync::watch;
use tokio::time::Instant;

/// Between two heartbeats of a node, unless the cluster's settings say otherwise.
pub const HEARTBEAT_PERIOD: Duration = Duration::from_secs(5);
/// Heartbeats that a node may miss before it counts as down.
const MISSED_HEARTBEATS: u32 = 3;
/// The same after a change of leaders: nodes have to find the new one, and after a power cut boards start at different speeds.
const MISSED_AT_TAKEOVER: u32 = 6;
/// So much of what a node says of a task is kept, in characters.
const MAX_TEXT: usize = 4_000;

/// Between two heartbeats of a node.
pub fn heartbeat_period(view: &View) -> Duration {
    let nanos = view
        .cluster()
        .and_then(|cluster| cluster.spec.dispatcher.heartbeat_period);
    nanos
        .and_then(|nanos| u64::try_from(nanos).ok())
        .filter(|nanos| *nanos > 0)
        .map_or(HEARTBEAT_PERIOD, Duration::from_nanos)
}

/// The pace that the nodes' sessions are to have.
pub fn session_pace(view: &View) -> rpc::Pace {
    rpc::Pace::of_cluster(Node::table(view).len())
}

/// The longest silence of a node that counts as there.
pub fn grace(view: &View) -> Duration {
    heartbeat_period(view) * MISSED_HEARTBEATS
}

/// State that nodes reported to this leader.
pub struct ReportedState {
    clock: Clock,
    inner: Mutex<Inner>,
    changed: watch::Sender<u64>,
}

#[derive(Default)]
struct Inner {
    /// Shared with whoever looks; copied when it changes while somebody does.
    reports: Arc<Reports>,
    deadlines: HashMap<NodeId, Instant>,
    /// The time of the next look at them.
    next_look: Option<Instant>,
    raft_reports: HashMap<NodeId, RaftReport>,
    grace: Option<Duration>,
    /// The last sign of life of those that have a session.
    heard: HashMap<NodeId, Instant>,
    /// The last one of any node but the leader's own, also if its session has ended since.
    reached: Option<Instant>,
    contacts: losses::Contacts,
    returns: deadlines::Returns,
    /// A moment by both clocks: see [`Inner::follow`].
    moment: Option<(Instant, Timestamp)>,
    /// The median of `ahead`, and how often it may still be used.
    usual_ahead: Option<(SignedDuration, usize)>,
    /// The lead of each node's clock over ours.
    ahead: HashMap<NodeId, SignedDuration>,
    /// The conditions that boards report of themselves. They are no part of `reports`: no plan depends on them.
    conditions: BTreeMap<NodeId, Vec<Condition>>,
    /// The view of the last [`ReportedState::prune`].
    pruned: View,
}

/// A node's report of its part in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftReport {
    /// The address that it listens at.
    pub address: SocketAddr,
    /// Its number in Raft if its store is open.
    pub raft_id: Option<u64>,
    /// Its number in Raft whose store is damaged.
    pub lost: Option<u64>,
}

impl ReportedState {
    /// Knows nothing.
    pub fn new(clock: Clock) -> Self {
        Self {
            clock,
            inner: Mutex::default(),
            changed: watch::channel(0).0,
        }
    }

    fn touch(&self) {
        self.changed.send_modify(|count| *count += 1);
    }

    /// Tells whenever something changed.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// Forgets all: this node has just become the leader of these nodes (or is none any more).
    pub fn reset(&self, me: Option<&NodeId>, view: &View) {
        let until = Instant::now() + heartbeat_period(view) * MISSED_AT_TAKEOVER;
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        // A new leader may have compared the files already, and does so only once.
        let newer_files = inner.reports.newer_files.clone();
        *inner = Inner {
            grace: Some(grace(view)),
            moment: Some((Instant::now(), now)),
            ..Inner::default()
        };
        let mut reports = Reports {
            leader: me.cloned(),
            steady_since: now,
            newer_files,
            ..Reports::default()
        };
        if me.is_some() {
            inner.pruned = view.clone();
            inner.returns = deadlines::Returns::of(view);
            let standby = view.nodes().find(|node| node.membership.standby);
            reports.unheard_standby = standby.map(|node| node.id.clone());
            for node in view.nodes() {
                inner.deadlines.insert(node.id.clone(), until);
                reports
                    .nodes
                    .insert(node.id.clone(), report(NodeState::Unknown, now));
            }
        }
        inner.reports = Arc::new(reports);
        drop(inner);
        self.touch();
    }

    /// The reports that plans are made from.
    pub fn reports(&self) -> Arc<Reports> {
        self.inner.lock().reports.clone()
    }

    /// The reports of nodes on their parts in Raft.
    pub fn raft_reports(&self) -> HashMap<NodeId, RaftReport> {
        self.inner.lock().raft_reports.clone()
    }

    /// Notes a heartbeat of a node, and whether it can have new tasks.
    pub fn note_heartbeat(&self, id: &NodeId, raft_report: RaftReport, unfit: Option<&Unfit>) {
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        let mut grace = inner.grace.unwrap_or(HEARTBEAT_PERIOD * MISSED_HEARTBEATS);
        match inner.is_own(id) {
            // Its heartbeats are up to a period apart, and it may stall for as long as any other node.
            true => grace += grace / MISSED_HEARTBEATS,
            false => inner.reached = Some(Instant::now()),
        }
        inner.deadlines.insert(id.clone(), Instant::now() + grace);
        inner.heard.insert(id.clone(), Instant::now());
        inner.contacts.note(id);
        inner.returns.note(id);
        if inner.reports.unheard_standby.as_ref() == Some(id) {
            Arc::make_mut(&mut inner.reports).unheard_standby = None;
        }
        let moved = inner.raft_reports.insert(id.clone(), raft_report) != Some(raft_report);
        let news = inner.mark_ready(id, raft_report.address, unfit, now);
        drop(inner);
        if news || moved {
            self.touch();
        }
    }

    /// Notes that a node is up but gets no session, and so no new tasks, because of `condition`.
    pub fn note_refused_session(&self, id: &NodeId, address: SocketAddr, condition: Condition) {
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        // The node retries at its own pace, however short the cluster's heartbeat period is.
        let grace = inner
            .grace
            .unwrap_or_default()
            .max(HEARTBEAT_PERIOD * MISSED_HEARTBEATS);
        inner.deadlines.insert(id.clone(), Instant::now() + grace);
        let unfit = Unfit::of(std::slice::from_ref(&condition));
        let news = inner.mark_ready(id, address, unfit.as_ref(), now);
        let since = inner.reports.nodes.get(id).map(|report| report.unfit_since);
        inner.conditions.insert(id.clone(), vec![condition.since(since)]);
        drop(inner);
        if news {
            self.touch();
        }
    }

    /// A session ended; the node has until its deadline to come back.
    pub fn session_ended(&self, id: &NodeId) {
        let mut inner = self.inner.lock();
        inner.heard.remove(id);
        let news = inner.raft_reports.remove(id).is_some();
        drop(inner);
        if news {
            self.touch();
        }
    }

    /// Nodes that have no session, and other boards' nodes that gave no sign of life for so long.
    pub fn silent(&self, view: &View, time: Duration) -> Vec<NodeId> {
        let inner = self.inner.lock();
        let is_silent = |id: &&NodeId| {
            let heard = inner.heard.get(*id);
            heard.is_none_or(|at| at.elapsed() >= time && !inner.is_own(id))
        };
        view.nodes()
            .map(|node| &node.id)
            .filter(is_silent)
            .cloned()
            .collect()
    }

    /// The first moment at which another board can be [`Self::silent`]; none without other boards.
    pub fn next_silence(&self, view: &View, time: Duration) -> Option<Instant> {
        let (inner, now) = (self.inner.lock(), Instant::now());
        let others = view.nodes().filter(|node| !inner.is_own(&node.id));
        others
            .map(|node| inner.heard.get(&node.id).map_or(now, |at| *at + time))
            .min()
    }

    /// True if any node but the leader's own gave a sign of life within this time, also if its session has ended since.
    pub fn is_reached(&self, time: Duration) -> bool {
        self.inner.lock().reached.is_some_and(|at| at.elapsed() < time)
    }

    /// Takes statuses from a node. Those of tasks that are not its own, or that would move a task backwards, are left out.
    pub fn take_statuses(&self, view: &View, node: &NodeId, statuses: Vec<(TaskId, TaskStatus)>) {
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        inner.follow(now, Instant::now());
        let ahead = inner.ahead.get(node).copied().unwrap_or_default();
        // The status of a task whose removal has been pruned already would stay for ever.
        let view = match inner.pruned.index() > view.index() {
            true => inner.pruned.clone(),
            false => view.clone(),
        };
        let mut news = false;
        for (id, mut status) in statuses {
            for text in status.err.iter_mut().chain([&mut status.message]) {
                *text = shortened(std::mem::take(text));
            }
            let Some(task) = view.task(&id).filter(|task| task.node_id.as_ref() == Some(node)) else {
                continue;
            };
            let known = inner.reports.tasks.get(&id).unwrap_or(&task.status);
            // A node reports all again in each session, and its clock may have been set since: another time alone is no news.
            let noted = std::mem::replace(&mut status.timestamp, known.timestamp);
            if status.state < known.state || status == *known {
                continue;
            }
            status.timestamp = clocks::by_our_clock(noted, ahead, now);
            news = true;
            Arc::make_mut(&mut inner.reports).tasks.insert(id, status);
        }
        drop(inner);
        if news {
            self.touch();
        }
    }

    /// Takes the settings from the store, and lets go of what is no longer in it, so that nothing grows. Notes what no node reports: who is drained,
    /// and which managers are out of reach.
    pub fn prune(&self, view: &View, managers: &[MemberInfo]) {
        let mut inner = self.inner.lock();
        inner.follow(self.clock.now(), Instant::now());
        inner.grace = Some(grace(view));
        let before = std::mem::replace(&mut inner.pruned, view.clone());
        let (nodes, now) = (Node::table(view), self.clock.now());
        // A node's last heartbeat may arrive after its removal.
        if !nodes.ptr_eq(Node::table(&before)) || nodes.len() != inner.reports.nodes.len() {
            inner.follow_nodes(view, now);
        }
        let reports = Arc::make_mut(&mut inner.reports);
        reports.forget_removed_tasks(&before, view);
        reports.steps.retain(|id, _| view.operation(id).is_some());
        reports
            .unreachable_managers
            .retain(|id, _| view.node(id).is_some());
        for id in reports.image_checks.clone().keys() {
            if view.service(id).is_none() {
                reports.image_checks.remove(id);
            }
        }
        reports.note_drained(view, now);
        let managers = managers.iter();
        reports.note_managers(
            managers.map(|manager| (manager.node.clone(), manager.reachable)),
            now,
        );
    }
}

impl Inner {
    /// True of the leader's own node.
    fn is_own(&self, id: &NodeId) -> bool {
        self.reports.leader.as_ref() == Some(id)
    }

    /// Expects the nodes that have joined, and forgets those that were removed.
    fn follow_nodes(&mut self, view: &View, now: Timestamp) {
        let until = Instant::now() + heartbeat_period(view) * MISSED_AT_TAKEOVER;
        let reports = Arc::make_mut(&mut self.reports);
        for id in reports.nodes.clone().keys().filter(|id| view.node(id).is_none()) {
            reports.nodes.remove(id);
        }
        reports.volumes.retain(|id, _| view.node(id).is_some());
        reports.outages.retain(|id, _| view.node(id).is_some());
        reports.usage.forget_removed_nodes(view);
        reports.inventories.retain(|id, _| view.node(id).is_some());
        for node in view.nodes() {
            self.deadlines.entry(node.id.clone()).or_insert(until);
            if !reports.nodes.contains_key(&node.id) {
                reports
                    .nodes
                    .insert(node.id.clone(), report(NodeState::Unknown, now));
            }
        }
        self.deadlines.retain(|id, _| view.node(id).is_some());
        self.raft_reports.retain(|id, _| view.node(id).is_some());
        self.heard.retain(|id, _| view.node(id).is_some());
        self.contacts.retain(view);
        self.ahead.retain(|id, _| view.node(id).is_some());
        self.conditions.retain(|id, _| view.node(id).is_some());
    }

    /// Marks a node as up. Returns true if that matters to the planner.
    fn mark_ready(
        &mut self,
        id: &NodeId,
        address: SocketAddr,
        unfit: Option<&Unfit>,
        now: Timestamp,
    ) -> bool {
        let before = self.reports.nodes.get(id).cloned();
        let ready = before.as_ref().filter(|before| before.state == NodeState::Ready);
        let ailment = |unfit: Option<&Unfit>| unfit.map(|unfit| unfit.ailment);
        let as_fit = |before: &&NodeReport| ailment(before.unfit.as_ref()) == ailment(unfit);
        let unfit_since = before.as_ref().filter(as_fit).map(|before| before.unfit_since);
        let next = NodeReport {
            state: NodeState::Ready,
            since: ready.map_or(now, |ready| ready.since),
            addr: Some(address.ip().to_string()),
            message: None,
            provisional: false,
            unreachable: false,
            unfit: unfit.cloned(),
            unfit_since: unfit_since.unwrap_or(now),
        };
        // A heartbeat without news must leave the reports shared with their readers, who compare them.
        if before.as_ref() != Some(&next) {
            Arc::make_mut(&mut self.reports)
                .nodes
                .insert(id.clone(), next.clone());
        }
        before.map(without_words) != Some(without_words(next))
    }
}

/// A report without what is only for people: how hot a board is exactly is no reason to plan.
fn without_words(mut report: NodeReport) -> NodeReport {
    report.unfit.iter_mut().for_each(|unfit| unfit.text.clear());
    report
}

/// The beginning of a text that fits into the store, whatever a program or a registry says.
fn shortened(text: String) -> String {
    match text.char_indices().nth(MAX_TEXT) {
        Some((end, _)) => format!("{} …", &text[..end]),
        None => text,
    }
}

fn report(state: NodeState, since: Timestamp) -> NodeReport {
    NodeReport {
        state,
        since,
        unfit_since: since,
        ..NodeReport::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Ailment, Task, TaskState};
    use state::Transaction;

    fn hot(celsius: u32) -> Unfit {
        Unfit {
            ailment: Ailment::Hot,
            text: format!("hot: {celsius} °C; no new tasks"),
        }
    }

    /// Without a time server, clocks of boards differ by days.
    #[test]
    fn a_task_that_failed_on_a_board_whose_clock_is_ahead_failed_just_now() {
        let now = pki::build_time() + SignedDuration::from_hours(1);
        let reported = ReportedState::new(Clock::new(move || now));
        let (node, task) = (NodeId::from("n1"), TaskId::from("t1"));
        let mut all = Transaction::new();
        all.create(Task {
            id: task.clone(),
            node_id: Some(node.clone()),
            ..Task::default()
        });
        let view = View::default().apply(1, &all).unwrap();
        for days in [3, 5] {
            let theirs = now + SignedDuration::from_hours(24 * days);
            let failed = TaskStatus {
                state: TaskState::Failed,
                timestamp: theirs,
                ..TaskStatus::default()
            };
            reported.note_time(&node, theirs);
            reported.take_statuses(&view, &node, vec![(task.clone(), failed)]);
            assert_eq!(reported.reports().tasks[&task].timestamp, now);
        }
    }

    #[test]
    fn statuses_of_removed_tasks_are_dropped_even_if_they_arrive_late() {
        let (reported, node) = (ReportedState::new(Clock::system()), NodeId::from("n1"));
        let task = Task {
            id: "t1".into(),
            node_id: Some(node.clone()),
            ..Task::default()
        };
        let with = View::default().apply(1, Transaction::new().create(task)).unwrap();
        let task = (**with.tasks().next().unwrap()).clone();
        let without = with.apply(2, Transaction::new().remove(task)).unwrap();
        let kept = |view: &View| {
            let running = TaskStatus {
                state: TaskState::Running,
                ..TaskStatus::default()
            };
            reported.take_statuses(&with, &node, vec![("t1".into(), running)]);
            reported.prune(view, &[]);
            reported.reports().tasks.len()
        };
        assert_eq!([&with, &without, &without].map(kept), [1, 0, 0]);
    }

    #[test]
    fn a_tasks_error_is_as_long_as_can_be_read() {
        assert_eq!(shortened("No such image".to_owned()), "No such image");
        let long = shortened("ä".repeat(1 << 20));
        assert_eq!(long.chars().count(), MAX_TEXT + 2);
    }

    fn raft_report() -> RaftReport {
        RaftReport {
            address: SocketAddr::from(([10, 0, 0, 1], 2377)),
            raft_id: None,
            lost: None,
        }
    }

    /// Boards that get new addresses begin sessions that don't last.
    #[tokio::test(start_paused = true)]
    async fn a_leader_was_reached_also_by_a_node_whose_session_has_ended() {
        const TIME: Duration = Duration::from_secs(3);
        let (reported, me, other) = (
            ReportedState::new(Clock::system()),
            NodeId::from("n1"),
            NodeId::from("n2"),
        );
        reported.reset(Some(&me), &View::default());
        reported.note_heartbeat(&me, raft_report(), None);
        assert!(!reported.is_reached(TIME));
        reported.note_heartbeat(&other, raft_report(), None);
        reported.session_ended(&other);
        assert!(reported.is_reached(TIME));
        tokio::time::advance(TIME).await;
        assert!(!reported.is_reached(TIME));
    }

    #[test]
    fn the_plan_looks_again_when_a_board_falls_ill_but_not_for_each_degree() {
        let reported = ReportedState::new(Clock::system());
        let (id, raft_report) = (NodeId::from("n1"), raft_report());
        reported.note_heartbeat(&id, raft_report, None);
        let mut changes = reported.changes();
        let mut news = |unfit: Option<Unfit>| {
            changes.mark_unchanged();
            reported.note_heartbeat(&id, raft_report, unfit.as_ref());
            let found = reported.reports().nodes[&id].unfit.clone();
            assert_eq!(found, unfit);
            changes.has_changed().unwrap()
        };
        assert!(news(Some(hot(82))));
        assert!(!news(Some(hot(84))));
        assert!(!news(Some(hot(84))));
        assert!(news(None));
        assert!(!news(None));
    }
}
