//! Files whose content changes under the same size and modification time.

use super::moments::shell;
use super::*;
use crate::loop_disk::LoopDisk;

const OLD: &str = "touch -d 2020-01-01";

fn save(board: &Board, saving: &Saving) -> Saved {
    board.open().save(saving).unwrap()
}

fn rotten(saved: &Saved) -> Vec<&str> {
    let files = saved.rot.iter().flat_map(|rot| &rot.files.named);
    files.map(|file| file.path.as_str()).collect()
}

fn saved_photo(board: &Board, saved: &Saved) -> Vec<u8> {
    let (content, mut bytes) = (board.open().content(&saved.id).unwrap(), Vec::new());
    content.file("/volumes/db/_data/photo", &mut bytes).unwrap();
    bytes
}

#[test]
#[ignore = "needs root"]
fn a_read_back_names_a_rotten_file_and_keeps_its_good_content_until_it_is_accepted() {
    let (board, disk, good) = (Board::new(), LoopDisk::new("data=ordered"), noise(5 << 20));
    let data = disk.path().join("_data");
    fs::create_dir(&data).unwrap();
    fs::write(data.join("photo"), &good).unwrap();
    fs::write(data.join("other"), noise(3 << 20)).unwrap();
    let mut saving = Saving {
        folder: disk.path(),
        ..board.saving()
    };
    save(&board, &saving);

    disk.zero_block("/_data/photo", 1200);
    let by_hand = save(&board, &saving);
    assert_eq!(by_hand.rot, None);

    saving.rot.read_back = true;
    let nightly = save(&board, &saving);
    assert_eq!(rotten(&nightly), ["/photo"]);
    assert!(saved_photo(&board, &nightly) == good);
    let rot = nightly.rot.unwrap();
    assert_eq!(rot.snapshot, by_hand.id);

    saving.rot.accepted = rot.files.named;
    let accepted = save(&board, &saving);
    assert_eq!(accepted.rot, None);
    assert!(saved_photo(&board, &accepted) == fs::read(data.join("photo")).unwrap());
}

#[test]
fn a_file_that_is_read_again_is_rotten_unless_a_program_explains_its_new_content() {
    let board = Board::new();
    shell(
        &board,
        &format!("for f in photo same edited replaced open; do echo good > $f; done; {OLD} *"),
    );
    shell(
        &board,
        "echo good > fresh; touch -d tomorrow ../time; touch -r ../time fresh",
    );
    let first = board.save();

    shell(
        &board,
        &format!("for f in photo open new; do echo evil > $f; done; mv new replaced; {OLD} *"),
    );
    shell(
        &board,
        "echo evil > edited; echo evil > fresh; touch -r ../time fresh",
    );
    let _writer = fs::File::options()
        .write(true)
        .open(board.path("db/_data/open"))
        .unwrap();
    let second = board.save();
    assert_eq!(rotten(&second), ["/photo"]);
    assert_eq!(saved_photo(&board, &second), b"evil\n");
    assert_eq!(second.rot.unwrap().snapshot, first.id);
}

#[test]
fn a_moved_volume_shows_its_rotten_files_and_a_restored_volume_has_none() {
    let board = Board::new();
    let copy_with = |content: &str| {
        let fill = format!("mkdir ../new; echo {content} > ../new/photo; {OLD} ../new/photo");
        shell(
            &board,
            &format!("{fill}; cd ..; mv _data before-{content}-$$; mv new _data"),
        );
        board.save()
    };

    copy_with("good");
    assert_eq!(rotten(&copy_with("evil")), ["/photo"]);
    assert_eq!(copy_with("good").rot, None);
}
