//! Clusters of Pis with a PC, and images that run on only one of the two.

use crate::simulated::{SimulatedCluster, node_id, spec, volumes};
use jiff::SignedDuration;
use model::{NodeState, Task, TaskState, UpdateState};
use state::Transaction;

/// Enough for a rejection and a start, but not for a restart delay between them.
const SOON: SignedDuration = SignedDuration::from_secs(12);
const LONG: SignedDuration = SignedDuration::from_mins(10);
const PC: usize = 4;

/// Boards 1 to 3 are arm64, and board 4 is amd64.
fn mixed() -> SimulatedCluster {
    let mut simulated = SimulatedCluster::new(PC, 1);
    simulated.edit_node(PC, |node| {
        node.description.platform.architecture = Some("x86_64".to_owned());
    });
    simulated
}

fn create(simulated: &mut SimulatedCluster, words: &str) {
    spec::create(simulated, "web", &words.split(' ').collect::<Vec<_>>());
}

fn tasks(simulated: &SimulatedCluster) -> Vec<Task> {
    simulated.tasks(&simulated.service("web").unwrap().id)
}

/// The wanted tasks, as `NODE STATE`, sorted.
fn wanted(simulated: &SimulatedCluster) -> Vec<String> {
    let show = |task: Task| {
        let node = task.node_id.as_ref().map_or("nowhere", |id| id.as_str());
        format!("{node} {}", simulated.seen(&task).state)
    };
    let wanted = tasks(simulated).into_iter().filter(Task::is_wanted);
    let mut all: Vec<String> = wanted.map(show).collect();
    all.sort();
    all
}

fn rejected(simulated: &SimulatedCluster) -> Vec<Task> {
    let all = tasks(simulated).into_iter();
    all.filter(|task| task.status.state == TaskState::Rejected)
        .collect()
}

#[test]
fn tasks_of_an_unresolved_image_move_to_its_architecture_without_backoff() {
    for policy in ["restart=any", "restart=none", "attempts=1", "mount=data"] {
        let mut simulated = mixed();
        create(&mut simulated, &format!("replicas=4 image=only:amd64 {policy}"));
        simulated.pass(SOON);
        assert_eq!(wanted(&simulated), ["n4 running"; 4], "{policy}");
        spec::change(&mut simulated, "web", &["replicas=6"]);
        simulated.pass(LONG);
        assert_eq!(wanted(&simulated), ["n4 running"; 6], "{policy}");
        assert_eq!(rejected(&simulated).len(), 3, "{policy}");
    }
}

#[test]
fn a_single_task_takes_its_empty_volume_to_the_node_that_runs_its_image() {
    let mut simulated = mixed();
    simulated.board_is(PC, NodeState::Down);
    create(&mut simulated, "replicas=1 image=only:amd64 mount=data");
    simulated.pass(LONG);
    simulated.board_is(PC, NodeState::Ready);
    simulated.pass(SOON);
    assert_eq!(wanted(&simulated), ["n4 running"]);
}

#[test]
fn a_task_waits_for_the_only_node_that_may_run_its_image_even_without_history() {
    let mut simulated = mixed();
    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    cluster.spec.orchestration.task_history_retention_limit = Some(0);
    simulated.commit(Transaction::new().update(cluster));
    simulated.board_is(PC, NodeState::Down);
    create(&mut simulated, "replicas=1 image=only:amd64");
    simulated.pass(SOON);
    let commits = simulated.commits;
    simulated.pass(LONG);
    assert_eq!(simulated.commits, commits);
    assert_eq!(
        tasks(&simulated).last().unwrap().status.err.as_deref(),
        Some("no suitable node (unsupported platform on 3 nodes; 1 node not available for new tasks)")
    );
}

#[test]
fn a_global_service_runs_only_on_nodes_that_can_run_its_image() {
    for (words, rejections) in [("image=only:amd64", 3), ("image=only:amd64 platform=amd64", 0)] {
        let mut simulated = mixed();
        create(&mut simulated, &format!("global {words}"));
        simulated.pass(LONG);
        assert_eq!(wanted(&simulated), ["n4 running"], "{words}");
        assert_eq!(rejected(&simulated).len(), rejections, "{words}");
    }
}

#[test]
fn a_rejection_does_not_fail_an_update_while_another_node_may_run_the_image() {
    for (image, state) in [
        ("image=only:amd64", UpdateState::Completed),
        ("image=only:riscv64", UpdateState::Paused),
    ] {
        let mut simulated = mixed();
        create(&mut simulated, "replicas=4 image=ok");
        simulated.pass(SOON);
        spec::change(&mut simulated, "web", &[image]);
        simulated.pass(LONG);
        let status = simulated.service("web").unwrap().update_status.unwrap();
        assert_eq!(status.state, state, "{image}: {}", status.message);
    }
}

#[test]
fn an_image_that_no_node_can_run_is_retried_with_backoff() {
    for mode in ["replicas=1", "global"] {
        let mut simulated = mixed();
        create(&mut simulated, &format!("{mode} image=only:riscv64"));
        simulated.pass(LONG);
        for task in tasks(&simulated).into_iter().filter(Task::is_wanted) {
            assert!((4..10).contains(&task.origin.failures), "{mode}: {task:?}");
        }
        assert!(!wanted(&simulated).is_empty(), "{mode}");
    }
}

#[test]
fn a_global_service_says_why_no_node_can_run_its_resolved_image() {
    let mut simulated = mixed();
    create(&mut simulated, "global image=only:riscv64 platform=riscv64");
    simulated.pass(SOON);
    let errors = tasks(&simulated).into_iter().filter_map(|task| task.status.err);
    let expected = ["no suitable node (unsupported platform on 1 node)"; 4];
    assert_eq!(errors.collect::<Vec<_>>(), expected);
}

#[test]
fn a_replicated_volume_is_placed_where_its_services_image_runs() {
    let mut simulated = mixed();
    volumes::create(&mut simulated, "data", &["copies=1"]);
    simulated.pass(SOON);
    create(
        &mut simulated,
        "replicas=1 image=only:amd64 platform=amd64 mount=data",
    );
    simulated.pass(LONG);
    assert_eq!(wanted(&simulated), ["n4 running"]);
    assert_eq!(simulated.view.volumes().next().unwrap().writer, Some(node_id(PC)));
}
