//! Updates of the boards' systems, with the test in the part of the firmware.

use crate::simulated::{SECOND, SimulatedCluster, node_id};
use management::OperationState::{Cancelled, Done, Failed, Running};
use management::*;
use model::*;
use state::Transaction;
use std::sync::Arc;

const URL: &str = "http://releases/bramble.raucb";

fn runs(simulated: &mut SimulatedCluster, number: usize, version: &str) {
    simulated.edit_node(number, |node| {
        let labels = node.description.engine.labels.get_or_insert_default();
        labels.insert(SYSTEM_LABEL.to_owned(), version.to_owned());
    });
}

/// Three boards with version 1 at 08:00 UTC, which have found version 2, and install releases in this window.
fn with_release(window: &str) -> SimulatedCluster {
    let mut simulated = SimulatedCluster::new(3, 1);
    (1..=3).for_each(|number| runs(&mut simulated, number, "1"));
    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    let labels = [
        (settings::RELEASES.label, "auto"),
        (RELEASES_URL, URL),
        (settings::RELEASES_WINDOW.label, window),
    ];
    cluster.spec.labels = Some(
        labels
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
    );
    simulated.commit(Transaction::new().update(cluster));
    let found = BundleManifest {
        version: Some("2".to_owned()),
        protocol: Some(Protocol::CURRENT),
        ..BundleManifest::default()
    };
    let (url, at) = (URL.to_owned(), simulated.now);
    simulated.reports.release = Some(Arc::new(ReleaseCheck {
        url,
        at,
        found: Ok(found),
    }));
    pass(&mut simulated, 20, 1);
    simulated
}

fn pass(simulated: &mut SimulatedCluster, times: u32, seconds: i32) {
    (0..times).for_each(|_| simulated.pass(SECOND * seconds));
}

fn states(simulated: &SimulatedCluster) -> Vec<OperationState> {
    simulated.view.operations().map(|one| one.status.state).collect()
}

fn drained(simulated: &SimulatedCluster) -> Vec<usize> {
    let is_drained = |number: &usize| {
        simulated.view.node(&node_id(*number)).unwrap().spec.availability == Availability::Drain
    };
    (1..=3).filter(is_drained).collect()
}

#[test]
fn a_release_is_installed_in_its_window_one_board_at_a_time() {
    let simulated = &mut with_release("09:00-10:00");
    assert_eq!(states(simulated), []);
    pass(simulated, 62, 60);
    for _ in 0..3 {
        pass(simulated, 10, 1);
        let progress = simulated
            .view
            .operations()
            .next()
            .unwrap()
            .status
            .system
            .clone()
            .unwrap();
        let [number] = drained(simulated)[..] else {
            panic!("{progress:?}")
        };
        assert_eq!(progress.written.len(), 3);
        runs(simulated, number, "2");
    }
    pass(simulated, 10, 1);
    assert_eq!((states(simulated), drained(simulated)), (vec![Done], vec![]));
}

#[test]
fn a_board_that_never_confirms_ends_the_update_for_good() {
    let simulated = &mut with_release("00:00-24:00");
    assert_eq!((states(simulated), drained(simulated).len()), (vec![Running], 1));
    pass(simulated, 40, 60);
    assert_eq!((states(simulated), drained(simulated)), (vec![Failed], vec![]));
}

#[test]
fn a_cancelled_update_leaves_no_board_drained() {
    let simulated = &mut with_release("00:00-24:00");
    let mut operation = Operation::clone(simulated.view.operations().next().unwrap());
    operation.cancel = true;
    simulated.commit(Transaction::new().update(operation));
    pass(simulated, 10, 1);
    assert_eq!((states(simulated), drained(simulated)), (vec![Cancelled], vec![]));
}
