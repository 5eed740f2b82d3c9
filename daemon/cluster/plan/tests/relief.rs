//! Crowded boards get relief. `households` measures how many apps fit that way.

mod households;

use crate::simulated::{SimulatedCluster, disks, node_id, spec};
use jiff::SignedDuration;
use management::{Balance, BalanceProposal, OperationSpec, OperationState, ProposedMove};
use model::usage::{BoardUsage, TaskUsage};
use model::{Task, TaskId, TaskState, settings};
use state::Transaction;
use std::collections::BTreeMap;

const MIB: u64 = 1 << 20;

/// A cluster whose boards report their memory. Sizes are in MiB.
struct Household {
    simulated: SimulatedCluster,
    /// The memory of the boards that report any, from board 1 on.
    boards: Vec<u64>,
    /// Each service's present size and peak.
    sizes: BTreeMap<String, (u64, u64)>,
    /// The services whose programs have saved files in their containers.
    savers: Vec<&'static str>,
}

fn empty_board(memory: u64) -> BoardUsage {
    BoardUsage {
        memory_total: memory * MIB,
        memory_overhead: 100 * MIB,
        ..BoardUsage::default()
    }
}

impl Household {
    fn new(boards: &[u64]) -> Self {
        let mut home = Self {
            simulated: SimulatedCluster::new(0, 1),
            boards: Vec::new(),
            sizes: BTreeMap::new(),
            savers: Vec::new(),
        };
        boards.iter().for_each(|memory| home.plug_in(*memory));
        home
    }

    fn plug_in(&mut self, memory: u64) {
        let number = self.simulated.join_next();
        self.simulated.edit_node(number, |node| {
            node.description.resources.memory_bytes = Some((memory * MIB) as i64)
        });
        self.boards.push(memory);
        self.pass(1);
    }

    fn install(&mut self, name: &str, size: u64, words: &[&str]) {
        self.sizes.insert(name.to_owned(), (size, size));
        spec::create(&mut self.simulated, name, &[&["replicas=1"], words].concat());
        self.pass(8);
    }

    fn running_on(&self, board: usize) -> Vec<Task> {
        let node = node_id(board);
        let tasks = self.simulated.view.tasks_of_node(&node);
        let running = tasks.filter(|task| task.status.state == TaskState::Running);
        running.map(|task| Task::clone(task)).collect()
    }

    fn services_on(&self, board: usize) -> Vec<String> {
        let mut names: Vec<String> = self
            .running_on(board)
            .into_iter()
            .map(|task| task.origin.service_name)
            .collect();
        names.sort();
        names
    }

    fn task_ids(&self) -> Vec<TaskId> {
        self.simulated.view.tasks().map(|task| task.id.clone()).collect()
    }

    /// Lets time pass, and then has the boards report.
    fn pass(&mut self, seconds: i64) {
        self.simulated.pass(SignedDuration::from_secs(seconds));
        for (number, memory) in (1..).zip(self.boards.clone()) {
            let mut usage = empty_board(memory);
            for task in self.running_on(number) {
                let (size, peak) = self.sizes[&task.origin.service_name];
                let measured = TaskUsage {
                    memory: size * MIB,
                    peak: Some(peak * MIB),
                    has_saved_files: self.savers.contains(&task.origin.service_name.as_str()),
                    ..TaskUsage::default()
                };
                usage.tasks.insert(task.id, measured);
            }
            self.simulated
                .reports
                .usage
                .take(&self.simulated.view, &node_id(number), usage);
        }
    }

    fn pass_minutes(&mut self, minutes: u32) {
        (0..minutes).for_each(|_| self.pass(60));
    }

    fn proposal(&mut self) -> BalanceProposal {
        let SimulatedCluster {
            view,
            reports,
            now,
            rng,
            ..
        } = &mut self.simulated;
        bramble_plan::relief_proposal(view, reports, *now, rng)
    }

    /// Accepts all proposals, and waits for the automatic moves.
    fn balance(&mut self) {
        for _ in 0..120 {
            let proposal = self.proposal();
            if proposal.moves.is_empty() && !proposal.is_moving {
                return;
            }
            let moves: Vec<_> = proposal.awaiting_owner().iter().map(ProposedMove::spec).collect();
            if !moves.is_empty() {
                disks::start(&mut self.simulated, &Balance::operation(moves)).unwrap();
            }
            self.pass(60);
            while self
                .simulated
                .view
                .tasks()
                .any(|task| task.is_wanted() && task.status.state < TaskState::Running)
            {
                assert!(
                    self.simulated.now < self.simulated.start + SignedDuration::from_hours(24),
                    "a task never starts"
                );
                self.pass(1);
            }
        }
        panic!("moves without end: {:?}", self.proposal());
    }

    fn allow_moves(&mut self, window: &str) {
        let mut cluster = (**self.simulated.view.cluster().unwrap()).clone();
        settings::BALANCE_WINDOW.set(&mut cluster.spec, Some(window.to_owned()));
        self.simulated.commit(Transaction::new().update(cluster));
    }
}

/// At 08:00 UTC, `small` and the immovable `large` crowd board 1, and board 2 is new.
fn crowded(words: &[&str]) -> Household {
    let mut home = Household::new(&[1000]);
    home.install("large", 600, &["label:bramble.rebalance=false"]);
    home.install("small", 300, words);
    home.plug_in(1000);
    home
}

#[test]
fn a_task_without_data_leaves_a_crowded_board_by_itself() {
    let mut home = crowded(&[]);
    home.pass_minutes(3);
    assert_eq!(home.services_on(2), ["small"]);
    assert_eq!(home.proposal(), BalanceProposal::default());
}

#[test]
fn the_owners_choices_of_a_place_are_kept() {
    for word in [
        "constraint=node.hostname==board-1",
        "constraint=node.hostname==~board-1",
        "label:bramble.strategy=binpack",
        "label:bramble.rebalance=false",
        "host-port=53",
        "mount=/srv/files",
    ] {
        for words in [vec![word], vec![word, "mount=db"]] {
            let mut home = crowded(&words);
            home.pass_minutes(3);
            let proposal = home.proposal();
            assert_eq!(
                (proposal.crowded.len(), proposal.moves.len()),
                (1, 0),
                "{words:?}"
            );
        }
    }
}

#[test]
fn a_board_without_figures_gets_nothing() {
    let mut home = crowded(&[]);
    home.boards.pop();
    home.simulated.reports.usage.forget(&node_id(2));
    home.pass_minutes(3);
    assert_eq!(home.services_on(1), ["large", "small"]);
}

#[test]
fn an_app_with_data_waits_for_the_owners_window() {
    let mut home = crowded(&["mount=db"]);
    home.pass_minutes(5);
    home.allow_moves("09:00-10:00");
    home.pass(50 * 60);
    assert_eq!(
        home.proposal().moves[0].to_string(),
        "small from board-1 to board-2"
    );
    home.pass(10 * 60);
    assert_eq!(home.services_on(2), ["small"]);
}

#[test]
fn a_failed_move_is_not_repeated() {
    let mut home = crowded(&["mount=db"]);
    home.simulated.disks.full.insert(node_id(2));
    home.allow_moves("00:00-24:00");
    home.pass(48 * 3600);
    let moves = home
        .simulated
        .view
        .operations()
        .filter(|one| one.parent.is_none());
    assert_eq!(
        Vec::from_iter(moves.map(|one| one.status.state)),
        [OperationState::Failed]
    );
    assert_eq!(home.services_on(1), ["large", "small"]);
}

#[test]
fn several_moves_are_one_operation() {
    let mut home = Household::new(&[1000]);
    for name in ["a", "b", "c"] {
        home.install(name, 500, &[&format!("mount={name}-data")]);
    }
    home.plug_in(2000);
    home.balance();
    assert_eq!(home.services_on(2).len(), 2);
    let whole = home
        .simulated
        .view
        .operations()
        .filter(|one| matches!(one.spec, OperationSpec::Balance(_)));
    assert_eq!(
        Vec::from_iter(whole.map(|one| one.status.state)),
        [OperationState::Done]
    );
}

#[test]
fn a_new_board_gets_its_share() {
    let mut home = Household::new(&[1000]);
    home.install("a", 300, &[]);
    home.install("b", 300, &[]);
    home.plug_in(1000);
    home.pass_minutes(30);
    assert_eq!((home.services_on(2).len(), home.task_ids().len()), (1, 3));
}

#[test]
fn an_app_that_may_sleep_gathers_at_its_data_and_stays_together() {
    let mut home = Household::new(&[1000]);
    home.install("shop_db", 300, &["stack=shop", "mount=db"]);
    home.install("shop_web", 300, &["stack=shop"]);
    home.plug_in(1000);
    home.pass_minutes(3);
    assert_eq!(home.services_on(2), ["shop_web"]);
    spec::change(&mut home.simulated, "shop_db", &["label:bramble.sleep=true"]);
    home.pass_minutes(12);
    assert_eq!(home.services_on(1), ["shop_db", "shop_web"]);
    let before = home.task_ids();
    home.pass_minutes(30);
    assert_eq!(home.task_ids(), before);
}

#[test]
fn a_task_that_has_saved_files_in_its_container_is_neither_shared_nor_gathered() {
    let mut home = Household::new(&[1000]);
    home.savers = vec!["shop_web"];
    home.install("shop_db", 300, &["stack=shop", "mount=db"]);
    home.install("shop_web", 300, &["stack=shop"]);
    home.plug_in(1000);
    home.pass_minutes(3);
    assert_eq!(home.services_on(1), ["shop_db", "shop_web"]);

    home.savers.clear();
    home.pass_minutes(3);
    assert_eq!(home.services_on(2), ["shop_web"]);

    home.savers = vec!["shop_web"];
    spec::change(&mut home.simulated, "shop_db", &["label:bramble.sleep=true"]);
    home.pass_minutes(12);
    assert_eq!(home.services_on(2), ["shop_web"]);

    spec::change(&mut home.simulated, "shop_web", &["label:bramble.rebalance=true"]);
    home.pass_minutes(3);
    assert_eq!(home.services_on(1), ["shop_db", "shop_web"]);
}
