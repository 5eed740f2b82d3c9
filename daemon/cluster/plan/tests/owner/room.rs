//! The owner's steps on boards that get crowded, with an app that sleeps. In addition to the usual laws:
//!
//! - a new app's data is on one board;
//! - a crowded board has a condition, and its remedy or the time window ends the crowding;
//! - data moves only with the owner's consent;
//! - after any step the app falls asleep again, or its status says why not;
//! - sleeping and waking move no task;
//! - all of this holds with an estimate that is far too high, since measurements replace it.

use super::home::{Home, SERVICES};
use super::memory::Memory;
use super::{STEPS, STEPS_PER_SEED, Step, is_replicated, seeds, take_step};
use crate::simulated::spec;
use management::{Balance, OperationSpec, ProposedMove};
use model::TaskState;
use model::settings::BALANCE_WINDOW;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use state::Transaction;

const ROOM_STEPS: [(&str, Step); 2] = [
    ("crowd the app's board", crowd),
    ("switch sleep", |home, _| home.switch_sleep()),
];
/// The seconds in which the leader would have begun a move by itself.
const REACTION: u32 = 90;

#[test]
#[ignore = "long simulation"]
fn an_owner_has_crowded_boards_and_a_sleeping_app() {
    for seed in seeds(6) {
        let home = &mut Home::with_memory(seed, (seed % 3 == 2).then_some(2), Some(Memory::default()));
        let rng = &mut StdRng::seed_from_u64(seed);
        let [db, web] = data_boards(home);
        assert_eq!(db, web, "the new app's data is on two boards");
        if seed % 2 == 1 {
            spec::change(&mut home.simulated, "shop_db", &["label:com.bramble.memory=64G"]);
        }

        home.switch_sleep();
        check_sleep(home);
        for _ in 0..STEPS_PER_SEED {
            let steps: &[(&str, Step)] = if rng.random_bool(0.4) { &ROOM_STEPS } else { &STEPS };
            take_step(home, seed, steps, rng);
            check_sleep(home);
        }
    }
}

impl Home {
    pub fn crowd(&mut self, board: Option<usize>) {
        self.memory.get_or_insert_default().crowded = board;
    }

    pub fn wake(&mut self) {
        self.memory.get_or_insert_default().idle_seconds = 0;
    }

    pub fn switch_sleep(&mut self) {
        let label = match self.status().sleep.idle_seconds {
            Some(_) => "label:bramble.sleep=false",
            None => "label:bramble.sleep=5s",
        };
        spec::change(&mut self.simulated, "shop_db", &[label]);
    }

    /// Lets the cluster move data at any time, or never.
    pub fn set_window(&mut self, is_open: bool) {
        let mut cluster = (**self.simulated.view.cluster().unwrap()).clone();
        BALANCE_WINDOW.set(&mut cluster.spec, is_open.then(|| "00:00-24:00".to_owned()));
        self.simulated.commit(Transaction::new().update(cluster));
    }

    /// The operation behind the button of a crowded board.
    pub fn proposed_moves(&self) -> Option<OperationSpec> {
        let (simulated, rng) = (&self.simulated, &mut StdRng::seed_from_u64(0));
        let proposal = bramble_plan::relief_proposal(&simulated.view, &simulated.reports, simulated.now, rng);
        let moves: Vec<_> = proposal.awaiting_owner().iter().map(ProposedMove::spec).collect();
        (!moves.is_empty()).then(|| Balance::operation(moves))
    }
}

fn data_boards(home: &Home) -> [usize; 2] {
    ["shop_db", "shop_web"].map(|name| home.board_of(name))
}

/// For each of the app's moves so far, whether it has failed or was cancelled.
fn past_moves(home: &Home) -> Vec<bool> {
    let moves = home
        .simulated
        .view
        .operations()
        .filter(|one| matches!(one.spec, OperationSpec::MoveApp(_)));
    moves.map(|one| one.status.error.is_some()).collect()
}

/// The leader does not repeat such a move for a day.
fn has_failed_after_move(home: &Home) -> bool {
    home.simulated
        .view
        .tasks()
        .any(|task| task.origin.moves && task.status.state == TaskState::Failed)
}

fn crowd(home: &mut Home, rng: &mut StdRng) {
    let (before, moves) = (data_boards(home), past_moves(home));
    home.crowd(Some(before[0]));
    home.until("the condition", |home| home.is_told("board-crowded"));
    home.pass(REACTION);
    assert_eq!(data_boards(home), before, "data has moved without consent");
    if home.status().app.board.is_some() {
        assert!(home.is_told("no move helps"), "{:?}", home.conditions());
    } else if !(is_replicated(home) || moves.contains(&true) || has_failed_after_move(home)) {
        // The window leaves an app alone for a week after any move.
        if moves.is_empty() && rng.random() {
            home.set_window(true);
        } else {
            home.until("the remedy", |home| home.proposed_moves().is_some());
            home.carry_out(&home.proposed_moves().unwrap()).unwrap();
        }
        home.until("the relief", |home| !home.is_told("board-crowded"));
        home.until_running();
        let [db, web] = data_boards(home);
        assert!(
            db == web && db != before[0],
            "the data went from {before:?} to {db} and {web}"
        );
        home.set_window(false);
    }
    home.crowd(None);
}

fn check_sleep(home: &mut Home) {
    if home.status().sleep.idle_seconds.is_none() {
        assert!(
            !home.status().is_asleep(),
            "the app sleeps although its switch is off"
        );
        return;
    }
    let [db, web] = data_boards(home);
    if db != web || has_failed_after_move(home) && home.board_of("shop_mail") != db {
        let obstacle = home.status().sleep.obstacle.unwrap_or_default();
        assert!(obstacle.contains("several boards"), "{obstacle}");
        return;
    }
    home.until("the app to sleep", |home| home.status().is_asleep());
    let tasks = |home: &Home| SERVICES.map(|name| home.running(name)[0].id.clone());
    let before = tasks(home);
    home.wake();
    home.until("the app to wake", |home| !home.status().is_asleep());
    home.pass(REACTION);
    assert!(home.status().is_asleep(), "{:?}", home.status().sleep);
    assert_eq!(tasks(home), before, "{:#?}", home.last_reasons());
}
