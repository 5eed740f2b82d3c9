use super::*;
use model::network_map::{Endpoint, Overlay};
use std::net::Ipv4Addr;

fn network_map(accepts_connections: Option<bool>) -> NetworkMap {
    let endpoint = |accepts_connections| Endpoint {
        task: "t".into(),
        name: "web.1.t".into(),
        hostname: None,
        service: "s".into(),
        node: "n".into(),
        address: Ipv4Addr::new(10, 0, 1, 3),
        accepts_connections,
        targets: Vec::new(),
    };
    let network = Overlay {
        endpoints: accepts_connections.map(endpoint).into_iter().collect(),
        ..Overlay::default()
    };
    NetworkMap {
        networks: vec![network],
        ..NetworkMap::default()
    }
}

#[tokio::test]
async fn one_network_map_is_on_its_way_at_a_time() {
    let (states, node, now) = (NetworkStates::default(), NodeId::from("n"), Instant::now());
    let session = states.open(&node);
    let first = states
        .update(&node, session, network_map(None), now)
        .send
        .unwrap();
    // The same again is nothing new; another waits for the acknowledgement …
    assert_eq!(
        states.update(&node, session, network_map(None), now),
        Update::default()
    );
    let waits = states.update(&node, session, network_map(Some(true)), now);
    assert_eq!((waits.send, waits.look_again), (None, Some(now + TIMEOUT)));
    states.acknowledge(&node, first.number + 7);
    assert!(
        states
            .update(&node, session, network_map(Some(true)), now)
            .send
            .is_none()
    );
    states.acknowledge(&node, first.number);
    let second = states
        .update(&node, session, network_map(Some(true)), now)
        .send
        .unwrap();
    assert!(second.number > first.number);
    // … but not for ever.
    let late = states.update(&node, session, network_map(None), now + TIMEOUT);
    assert!(late.send.is_some());
    // What an older session has to say is of no interest.
    let next = states.open(&node);
    assert_eq!(
        states.update(&node, session, network_map(None), now),
        Update::default()
    );
    states.close(&node, session, now);
    assert!(states.update(&node, next, network_map(None), now).send.is_some());
}

#[tokio::test]
async fn a_task_is_reached_until_all_that_know_it_acknowledged_otherwise() {
    let (states, now, task) = (NetworkStates::default(), Instant::now(), TaskId::from("t"));
    let nodes = [NodeId::from("a"), NodeId::from("b")];
    let none = BTreeSet::new();
    let reaches = |now| states.reaches(&task, &none, now);
    let sessions = nodes.clone().map(|node| states.open(&node));
    let update = |at: usize, accepts_connections| {
        let sent = states
            .update(&nodes[at], sessions[at], network_map(accepts_connections), now)
            .send;
        sent.map(|network_map| network_map.number).unwrap()
    };
    assert!(reaches(now), "the map of an earlier session is not known");
    let (a, b) = (update(0, None), update(1, None));
    states.acknowledge(&nodes[0], a);
    states.acknowledge(&nodes[1], b);
    assert!(!reaches(now));
    let (a, b) = (update(0, Some(true)), update(1, Some(true)));
    assert!(reaches(now), "it may be in effect before it is acknowledged");
    states.acknowledge(&nodes[0], a);
    states.acknowledge(&nodes[1], b);
    let (a, b) = (update(0, Some(false)), update(1, None));
    assert!(reaches(now));
    states.acknowledge(&nodes[0], a);
    assert!(reaches(now), "b still sends to it");
    states.acknowledge(&nodes[1], b);
    assert!(!reaches(now));
    // A node that has lost its session is waited for only so long, and not at all if its board is gone.
    update(1, Some(true));
    let gone = BTreeSet::from([nodes[1].clone()]);
    assert!(reaches(now) && !states.reaches(&task, &gone, now));
    states.close(&nodes[1], sessions[1], now);
    assert!(reaches(now) && !states.reaches(&task, &gone, now));
    assert!(!reaches(now + TIMEOUT));
}

#[tokio::test]
async fn a_new_leader_waits_for_those_that_have_not_found_it() {
    let (states, now, task) = (NetworkStates::default(), Instant::now(), TaskId::from("t"));
    let nodes = [NodeId::from("a"), NodeId::from("b")];
    let none = BTreeSet::new();
    states.expect(nodes.iter().cloned(), now);
    for node in &nodes {
        assert!(states.reaches(&task, &none, now));
        let session = states.open(node);
        let sent = states.update(node, session, network_map(None), now).send.unwrap();
        states.acknowledge(node, sent.number);
    }
    assert!(!states.reaches(&task, &none, now));
}
