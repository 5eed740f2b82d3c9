//! Trials of the boards' settings. `owner` has their random orders.

use crate::owner::board_settings::{change, give_image, is_settled, module, stored};
use crate::owner::home::Home;
use crate::simulated::node_id;
use crate::simulated::settings::{HANGS, RARE};
use management::{ApplySettings, OperationSpec};
use model::board_settings::TriedSettings;
use model::{NodeRole, NodeState};
use state::Transaction;

/// Three boards with the image, of which board 1 leads.
fn home() -> Home {
    let mut home = Home::new(1, Some(2));
    for board in 1..=3 {
        give_image(&mut home, board);
    }
    home.simulated.reports.leader = Some(node_id(1));
    home
}

fn tried(home: &Home) -> Vec<usize> {
    home.simulated
        .disks
        .trials
        .iter()
        .map(|(board, _)| *board)
        .collect()
}

fn set_module(home: &mut Home, name: &str, board: Option<usize>) -> Result<(), String> {
    let id = change(home, module(name, board))?;
    home.follow(&id)
}

fn make_managers(home: &mut Home, boards: &[usize]) {
    for board in boards {
        home.simulated.edit_node(*board, |node| {
            (node.spec.role, node.membership.role) = (NodeRole::Manager, NodeRole::Manager);
        });
    }
}

#[test]
fn boards_try_a_change_in_turn_and_the_leader_last() {
    let home = &mut home();
    make_managers(home, &[1, 2, 3]);
    set_module(home, "sg", None).unwrap();

    assert_eq!(tried(home), [2, 3, 1]);
    assert!(is_settled(home) && stored(home).proposal.is_none());
    home.until_running();
}

#[test]
fn a_failed_trial_reaches_no_second_board_and_stores_nothing() {
    let home = &mut home();
    let error = set_module(home, HANGS, None).unwrap_err();
    home.pass(60);

    assert!(error.contains("board-2: it took the settings back"), "{error}");
    assert_eq!(tried(home), [2]);
    assert_eq!(stored(home).all.tried, TriedSettings::default());
    assert!(is_settled(home) && stored(home).failures.is_empty());
}

#[test]
fn no_board_restarts_if_another_would_refuse_the_change() {
    let home = &mut home();
    let error = set_module(home, RARE, None).unwrap_err();

    assert!(
        error.contains("board-3: its system has no kernel module"),
        "{error}"
    );
    assert!(tried(home).is_empty());
}

#[test]
fn a_change_that_would_cost_the_quorum_is_refused() {
    let home = &mut home();
    make_managers(home, &[1, 2, 3]);
    home.simulated.board_is(3, NodeState::Down);

    let refusal = set_module(home, "sg", None).unwrap_err();
    assert!(
        refusal.contains("no quorum, as board-3 does not answer"),
        "{refusal}"
    );
}

#[test]
fn boards_that_were_off_or_are_new_catch_up_by_themselves() {
    let home = &mut home();
    home.simulated.board_is(3, NodeState::Down);
    home.pass(1);
    set_module(home, "sg", None).unwrap();
    assert_eq!(tried(home), [2, 1]);

    home.simulated.board_is(3, NodeState::Ready);
    let new = home.simulated.join_next();
    give_image(home, new);
    home.until("the late boards", is_settled);
    assert_eq!(tried(home), [2, 1, 3, new]);
}

#[test]
fn a_late_boards_failure_is_a_condition_and_is_only_repeated_on_request() {
    let home = &mut home();
    home.simulated.board_is(3, NodeState::Down);
    home.pass(1);
    set_module(home, HANGS, Some(3)).unwrap();

    home.simulated.board_is(3, NodeState::Ready);
    home.until("the condition", |home| {
        home.is_told("bramble board settings apply --board board-3")
    });
    home.simulated.new_leader();
    home.pass(300);
    assert_eq!(tried(home), [3]);

    let again = OperationSpec::ApplySettings(ApplySettings::default());
    home.carry_out(&again).unwrap_err();
    assert_eq!(tried(home), [3, 3]);

    set_module(home, "sg", Some(3)).unwrap();
    home.pass(1);
    assert!(!home.is_told("lacks settings"));
}

#[test]
fn exceptions_pass_to_a_board_with_the_same_name_or_end_with_their_node() {
    let home = &mut home();
    let other = home.add_board("other");
    give_image(home, other);
    for board in [3, other] {
        set_module(home, "sg", Some(board)).unwrap();
    }

    let new = home.add_board("board-3");
    give_image(home, new);
    home.simulated
        .edit_node(new, |node| node.membership.by_join_key = Some(true));
    for board in [3, other] {
        let node = (**home.simulated.view.node(&node_id(board)).unwrap()).clone();
        home.simulated.commit(Transaction::new().remove(node));
    }

    home.until("the new card's trial", |home| tried(home).contains(&new));
    assert_eq!(
        Vec::from_iter(stored(home).exceptions.into_keys()),
        [node_id(new)]
    );
}

#[test]
fn a_cluster_without_settings_leaves_those_of_an_earlier_cluster_alone() {
    let home = &mut home();
    home.simulated.edit_node(3, |node| {
        node.description.settings.as_mut().unwrap().revisions.wifi = Some(1);
    });
    home.pass(60);
    assert!(tried(home).is_empty());
}
