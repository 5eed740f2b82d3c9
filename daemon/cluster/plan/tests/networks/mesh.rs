//! The routing mesh's network.

use super::simulated::{Event, SimulatedNetworks};
use model::*;
use state::Transaction;

#[test]
fn the_routing_mesh_is_there_from_the_beginning_as_in_swarm() {
    let mut simulated = SimulatedNetworks::new(24);
    let ingress = simulated.view.networks().next().unwrap().clone();
    assert_eq!(ingress.spec.name, "ingress");
    assert_eq!(ingress.vni(), Some(4096));
    assert_eq!(ingress.subnet().unwrap().to_string(), "10.0.0.0/24");
    assert_eq!(ingress.given().unwrap().gateway.as_deref(), Some("10.0.0.1"));
    simulated.happen(&Event::MakeNetwork);
    simulated.happen(&Event::MakeService(2, vec![0], true, true));
    let id = simulated.overlays()[0].clone();
    let network = simulated.view.network(&id).unwrap();
    assert!(network.vni().is_some_and(|vni| vni > 4096));
    assert_eq!(network.subnet().unwrap().to_string(), "10.0.1.0/24");
    let service = simulated.nth_service(0).unwrap();
    let vips = service.endpoint.virtual_ips.unwrap();
    assert_eq!(vips[0].network_id.as_ref(), Some(&ingress.id));
    assert_eq!(vips[1].addr.as_deref(), Some("10.0.1.2/24"));
    let task = simulated.view.tasks().next().unwrap();
    let networks: Vec<_> = task.held().iter().map(|held| held.network.id.clone()).collect();
    assert_eq!(networks, [ingress.id.clone(), id]);
    assert!(task.held()[0].network.next.is_none());
}

#[test]
fn a_mesh_that_a_user_removed_comes_back_by_hand_only() {
    let mut simulated = SimulatedNetworks::new(24);
    let ingress = (**simulated.view.networks().next().unwrap()).clone();
    let cluster = (**simulated.view.cluster().unwrap()).clone();
    let mut removed = Transaction::new();
    removed.remove(ingress.clone()).update(Cluster {
        mesh_by_hand: true,
        ..cluster
    });
    simulated.commit(&removed);
    // Whoever leads, and however often.
    simulated.tick();
    assert_eq!(simulated.view.networks().count(), 0);
    assert!(simulated.view.nodes().all(|node| node.places.is_empty()));

    let mine = Network {
        id: "mine".into(),
        spec: NetworkSpec {
            name: "my-ingress".into(),
            ..ingress.spec
        },
        ..Network::default()
    };
    let mut made = Transaction::new();
    made.create(mine);
    simulated.commit(&made);
    simulated.tick();
    let mine = simulated.view.networks().next().unwrap();
    assert_eq!(mine.spec.name, "my-ingress");
    assert_eq!(mine.subnet().unwrap().to_string(), "10.0.0.0/24");
    assert!(mine.vni().is_some_and(|vni| vni > 4096), "{:?}", mine.vni());
    assert!(
        simulated
            .view
            .nodes()
            .all(|node| node.places.contains_key(&mine.id))
    );
}

#[test]
fn the_mesh_gets_a_larger_subnet_before_boards_fill_it() {
    let mut simulated = SimulatedNetworks::new(24);
    simulated.happen(&Event::MakeService(2, vec![], true, true));
    for (boards, expected) in [(128, "10.0.0.0/24"), (300, "10.1.0.0/16")] {
        let mut joined = Transaction::new();
        for number in simulated.view.nodes().count()..boards {
            joined.create(Node {
                id: format!("joined-{number}").into(),
                ..Node::default()
            });
        }
        simulated.commit(&joined);
        simulated.settle();
        let view = &simulated.view;
        let subnet = view.networks().next().unwrap().subnet().unwrap();
        assert_eq!(subnet.to_string(), expected);
        let of_boards = view.nodes().flat_map(|node| node.places.values().copied());
        let of_tasks = view.tasks().filter_map(|task| task.held().first()?.address());
        let inside = of_boards
            .chain(of_tasks)
            .filter(|address| subnet.contains(*address));
        assert_eq!(
            inside.collect::<std::collections::BTreeSet<_>>().len(),
            boards + 2
        );
    }
}
