//! The choice of managers.

use crate::simulated::{SimulatedCluster, node_id, volumes};
use bramble_plan::Reason;
use jiff::SignedDuration;
use model::*;
use proptest::prelude::*;
use state::Transaction;

/// A cluster that boards founded by themselves; the first one leads. Later boards came later.
fn founded(boards: usize) -> SimulatedCluster {
    let mut simulated = SimulatedCluster::new(0, 1);
    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    cluster.keys = Some(ClusterKeys {
        join_key: Some(Hidden::new("the key on the card".to_owned())),
        ..ClusterKeys::default()
    });
    simulated.commit(Transaction::new().update(cluster));
    for number in 1..=boards {
        simulated.join(number);
        simulated.now += SignedDuration::from_secs(10);
    }
    manage(&mut simulated, 1);
    simulated.reports.leader = Some(node_id(1));
    simulated
}

/// The board is a manager now.
fn manage(simulated: &mut SimulatedCluster, number: usize) {
    simulated.edit_node(number, |node| {
        node.spec.role = NodeRole::Manager;
        node.membership.role = NodeRole::Manager;
    });
}

fn label(simulated: &mut SimulatedCluster, number: usize, name: &str, value: &str) {
    simulated.edit_node(number, |node| {
        let labels = node.description.engine.labels.get_or_insert_default();
        labels.insert(format!("bramble.{name}"), value.to_owned());
    });
}

/// The boards that are promoted now, in order.
fn promoted(simulated: &mut SimulatedCluster) -> Vec<String> {
    let planned = simulated.plan();
    let names = planned.because.into_iter().filter_map(|reason| match reason {
        Reason::Promoted { node, .. } => Some(node),
        _ => None,
    });
    names.collect()
}

#[test]
fn those_that_have_been_there_for_longest_if_nothing_else_is_known() {
    assert_eq!(promoted(&mut founded(4)), ["board-2", "board-3"]);
}

#[test]
fn wired_cool_boards_with_a_good_disk_go_before() {
    let mut simulated = founded(6);
    label(&mut simulated, 2, "wired", "false");
    label(&mut simulated, 3, "boot", "sd");
    label(&mut simulated, 4, "boot", "nvme");
    simulated.ails(5, Some(Ailment::Hot));
    // 4 and 6 have nothing against them; then comes the one with an SD card.
    assert_eq!(promoted(&mut simulated), ["board-4", "board-6"]);
    simulated.board_is(4, NodeState::Down);
    assert_eq!(promoted(&mut simulated), ["board-6", "board-3"]);
}

#[test]
fn a_node_that_cannot_read_replicated_volumes_is_not_promoted() {
    let mut simulated = founded(4);
    simulated.edit_node(2, |node| node.description.protocol = Some(model::Protocol::V1));
    assert_eq!(promoted(&mut simulated), ["board-2", "board-3"]);
    volumes::create(&mut simulated, "db", &[]);
    assert_eq!(promoted(&mut simulated), ["board-3", "board-4"]);
}

#[test]
fn nobody_loses_its_seat_to_a_better_one() {
    let mut simulated = founded(4);
    for number in 2..=3 {
        label(&mut simulated, number, "boot", "sd");
        manage(&mut simulated, number);
    }
    simulated.ails(2, Some(Ailment::UnderVoltage));
    label(&mut simulated, 4, "boot", "nvme");
    let planned = simulated.plan();
    let changes = planned
        .because
        .iter()
        .filter(|reason| matches!(reason, Reason::Promoted { .. } | Reason::Demoted { .. }));
    assert_eq!(changes.count(), 0, "{:?}", planned.because);
}

/// It is there, and its vote is not.
#[test]
fn a_manager_whose_card_is_broken_is_replaced() {
    let mut simulated = founded(4);
    (2..=3).for_each(|number| manage(&mut simulated, number));
    simulated.ails(2, Some(Ailment::ReadOnly));
    assert!(promoted(&mut simulated).is_empty(), "a restart may help");
    simulated.now += SignedDuration::from_mins(2);
    assert_eq!(promoted(&mut simulated), ["board-4"]);
    manage(&mut simulated, 4);
    simulated.settle();
    let worker = simulated.view.node(&node_id(2)).unwrap();
    assert_eq!(worker.spec.role, NodeRole::Worker);
}

/// A firewall lets it reach its leader, and nobody reach it.
#[test]
fn a_manager_out_of_reach_is_replaced_and_does_not_come_back() {
    let mut simulated = founded(5);
    (2..=3).for_each(|number| manage(&mut simulated, number));
    let replacements = |simulated: &mut SimulatedCluster, number| {
        let now = simulated.now;
        simulated.reports.note_managers([(node_id(number), false)], now);
        assert!(promoted(simulated).is_empty());
        simulated.now += SignedDuration::from_mins(5);
        assert!(promoted(simulated).is_empty(), "it may be installing a snapshot");
        simulated.now += SignedDuration::from_mins(6);
        promoted(simulated)
    };
    assert_eq!(replacements(&mut simulated, 2), ["board-4"]);
    manage(&mut simulated, 4);
    simulated.settle();
    simulated.edit_node(2, |node| {
        assert_eq!(node.spec.role, NodeRole::Worker);
        node.membership.role = NodeRole::Worker;
    });
    assert_eq!(replacements(&mut simulated, 4), ["board-5"]);
}

/// It can't be made a worker. So another manager beside it would be one too many, and go again, and come again.
#[test]
fn a_manager_that_a_person_chose_is_not_replaced() {
    let mut simulated = founded(4);
    (2..=3).for_each(|number| manage(&mut simulated, number));
    simulated.edit_node(2, |node| node.membership.by_hand = true);
    simulated.board_is(2, NodeState::Down);
    simulated.now += SignedDuration::from_mins(2);
    assert!(promoted(&mut simulated).is_empty());
}

proptest! {
    /// However the boards are: an odd number of managers, and as many as there should be.
    #[test]
    fn as_many_as_wanted_however_they_are(boards in 3..9usize, ill: [bool; 9], wired: [bool; 9], sd: [bool; 9]) {
        let mut simulated = founded(boards);
        for number in 2..=boards {
            simulated.ails(number, ill[number].then_some(Ailment::Hot));
            label(&mut simulated, number, "wired", &wired[number].to_string());
            label(&mut simulated, number, "boot", if sd[number] { "sd" } else { "usb" });
        }
        let wanted = if boards < 7 { 3 } else { 5 };
        let chosen = promoted(&mut simulated);
        prop_assert_eq!(chosen.len() + 1, wanted);
        // None that is ill was chosen while a well one was left.
        let number = |name: &String| name.trim_start_matches("board-").parse::<usize>().unwrap();
        let well = (2..=boards).filter(|number| !ill[*number]).count();
        let chosen_well = chosen.iter().filter(|name| !ill[number(name)]).count();
        prop_assert_eq!(chosen_well, well.min(wanted - 1));
    }
}

#[test]
fn a_drained_third_board_gets_a_vote_only_if_it_is_a_witness() {
    for (is_witness, expected) in [(false, 0), (true, 2)] {
        let mut simulated = founded(3);
        simulated.edit_node(3, |node| {
            node.spec.availability = Availability::Drain;
            node.description.witness = is_witness;
        });
        assert_eq!(promoted(&mut simulated).len(), expected);
    }
}
