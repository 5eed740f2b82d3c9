//! What `docker cp` takes out of a container is the same when it is put back.

use super::pack;
use fsutil::root::Root;
use fsutil::unpack::{Unpack, unpack};
use rustix::fs::{XattrFlags, lgetxattr, lsetxattr};
use std::path::Path;

fn put_back(at: &Path, archive: &[u8]) {
    let root = Root::at(at).unwrap();
    unpack(&Unpack::all_of(&root), archive).unwrap();
}

#[test]
fn packed_files_are_unpacked_the_same() {
    let (from, into) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    std::fs::create_dir_all(from.path().join("d/e")).unwrap();
    std::fs::write(from.path().join("d/e/f"), "hello").unwrap();
    std::fs::hard_link(from.path().join("d/e/f"), from.path().join("d/h")).unwrap();
    std::os::unix::fs::symlink("/nowhere", from.path().join("d/l")).unwrap();
    let mut bytes = Vec::new();
    pack(&Root::at(from.path()).unwrap(), "/d", "d", &mut bytes).unwrap();
    for _ in 0..2 {
        put_back(into.path(), &bytes);
        for file in ["d/e/f", "d/h"] {
            assert_eq!(std::fs::read_to_string(into.path().join(file)).unwrap(), "hello");
        }
        let link = std::fs::read_link(into.path().join("d/l")).unwrap();
        assert_eq!(link, Path::new("/nowhere"));
    }
}

/// `ping` is of no use to most users without them.
#[test]
#[ignore = "needs root"]
fn programs_keep_their_capabilities() {
    const ATTRIBUTE: &str = "security.capability";
    // cap_net_raw=ep
    const VALUE: [u8; 20] = [1, 0, 0, 2, 0, 32, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let (from, into) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let program = from.path().join("ping");
    std::fs::write(&program, "hello").unwrap();
    // Not every file system takes them.
    if let Err(error) = lsetxattr(&program, ATTRIBUTE, &VALUE, XattrFlags::empty()) {
        return verdict::skip(&format!("a file can't get capabilities here: {error}"));
    }
    let mut bytes = Vec::new();
    pack(&Root::at(from.path()).unwrap(), "/", "", &mut bytes).unwrap();
    put_back(into.path(), &bytes);
    let mut kept = [0_u8; 64];
    let length = lgetxattr(into.path().join("ping"), ATTRIBUTE, &mut kept).unwrap();
    assert_eq!(kept[..length], VALUE);
}
