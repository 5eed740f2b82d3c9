use super::file::{Files, PIECE_SIZE, SnapshotFile};
use crate::reserve::Reserve;
use crate::tests::TestSeal;
use std::io::{ErrorKind, Read as _, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

fn files(dir: &Path) -> Files {
    let reserve = Arc::new(Reserve::new(dir.join("reserve")));
    Files::new(dir.to_owned(), Arc::new(TestSeal), reserve)
}

/// Three pieces, the last of them short.
fn content() -> Vec<u8> {
    (0..2 * PIECE_SIZE + 10).map(|at| (at % 251) as u8).collect()
}

fn written(files: &Files) -> SnapshotFile {
    let mut writer = files.create().unwrap();
    writer.write_all(&content()).unwrap();
    let draft = writer.finish().unwrap();
    let file = draft.data.clone();
    draft.keep();
    file
}

/// All bytes, or the kind of error that reading them ends with.
fn read(file: &SnapshotFile) -> Result<Vec<u8>, ErrorKind> {
    let mut bytes = Vec::new();
    let read = file.reader().read_to_end(&mut bytes);
    read.map(|_| bytes).map_err(|error| error.kind())
}

#[test]
fn written_snapshots_are_read_again() {
    let dir = tempfile::tempdir().unwrap();
    let files = files(dir.path());
    let file = written(&files);
    assert!(read(&file).unwrap() == content());
    let again = files.open(file.id, file.size).unwrap();
    assert!(read(&again).unwrap() == content());
}

#[test]
fn a_file_that_is_not_kept_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let files = files(dir.path());
    drop(files.create().unwrap());
    drop(files.create().unwrap().finish().unwrap());
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn all_damage_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let files = files(dir.path());
    let file = written(&files);
    let path = dir.path().join(format!("snapshot-{:016x}", file.id));
    let whole = std::fs::read(&path).unwrap();
    let on_disk = std::fs::OpenOptions::new().write(true).open(&path).unwrap();
    // A piece has its length, the place that it is bound to, and its content.
    let piece = 4 + 16 + PIECE_SIZE;

    on_disk.write_all_at(&[7], 0).unwrap();
    assert_eq!(read(&file), Err(ErrorKind::InvalidData), "an impossible length");
    let swapped = [&whole[piece..2 * piece], &whole[..piece]].concat();
    on_disk.write_all_at(&swapped, 0).unwrap();
    assert_eq!(
        read(&file),
        Err(ErrorKind::InvalidData),
        "pieces in another order"
    );
    on_disk.write_all_at(&whole, 0).unwrap();
    assert!(read(&file).is_ok());
    on_disk.set_len(2 * piece as u64).unwrap();
    assert_eq!(read(&file), Err(ErrorKind::UnexpectedEof), "the end is missing");
    std::fs::remove_file(&path).unwrap();
    let missing = files
        .open(file.id, file.size)
        .map(drop)
        .map_err(|error| error.kind());
    assert_eq!(
        missing,
        Err(ErrorKind::InvalidData),
        "it is no failure of the disk"
    );
}
