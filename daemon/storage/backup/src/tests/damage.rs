//! Damaged repositories: what is named, what is restored, and what the next backup heals. Real restic has the last word.

use super::*;
use crate::empty_tree::EMPTY_TREE;
use std::sync::atomic::AtomicBool;

fn with_photos() -> Board {
    let board = Board::new();
    fs::create_dir(board.path("db/_data/album")).unwrap();
    for number in 10..30 {
        fs::write(board.path(&format!("db/_data/album/{number}")), noise(100_000)).unwrap();
    }
    board.save();
    board
}

fn flip(file: &Path, at: usize) {
    let mut content = fs::read(file).unwrap();
    content[at] ^= 1;
    fs::write(file, content).unwrap();
}

fn check(board: &Board) -> Checked {
    board.open().check(Depth::Share).unwrap()
}

/// Makes a night's backup, after which nothing may be wrong.
fn assert_healed_by_next_backup(board: &Board) {
    board.save();
    board.open().forget_later(14, &[]).unwrap();
    let checked = check(board);
    assert_eq!((checked.damage, checked.last_damaged), (vec![], vec![]));
    assert_eq!(board.restore("healed"), Restored::default());
    assert_eq!(seen(&board.path("healed/_data")), seen(&board.path("db/_data")));
    board.run_restic("check --read-data").unwrap();
}

#[test]
fn a_flipped_bit_costs_one_file_until_the_next_backup() {
    if skip_without_restic() {
        return;
    }
    let board = with_photos();
    let pack = &board.files(Kind::Pack)[0];
    flip(pack, 1_050_000);
    board.run_restic("check --read-data").unwrap_err();
    let lost = board.restore("back").lost;
    assert_eq!(
        (
            lost.len(),
            fs::read_dir(board.path("back/_data/album")).unwrap().count()
        ),
        (1, 19)
    );

    let checked = check(&board);
    assert!(
        checked.damage[0].contains(pack.file_name().unwrap().to_str().unwrap()),
        "{checked:?}"
    );
    assert!(
        checked.damage[1].ends_with(&lost[0].replace("_data/", "has lost ")),
        "{checked:?}"
    );
    assert_eq!(checked.last_damaged, ["/volumes/db"]);
    assert!(board.open().snapshots().unwrap()[0].damaged);
    // The other files were salvaged from the pack.
    assert_eq!(board.restore("again").lost, lost);
    assert_healed_by_next_backup(&board);
}

#[test]
fn a_bit_that_flipped_before_the_pack_got_its_name_is_found_and_healed() {
    if skip_without_restic() {
        return;
    }
    let board = with_photos();
    let pack = &board.files(Kind::Pack)[0];
    flip(pack, 1_050_000);

    let id = crate::cipher::id_of(&fs::read(pack).unwrap());
    let renamed = board.path("disk").join(folder::layout(Kind::Pack, &id));
    fs::create_dir_all(renamed.parent().unwrap()).unwrap();
    fs::rename(pack, renamed).unwrap();
    board
        .run_restic("repair index")
        .or_else(|_| board.run_restic("rebuild-index"))
        .unwrap();
    board.run_restic("check --read-data").unwrap_err();

    assert_eq!(check(&board).last_damaged, ["/volumes/db"]);
    assert_healed_by_next_backup(&board);
}

#[test]
fn each_kind_of_damaged_file_is_named_and_healed() {
    if skip_without_restic() {
        return;
    }
    type Damage = fn(&Path);
    let (remove, empty): (Damage, Damage) = (
        |file| fs::remove_file(file).unwrap(),
        |file| fs::write(file, "").unwrap(),
    );
    let halve: Damage = |file| {
        fs::File::options()
            .write(true)
            .open(file)
            .unwrap()
            .set_len(1_000_000)
            .unwrap()
    };
    // The second pack has the trees, of which that of the album comes first.
    let cases: [(Kind, usize, Damage); 6] = [
        (Kind::Pack, 0, remove),
        (Kind::Pack, 0, halve),
        (Kind::Pack, 1, |file| flip(file, 20)),
        (Kind::Pack, 1, empty),
        (Kind::Index, 0, empty),
        (Kind::Snapshot, 0, empty),
    ];
    for (kind, number, damage) in cases {
        let board = with_photos();
        let file = &board.files(kind)[number];
        damage(file);
        let checked = check(&board);
        assert!(
            checked.damage[0].contains(file.file_name().unwrap().to_str().unwrap()),
            "{checked:?}"
        );
        assert_healed_by_next_backup(&board);
    }
}

#[test]
fn bad_snapshot_and_index_files_stop_neither_backups_nor_restores() {
    if skip_without_restic() {
        return;
    }
    let board = with_photos();
    let bad = "ab".repeat(32);
    fs::write(board.path("disk/snapshots").join(&bad), "").unwrap();
    flip(&board.files(Kind::Index)[0], 40);
    let listed = board.open().snapshots().unwrap();
    assert_eq!(
        (listed.len(), listed[0].unreadable, &listed[0].id),
        (2, true, &bad)
    );
    assert_eq!(board.restore("back"), Restored::default());
    assert!(board.save().added < 10_000);
    assert_healed_by_next_backup(&board);
}

#[test]
fn files_that_no_backup_can_heal_are_written_off_so_that_pruning_goes_on() {
    if skip_without_restic() {
        return;
    }
    for (pack, at, lost) in [(0, 1_050_000, "_data/album/"), (1, 20, "_data/album")] {
        let board = with_photos();
        flip(&board.files(Kind::Pack)[pack], at);
        // The volume is gone, so its last backup stays for ever.
        check(&board);
        board.open().forget_later(1, &[]).unwrap();
        let checked = check(&board);
        assert_eq!(
            (checked.damage.len(), checked.written_off.len()),
            (0, 1),
            "{checked:?}"
        );
        let restored = board.restore("back");
        assert!(
            restored.lost.len() == 1 && restored.lost[0].starts_with(lost),
            "{restored:?}"
        );
        board.run_restic("check --read-data").unwrap();
    }
}

#[test]
fn a_file_with_the_id_of_an_empty_folder_survives_saving_and_pruning() {
    if skip_without_restic() {
        return;
    }
    let board = Board::new();
    fs::write(board.path("db/_data/a.json"), EMPTY_TREE).unwrap();
    // Fills some packs, so that the file is indexed before the folder is read.
    fs::write(board.path("db/_data/film"), noise(50_000_000)).unwrap();
    fs::create_dir(board.path("db/_data/z")).unwrap();
    board.save();
    board.run_restic("check").unwrap();
    // On a disk that seems full, young packs are pruned too.
    let is_full = AtomicBool::new(true);
    let full = move |kind| match kind == Kind::Pack && is_full.swap(false, Relaxed) {
        true => Err(ErrorKind::StorageFull.into()),
        false => Ok(()),
    };
    board.open_with(full).forget_later(1, &[]).unwrap();
    assert_eq!(board.open().empty_tree_types().unwrap().len(), 2);
    assert_eq!(board.restore("back"), Restored::default());
    assert_eq!(fs::read(board.path("back/_data/a.json")).unwrap(), EMPTY_TREE);
    board.run_restic("check").unwrap();
}

#[test]
fn a_repaired_snapshot_keeps_its_hold() {
    let board = with_photos();
    let oldest = || board.open().snapshots().unwrap().remove(0).id;
    let held = [oldest()];
    flip(&board.files(Kind::Pack)[0], 1_050_000);
    check(&board);
    assert_ne!(oldest(), held[0]);
    board.save();
    assert_eq!(board.open().forget_later(1, &held).unwrap().removed, 0);
    assert_eq!(board.open().forget_later(1, &[]).unwrap().removed, 1);
}

#[test]
fn a_snapshot_answers_to_each_id_that_its_repairs_have_given_it() {
    let board = with_photos();
    let snapshot = || board.open().snapshots().unwrap().remove(0);
    let first = snapshot().id;

    flip(&board.files(Kind::Pack)[0], 1_050_000);
    check(&board);
    let second = snapshot().id;

    // The next backup has the lost file again, so the first snapshot is whole once more.
    board.save();
    check(&board);
    let third = snapshot();

    assert!(first != second && second != third.id);
    assert!(third.has_id(&first) && third.has_id(&second));
}
