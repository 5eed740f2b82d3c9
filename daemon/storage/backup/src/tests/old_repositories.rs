//! Repositories with many nights, as on a server that deletes nothing.

use super::reads::open_through;
use super::*;
use std::sync::Arc;

const NIGHTS: usize = 80;

/// A board whose volume has got another content in each night.
fn after_many_nights() -> Board {
    let board = Board::new();
    let saving = board.saving();
    for night in 0..NIGHTS {
        fs::write(board.path("db/_data/table"), noise(100 + night)).unwrap();
        board.open().save(&saving).unwrap();
    }
    board
}

/// The result of a job with the card's cache, and the number of files that it has read.
fn counted<T>(board: &Board, job: impl FnOnce(Opened) -> T) -> (T, usize) {
    let reads = Arc::new(AtomicUsize::new(0));
    let counter = reads.clone();
    let opened = open_through(board, move |kind, content| {
        counter.fetch_add(
            usize::from(matches!(kind, Kind::Snapshot | Kind::Index | Kind::Pack)),
            Relaxed,
        );
        Ok(content)
    });
    (job(opened.cached_in(&board.path("cache"))), reads.load(Relaxed))
}

/// The check of a night that comes so many days after today's snapshots have expired.
fn check(board: &Board, days: i64) -> (Checked, usize) {
    let now = Timestamp::now() + SignedDuration::from_hours(24 * (3 + days));
    counted(board, |opened| {
        opened.check_nightly(Some(&Retention::default()), now).unwrap()
    })
}

#[test]
fn a_night_does_not_read_the_files_of_all_earlier_nights() {
    let board = after_many_nights();
    let save = || counted(&board, |opened| opened.save(&board.saving()).unwrap()).1;
    assert!(save() >= 2 * NIGHTS);
    assert!(save() < 10);

    let (checked, reads) = check(&board, 0);
    assert_eq!(checked.damage, [""; 0]);
    assert!(reads < NIGHTS, "{reads}");
}

#[test]
fn a_backup_stores_a_tree_again_that_only_the_cache_has_intact() {
    let board = after_many_nights();
    let save = || counted(&board, |opened| opened.save(&board.saving()).unwrap()).0;
    save();
    save();
    assert_eq!(check(&board, 0).0.damage, [""; 0]);
    assert_eq!(save().added, 0);

    for pack in board.open().indexed_packs().unwrap().0 {
        if pack.has_trees {
            let file = board.path("disk").join(folder::layout(Kind::Pack, &pack.id));
            fs::write(file, noise(pack.size as usize)).unwrap();
        }
    }
    assert!(save().added > 0);
}

#[test]
fn the_cache_hides_no_damage_to_a_kept_backup() {
    for kind in [Kind::Snapshot, Kind::Index, Kind::Pack] {
        let board = after_many_nights();
        let before = board.files(kind);
        fs::write(board.path("db/_data/table"), noise(5000)).unwrap();
        board.save();
        assert_eq!(check(&board, 0).0.damage, [""; 0]);

        // Of the packs, the smallest has the trees.
        let file = board
            .files(kind)
            .into_iter()
            .rfind(|file| !before.contains(file))
            .unwrap();
        fs::write(&file, noise(fs::read(&file).unwrap().len())).unwrap();
        let damage = check(&board, 1).0.damage;
        let name = file.file_name().unwrap().to_str().unwrap();
        assert!(
            damage.iter().any(|line| line.contains(name)),
            "{kind:?}: {damage:?}"
        );
    }
}

#[test]
fn a_young_repository_costs_no_write_to_the_card() {
    let board = Board::new();
    counted(&board, |opened| opened.save(&board.saving()).unwrap());
    check(&board, 0);
    assert!(!board.path("cache").exists());
}
