//! An owner retires, replaces and renames the board that has the app.

use super::home::{Home, SERVICES};
use super::is_replicated;
use crate::simulated::node_id;
use management::{AppWish, BoardAction, Departure, DeparturePlan, OperationSpec, SystemDisk};
use model::{NodeState, OperationId};
use rand::RngExt as _;
use rand::rngs::StdRng;

const MAX_SECONDS: usize = 600;

/// The leader's plan for a board.
pub fn plan(home: &Home, board: usize, successor: Option<usize>) -> DeparturePlan {
    let choices = Departure {
        successor: successor.map(node_id),
        ..Departure::default()
    };
    home.cluster().departure(&node_id(board), choices).unwrap()
}

/// Follows an operation, while the boards take on the roles that the leader gives them.
fn follow(home: &mut Home, id: &OperationId) -> Result<(), String> {
    for _ in 0..MAX_SECONDS {
        if home.operation(id).status.state.has_ended() {
            break;
        }
        for board in home.simulated.boards() {
            let node = home.simulated.view.node(&node_id(board)).unwrap();
            if node.membership.role != node.spec.role {
                home.simulated
                    .edit_node(board, |node| node.membership.role = node.spec.role);
            }
        }
        home.pass(1);
    }
    home.follow(id)
}

/// The simulated disks check that no program ever runs without a record that it has written.
pub fn retire(home: &mut Home, rng: &mut StdRng) {
    let (board, new) = (home.boards()[0], home.simulated.join_next());
    let is_stopped = rng.random_bool(0.3);
    if is_stopped {
        home.wish(AppWish::Stop).unwrap();
    }
    home.pass(15);

    // An earlier failure may have left a twin, which the owner has to give up.
    let choices = Departure {
        successor: rng.random::<bool>().then(|| node_id(new)),
        leaves_files: true,
        ..Departure::default()
    };
    let spec = BoardAction::Retire(choices).on(&node_id(board));
    let id = home.start(&spec).unwrap();
    home.pass(rng.random_range(0..20));
    match rng.random_range(0..3) {
        0 => home.simulated.new_leader(),
        1 => drop(home.cancel(&id)),
        _ => {}
    }
    if let Err(error) = follow(home, &id) {
        assert!(error.starts_with("cancelled"), "{error}");
        home.pass(15);
        let id = home.start(&spec).unwrap();
        follow(home, &id).unwrap();
    }

    assert!(!home.simulated.boards().contains(&board));
    if is_stopped {
        home.wish(AppWish::Start).unwrap();
    }
}

pub fn replace_dead(home: &mut Home, rng: &mut StdRng) {
    home.back_up();
    if is_replicated(home) {
        home.until("both copies", |home| home.status().risks.is_empty());
    }
    let (board, new) = (home.boards()[0], home.simulated.join_next());
    home.simulated.board_is(board, NodeState::Down);
    home.until("the condition", |home| home.is_told("bramble board replace"));

    let plan = plan(home, board, rng.random::<bool>().then_some(new));
    assert!(plan.is_dead && plan.is_ready(), "{plan:?}");
    let id = home.start(&plan.operation).unwrap();
    home.pass(rng.random_range(0..8));
    if rng.random() {
        home.simulated.new_leader();
    }
    follow(home, &id).unwrap();

    assert!(!home.simulated.boards().contains(&board));
    home.restored.clear();
}

/// The board gets its name back, as the other steps know boards by their numbers.
pub fn rename(home: &mut Home, _: &mut StdRng) {
    home.pass(30);
    let tasks = |home: &Home| SERVICES.map(|name| home.running(name)[0].id.clone());
    let (board, before) = (node_id(home.boards()[0]), tasks(home));
    let own = home
        .simulated
        .view
        .node(&board)
        .unwrap()
        .description
        .hostname
        .clone();

    for name in ["cellar".to_owned(), own] {
        home.carry_out(&BoardAction::Rename(name).on(&board)).unwrap();
        home.pass(5);
        assert_eq!(tasks(home), before);
    }
}

/// Gives a board Bramble's image, and returns the move of its system.
pub fn system_move(home: &mut Home, board: usize) -> OperationSpec {
    home.simulated.edit_node(board, |node| {
        let labels = node.description.engine.labels.get_or_insert_default();
        labels
            .entry(model::SYSTEM_LABEL.into())
            .or_insert_with(|| "1".into());
    });
    let disk = SystemDisk {
        device: "sda".to_owned(),
        consent: "code".to_owned(),
    };
    BoardAction::MoveSystem(disk).on(&node_id(board))
}

/// The board takes tasks again afterwards, however the move ends.
pub fn move_system(home: &mut Home, rng: &mut StdRng) {
    home.pass(15);
    let number = home.boards()[0];
    let (board, spec) = (node_id(number), system_move(home, number));
    let availability = |home: &Home| home.simulated.view.node(&board).unwrap().spec.availability;
    let before = availability(home);

    let id = home.start(&spec).unwrap();
    home.pass(rng.random_range(0..6));
    match rng.random_range(0..3) {
        0 => home.simulated.new_leader(),
        1 => drop(home.cancel(&id)),
        _ => {}
    }
    if let Err(error) = follow(home, &id) {
        assert!(error.starts_with("cancelled"), "{error}");
    }
    assert_eq!(availability(home), before);
}
