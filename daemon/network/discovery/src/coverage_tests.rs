use super::*;
use crate::founding::{Situation, Step, WaitReason, decide};
use crate::{Announcement, Role};
use proptest::prelude::*;
use std::collections::BTreeSet;

const STORE: &str = "etcd://10.0.0.2:2379";

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn board(key: &str, role: Role) -> Announcement {
    Announcement {
        board: key.into(),
        cluster: "home".into(),
        role,
        ..Announcement::default()
    }
}

fn of_source(state: SourceState, store_heartbeat: Option<u64>) -> Coverage {
    let source = SourceCoverage {
        name: STORE.into(),
        state,
        store_heartbeat: store_heartbeat.map(seconds),
        has_untried: false,
        unanswered: Vec::new(),
    };
    Coverage {
        sources: vec![source],
        ..Coverage::default()
    }
}

/// The step of the board with the lowest key, which has seen no new board for an hour.
fn step(coverage: &Coverage, others: &[Announcement], expected: Option<usize>, now: Instant) -> Step {
    decide(&Situation {
        me: &board("a", Role::New),
        others,
        strangers: &BTreeSet::new(),
        expected,
        quiet_for: seconds(3_600),
        promised: None,
        coverage,
        now,
    })
}

/// The first second after `start` at which the board would found.
fn founds_after(coverage: &Coverage, expected: Option<usize>, start: Instant) -> Option<u64> {
    let others = [board("b", Role::New)];
    let step = |second| step(coverage, &others, expected, start + seconds(second));
    (0..1_000).find(|second| matches!(step(*second), Step::Ask { .. }))
}

fn reason(coverage: &Coverage, now: Instant) -> String {
    match step(coverage, &[], Some(3), now) {
        Step::Wait(_, reason @ WaitReason::Sources(_)) => reason.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_gap_forbids_founding_but_not_joining() {
    let now = Instant::now();
    let up = || of_source(SourceState::Unread.up(now), None);
    let mut untried = up();
    (untried.has_untried, untried.sources[0].has_untried) = (true, true);
    let earlier = Coverage {
        earlier_outsider: "10.0.0.7:2377".parse().ok(),
        ..up()
    };
    let away = of_source(SourceState::Unread.away("refused", now), None);
    for (coverage, says) in [
        (
            of_source(SourceState::Unread, None),
            format!("{STORE}: not read yet"),
        ),
        (away, format!("{STORE}: refused")),
        (untried, format!("addresses of {STORE}")),
        (earlier, "10.0.0.7:2377".to_owned()),
    ] {
        assert!(reason(&coverage, now).contains(&says), "{says}");
        for expected in [None, Some(1), Some(2)] {
            assert_eq!(founds_after(&coverage, expected, now), None, "{says}");
        }
        let joins = step(&coverage, &[board("m", Role::Manager)], None, now);
        assert_eq!(joins, Step::Join(vec!["m".into()]));
    }
}

#[test]
fn the_quiet_period_starts_when_a_source_comes_up() {
    let now = Instant::now();
    let file = of_source(SourceState::Unread.away("missing", now).up(now), None);
    assert_eq!(founds_after(&file, None, now), Some(SETTLE_TIME.as_secs()));
    assert_eq!(founds_after(&file, Some(2), now), Some(0));
    assert_eq!(
        step(&file, &[], None, now),
        Step::Wait(ALONE_TIMEOUT, WaitReason::Listening)
    );
}

#[test]
fn a_store_gets_time_to_refill() {
    let now = Instant::now();
    let first = SourceState::Unread.up(now);
    let returned = first.away("refused", now).up(now);
    for (state, heartbeat, expected, wait) in [
        (&first, 60, None, 20),
        (&first, 1, None, 6),
        (&first, 60, Some(2), 0),
        (&first, 60, Some(3), 20),
        (&returned, 60, Some(2), 20),
    ] {
        let store = of_source(state.up(now + seconds(1)), Some(heartbeat));
        assert_eq!(
            founds_after(&store, expected, now),
            Some(wait),
            "{state:?} {expected:?}"
        );
    }
}

#[test]
fn entries_that_do_not_answer_are_named_and_delay_founding_by_one_heartbeat() {
    let now = Instant::now();
    let mut store = of_source(SourceState::Unread.up(now), Some(60));
    store.sources[0].unanswered = vec!["10.0.7.7:2377".parse().unwrap()];
    assert!(reason(&store, now).contains("10.0.7.7:2377"));
    assert_eq!(founds_after(&store, Some(2), now), Some(60));
}

proptest! {
    /// A store restarts empty while new boards wait for it. They register at once and see each other, and the cluster's manager follows
    /// within its retry delay.
    #[test]
    fn new_boards_join_the_cluster_that_an_emptied_store_hides(
        outage in 1..100u64,
        manager_delay in 0..6u64,
        heartbeat in 1..100u64,
        expected in prop::option::of(1..4usize),
    ) {
        let (start, mut state) = (Instant::now(), SourceState::Unread);
        for second in 0..=outage + manager_delay {
            let now = start + seconds(second);
            state = if second < outage { state.away("refused", now) } else { state.up(now) };
            let mut others = Vec::new();
            others.extend((second >= outage).then(|| board("b", Role::New)));
            let is_back = second == outage + manager_delay;
            others.extend(is_back.then(|| board("m", Role::Manager)));
            match step(&of_source(state.clone(), Some(heartbeat)), &others, expected, now) {
                Step::Ask { .. } => prop_assert!(false, "founded after {} s", second),
                step => prop_assert_eq!(matches!(step, Step::Join(_)), is_back),
            }
        }
    }
}
