//! Placement by measured use: of new apps, in failovers, drains and restores, and in forecasts. Sizes are in MiB.

use crate::owner::home::Home;
use crate::simulated::{SECOND, SimulatedCluster, node_id, spec};
use management::{AppFit, AppStatus};
use model::usage::{BoardUsage, TaskUsage};
use model::{Availability, NodeState, TaskState};

const ON_1: &str = "constraint=node.hostname_==_board-1";
const PREFERS_1: &str = "constraint=node.hostname_==~_board-1";
const AFTER_DB: &str = "label:bramble.depends_on=db";

/// Lets a board report its capacity for tasks, and the sizes of its tasks by their services. Other tasks have 1 MiB.
fn report(simulated: &mut SimulatedCluster, board: usize, capacity: u64, sizes: &[(&str, u64)]) {
    let node = node_id(board);
    let running = simulated
        .view
        .tasks_of_node(&node)
        .filter(|task| task.status.state == TaskState::Running);
    let tasks = running.map(|task| {
        let size = sizes.iter().find(|(name, _)| *name == task.origin.service_name);
        let memory = size.map_or(1, |(_, size)| *size) << 20;
        (
            task.id.clone(),
            TaskUsage {
                memory,
                peak: Some(memory),
                ..TaskUsage::default()
            },
        )
    });
    let usage = BoardUsage {
        memory_total: (capacity << 20) * 10 / 9,
        tasks: tasks.collect(),
        ..BoardUsage::default()
    };
    simulated.reports.usage.take(&simulated.view, &node, usage);
}

struct Cluster {
    simulated: SimulatedCluster,
    capacities: Vec<u64>,
}

impl Cluster {
    fn new(capacities: &[u64]) -> Self {
        let mut simulated = SimulatedCluster::new(capacities.len(), 1);
        simulated.disks.room = 1 << 30;
        for (number, capacity) in (1..).zip(capacities) {
            let bytes = i64::try_from(*capacity << 20).ok();
            simulated.edit_node(number, |node| node.description.resources.memory_bytes = bytes);
        }
        let mut cluster = Self {
            simulated,
            capacities: capacities.to_vec(),
        };
        cluster.measure(&[]);
        cluster
    }

    /// Lets the tasks start, and all boards report.
    fn measure(&mut self, sizes: &[(&str, u64)]) {
        self.simulated.pass(20 * SECOND);
        for (number, capacity) in (1..).zip(&self.capacities) {
            report(&mut self.simulated, number, *capacity, sizes);
        }
        self.simulated.pass(SECOND);
    }

    /// Creates a service, by default with one replica. `shop_db` is in the stack `shop`.
    fn create(&mut self, name: &str, words: &[&str]) {
        let stack = name.split_once('_').map(|(app, _)| format!("stack={app}"));
        let mut all = vec!["replicas=1", "image=ok"];
        all.extend(stack.as_deref());
        all.extend_from_slice(words);
        spec::create(&mut self.simulated, name, &all);
    }

    /// The boards on which these services run a little later: a digit for each task, and a word for each service.
    fn boards(&mut self, names: &[&str]) -> String {
        self.simulated.pass(20 * SECOND);
        let mut words = Vec::new();
        for &name in names {
            let mut tasks = self.simulated.tasks(&name.into());
            tasks.retain(|task| task.is_wanted() && task.status.state == TaskState::Running);
            let mut nodes: Vec<String> = tasks
                .into_iter()
                .map(|task| task.node_id.unwrap().to_string())
                .collect();
            nodes.sort();
            words.push(nodes.concat().replace('n', ""));
        }
        words.join(" ")
    }

    fn status(&mut self, app: &str) -> AppStatus {
        let one = &mut self.simulated;
        bramble_plan::app_statuses(
            &one.view,
            &one.reports,
            &|name| name == app,
            one.now,
            &mut one.rng,
        )
        .remove(0)
    }

    fn fit(&mut self, app: &str) -> Option<AppFit> {
        let one = &mut self.simulated;
        bramble_plan::app_fit(&one.view, &one.reports, app, one.now, &mut one.rng)
    }
}

fn reserves(size: u64) -> String {
    format!("memory={}", size << 20)
}

/// The first board has one large task, and the second has three small tasks.
fn uneven(capacity: u64) -> Cluster {
    let mut cluster = Cluster::new(&[capacity; 2]);
    cluster.create("large", &[ON_1]);
    cluster.create("small", &["replicas=3", "constraint=node.hostname_==_board-2"]);
    cluster.measure(&[("large", 500)]);
    cluster
}

#[test]
fn free_memory_counts_before_the_number_of_tasks() {
    for capacity in [800, 22_000] {
        let mut cluster = uneven(capacity);
        cluster.create("new", &["mount=files"]);
        assert_eq!(cluster.boards(&["new"]), "2", "{capacity}");
    }
}

#[test]
fn specs_count_before_free_memory() {
    for (word, boards) in [
        (ON_1, "1"),
        (PREFERS_1, "1"),
        ("label:bramble.strategy=spread", "1"),
        ("replicas=4", "1122"),
    ] {
        let mut cluster = uneven(1000);
        cluster.create("new", &[word]);
        assert_eq!(cluster.boards(&["new"]), boards, "{word}");
    }
}

#[test]
fn a_board_with_absurd_figures_is_ranked_by_its_number_of_tasks() {
    for board in [1, 2] {
        let mut cluster = uneven(800);
        report(&mut cluster.simulated, board, 1 << 30, &[]);
        cluster.create("new", &[]);
        assert_eq!(cluster.boards(&["new"]), "1", "board {board}");
    }
}

#[test]
fn tasks_count_from_their_placement_and_full_boards_refuse_none() {
    let mut cluster = Cluster::new(&[200, 400]);
    let names = ["a", "b", "c", "d", "e", "f"];
    for name in names {
        cluster.create(name, &[]);
    }
    assert_eq!(cluster.boards(&names), "2 2 1 2 1 2");
}

#[test]
fn an_updated_task_takes_over_the_memory_of_the_old_task() {
    let mut cluster = Cluster::new(&[1000, 500]);
    cluster.create("large", &[]);
    cluster.measure(&[("large", 700)]);
    spec::change(&mut cluster.simulated, "large", &["force"]);
    assert_eq!(cluster.boards(&["large"]), "1");
}

#[test]
fn an_apps_data_goes_to_one_board_that_all_its_services_may_use() {
    for (word, boards) in [
        ("image=ok", "1 1 1 2"),
        ("constraint=node.hostname_==_board-3", "3 3 3 1"),
    ] {
        let mut cluster = Cluster::new(&[22_000; 3]);
        cluster.create("shop_db", &["mount=rows"]);
        cluster.create("shop_queue", &["mount=jobs"]);
        cluster.create("shop_web", &["mount=photos", AFTER_DB, word]);
        cluster.create("shop_mail", &[]);
        assert_eq!(
            cluster.boards(&["shop_db", "shop_queue", "shop_web", "shop_mail"]),
            boards
        );
    }
}

#[test]
fn data_is_split_for_a_known_size_but_not_for_a_guess() {
    for (word, boards) in [(reserves(300), "1 2"), ("image=ok".to_owned(), "1 1")] {
        let mut cluster = Cluster::new(&[800; 2]);
        cluster.create("shop_db", &["mount=rows"]);
        cluster.measure(&[("shop_db", 700)]);
        cluster.create("shop_web", &["mount=photos", &word]);
        assert_eq!(cluster.boards(&["shop_db", "shop_web"]), boards);
    }
}

#[test]
fn an_app_that_may_sleep_goes_to_one_board_entirely() {
    let mut cluster = Cluster::new(&[800; 3]);
    cluster.create("shop_db", &["mount=rows"]);
    cluster.create("shop_mail", &[]);
    cluster.create("shop_web", &["label:bramble.sleep=true", AFTER_DB]);
    assert_eq!(cluster.boards(&["shop_db", "shop_mail", "shop_web"]), "1 1 1");
}

#[test]
fn a_failover_places_the_largest_task_first_by_its_stored_size() {
    let mut cluster = Cluster::new(&[8000, 500, 1000]);
    cluster.create("a", &[]);
    cluster.create("b", &[]);
    cluster.measure(&[("a", 300), ("b", 800)]);
    assert_eq!(cluster.boards(&["a", "b"]), "1 1");
    // A new leader never hears from the lost board.
    cluster.simulated.reports.usage.forget(&node_id(1));
    cluster.simulated.board_is(1, NodeState::Down);
    assert_eq!(cluster.boards(&["a", "b"]), "2 3");
}

#[test]
fn a_drain_keeps_apps_together_and_counts_the_moves_under_way() {
    let mut cluster = Cluster::new(&[8000, 900, 1200]);
    let sizes = [("blog_db", 600), ("shop_db", 500), ("shop_web", 500)];
    for (name, _) in sizes {
        cluster.create(name, &[&format!("mount={name}")]);
    }
    cluster.measure(&sizes);
    cluster
        .simulated
        .edit_node(1, |node| node.spec.availability = Availability::Drain);
    cluster.simulated.pass(120 * SECOND);
    assert_eq!(cluster.boards(&sizes.map(|(name, _)| name)), "2 3 3");
}

#[test]
fn two_apps_cannot_count_on_the_same_free_memory() {
    let mut cluster = Cluster::new(&[8000, 1000]);
    let sizes = [("blog", 500), ("shop", 700)];
    cluster.create("blog", &[]);
    cluster.measure(&sizes);
    assert!(cluster.status("blog").risks.is_empty());
    cluster.create("shop", &[]);
    cluster.measure(&sizes);
    assert!(cluster.status("shop").risks.is_empty());
    assert_eq!(
        cluster.status("blog").risks,
        ["without board-1, no board has the free memory for blog"]
    );
}

#[test]
fn an_app_that_has_lost_its_board_is_offered_the_roomiest() {
    let mut cluster = Cluster::new(&[8000, 500, 2000]);
    cluster.create("shop_db", &["mount=rows"]);
    cluster.measure(&[("shop_db", 700)]);
    assert_eq!(cluster.status("shop").continue_on, None);
    crate::data_disks::set_backups(&mut cluster.simulated, "rest:http://nas/");
    let mut rows = model::LocalVolume::clone(cluster.simulated.view.local_volume("rows").unwrap());
    rows.last_backup = Some(model::VolumeBackup::default());
    cluster.simulated.commit(state::Transaction::new().update(rows));
    cluster.simulated.board_is(1, NodeState::Down);
    cluster.simulated.pass(20 * SECOND);
    assert_eq!(cluster.status("shop").continue_on.as_deref(), Some("board-3"));
    let waiting = cluster.simulated.tasks(&"shop_db".into()).pop().unwrap();
    let reason = waiting.status.err.unwrap();
    assert!(reason.contains("bramble app continue shop board-3"), "{reason}");
}

#[test]
fn a_restored_app_goes_to_the_new_board_with_memory() {
    for large in [0, 1] {
        let home = &mut Home::new(1, Some(1));
        home.back_up_all();
        let id = home.burn_down(["attic", "cellar"]);
        let mut boards = home.simulated.boards();
        boards.retain(|number| home.simulated.is_up(&node_id(*number)));
        report(&mut home.simulated, boards[large], 4000, &[]);
        report(&mut home.simulated, boards[1 - large], 100, &[]);
        home.follow(&id).unwrap();
        home.until_running();
        assert_eq!(home.boards(), [boards[large]; 3]);
    }
}

#[test]
fn a_forecast_names_the_board_that_the_app_then_gets() {
    for (word, board, fits) in [("image=ok", "2", true), (ON_1, "1", false)] {
        let mut cluster = uneven(800);
        cluster.create("shop_db", &["mount=rows", &reserves(200), word]);
        cluster.create("shop_web", &["mount=photos", AFTER_DB]);
        let fit = cluster.fit("shop").unwrap();
        let parts: Vec<_> = fit
            .boards
            .into_iter()
            .map(|part| (part.board, part.memory >> 20, part.fits))
            .collect();
        assert_eq!(parts, [(format!("board-{board}"), 328, fits)]);
        assert!(fit.is_guess);
        assert_eq!(cluster.boards(&["shop_db", "shop_web"]), [board; 2].join(" "));
    }
    let mut cluster = uneven(800);
    cluster.create("huge", &[&reserves(900)]);
    assert_eq!(cluster.fit("huge"), None);
}

#[test]
fn a_slot_keeps_its_reservation_while_its_successor_waits_for_a_dependency() {
    let mut cluster = Cluster::new(&[1000]);
    cluster.create("shop_db", &[&reserves(100), "mount=rows"]);
    cluster.create("shop_web", &[&reserves(400), "mount=files", AFTER_DB]);
    cluster.measure(&[]);
    cluster.create("waiting", &[&reserves(700)]);
    assert_eq!(cluster.boards(&["shop_db", "shop_web", "waiting"]), "1 1 ");

    // The database stays away, and the web service's next task can't be placed.
    spec::change(&mut cluster.simulated, "shop_db", &["replicas=0"]);
    let web = cluster.simulated.tasks(&"shop_web".into()).remove(0);
    cluster.simulated.fail(&web.id);
    assert_eq!(cluster.boards(&["shop_web", "waiting"]), " ");

    spec::change(&mut cluster.simulated, "shop_web", &["replicas=0"]);
    assert_eq!(cluster.boards(&["waiting"]), "1");
}

#[test]
fn an_estimate_counts_until_the_service_has_a_peak() {
    let mut cluster = Cluster::new(&[1000, 900]);
    cluster.create("large", &[ON_1, "label:com.bramble.memory=700M"]);
    assert_eq!(cluster.boards(&["large"]), "1");
    cluster.create("first", &["mount=one"]);
    assert_eq!(cluster.boards(&["first"]), "2");

    cluster.measure(&[("large", 10), ("first", 400)]);
    cluster.create("second", &["mount=two"]);
    assert_eq!(cluster.boards(&["second"]), "1");
}
