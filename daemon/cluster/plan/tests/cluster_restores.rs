//! The restore of a cluster: newer backups that it passes over, anonymous volumes, and its repetition.

use crate::owner::home::{Home, SERVICES};
use crate::simulated::{node_id, spec};
use bramble_plan::{RecoveryWay, RestoringBoard};
use controlapi::apps::protected_snapshots;
use management::*;
use model::*;
use state::{Transaction, View};

const NEW_BOARDS: [&str; 2] = ["board-1", "board-2"];

fn notes(home: &Home, id: &OperationId) -> String {
    home.simulated.view.operation(id).unwrap().status.notes.join("\n")
}

#[track_caller]
fn assert_notes(home: &Home, id: &OperationId, parts: &[&str]) {
    let notes = notes(home, id);
    for part in parts {
        assert!(notes.contains(part), "{part}: {notes}");
    }
}

/// Types the command again, on the running cluster.
fn repeat(home: &mut Home) -> OperationId {
    home.repeat_recovery(home.listing.len())
}

/// Adds the snapshot of an anonymous volume to the last moment. It takes the ID and the files of the oldest snapshot.
fn save_anonymous(home: &mut Home, digit: &str, tags: &[String]) {
    let mut snapshot = home.listing.last().unwrap().clone();
    snapshot.id = home.listing.remove(0).id;
    snapshot
        .tags
        .retain(|tag| tag.starts_with(&SnapshotTag::Moment.with("")));
    snapshot.path = format!("{VOLUMES_PATH}{}", digit.repeat(64));
    snapshot.tags.extend_from_slice(tags);
    home.listing.push(snapshot);
}

#[test]
fn newer_backups_are_named_and_kept_also_through_the_next_fire() {
    let home = &mut Home::new(1, Some(1));
    home.back_up_all();
    home.back_up_all();
    home.listing[2..].iter_mut().for_each(|one| one.incomplete = true);
    let newer = Vec::from_iter(home.listing[2..].iter().map(|one| one.id.clone()));
    let id = home.burn_down(NEW_BOARDS);
    home.follow(&id).unwrap();
    home.check_one_moment();
    assert_notes(
        home,
        &id,
        &["newer backup", "bramble restore --volume photos --snapshot"],
    );
    let check_held = |home: &Home| {
        let protected = protected_snapshots(&home.simulated.view);
        assert!(newer.iter().all(|id| protected.contains(id)), "{protected:?}");
        assert!(home.is_told("backup-passed-over") && home.is_told("bramble backup release photos"));
    };
    check_held(home);

    home.until_running();
    home.back_up_all();
    let id = home.burn_down(NEW_BOARDS);
    home.follow(&id).unwrap();
    assert!(!notes(home, &id).contains("newer backup"));
    check_held(home);
}

#[test]
fn a_service_waits_for_its_anonymous_volume_and_gets_it_by_name() {
    let home = &mut Home::new(1, Some(1));
    spec::create(&mut home.simulated, "solo", &["image=ok", "replicas=1"]);
    home.pass(5);
    (0..2).for_each(|_| home.back_up_all());
    save_anonymous(home, "a", &[SnapshotTag::Anonymous.with("solo=/var/db")]);
    home.unreadable = Some("solo-var-db");
    let id = home.burn_down(NEW_BOARDS);
    assert!(home.follow(&id).unwrap_err().starts_with("incomplete"));
    home.pass(30);
    assert!(home.running("solo").is_empty() && !notes(home, &id).contains("no longer used"));

    home.unreadable = None;
    let id = repeat(home);
    home.follow(&id).unwrap();
    assert_notes(home, &id, &["solo-var-db is restored"]);
    home.until("the service", |home| !home.running("solo").is_empty());
    assert!(home.running("solo")[0].spec.mounts_volume("solo-var-db"));
}

#[test]
fn anonymous_volumes_that_cannot_come_back_are_listed_with_their_users() {
    let home = &mut Home::new(1, Some(1));
    spec::create(&mut home.simulated, "pair", &["image=ok", "replicas=2"]);
    home.pass(5);
    (0..3).for_each(|_| home.back_up_all());
    save_anonymous(home, "a", &[SnapshotTag::Anonymous.with("pair=/db")]);
    // Of earlier releases.
    save_anonymous(home, "b", &[SnapshotTag::App.with("shop")]);
    save_anonymous(home, "c", &[]);
    let id = home.burn_down(NEW_BOARDS);
    home.follow(&id).unwrap();
    assert_notes(
        home,
        &id,
        &[
            "of service pair (at /db)",
            "of app shop (services: shop_db",
            "ccc",
        ],
    );
    assert!(!notes(home, &id).contains("no longer used"));
}

#[test]
fn a_repetition_restores_only_what_is_missing_and_of_the_same_moment() {
    let home = &mut Home::new(1, Some(1));
    spec::run(
        &mut home.simulated,
        "diary",
        &["image=ok", "mount=rows", "constraint=node.hostname==board-1"],
    );
    home.pass(5);
    home.back_up_all();
    home.unreadable = Some("rows");
    let id = home.burn_down(NEW_BOARDS);
    assert!(home.follow(&id).unwrap_err().starts_with("incomplete"));
    assert_notes(home, &id, &["container diary, which waits for the volume rows"]);

    home.unreadable = None;
    let id = repeat(home);
    home.follow(&id).unwrap();
    assert_notes(home, &id, &["comes back: volume rows", "rows is restored"]);
    home.check_one_moment();
    home.until_running();
    assert!(home.simulated.view.service_named("diary").is_some());
    assert_eq!(home.simulated.view.nodes().count(), 2);

    let id = repeat(home);
    home.follow(&id).unwrap();
    assert_notes(home, &id, &["Nothing is missing."]);
    assert!(home.restored.is_empty());
}

#[test]
fn a_container_waits_for_its_included_folder() {
    let home = &mut Home::new(1, Some(1));
    let words = [
        "image=ok",
        "mount=/photos",
        "include=/mnt/photos",
        "constraint=node.hostname==board-1",
    ];
    spec::run(&mut home.simulated, "album", &words);
    home.pass(5);
    home.back_up_all();

    home.unreadable = Some("/photos");
    let id = home.burn_down(NEW_BOARDS);
    home.follow(&id).unwrap_err();
    assert_notes(
        home,
        &id,
        &["container album, which waits for the folder /photos"],
    );
    assert!(home.is_told("album is not back"), "{:?}", home.conditions());

    home.unreadable = None;
    let id = repeat(home);
    home.follow(&id).unwrap();
    assert_notes(home, &id, &["/photos is restored"]);
    assert!(!home.is_told("restore-unfinished"), "{:?}", home.conditions());
    assert_eq!(home.simulated.view.nodes().count(), 2);
}

/// A cluster whose restore has lost a file of `rows`, and the number of the snapshots before the damaged one.
fn restored_with_damage() -> (Home, usize) {
    let mut home = Home::new(1, Some(1));
    let words = ["image=ok", "mount=rows", "constraint=node.hostname==board-1"];
    spec::run(&mut home.simulated, "diary", &words);
    home.pass(5);
    home.back_up_all();
    let intact = home.listing.len();
    home.back_up_all();
    home.rot("rows");

    let id = home.burn_down(NEW_BOARDS);
    home.follow(&id).unwrap_err();
    home.pass(30);
    assert!(!home.uses_data());
    assert!(home.is_told("files are missing from rows") && home.is_told("backup-damaged"));
    assert!(is_container_refused(&home));

    home.restored.clear();
    (home, intact)
}

fn is_container_refused(home: &Home) -> bool {
    let view = &home.simulated.view;
    let container = view.service_named("diary").unwrap();
    let task = view.tasks_of_service(&container.id).next().unwrap();
    controlapi::apps::container_refusal(view, task).is_some()
}

#[test]
fn an_app_with_a_damaged_backup_waits_until_a_repetition_brings_an_intact_moment() {
    let (mut home, intact) = restored_with_damage();
    let id = repeat(&mut home);
    assert!(home.follow(&id).unwrap_err().starts_with("incomplete"));
    assert!(!home.uses_data() && home.restored.is_empty());

    let id = home.repeat_recovery(intact);
    home.follow(&id).unwrap();
    home.until_running();
    assert!(!home.is_mixed() && !home.is_told("restore-unfinished") && !is_container_refused(&home));
}

#[test]
fn a_repetition_leaves_damaged_data_alone_that_the_owner_has_accepted() {
    let (mut home, intact) = restored_with_damage();
    home.lacking_files.clear();
    for app in ["shop", "diary"] {
        let one = &mut home.simulated;
        let accepted = controlapi::apps::wish(&one.view, app, AppWish::StartMixed, one.now).unwrap();
        one.commit(&accepted);
    }
    home.until_running();
    assert!(!is_container_refused(&home));

    let id = home.repeat_recovery(intact);
    home.follow(&id).unwrap();
    assert!(home.restored.is_empty());
}

#[test]
fn an_app_restore_that_meets_damage_replaces_nothing_and_warns() {
    let home = &mut Home::new(1, Some(1));
    home.back_up();
    home.rot("rows");

    let error = home.carry_out(&home.last_restore().unwrap()).unwrap_err();
    assert!(error.contains("the backup of rows is damaged"), "{error}");
    home.until_running();
    assert!(home.restored.is_empty() && home.is_told("backup-damaged"));
}

#[test]
fn a_repetition_leaves_a_board_alone_that_is_only_off() {
    let home = &mut Home::new(1, Some(2));
    home.back_up_all();
    let id = home.burn_down(NEW_BOARDS);
    home.follow(&id).unwrap();
    home.until_running();
    home.restored.clear();
    let board = home.boards()[0];
    home.simulated.board_is(board, NodeState::Down);
    home.pass(30);
    let id = repeat(home);
    home.follow(&id).unwrap();
    assert_notes(home, &id, &["boards that are off (board-2)"]);
    assert!(home.restored.is_empty() && home.simulated.view.node(&node_id(board)).is_some());
}

#[test]
fn a_repetition_finishes_a_restore_that_was_cancelled() {
    let home = &mut Home::new(1, Some(3));
    home.back_up_all();
    let id = home.burn_down(NEW_BOARDS);
    let cancel = controlapi::operations::cancel(&home.simulated.view, &id, home.simulated.now).unwrap();
    home.simulated.commit(&cancel);
    assert!(home.follow(&id).unwrap_err().starts_with("cancelled"));
    let id = repeat(home);
    home.follow(&id).unwrap();
    home.check_one_moment();
    home.until_running();
    assert_eq!(home.simulated.view.nodes().count(), 2);
}

#[test]
fn a_manager_that_has_survived_gets_the_data_of_the_lost_boards() {
    let home = &mut Home::new(1, Some(2));
    home.back_up_all();
    home.simulated.board_is(2, NodeState::Down);
    let new = home.add_board("board-2");
    home.pass(30);
    let id = repeat(home);
    home.follow(&id).unwrap();
    home.check_one_moment();
    home.until_running();
    assert_eq!(home.boards(), SERVICES.map(|_| new));
}

/// The view after a restore from a backup.
fn restored(view: &View) -> View {
    let mut cluster = Cluster::clone(view.cluster().unwrap());
    cluster.keys.get_or_insert_default().restore_id = Some(1);
    view.apply(view.index() + 1, Transaction::new().update(cluster))
        .unwrap()
}

#[test]
fn the_store_is_replaced_only_where_no_running_cluster_is_harmed() {
    let saved = Home::new(1, None).simulated.view;
    let node = |number| {
        let mut node = Node::clone(saved.node(&node_id(1)).unwrap());
        (node.id, node.status.state) = (node_id(number), NodeState::Ready);
        node.description.protocol = Some(Protocol::CURRENT);
        node
    };
    // The board's number, its store, the leader's number, and the boards that are on.
    let board = |number, store: Option<&View>, leader: Option<usize>, members: &[usize]| RestoringBoard {
        node: node_id(number),
        cluster: saved.cluster().map(|cluster| cluster.id.to_string()),
        store: store.cloned(),
        leader: leader.map(node_id),
        members: members.iter().copied().map(node).collect(),
        ..RestoringBoard::default()
    };
    let ways = |board: RestoringBoard| {
        [false, true].map(|start_over| match board.way(&saved, &node_id(1), start_over) {
            Ok(RecoveryWay::Replace) => "replace",
            Ok(RecoveryWay::Complete) => "complete",
            Ok(RecoveryWay::AskLeader(_)) => "ask",
            Err(_) => "refuse",
        })
    };
    let (own, again) = (Some(&saved), restored(&saved));
    // Cards that have survived.
    assert_eq!(ways(board(1, own, None, &[])), ["replace"; 2]);
    assert_eq!(ways(board(2, None, None, &[])), ["replace"; 2]);
    assert_eq!(ways(board(1, own, Some(1), &[1, 2])), ["replace"; 2]);
    assert_eq!(ways(board(1, own, Some(1), &[1, 4])), ["complete", "refuse"]);
    assert_eq!(ways(board(2, own, Some(2), &[1, 2])), ["complete", "refuse"]);
    // The restored cluster.
    assert_eq!(
        ways(board(1, Some(&again), Some(1), &[1])),
        ["complete", "replace"]
    );
    assert_eq!(
        ways(board(1, Some(&again), Some(1), &[1, 4])),
        ["complete", "refuse"]
    );
    assert_eq!(ways(board(4, None, Some(1), &[1, 4])), ["ask"; 2]);
    assert_eq!(ways(board(1, Some(&again), None, &[])), ["refuse", "replace"]);
    assert_eq!(ways(board(4, None, None, &[])), ["refuse", "replace"]);
    // New boards.
    let other = RestoringBoard {
        cluster: Some("other".to_owned()),
        ..board(4, None, Some(4), &[4])
    };
    assert_eq!(ways(other), ["replace"; 2]);
    assert_eq!(ways(RestoringBoard::default()), ["replace"; 2]);
    let joining = RestoringBoard {
        announced: vec![node_id(1)],
        ..RestoringBoard::default()
    };
    assert_eq!(ways(joining), ["refuse", "replace"]);
}
