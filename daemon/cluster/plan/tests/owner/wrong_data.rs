//! Cards that lose a volume or go back in time, while their board stays the same. The simulation stops if a
//! program runs without its acknowledged records.

use super::home::{Home, VOLUMES};
use super::is_replicated;
use crate::simulated::{disks, node_id, recorded_marks};
use model::NodeState;
use rand::RngExt as _;
use rand::rngs::StdRng;

/// A repair of the file system takes the database's volume away.
pub fn lose_volume(home: &mut Home, rng: &mut StdRng) {
    if is_replicated(home) {
        return spoil(home, rng, ("shop_db", "rows"), false);
    }
    home.back_up();
    home.pass(2);

    let board = home.boards()[0];
    let place = (node_id(board), "rows".to_owned());
    let disks = &mut home.simulated.disks;
    let (rows, mark) = (disks.rows.remove(&place), disks.marks.remove(&place));
    until_held(home, rng, "shop_db", "is gone from");

    if rng.random() {
        restore_as_advised(home);
    } else {
        println!("  the owner finds the volume in lost+found");
        home.simulated.disks.rows.insert(place.clone(), rows.unwrap());
        home.simulated.disks.marks.insert(place, mark.unwrap());
    }
    until_released(home);
}

/// The database's board gets an image of its card from before the last backup.
pub fn go_back_in_time(home: &mut Home, rng: &mut StdRng) {
    if is_replicated(home) {
        return spoil(home, rng, ("shop_db", "rows"), true);
    }
    let board = home.boards()[0];
    let node = node_id(board);
    let disks = &home.simulated.disks;
    let (rows, marks, retired) = (disks.rows.clone(), disks.marks.clone(), disks.retired.clone());

    home.back_up();
    if rng.random() {
        home.carry_out(&home.last_restore().unwrap()).unwrap();
    }
    home.until_running();

    home.simulated.board_is(board, NodeState::Down);
    let disks = &mut home.simulated.disks;
    disks
        .rows
        .extend(rows.into_iter().filter(|((on, _), _)| *on == node));
    disks
        .marks
        .extend(marks.into_iter().filter(|((on, _), _)| *on == node));
    disks
        .retired
        .insert(node.clone(), retired.get(&node).cloned().unwrap_or_default());
    home.simulated.board_is(board, NodeState::Ready);
    until_held(home, rng, "shop_db", "bramble volume use rows");

    if rng.random() {
        restore_as_advised(home);
    } else {
        accept(home, board);
    }
    until_released(home);
}

/// The disk with an included folder is not mounted, or is an older copy.
pub fn lose_folder(home: &mut Home, rng: &mut StdRng) {
    let web = home.member("shop_web").map(|web| &web.spec.task_template);
    for folder in web.map(spec::BackupChoice::checked).unwrap_or_default().included {
        let is_older = rng.random();
        spoil(home, rng, ("shop_web", &folder), is_older);
    }
}

/// A service's replicated volume or folder loses its files, or goes back to the time before its last backup.
fn spoil(home: &mut Home, rng: &mut StdRng, (service, name): (&str, &str), is_older: bool) {
    home.back_up();
    home.until_running();

    let node = node_id(home.board_of(service));
    let Some(data) = recorded_marks::data_of(&home.simulated, &node, name) else {
        return;
    };
    let good = home.simulated.disks.recorded[&data].clone();
    let older = good.clone().map(|mark| model::DataMark {
        generation: mark.generation - 1,
        ..mark
    });
    home.simulated
        .disks
        .recorded
        .insert(data.clone(), older.filter(|_| is_older));

    // The board stops a program that runs on such data.
    let task = home.running(service).remove(0);
    home.simulated.fail(&task.id);
    until_held(
        home,
        rng,
        service,
        if is_older { "has gone back" } else { "is gone from" },
    );

    match rng.random_range(0..3) {
        0 => restore_as_advised(home),
        1 => drop(home.simulated.disks.recorded.insert(data, good)),
        _ => {
            disks::request(&mut home.simulated, |one| {
                if is_older {
                    controlapi::local_volumes::use_copy(&one.view, &one.reports, name, &node, one.now)
                } else {
                    controlapi::local_volumes::start_empty(&one.view, &one.reports, name, one.now)
                }
            })
            .unwrap();
            assert!(home.is_told("backup-passed-over"), "{:#?}", home.conditions());
        }
    }
    until_released(home);
}

/// Neither time nor a new leader lets the service start.
fn until_held(home: &mut Home, rng: &mut StdRng, service: &str, explanation: &str) {
    home.pass(2);
    assert!(
        home.is_told("wrong-data") && home.is_told(explanation),
        "{:#?}",
        home.conditions()
    );

    if rng.random() {
        home.simulated.new_leader();
    }
    home.pass(rng.random_range(10..90));
    assert!(home.is_told("wrong-data") && home.running(service).is_empty());
}

fn restore_as_advised(home: &mut Home) {
    assert!(
        home.is_told("bramble restore --app shop"),
        "{:#?}",
        home.conditions()
    );
    home.carry_out(&home.last_restore().unwrap()).unwrap();
}

fn until_released(home: &mut Home) {
    home.until_running();
    assert!(!home.is_told("wrong-data"), "{:#?}", home.conditions());
}

/// The owner continues with the old files. The newer backups are held.
fn accept(home: &mut Home, board: usize) {
    let node = node_id(board);
    for name in VOLUMES {
        let volume = home.simulated.view.local_volume(name).unwrap().clone();
        if volume.copy_on(&node).is_none_or(|copy| copy.mismatch.is_none()) {
            continue;
        }

        disks::request(&mut home.simulated, |one| {
            controlapi::local_volumes::use_copy(&one.view, &one.reports, name, &node, one.now)
        })
        .unwrap();
        let rows = home.simulated.disks.rows[&(node.clone(), name.to_owned())];
        home.simulated.disks.acknowledged.insert(name.to_owned(), rows);

        let last = &volume.last_backup.as_ref().unwrap().snapshot;
        let status = home.simulated.view.place_status(model::BackupPlace::First);
        assert!(status.held.0.iter().any(|held| held.backup.snapshot == *last));
    }
}

#[test]
fn programs_wait_for_data_that_a_card_has_lost() {
    use rand::SeedableRng as _;

    for seed in 0..4 {
        let (home, rng) = (&mut Home::new(seed, None), &mut StdRng::seed_from_u64(seed));
        lose_volume(home, rng);
        go_back_in_time(home, rng);
    }
}

#[test]
fn programs_wait_for_their_folder_and_their_replicated_volume() {
    use rand::SeedableRng as _;

    for seed in 0..8 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let home = Home::new(seed, None);
        let home = &mut crate::saved_folders::with_folder(home, spec::INCLUDE_LABEL, "/mnt/srv/mail");
        lose_folder(home, rng);

        let home = &mut Home::new(seed, None);
        super::protect(home, rng);
        assert!(is_replicated(home));
        lose_volume(home, rng);
        go_back_in_time(home, rng);
    }
}
