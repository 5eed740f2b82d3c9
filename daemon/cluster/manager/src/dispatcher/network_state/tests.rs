use super::*;
use crate::dispatcher::network_map::tests::{node_map, world};
use model::TaskState;
use state::Transaction;

/// A task, and a map in which it takes connections or does not.
fn task_and_map(accepts_connections: bool) -> (Task, Arc<NodeMap>) {
    let (view, reports) = world();
    let mut task = (**view.task(&"t".into()).unwrap()).clone();
    if !accepts_connections {
        task.desired_state = TaskState::Shutdown;
    }
    let view = view.apply(2, Transaction::new().update(task.clone())).unwrap();
    (task, Arc::new(node_map(&view, &reports, &"b".into())))
}

fn map(accepts_connections: bool) -> Arc<NodeMap> {
    task_and_map(accepts_connections).1
}

#[test]
fn only_the_newest_map_of_the_newest_session_is_acknowledged() {
    let (states, node) = (NetworkStates::default(), NodeId::from("n"));
    let now = Instant::now();
    let (former, _) = states.open(&node, now);
    let (session, acknowledged) = states.open(&node, now);
    let first = states.send(&node, session, map(true), now);
    let second = states.send(&node, session, map(false), now);
    let stale = states.send(&node, former, map(true), now);
    states.close(&node, former, now);
    for number in [first, stale, stale + 1] {
        states.acknowledge(&node, number);
        assert_eq!(*acknowledged.borrow(), 0);
    }
    states.acknowledge(&node, second);
    assert_eq!(*acknowledged.borrow(), second);
}

#[test]
fn a_task_is_reached_until_all_that_know_it_acknowledged_otherwise() {
    let (states, now, task) = (NetworkStates::default(), Instant::now(), task_and_map(false).0);
    let nodes = [NodeId::from("a"), NodeId::from("b")];
    let reaches = |now| states.reached_until(&task, &|_| false, now).is_some();
    let sessions = nodes.clone().map(|node| states.open(&node, now).0);
    let send =
        |at: usize, accepts_connections| states.send(&nodes[at], sessions[at], map(accepts_connections), now);
    assert!(reaches(now), "the map of an earlier session is not known");
    let (a, b) = (send(0, false), send(1, false));
    states.acknowledge(&nodes[0], a);
    states.acknowledge(&nodes[1], b);
    assert!(!reaches(now));
    let (a, b) = (send(0, true), send(1, true));
    assert!(reaches(now), "it may be in effect before it is acknowledged");
    states.acknowledge(&nodes[0], a);
    states.acknowledge(&nodes[1], b);
    let (a, b) = (
        send(0, false),
        states.send(&nodes[1], sessions[1], Arc::default(), now),
    );
    assert!(reaches(now));
    states.acknowledge(&nodes[0], a);
    assert!(reaches(now), "b still sends to it");
    states.acknowledge(&nodes[1], b);
    assert!(!reaches(now));
    // A node that has lost its session is waited for only so long, and not at all if its board is gone.
    send(1, true);
    let is_gone = |node: &NodeId| *node == nodes[1];
    assert!(reaches(now) && states.reached_until(&task, &is_gone, now).is_none());
    states.close(&nodes[1], sessions[1], now);
    assert!(reaches(now) && states.reached_until(&task, &is_gone, now).is_none());
    assert_eq!(
        states.reached_until(&task, &|_| false, now + TIMEOUT),
        Some(now + RESTART_TIMEOUT),
        "its daemon may be restarting"
    );
    assert!(!reaches(now + RESTART_TIMEOUT));
}

#[test]
fn a_new_leader_waits_for_those_that_have_not_found_it() {
    let (states, now, task) = (NetworkStates::default(), Instant::now(), task_and_map(false).0);
    let nodes = [NodeId::from("a"), NodeId::from("b")];
    states.mark_away(nodes.iter().cloned(), now);
    for node in &nodes {
        assert!(states.reached_until(&task, &|_| false, now).is_some());
        let (session, _) = states.open(node, now);
        states.acknowledge(node, states.send(node, session, map(false), now));
    }
    assert!(states.reached_until(&task, &|_| false, now).is_none());
}

#[test]
fn a_node_that_stays_behind_delays_tasks_only_at_first() {
    let (states, now, task) = (NetworkStates::default(), Instant::now(), task_and_map(false).0);
    let node = NodeId::from("n");
    let reaches = |now| states.reached_until(&task, &|_| false, now).is_some();
    let (session, _) = states.open(&node, now);
    states.acknowledge(&node, states.send(&node, session, map(true), now));
    let begun = now + RESTART_TIMEOUT;
    assert!(reaches(begun), "the node owes nothing yet");
    states.send(&node, session, map(false), begun);
    states.send(&node, session, map(false), begun + TIMEOUT);
    assert!(reaches(begun + TIMEOUT));
    let late = begun + RESTART_TIMEOUT;
    assert!(!reaches(late));
    states.acknowledge(&node, states.send(&node, session, map(true), late));
    assert!(reaches(late), "the node has caught up");
}

#[test]
fn a_standalone_container_does_not_wait_for_a_daemon_to_restart() {
    let (states, now, mut task) = (NetworkStates::default(), Instant::now(), task_and_map(false).0);
    task.origin.standalone = Some(Default::default());
    states.mark_away([NodeId::from("n")].into_iter(), now);
    assert!(states.reached_until(&task, &|_| false, now).is_some());
    assert!(states.reached_until(&task, &|_| false, now + TIMEOUT).is_none());
}
