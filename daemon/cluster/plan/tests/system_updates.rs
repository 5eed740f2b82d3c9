//! Updates of the boards' systems, with the test in the part of the firmware.

use crate::simulated::{SECOND, SimulatedCluster, disks, node_id};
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
    publish(&mut simulated, "2", window);
    pass(&mut simulated, 20, 1);
    simulated
}

/// Gives all boards version 1, and lets them find a release that they are to install in this window.
pub fn publish(simulated: &mut SimulatedCluster, version: &str, window: &str) {
    for number in simulated.boards() {
        runs(simulated, number, "1");
    }

    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    let labels = [
        (settings::RELEASES.label, "auto"),
        (RELEASES_URL, URL),
        (settings::RELEASES_WINDOW.label, window),
    ];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
    cluster.spec.labels.get_or_insert_default().extend(labels);
    simulated.commit(Transaction::new().update(cluster));

    let found = BundleManifest {
        version: Some(version.to_owned()),
        protocol: Some(Protocol::CURRENT),
        ..BundleManifest::default()
    };
    simulated.reports.release = Some(Arc::new(ReleaseCheck {
        url: URL.to_owned(),
        via: None,
        at: simulated.now,
        found: Ok(found),
    }));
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

/// The system update that is under way.
pub fn running_update(simulated: &SimulatedCluster) -> Option<OperationId> {
    let mut updates = simulated
        .view
        .operations()
        .filter(|one| one.status.state == Running);
    let update = updates.find(|one| matches!(one.spec, OperationSpec::UpdateSystem(_)));
    update.map(|update| update.id.clone())
}

/// Lets the history forget all operations, and returns true if the cluster then begins an update.
fn is_installed_again(simulated: &mut SimulatedCluster) -> bool {
    disks::flush_history(simulated);
    pass(simulated, 10, 1);
    running_update(simulated).is_some()
}

#[test]
fn a_cancelled_release_stays_rejected() {
    let simulated = &mut with_release("00:00-24:00");
    disks::cancel(simulated).unwrap();
    pass(simulated, 10, 1);

    assert!(!is_installed_again(simulated));
    assert_eq!(states(simulated), [Done; 50]);
}

#[test]
fn a_failed_release_stays_rejected_and_keeps_its_condition() {
    let simulated = &mut with_release("00:00-24:00");
    pass(simulated, 40, 60);
    assert!(!is_installed_again(simulated));

    let cluster = controlapi::ClusterView {
        view: simulated.view.clone(),
        reports: Arc::new(simulated.reports.clone()),
        now: simulated.now,
        ..Default::default()
    };
    let mut conditions = cluster.conditions().into_iter();
    assert!(conditions.any(|condition| condition.kind == ConditionKind::ReleaseFailed));
}

#[test]
fn a_reverted_release_stays_rejected_until_all_boards_are_beyond_it() {
    let simulated = &mut with_release("00:00-24:00");
    for _ in 0..3 {
        runs(simulated, drained(simulated)[0], "2");
        pass(simulated, 10, 1);
    }
    assert_eq!(states(simulated), [Done]);

    disks::flush_history(simulated);
    runs(simulated, 2, "1");
    assert!(!is_installed_again(simulated));

    (1..=3).for_each(|number| runs(simulated, number, "3"));
    pass(simulated, 2, 1);
    assert_eq!(simulated.view.tried_releases().count(), 0);
}

#[test]
fn a_release_stays_rejected_beside_a_manager_of_the_previous_release() {
    let simulated = &mut with_release("09:00-10:00");
    simulated.edit_node(3, |node| {
        node.spec.role = NodeRole::Manager;
        node.description.protocol = Some(Protocol::V4);
    });
    simulated.reports.leader = Some(node_id(3));
    pass(simulated, 62, 60);
    disks::cancel(simulated).unwrap();
    pass(simulated, 10, 1);

    assert!(!is_installed_again(simulated));
    assert!(simulated.view.format() < state::Format::Facts);
}

#[test]
fn a_release_whose_trial_failed_on_one_board_is_not_installed() {
    let reports = [
        (Protocol::CURRENT, UPDATE_FAILED_VERSION_LABEL, "2"),
        (
            Protocol::V4,
            UPDATE_FAILED_LABEL,
            "slot B with 2 was tried: no session",
        ),
    ];
    for (protocol, label, value) in reports {
        let simulated = &mut with_release("09:00-10:00");
        simulated.edit_node(1, |node| {
            node.description.protocol = Some(protocol);
            let labels = node.description.engine.labels.get_or_insert_default();
            labels.insert(label.to_owned(), value.to_owned());
        });

        pass(simulated, 62, 60);
        assert_eq!(states(simulated), [], "{label}");
    }
}

#[test]
fn an_update_on_the_way_to_the_latest_release_is_continued_outside_the_window() {
    for to_latest in [true, false] {
        let simulated = &mut SimulatedCluster::new(3, 1);
        publish(simulated, "2", "01:00-02:00");

        let spec = UpdateSystem {
            bundle: BundlePlaces {
                version: "1".to_owned(),
                ..BundlePlaces::default()
            },
            minutes: 1,
            to_latest,
        };
        let spec = OperationSpec::UpdateSystem(spec);
        let mut earlier = Operation::new("earlier".into(), spec, Notice::default(), simulated.now);
        earlier.status.state = Done;
        simulated.commit(Transaction::new().create(earlier));

        pass(simulated, 10, 1);
        assert_eq!(states(simulated).contains(&Running), to_latest);
    }
}
