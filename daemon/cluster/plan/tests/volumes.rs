//! Whatever happens to boards, managers and the connections between them: never may two boards write a volume, and nobody opens a copy
//! that lacks something that was acknowledged. `simulated::volumes` looks at both after every step.
//!
//! `PROPTEST_CASES=n PROPTEST_RNG_SEED=$RANDOM cargo test -p bramble-plan volumes::` tries n new cases.

use crate::simulated::{self, SimulatedCluster, assigned, effort, node_id, spec, volumes};
use jiff::SignedDuration;
use model::{Availability, CopyState, NodeId, NodeState, TaskState};
use proptest::prelude::*;
use std::collections::BTreeSet;

const BOARDS: usize = 4;

#[derive(Clone, Debug)]
enum Event {
    /// A board hears of no manager, and runs on.
    Unheard(usize),
    /// Managers give a board up: it is off, or goes on unheard.
    Down(usize),
    /// It is there again.
    Up(usize),
    /// It is off for a moment.
    Restart(usize),
    /// It starts with an older copy of its card.
    OlderCard(usize),
    /// Other boards don't reach its copies, or do again.
    Connected(usize, bool),
    Drain(usize, bool),
    Update,
    Replicas(u64),
    Copies(u8),
    /// A person wants the volume on this board.
    Move(usize),
    Leader,
    Pass(u64),
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let board = || 1..=BOARDS;
    let one = prop_oneof![
        board().prop_map(Event::Unheard),
        board().prop_map(Event::Down),
        board().prop_map(Event::Up),
        board().prop_map(Event::Up),
        board().prop_map(Event::Restart),
        board().prop_map(Event::OlderCard),
        (board(), any::<bool>()).prop_map(|(board, is)| Event::Connected(board, is)),
        (board(), any::<bool>()).prop_map(|(board, drain)| Event::Drain(board, drain)),
        Just(Event::Update),
        (0..3u64).prop_map(Event::Replicas),
        (1..=2u8).prop_map(Event::Copies),
        board().prop_map(Event::Move),
        Just(Event::Leader),
        (1..8u64).prop_map(Event::Pass),
        (1..8u64).prop_map(Event::Pass),
        Just(Event::Pass(2_000)),
    ];
    prop::collection::vec(one, 0..50)
}

fn happen(simulated: &mut SimulatedCluster, event: &Event) {
    match event {
        Event::Unheard(board) => drop(simulated.devices.unheard.insert(node_id(*board))),
        Event::Down(board) => simulated.board_is(*board, NodeState::Down),
        Event::Up(board) => {
            simulated.devices.unheard.remove(&node_id(*board));
            simulated.board_is(*board, NodeState::Ready);
        }
        Event::Restart(board) => volumes::restart(simulated, &node_id(*board)),
        Event::OlderCard(board) => {
            let (node, volume) = (node_id(*board), simulated.view.volumes().next().unwrap());
            // Else all is lost, and nobody opens the volume any more.
            if volume
                .copies
                .iter()
                .any(|copy| copy.node != node && copy.state == CopyState::InStep)
            {
                volumes::older_card(simulated, &node);
            }
        }
        Event::Connected(board, true) => drop(simulated.devices.unconnected.remove(&node_id(*board))),
        Event::Connected(board, false) => drop(simulated.devices.unconnected.insert(node_id(*board))),
        Event::Drain(board, drain) => simulated.edit_node(*board, |node| {
            node.spec.availability = match drain {
                true => Availability::Drain,
                false => Availability::Active,
            };
        }),
        Event::Update => spec::change(simulated, "db", &["force"]),
        Event::Replicas(count) => spec::change(simulated, "db", &[&format!("replicas={count}")]),
        Event::Copies(copies) => {
            let mut volume = (**simulated.view.volumes().next().unwrap()).clone();
            volume.spec.copies = *copies;
            simulated.commit(state::Transaction::new().update(volume));
        }
        Event::Move(board) => volumes::move_to(simulated, "db", node_id(*board)),
        Event::Leader => simulated.new_leader(),
        Event::Pass(seconds) => simulated.pass(SignedDuration::from_secs(*seconds as i64)),
    }
    simulated.pass(simulated::SECOND);
}

/// All is well again: the task runs where its volume is open, and both copies have everything.
fn rest(simulated: &mut SimulatedCluster) {
    for board in 1..=BOARDS {
        happen(simulated, &Event::Connected(board, true));
        happen(simulated, &Event::Up(board));
        happen(simulated, &Event::Drain(board, false));
    }
    happen(simulated, &Event::Copies(2));
    spec::change(simulated, "db", &["replicas=1", "image=last", "force"]);
    simulated.devices.lossy = false;
    simulated.pass(SignedDuration::from_mins(45));
    let volume = simulated.view.volumes().next().unwrap();
    let shown = volumes::show(simulated);
    assert_eq!(volume.copies.len(), 2, "{shown:?}");
    assert_eq!(volume.move_to, None, "{shown:?}");
    assert!(
        volume.copies.iter().all(|copy| copy.state == CopyState::InStep),
        "{shown:?}"
    );
    let tasks = simulated.tasks(&"db".into());
    let running = tasks.iter().find(|task| task.status.state == TaskState::Running);
    let node = running.and_then(|task| task.node_id.clone());
    assert!(node.is_some() && node == volume.writer, "{shown:?}: {tasks:#?}");
}

/// The numbers of the boards that the store has copies on.
fn boards(simulated: &SimulatedCluster) -> Vec<usize> {
    let volume = simulated.view.volumes().next().unwrap();
    let is_on = |board: &usize| volume.copy_on(&node_id(*board)).is_some();
    (1..=BOARDS).filter(is_on).collect()
}

#[test]
fn boards_that_an_older_list_lacks_keep_the_last_files() {
    let mut simulated = SimulatedCluster::new(BOARDS, 1);
    volumes::create(&mut simulated, "db", &[]);
    spec::create(
        &mut simulated,
        "db",
        &["replicas=1", "image=ok", "monitor=1ns", "mount=db"],
    );
    simulated.pass(SignedDuration::from_mins(1));
    let (earlier, first) = (simulated.view.clone(), boards(&simulated));
    for board in &first {
        happen(&mut simulated, &Event::Drain(*board, true));
        simulated.pass(SignedDuration::from_mins(45));
    }
    for board in &first {
        happen(&mut simulated, &Event::Drain(*board, false));
    }
    let last = boards(&simulated);
    assert!(
        last.len() == 2 && last.iter().all(|board| !first.contains(board)),
        "{last:?}"
    );
    assigned::restore(&mut simulated, &earlier);
    simulated.pass(SignedDuration::from_mins(1));
    let last: Vec<_> = last.into_iter().map(node_id).collect();
    assert_eq!(assigned::left(&simulated), last);
}

#[test]
fn files_are_kept_when_managers_return_to_before_the_first_write() {
    use Event::{Copies, Down, Pass, Replicas, Unheard, Up};
    let mut simulated = SimulatedCluster::new(BOARDS, 0);
    let play = |simulated: &mut SimulatedCluster, events: &[Event]| {
        events.iter().for_each(|event| happen(simulated, event));
    };
    volumes::create(&mut simulated, "db", &[]);
    spec::create(
        &mut simulated,
        "db",
        &["replicas=0", "image=ok", "monitor=1ns", "mount=db"],
    );
    play(&mut simulated, &[Down(1), Pass(2_000)]);
    let earlier = simulated.view.clone();
    // The writer does not hear that the other copy is given up.
    play(&mut simulated, &[Replicas(1), Unheard(2), Copies(1), Down(2)]);
    assigned::restore(&mut simulated, &earlier);
    play(&mut simulated, &[Copies(1), Up(2), Pass(60)]);
    assert_eq!(assigned::left(&simulated), [node_id(2)]);
}

#[test]
fn volumes_of_one_service_are_on_the_same_boards() {
    // They come with the service, or were made before it.
    for seconds in [0, 10] {
        let mut simulated = SimulatedCluster::new(BOARDS, 1);
        volumes::create(&mut simulated, "config", &[]);
        volumes::create(&mut simulated, "data", &[]);
        simulated.pass(SignedDuration::from_secs(seconds));
        spec::create(
            &mut simulated,
            "files",
            &["replicas=1", "image=ok", "mount=config", "mount=data"],
        );
        for _ in 0..60 {
            simulated.pass(SignedDuration::from_secs(1));
        }
        let shown = volumes::show(&simulated);
        let tasks = simulated.tasks(&"files".into());
        assert!(
            tasks.iter().any(|task| task.status.state == TaskState::Running),
            "{shown:?}: {tasks:#?}"
        );
        let copies = simulated.view.volumes().map(|volume| {
            let boards = volume.copies.iter().map(|copy| copy.node.clone());
            boards.collect::<BTreeSet<NodeId>>()
        });
        let copies: BTreeSet<_> = copies.collect();
        assert_eq!(copies.len(), 1, "{shown:?}");
    }
}

#[test]
fn volumes_with_one_copy_leave_a_drained_board_together() {
    // The third board has room for both, or for either of them.
    for (room, runs) in [(1_000, true), (250, false)] {
        let mut simulated = SimulatedCluster::new(3, 1);
        simulated.devices.rooms.insert(node_id(2), 150);
        volumes::create(&mut simulated, "config", &["copies=1"]);
        volumes::create(&mut simulated, "data", &["copies=1", "size=200"]);
        let words = ["replicas=1", "image=ok", "mount=config", "mount=data"];
        spec::create(&mut simulated, "files", &words);
        simulated.pass(SignedDuration::from_secs(10));
        // Boards with fewer volumes come first.
        volumes::create(&mut simulated, "pages", &["copies=1"]);
        simulated.pass(SignedDuration::from_secs(10));
        simulated.devices.rooms.insert(node_id(3), room);
        simulated.pass(SignedDuration::from_secs(10));
        happen(&mut simulated, &Event::Drain(1, true));
        simulated.pass(SignedDuration::from_secs(60));
        let (shown, tasks) = (volumes::show(&simulated), simulated.tasks(&"files".into()));
        let is_running = tasks.iter().any(|task| task.status.state == TaskState::Running);
        let expected = match runs {
            true => ["config: open on n3; n3 in step", "data: open on n3; n3 in step"],
            false => ["config: closed; n1 in step", "data: closed; n1 in step"],
        };
        assert_eq!(shown[..2], expected, "{tasks:#?}");
        assert_eq!(is_running, runs, "{tasks:#?}");
    }
}

#[test]
fn a_person_moves_volumes_that_are_used_together() {
    let mut simulated = SimulatedCluster::new(3, 1);
    volumes::create(&mut simulated, "config", &["copies=1"]);
    volumes::create(&mut simulated, "data", &["copies=1"]);
    let words = ["replicas=1", "image=ok", "mount=config", "mount=data"];
    spec::create(&mut simulated, "files", &words);
    simulated.pass(SignedDuration::from_secs(10));
    for name in ["config", "data"] {
        volumes::move_to(&mut simulated, name, node_id(3));
        simulated.pass(simulated::SECOND);
    }
    simulated.pass(SignedDuration::from_secs(60));
    let expected = ["config: open on n3; n3 in step", "data: open on n3; n3 in step"];
    assert_eq!(volumes::show(&simulated), expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(effort(16, 128)))]

    #[test]
    #[ignore = "long simulation"]
    fn one_board_writes_and_nothing_is_lost(events in events(), seed in any::<u64>()) {
        let mut simulated = SimulatedCluster::new(BOARDS, seed);
        simulated.devices.lossy = true;
        volumes::create(&mut simulated, "db", &[]);
        spec::create(&mut simulated, "db", &["replicas=1", "image=ok", "monitor=1ns", "mount=db"]);
        for event in &events {
            happen(&mut simulated, event);
        }
        rest(&mut simulated);
    }

    /// `simulated::assigned` looks after every step whether a board has the last of what was written before.
    #[test]
    #[ignore = "long simulation"]
    fn no_board_loses_what_managers_with_an_earlier_state_do_not_know(
        before in events(), since in events(), after in events(), seed in any::<u64>(),
    ) {
        let mut simulated = SimulatedCluster::new(BOARDS, seed);
        volumes::create(&mut simulated, "db", &[]);
        spec::create(&mut simulated, "db", &["replicas=1", "image=ok", "monitor=1ns", "mount=db"]);
        // What an older card has lost, no manager can keep.
        let happens = |event: &&Event| !matches!(event, Event::OlderCard(_));
        for event in before.iter().filter(happens) {
            happen(&mut simulated, event);
        }
        let earlier = simulated.view.clone();
        for event in since.iter().filter(happens) {
            happen(&mut simulated, event);
        }
        assigned::restore(&mut simulated, &earlier);
        for event in after.iter().filter(happens) {
            happen(&mut simulated, event);
        }
        for board in 1..=BOARDS {
            happen(&mut simulated, &Event::Connected(board, true));
            happen(&mut simulated, &Event::Up(board));
        }
        simulated.pass(SignedDuration::from_mins(45));
    }
}
