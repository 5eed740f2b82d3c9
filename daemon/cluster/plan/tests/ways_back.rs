//! Every way back, crossed with every defect of a snapshot.

use crate::owner::home::{APP, Home, VOLUMES, protection};
use crate::simulated::{disks, node_id};
use management::*;
use model::{NodeState, Snapshot};
use std::collections::BTreeSet;

type Defect = (&'static str, fn(&mut Snapshot));

const DEFECTS: [Defect; 5] = [
    ("incomplete", |snapshot| snapshot.incomplete = true),
    ("damaged", |snapshot| snapshot.damaged = true),
    ("unreadable", |snapshot| {
        *snapshot = Snapshot {
            id: snapshot.id.clone(),
            unreadable: true,
            ..Snapshot::default()
        };
    }),
    ("missing", |snapshot| {
        snapshot.path = "/of/another/computer".to_owned()
    }),
    ("of a twin", |snapshot| {
        snapshot.id = "f".repeat(64);
        snapshot.twin = true;
        snapshot.host = "board-9".to_owned();
    }),
];

/// A way brings data back, and returns the IDs of the snapshots that it has chosen.
type Way = fn(&mut Home) -> Vec<String>;

/// The IDs of the volumes' last snapshots.
fn last_ids(home: &mut Home) -> [String; 2] {
    VOLUMES.map(|volume| home.last_snapshot(volume).id.clone())
}

/// Saves the app on Monday and on Tuesday, and spoils Tuesday's snapshot of one volume. Returns the IDs of
/// Monday's snapshots.
fn two_nights(home: &mut Home, volume: &str, spoil: fn(&mut Snapshot)) -> [String; 2] {
    home.back_up_all();
    let monday = last_ids(home);

    home.pass(3);
    home.back_up_all();
    spoil(home.last_snapshot(volume));

    home.restored.clear();
    monday
}

fn protected_home() -> Home {
    let mut home = Home::new(1, None);
    home.carry_out(&protection()).unwrap();
    home.until("both copies", |home| home.status().risks.is_empty());
    home
}

fn ids(plan: &RestorePlan) -> Vec<String> {
    plan.snapshots
        .iter()
        .map(|snapshot| snapshot.id.clone())
        .collect()
}

fn carry_out(home: &mut Home, subject: RestoreSubject) -> Vec<String> {
    let plan = home.plan_restore(subject).unwrap();
    for operation in &plan.operations {
        home.carry_out(operation).unwrap();
    }
    ids(&plan)
}

/// Checks that a way takes both volumes from Monday, whichever snapshot of Tuesday has whichever defect.
fn check_whole_app(new_home: fn() -> Home, way: Way) {
    for (defect, spoil) in DEFECTS {
        for volume in VOLUMES {
            println!("Tuesday's {volume} is {defect}");
            let home = &mut new_home();
            let monday = two_nights(home, volume, spoil);

            assert_eq!(BTreeSet::from_iter(way(home)), BTreeSet::from(monday));
            home.until_running();
            home.check_one_moment();
        }
    }
}

#[test]
fn an_apps_restore_takes_one_moment() {
    check_whole_app(
        || Home::new(1, None),
        |home| carry_out(home, RestoreSubject::App(APP.to_owned())),
    );
}

#[test]
fn lost_volumes_return_at_one_moment() {
    check_whole_app(protected_home, |home| {
        home.lose_all_copies();
        carry_out(home, RestoreSubject::Lost(LostWish::default()))
    });
}

#[test]
fn an_app_continues_from_one_moment() {
    check_whole_app(
        || Home::new(1, Some(2)),
        |home| {
            home.simulated.board_is(2, NodeState::Down);
            home.pass(5);
            let wish = ContinueWish {
                app: APP.to_owned(),
                to: node_id(1),
                snapshots: None,
            };
            carry_out(home, RestoreSubject::Continue(wish))
        },
    );
}

#[test]
fn a_cluster_returns_at_one_moment() {
    check_whole_app(
        || Home::new(1, None),
        |home| {
            let id = home.burn_down(["board-1", "board-4"]);
            let recovery = home.operation(&id).status.recovery.clone().unwrap();
            home.follow(&id).unwrap();
            Vec::from_iter(recovery.volumes.into_iter().map(|volume| volume.backup.snapshot))
        },
    );
}

#[test]
fn a_volume_and_its_files_come_from_the_last_whole_snapshot() {
    let volume = RestoreSubject::Volume(VolumeWish {
        volume: "rows".to_owned(),
        new_name: Some("copy".to_owned()),
        ..VolumeWish::default()
    });

    for (defect, spoil) in DEFECTS {
        let home = &mut Home::new(1, None);
        let [_, monday] = two_nights(home, "rows", spoil);

        for subject in [volume.clone(), RestoreSubject::Files("rows".to_owned())] {
            assert_eq!(carry_out(home, subject), [monday.as_str()], "{defect}");
        }
    }
}

/// Starts the restore of both lost volumes. Returns its ID, and the IDs of the lost volumes.
fn begin_lost_restore(home: &mut Home) -> (model::OperationId, Vec<model::VolumeId>) {
    let plan = home
        .plan_restore(RestoreSubject::Lost(LostWish::default()))
        .unwrap();
    let [restore] = &plan.operations[..] else {
        panic!("{plan:?}");
    };
    (home.start(restore).unwrap(), volume_ids(home))
}

/// The IDs of the replicated volumes that have the app's names.
fn volume_ids(home: &Home) -> Vec<model::VolumeId> {
    let volumes = VOLUMES.map(|name| home.simulated.view.volume_named(name).unwrap());
    volumes.map(|volume| volume.id.clone()).into()
}

#[test]
fn lost_volumes_take_their_names_in_one_commit() {
    let home = &mut protected_home();
    home.back_up();
    home.lose_all_copies();
    let (id, lost) = begin_lost_restore(home);

    home.until("the first name", |home| volume_ids(home) != lost);
    assert!(volume_ids(home).iter().all(|new| !lost.contains(new)));
    home.follow(&id).unwrap();
}

#[test]
fn no_lost_volume_is_replaced_if_another_fails() {
    for volume in VOLUMES {
        let home = &mut protected_home();
        home.back_up();
        home.lose_all_copies();
        home.unreadable = Some(volume);
        let (id, lost) = begin_lost_restore(home);

        assert!(home.follow(&id).unwrap_err().contains("no room"));
        assert_eq!(volume_ids(home), lost);
        assert_eq!(home.simulated.view.volumes().count(), VOLUMES.len());
    }
}

#[test]
fn lost_volumes_wait_for_a_board_that_restarts() {
    let home = &mut protected_home();
    home.back_up();
    home.lose_all_copies();
    home.jobs.seconds = (5, 5);
    let (id, _) = begin_lost_restore(home);

    let restoring_board = |home: &Home| {
        let part = home.operation(home.operation(&id).current_part()?);
        let node = part.status.step.as_ref()?.node.as_ref()?;
        home.simulated
            .boards()
            .into_iter()
            .find(|board| node_id(*board) == *node)
    };
    home.until("the second volume", |home| restoring_board(home).is_some());
    let board = restoring_board(home).unwrap();

    home.simulated.board_is(board, NodeState::Down);
    home.pass(60);
    home.simulated.board_is(board, NodeState::Ready);
    home.follow(&id).unwrap();
}

#[test]
fn a_repeated_continuation_takes_the_same_moment() {
    let home = &mut Home::new(1, Some(2));
    two_nights(home, "photos", |snapshot| snapshot.damaged = true);
    home.simulated.board_is(2, NodeState::Down);
    home.pass(5);

    home.unreadable = Some("rows");
    home.carry_out(&home.recovery(1)).unwrap_err();
    assert_eq!(home.restored.len(), 1);
    disks::flush_history(&mut home.simulated);

    home.unreadable = None;
    home.carry_out(&home.recovery(1)).unwrap();
    home.check_one_moment();
}

#[test]
fn a_second_attempt_is_guarded_whatever_the_history_keeps() {
    let home = &mut Home::new(1, None);
    home.back_up();
    let id = home.start(&home.last_restore().unwrap()).unwrap();
    home.cancel(&id).unwrap();
    home.follow(&id).unwrap_err();

    home.back_up();
    for volume in VOLUMES {
        home.last_snapshot(volume).time = home.simulated.now.to_string();
    }
    disks::flush_history(&mut home.simulated);

    let refusal = home
        .plan_restore(RestoreSubject::App(APP.to_owned()))
        .unwrap_err();
    assert!(
        refusal.contains("a restore that did not take effect"),
        "{refusal}"
    );
}

#[test]
fn a_late_board_gets_its_labels_whatever_the_history_keeps() {
    let home = &mut Home::new(1, None);
    home.simulated.edit_node(3, |node| {
        node.spec.labels.insert("room".to_owned(), "attic".to_owned());
    });
    home.back_up_all();
    let id = home.burn_down(["board-1", "board-2"]);
    home.follow(&id).unwrap();
    disks::flush_history(&mut home.simulated);

    let late = node_id(home.add_board("board-3"));
    home.pass(2);
    assert!(
        home.simulated
            .view
            .node(&late)
            .unwrap()
            .spec
            .labels
            .contains_key("room")
    );
}
