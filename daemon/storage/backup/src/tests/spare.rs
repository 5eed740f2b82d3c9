//! A restore fetches what its repository has lost from the other place.

use super::*;

/// A volume with a large file, and the volume's other place. The two places cut the file differently.
fn saved_twice() -> (Board, Board) {
    let (board, other) = (Board::new(), Board::new());
    fs::write(board.path("db/_data/rows"), noise(12_000_000)).unwrap();
    fs::write(board.path("db/_data/settings"), "small").unwrap();

    board.save();
    other.open().save(&board.saving()).unwrap();
    (board, other)
}

fn restore(board: &Board, other: &Board, to: &str) -> Restored {
    let place = other.place.clone();
    let spare: OpenSpare = Box::new(move || open(&place, KEY, Report::default()));
    let last = board.open().snapshots().unwrap().pop().unwrap();

    fs::create_dir(board.path(to)).unwrap();
    let content = board.open().content_with(&last.id, Some(spare)).unwrap();
    content
        .restore("/volumes/db", &board.path(to), false, &Report::default())
        .unwrap()
}

/// Removes all packs but the smallest, which has the trees.
fn lose_data(board: &Board) {
    let mut packs = board.files(Kind::Pack);
    packs.pop();
    packs.iter().for_each(|pack| fs::remove_file(pack).unwrap());
}

#[test]
fn lost_parts_come_from_the_other_place() {
    let (board, other) = saved_twice();
    assert_eq!(restore(&board, &other, "intact"), Restored::default());

    lose_data(&board);
    assert_eq!(board.restore("alone").lost, ["_data/rows", "_data/settings"]);

    let restored = restore(&board, &other, "back");
    assert_eq!(restored.rescued, ["_data/rows", "_data/settings"]);
    assert_eq!(seen(&board.path("back")), seen(&board.path("db")));
}

#[test]
fn only_the_same_bytes_count() {
    let (board, other) = (Board::new(), Board::new());
    fs::write(board.path("db/_data/settings"), noise(10_000)).unwrap();
    board.save();
    fs::write(board.path("db/_data/settings"), "x".repeat(10_000)).unwrap();
    other.open().save(&board.saving()).unwrap();

    lose_data(&board);
    let restored = restore(&board, &other, "back");
    assert_eq!(
        (restored.lost, restored.rescued),
        (vec!["_data/settings".to_owned()], vec![])
    );
}

#[test]
fn a_place_that_is_away_changes_nothing() {
    let (board, other) = saved_twice();
    lose_data(&board);
    fs::remove_dir_all(other.path("disk")).unwrap();

    assert_eq!(
        restore(&board, &other, "back").lost,
        ["_data/rows", "_data/settings"]
    );
}
