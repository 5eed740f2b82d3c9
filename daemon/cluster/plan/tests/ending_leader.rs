//! A leader that ends after any part of its plans: an update goes on, loses no task that serves, and leaves none too many.

use crate::simulated::{SECOND, SimulatedCluster, laws, spec};
use jiff::SignedDuration;
use model::{Ailment, TaskState, UpdateState};

const BOARDS: usize = 3;
const REPLICAS: usize = 2;

/// Tasks that serve: they run, and are not to stop.
fn serving(simulated: &SimulatedCluster) -> usize {
    let tasks = simulated.view.tasks();
    tasks
        .filter(|task| task.is_wanted() && simulated.seen(task).state == TaskState::Running)
        .count()
}

/// Updates a service while its leader ends after this part, counted from the update on. False if there are not so many. `interrupts`: an
/// update before it has tasks that no board takes yet.
fn update(order: &str, parallelism: &str, interrupts: bool, part: u64) -> bool {
    let mut simulated = SimulatedCluster::new(BOARDS, 1);
    let replicas = format!("replicas={REPLICAS}");
    let words = [replicas.as_str(), "image=ok", "monitor=1ns", order, parallelism];
    spec::create(&mut simulated, "web", &words);
    simulated.pass(SignedDuration::from_secs(30));
    assert_eq!(serving(&simulated), REPLICAS);
    if interrupts {
        (1..=BOARDS).for_each(|board| simulated.ails(board, Some(Ailment::Hot)));
        spec::change(&mut simulated, "web", &["image=other"]);
        simulated.pass(SECOND);
        (1..=BOARDS).for_each(|board| simulated.ails(board, None));
    }
    simulated.last_part = Some(part);
    spec::change(&mut simulated, "web", &["image=new"]);
    for _ in 0..60 {
        // It looks at the laws, too.
        simulated.pass(SECOND);
        let least = if order == "order=start-first" { REPLICAS } else { 0 };
        assert!(
            serving(&simulated) >= least,
            "{order} {parallelism}, part {part}, at {}",
            simulated.now
        );
    }
    let service = simulated.service("web").unwrap();
    assert_eq!(
        laws::unrest(&simulated, &service),
        None,
        "{order} {parallelism}, part {part}"
    );
    assert_eq!(service.update_status.unwrap().state, UpdateState::Completed);
    simulated.last_part == Some(0)
}

#[test]
#[ignore = "long simulation"]
fn an_update_goes_on_whenever_its_leader_ends() {
    for order in ["order=start-first", "order=stop-first"] {
        for parallelism in ["parallelism=1", "parallelism=0"] {
            for interrupts in [false, true] {
                let ended = |part: &u64| update(order, parallelism, interrupts, *part);
                let parts = (1..).take_while(ended).count();
                assert!(parts > REPLICAS, "{order} {parallelism}: {parts} parts");
            }
        }
    }
}
