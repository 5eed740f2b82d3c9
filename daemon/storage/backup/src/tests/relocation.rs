//! A repository is copied to another folder.

use super::*;

#[test]
fn a_copy_continues_and_is_the_same_repository() {
    let (board, mut successor) = (Board::new(), Board::new());
    let occupied = Folder::new(successor.path("disk"));
    let refusal = board.open().copy_to(&occupied).unwrap_err();
    assert!(refusal.to_string().contains("another repository"), "{refusal}");

    let empty = Folder::new(successor.path("copy"));
    successor.place.way = Way::Folder(successor.path("copy"));
    for name in ["first", "second"] {
        fs::write(board.path("db/_data").join(name), name).unwrap();
        board.save();
        assert!(board.open().copy_to(&empty).unwrap() > 0);
    }
    assert_eq!(board.open().copy_to(&empty).unwrap(), 0);

    successor.restore("back");
    assert_eq!(seen(&successor.path("back")), seen(&board.path("db")));
}
