//! Addresses are free again once their owners are gone, and not before.

use super::laws::virtual_address;
use super::simulated::{Event, SimulatedNetworks};
use crate::simulated::effort;
use model::*;
use std::collections::BTreeSet;

/// A small network through which thousands of tasks go.
#[test]
#[ignore = "long simulation"]
fn thousands_of_tasks_go_through_a_small_network() {
    let mut simulated = SimulatedNetworks::new(28);
    simulated.happen(&Event::MakeNetwork);
    let mut all = BTreeSet::new();
    for _ in 0..400 {
        simulated.happen(&Event::MakeService(5, vec![0], false, true));
        let running: Vec<_> = simulated.view.tasks().flat_map(|task| task.held()).collect();
        assert_eq!(running.len(), 5, "all have their addresses");
        all.extend(running.iter().map(|held| held.address().unwrap()));
        simulated.happen(&Event::RemoveService(0));
    }
    assert_eq!(all.len(), 13, "all but the gateway's had their turn");
    assert!(simulated.view.nodes().all(|node| node.places.len() == 1));
}

#[test]
fn a_service_keeps_its_address_in_a_network_that_it_leaves_until_its_last_task_there_has_ended() {
    let mut simulated = SimulatedNetworks::new(24);
    simulated.happen(&Event::MakeNetwork);
    simulated.happen(&Event::MakeNetwork);
    simulated.happen(&Event::MakeService(3, vec![0], false, true));
    let [old, new] = [0, 1].map(|at| simulated.overlays()[at].clone());
    let at =
        |simulated: &SimulatedNetworks, network| virtual_address(&simulated.nth_service(0).unwrap(), network);
    let before = at(&simulated, &old);
    assert!(before.is_some());
    simulated.happen(&Event::Move(0, 1));
    let mut kept = 0;
    for _ in 0..20 {
        let joins = |task: &Task| task.joined().any(|wish| wish.target() == old.as_str());
        let there = simulated.view.tasks().any(|task| joins(task));
        assert_eq!(at(&simulated, &old), before.clone().filter(|_| there));
        assert!(at(&simulated, &new).is_some());
        kept += usize::from(there);
        simulated.tick();
    }
    assert!((1..20).contains(&kept), "{kept}");
}

#[test]
fn a_service_keeps_its_address_for_tasks_that_still_wait_for_theirs() {
    let mut simulated = SimulatedNetworks::new(28);
    simulated.happen(&Event::MakeNetwork);
    simulated.happen(&Event::MakeNetwork);
    simulated.happen(&Event::MakeService(8, vec![], true, true));
    simulated.happen(&Event::MakeService(2, vec![0], true, true));
    let waiting = |simulated: &SimulatedNetworks| {
        let mut tasks = simulated.view.tasks();
        tasks.any(|task| task.held().is_empty() && !task.status.state.is_final())
    };
    assert!(waiting(&simulated), "the routing mesh is full");
    simulated.happen(&Event::Move(1, 1));
    assert!(waiting(&simulated));
    // There is room now. Each step checks that a task's service has its address where the task is.
    simulated.happen(&Event::RemoveService(0));
    for _ in 0..10 {
        simulated.tick();
    }
    assert!(!waiting(&simulated));
}

#[test]
#[ignore = "long simulation"]
fn thousands_of_networks_come_and_go_and_leave_their_subnets() {
    let mut simulated = SimulatedNetworks::new(24);
    let mut all = BTreeSet::new();
    for _ in 0..effort(1_000, 10_000) {
        simulated.happen(&Event::MakeNetwork);
        let network = simulated.view.network(&simulated.overlays()[0]).unwrap().clone();
        let configs = network
            .ipam_options
            .iter()
            .flat_map(|ipam| ipam.configs.iter().flatten());
        all.extend(configs.filter_map(|config| config.subnet.clone()));
        simulated.happen(&Event::RemoveNetwork(0));
    }
    assert_eq!(all, ["10.0.1.0/24", "fd00::/64"].map(str::to_owned).into());
}

#[test]
fn a_network_that_is_used_up_leaves_tasks_waiting_with_a_reason() {
    let mut simulated = SimulatedNetworks::new(29);
    simulated.happen(&Event::MakeNetwork);
    // Six addresses, less the gateway, the virtual one and one a board: one or two tasks.
    simulated.happen(&Event::MakeService(6, vec![0], false, true));
    let waiting: Vec<_> = simulated
        .view
        .tasks()
        .filter(|task| task.status.state < TaskState::Assigned)
        .filter_map(|task| task.status.err.clone())
        .collect();
    assert!(!waiting.is_empty());
    for err in waiting {
        assert!(
            err.starts_with("no available IPv4 addresses on this network's address pools: net"),
            "{err}"
        );
    }
    let running = simulated
        .view
        .tasks()
        .filter(|task| task.status.state == TaskState::Running)
        .count();
    assert!(running >= 1);
    // Once others have gone, they get their turn.
    simulated.happen(&Event::Scale(0, 1));
    simulated.tick();
    assert_eq!(
        simulated
            .view
            .tasks()
            .filter(|task| task.status.state == TaskState::Running)
            .count(),
        1
    );
}
