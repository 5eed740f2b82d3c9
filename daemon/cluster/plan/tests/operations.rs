//! Operations end done or undone, whatever fails in whichever phase, and no task ever runs without a row that was written.

use crate::simulated::{SECOND, SimulatedCluster, disks, effort, node_id, spec};
use jiff::SignedDuration;
use management::*;
use model::*;
use rand::RngExt as _;

const MINUTE: SignedDuration = SignedDuration::from_mins(1);

#[derive(Clone, Copy, Debug)]
enum Fault {
    Leader,
    Cancel,
    /// Both boards lose power for half a minute.
    Restart,
    /// These boards lose power, and return after the operation has ended without them.
    Boards(&'static [usize]),
}

const FAULTS: [Fault; 6] = [
    Fault::Restart,
    Fault::Leader,
    Fault::Cancel,
    Fault::Boards(&[1]),
    Fault::Boards(&[2]),
    Fault::Boards(&[1, 2]),
];

/// Three boards, and a database that writes to its volume on the first.
fn with_database(seed: u64) -> SimulatedCluster {
    let mut simulated = SimulatedCluster::new(3, seed);
    simulated.disks.acknowledged.insert("db".to_owned(), 0);
    spec::create(
        &mut simulated,
        "postgres",
        &["replicas=1", "image=ok", "mount=db"],
    );
    simulated.pass(MINUTE);
    assert_eq!(runs_on(&simulated), [node_id(1)]);
    simulated
}

fn runs_on(simulated: &SimulatedCluster) -> Vec<NodeId> {
    let runs =
        |task: &&std::sync::Arc<Task>| task.is_wanted() && simulated.seen(task).state == TaskState::Running;
    let running = simulated.view.tasks().filter(runs);
    running.filter_map(|task| task.node_id.clone()).collect()
}

fn status(simulated: &SimulatedCluster) -> OperationStatus {
    simulated.view.operations().next().unwrap().status.clone()
}

fn move_db(from: NodeId, to: NodeId) -> OperationSpec {
    OperationSpec::Move(Move {
        volumes: vec!["db".to_owned()],
        from,
        to,
        ..Move::default()
    })
}

/// Has each fault happen after each number of commits of an operation, and hands each cluster to `check` once all is well again. Returns the phases
/// in which faults happened.
fn with_every_fault(spec: &OperationSpec, check: impl Fn(&SimulatedCluster, OperationState)) -> Vec<String> {
    let mut phases = Vec::new();
    for (fault, commits) in FAULTS
        .into_iter()
        .flat_map(|fault| (0..24).map(move |commits| (fault, commits)))
    {
        let mut simulated = with_database(commits);
        disks::start(&mut simulated, spec).unwrap();
        simulated.pass_commits(commits, MINUTE);
        let before = status(&simulated);
        phases.push(format!("{} {}", before.state, before.phase));
        match fault {
            Fault::Leader => simulated.new_leader(),
            Fault::Cancel => {
                let is_refused = disks::cancel(&mut simulated).is_err();
                assert_eq!(is_refused, before.state != OperationState::Running);
            }
            Fault::Restart => {
                for state in [NodeState::Down, NodeState::Ready] {
                    (1..=2).for_each(|board| simulated.board_is(board, state));
                    simulated.pass(SECOND * 30);
                }
            }
            Fault::Boards(boards) => {
                boards
                    .iter()
                    .for_each(|board| simulated.board_is(*board, NodeState::Down));
                simulated.pass(MINUTE * 11);
                assert!(status(&simulated).state.has_ended(), "{fault:?} in {before:?}");
                simulated.new_leader();
                boards
                    .iter()
                    .for_each(|board| simulated.board_is(*board, NodeState::Ready));
            }
        }
        simulated.pass(MINUTE * 5);
        let after = status(&simulated);
        println!("{fault:?} in {} {}: {}", before.state, before.phase, after.state);
        assert!(after.state.has_ended() && after.remaining.is_empty(), "{after:?}");
        assert!(simulated.disks.held.is_empty());
        if matches!(fault, Fault::Leader | Fault::Restart) || before.state != OperationState::Running {
            assert_eq!(after.state, OperationState::Done);
        }
        check(&simulated, after.state);
    }
    phases
}

fn covers(phases: &[String], expected: &str) {
    for phase in expected.split(", ") {
        assert!(
            phases.iter().any(|seen| seen.starts_with(phase)),
            "no fault in {phase}"
        );
    }
}

#[test]
#[ignore = "long simulation"]
fn move_ends_done_or_undone_after_a_fault_in_any_phase() {
    let phases = with_every_fault(&move_db(node_id(1), node_id(2)), |simulated, state| {
        let home = node_id(if state == OperationState::Done { 2 } else { 1 });
        let places: Vec<&NodeId> = simulated.disks.rows.keys().map(|(node, _)| node).collect();
        assert_eq!(places, [&home]);
        assert_eq!(disks::show(simulated), [format!("db: {home} files chosen")]);
        assert_eq!(runs_on(simulated), [home]);
    });
    covers(
        &phases,
        "running pending, running measuring, running pulling, running copying, running stopping, running syncing, finishing, done",
    );
}

#[test]
#[ignore = "long simulation"]
fn replication_ends_done_or_undone_after_a_fault_in_any_phase() {
    let spec = OperationSpec::Replicate(Replicate {
        volume: "db".to_owned(),
        node: node_id(1),
        size: None,
    });
    let phases = with_every_fault(&spec, |simulated, state| {
        let replicated: Vec<&str> = simulated
            .view
            .volumes()
            .map(|volume| &*volume.spec.name)
            .collect();
        let is_done = state == OperationState::Done;
        assert_eq!(replicated, ["db"][..usize::from(is_done)]);
        assert_eq!(simulated.disks.rows.is_empty(), is_done);
        assert_eq!(runs_on(simulated).len(), 1);
    });
    covers(
        &phases,
        "running measuring, running creating, running opening, running copying, running stopping, running syncing, running closing, finishing",
    );
}

#[test]
#[ignore = "long simulation"]
fn database_never_runs_without_its_rows_in_random_lives() {
    for seed in 0..effort(4, 40) {
        let mut simulated = with_database(seed);
        simulated.short_lived = seed % 2 == 0;
        for _ in 0..60 {
            act_at_random(&mut simulated);
            let seconds = simulated.rng.random_range(1..8);
            simulated.pass(SECOND * seconds);
        }
        for board in 1..=3 {
            simulated.board_is(board, NodeState::Ready);
            simulated.edit_node(board, |node| node.spec.availability = Availability::Active);
        }
        simulated.disks.full.clear();
        spec::change(
            &mut simulated,
            "postgres",
            &["replicas=1", "constraint=node.hostname!=none"],
        );
        simulated.pass(MINUTE * 15);
        assert_eq!(runs_on(&simulated).len(), 1, "seed {seed}");
        assert_eq!(simulated.disks.rows.len(), 1, "seed {seed}: a twin is left");
    }
}

fn act_at_random(simulated: &mut SimulatedCluster) {
    let board = simulated.rng.random_range(1..=3);
    let availability = |simulated: &mut SimulatedCluster, wanted| {
        simulated.edit_node(board, |node| node.spec.availability = wanted)
    };
    match simulated.rng.random_range(0..14) {
        0 => simulated.board_is(board, NodeState::Down),
        1 | 2 => simulated.board_is(board, NodeState::Ready),
        3 => availability(simulated, Availability::Drain),
        4 | 5 => availability(simulated, Availability::Active),
        6 => simulated.new_leader(),
        7 => spec::change(simulated, "postgres", &["force", "replicas=1"]),
        8 => spec::change(simulated, "postgres", &["replicas=0"]),
        9 => spec::change(
            simulated,
            "postgres",
            &[&format!("constraint=node.hostname!=board-{board}")],
        ),
        10 if simulated.view.operations().next().is_some() => drop(disks::cancel(simulated)),
        11 => simulated.disks.full = [node_id(board)].into(),
        _ => {
            let from = simulated
                .view
                .local_volume("db")
                .and_then(|volume| volume.chosen.clone());
            // It is refused while a board is down or another operation has the volume.
            let _ = disks::start(simulated, &move_db(from.unwrap(), node_id(board)));
        }
    }
}
