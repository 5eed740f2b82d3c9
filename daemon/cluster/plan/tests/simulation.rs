//! A cluster's life in a moment: users change their minds, boards come and go, tasks fail, leaders change, and time
//! passes in jumps. `simulated` plays the boards and looks at the laws after every step.
//!
//! `BRAMBLE_DAYS=365 BRAMBLE_SEEDS=20 cargo test -p bramble-plan simulation:: -- --ignored --nocapture` lives longer than CI
//! has time for; a life that goes wrong names its seed, and `BRAMBLE_SEED=n` lives that one again.

use crate::simulated::{self, SimulatedCluster, effort, laws, spec};
use jiff::SignedDuration;
use model::{Ailment, Availability, NodeState, TaskState};
use proptest::prelude::*;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use state::Transaction;

const BOARDS: usize = 4;

#[derive(Clone, Debug)]
enum Event {
    Scale(u64),
    Image(u8),
    RollBack,
    Down(usize),
    Up(usize),
    Offer(usize, Availability),
    Replace(usize),
    Ail(usize, bool),
    Fail(usize),
    Leader,
    Pass(u8),
}

fn events() -> impl proptest::strategy::Strategy<Value = Vec<Event>> {
    let one = prop_oneof![
        (0..8u64).prop_map(Event::Scale),
        (0..4u8).prop_map(Event::Image),
        Just(Event::RollBack),
        (1..=BOARDS).prop_map(Event::Down),
        (1..=BOARDS).prop_map(Event::Up),
        (1..=BOARDS, availability()).prop_map(|(board, availability)| Event::Offer(board, availability)),
        (1..=BOARDS).prop_map(Event::Replace),
        (1..=BOARDS, any::<bool>()).prop_map(|(board, ails)| Event::Ail(board, ails)),
        (0..20usize).prop_map(Event::Fail),
        Just(Event::Leader),
        (1..120u8).prop_map(Event::Pass),
        (1..8u8).prop_map(Event::Pass),
        (1..8u8).prop_map(Event::Pass),
    ];
    prop::collection::vec(one, 0..40)
}

fn availability() -> impl proptest::strategy::Strategy<Value = Availability> {
    prop::sample::select(vec![
        Availability::Active,
        Availability::Pause,
        Availability::Drain,
    ])
}

/// Options of a service that a user may give, beside its number.
fn kinds() -> impl proptest::strategy::Strategy<Value = Vec<&'static str>> {
    let one_of = |words: &'static [&'static str]| prop::sample::select(words);
    (
        one_of(&["order=stop-first", "order=start-first"]),
        one_of(&["parallelism=1", "parallelism=2", "parallelism=0"]),
        one_of(&["action=continue", "action=rollback", "action=pause"]),
        one_of(&["max=0", "max=2"]),
        one_of(&[
            "label:bramble.rebalance=true",
            "label:bramble.strategy=binpack",
            "label:bramble.strategy=random",
        ]),
        one_of(&[
            "label:bramble.volume_affinity=true",
            "label:bramble.volume_affinity=false",
        ]),
        one_of(&["delay=0s", "delay=3s"]),
    )
        .prop_map(|(a, b, c, d, e, f, g)| vec![a, b, c, d, e, f, g])
}

fn happen(simulated: &mut SimulatedCluster, event: &Event) {
    let boards = simulated.boards();
    match event {
        Event::Scale(replicas) => spec::change(simulated, "web", &[&format!("replicas={replicas}")]),
        Event::Image(number) => {
            let image = ["image=ok", "image=other", "image=third", "image=missing"][usize::from(*number)];
            spec::change(simulated, "web", &[image]);
        }
        Event::RollBack => spec::roll_back(simulated, "web"),
        Event::Down(at) => simulated.board_is(boards[at - 1], NodeState::Down),
        Event::Up(at) => simulated.board_is(boards[at - 1], NodeState::Ready),
        Event::Offer(at, availability) => offer(simulated, boards[at - 1], *availability),
        Event::Replace(at) => simulated.replace(boards[at - 1]),
        Event::Ail(at, ails) => simulated.ails(boards[at - 1], ails.then_some(Ailment::Hot)),
        Event::Fail(number) => fail(simulated, *number),
        Event::Leader => simulated.new_leader(),
        Event::Pass(seconds) => simulated.pass(SignedDuration::from_secs((*seconds).into())),
    }
    simulated.pass(simulated::SECOND);
}

fn offer(simulated: &mut SimulatedCluster, number: usize, availability: Availability) {
    simulated.edit_node(number, |node| node.spec.availability = availability);
}

fn fail(simulated: &mut SimulatedCluster, number: usize) {
    let running = simulated
        .real
        .iter()
        .filter(|(_, status)| status.state == TaskState::Running);
    if let Some(id) = running.map(|(id, _)| id.clone()).nth(number) {
        simulated.fail(&id);
    }
}

/// All boards are there again.
fn heal(simulated: &mut SimulatedCluster) {
    for number in simulated.boards() {
        simulated.board_is(number, NodeState::Ready);
        offer(simulated, number, Availability::Active);
        simulated.ails(number, None);
    }
}

/// At rest each service is what its user wants, and nothing is written.
fn rest(simulated: &mut SimulatedCluster) {
    simulated.pass(SignedDuration::from_mins(45));
    // The last leader lives for long enough to hear from its nodes.
    let short_lived = std::mem::take(&mut simulated.short_lived);
    simulated.pass(SignedDuration::from_mins(1));
    simulated.short_lived = short_lived;
    for service in simulated.view.services().cloned().collect::<Vec<_>>() {
        if let Some(unrest) = laws::unrest(simulated, &service) {
            panic!("{} at {}: {unrest}", service.spec.name, simulated.now);
        }
    }
    let idle = simulated.plan();
    assert!(idle.changes.is_empty(), "{:?}", idle.because);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(effort(8, 64)))]

    /// Whatever happened: once it stops, the service is what its user wants.
    #[test]
    #[ignore = "long simulation"]
    fn a_service_comes_to_its_wanted_state(events in events(), kinds in kinds()) {
        let mut simulated = SimulatedCluster::new(BOARDS, 1);
        // Leaders that end between any two parts of any plan; `ending_leader` ends one at a time.
        simulated.short_lived = std::env::var_os("BRAMBLE_SHORT_LIVED").is_some();
        let words = [&kinds[..], &["replicas=3", "image=ok", "monitor=1ns", "label:bramble.start_limit=2m"]].concat();
        spec::create(&mut simulated, "web", &words);
        for event in &events {
            happen(&mut simulated, event);
        }
        heal(&mut simulated);
        spec::change(&mut simulated, "web", &["image=last", "force"]);
        rest(&mut simulated);
    }
}

fn number(name: &str, default: u64) -> u64 {
    std::env::var(name)
        .ok()
        .and_then(|count| count.parse().ok())
        .unwrap_or(default)
}

/// Those that go on for ever.
const SERVICES: [&str; 9] = ["db", "web", "api", "pack", "luck", "soft", "each", "door", "eye"];

/// Months of a busy household: services of every kind, boards that are unplugged, updates good and bad. Each week (and
/// once in a shorter life) it is left in peace for a while, and must then be as it should.
#[test]
#[ignore = "long simulation"]
fn random_lives_end_well() {
    let days = std::env::var("BRAMBLE_DAYS").ok();
    let hours = days.map_or(effort(8, 48), |days| 24 * days.parse::<i64>().unwrap());
    let only = std::env::var("BRAMBLE_SEED")
        .ok()
        .and_then(|seed| seed.parse().ok());
    let seeds = only.map_or(1..=number("BRAMBLE_SEEDS", effort(2, 3)), |seed| seed..=seed);
    for seed in seeds {
        println!("seed {seed}, {hours} hours");
        // One life in two has leaders that end in the middle of their plans.
        let summary = live(seed, hours, seed % 2 == 0);
        println!("  {summary}");
    }
}

fn live(seed: u64, hours: i64, short_lived: bool) -> String {
    let mut simulated = SimulatedCluster::new(BOARDS, seed);
    simulated.short_lived = short_lived;
    let mut rng = StdRng::seed_from_u64(seed);
    for (name, words) in [
        ("db", "replicas=1 image=ok label:bramble.volume_affinity=true"),
        (
            "web",
            "replicas=5 image=ok order=start-first action=rollback label:bramble.rebalance=true label:bramble.depends_on=db",
        ),
        (
            "api",
            "replicas=4 image=ok parallelism=2 action=pause max=2 label:bramble.rebalance=true",
        ),
        (
            "pack",
            "replicas=4 image=ok action=continue memory=150 label:bramble.strategy=binpack",
        ),
        (
            "luck",
            "replicas=3 image=ok parallelism=0 action=rollback label:bramble.strategy=random",
        ),
        (
            "soft",
            "replicas=2 image=ok constraint=node.labels.ssd_==~_true prefer=node.labels.room label:bramble.rebalance=true",
        ),
        ("each", "global image=ok action=continue"),
        ("door", "global image=ok action=rollback host-port=80"),
        ("eye", "replicas=3 image=ok action=continue camera=1"),
        ("once", "job=5/2 image=done:40"),
        (
            "nightly",
            "job=2/1 image=done:300 label:bramble.schedule=0_3_*_*_*",
        ),
        (
            "sweep",
            "global-job image=done:20 label:bramble.schedule=TZ=Europe/Berlin_30_*/8_*_*_*",
        ),
    ] {
        let words: Vec<&str> = words.split(' ').collect();
        spec::create(&mut simulated, name, &words);
    }
    let end = simulated.start + SignedDuration::from_hours(hours);
    let peace = SignedDuration::from_hours((hours / 2).min(7 * 24));
    let mut due = simulated.start + peace;
    let mut count = 0_u64;
    while simulated.now < end {
        random_event(&mut simulated, &mut rng);
        count += 1;
        // Most things happen an hour apart, some all at once. Whatever the plan waits for comes sooner than that.
        let gap = if rng.random_bool(0.4) {
            rng.random_range(0..40)
        } else {
            rng.random_range(60..2 * 3_600)
        };
        simulated.pass(SignedDuration::from_secs(gap));
        if simulated.now > due {
            due = simulated.now + peace;
            heal(&mut simulated);
            for name in SERVICES {
                spec::change(&mut simulated, name, &["image=ok", "force"]);
            }
            rest(&mut simulated);
        }
    }
    format!(
        "{count} events, {} transactions, {} decisions",
        simulated.commits,
        simulated.reasons.len()
    )
}

/// Something happens.
fn random_event(simulated: &mut SimulatedCluster, rng: &mut StdRng) {
    let boards = simulated.boards();
    let board = boards[rng.random_range(0..boards.len())];
    let service = SERVICES[rng.random_range(0..SERVICES.len())];
    match rng.random_range(0..20) {
        0 | 1 => simulated.board_is(board, NodeState::Down),
        2..=4 => simulated.board_is(board, NodeState::Ready),
        5 => offer(simulated, board, Availability::Drain),
        6 | 7 => offer(simulated, board, Availability::Active),
        16 => offer(simulated, board, Availability::Pause),
        17 => simulated.replace(board),
        8 => fail(simulated, rng.random_range(0..20)),
        9 => simulated.new_leader(),
        10 => {
            let replicas = rng.random_range(0..7);
            let name = ["web", "api", "luck", "pack"][rng.random_range(0..4)];
            spec::change(simulated, name, &[&format!("replicas={replicas}")]);
        }
        11 | 12 => {
            let images = ["ok", "new", "newer", "missing", "stuck", "crash:20"];
            let image = format!("image={}", images[rng.random_range(0..images.len())]);
            spec::change(simulated, service, &[&image, "force"]);
        }
        13 => spec::roll_back(simulated, service),
        18 => {
            let value = ["true", "no"][rng.random_range(0..2)];
            let constraint = format!("constraint=node.labels.ssd_==~_{value}");
            spec::change(simulated, "soft", &[&constraint]);
        }
        15 => {
            let ails = rng.random_bool(0.5);
            simulated.ails(board, ails.then_some(Ailment::UnderVoltage));
        }
        14 => {
            let (key, value) =
                [("ssd", "true"), ("ssd", "no"), ("room", "a"), ("room", "b")][rng.random_range(0..4)];
            simulated.edit_node(board, |node| {
                node.spec.labels.insert(key.to_owned(), value.to_owned());
            });
        }
        _ => {
            let name = ["once", "nightly"][rng.random_range(0..2)];
            if rng.random_bool(0.5) {
                spec::change(simulated, name, &["force"]);
            } else if let Some(old) = simulated.service(name) {
                simulated.commit(Transaction::new().remove(old.clone()));
                let mut again = old;
                again.id = format!("{name}{}", simulated.view.index()).as_str().into();
                again.job_status = None;
                simulated.commit(Transaction::new().create(again));
            }
        }
    }
}
