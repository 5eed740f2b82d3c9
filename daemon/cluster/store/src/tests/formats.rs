//! Files of other releases.

use super::cluster::TestSeal;
use crate::OpenError;
use crate::disk::Disk;
use crate::failure::Failure;
use std::sync::Arc;

/// A later release may have written it before a person went back to this one: it must be there when they go forward again.
#[test]
fn a_file_of_a_later_release_is_left_as_it_is() {
    use std::os::unix::fs::FileExt as _;
    let dir = tempfile::tempdir().unwrap();
    let open = || Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).map(drop);
    open().unwrap();
    let file = std::fs::OpenOptions::new()
        .read(true)
        .write(true)
        .open(dir.path().join("raft.redb"))
        .unwrap();
    // redb's two headers begin with the version of its format.
    let versions = [64, 192];
    let mut known = [0];
    for at in versions {
        file.read_exact_at(&mut known, at).unwrap();
        file.write_all_at(&[known[0] + 1], at).unwrap();
    }
    assert!(matches!(open(), Err(OpenError::Newer(version)) if version == known[0] + 1));
    // One alone is damage.
    file.write_all_at(&known, versions[0]).unwrap();
    assert!(!matches!(open(), Err(OpenError::Newer(_))));
}

/// Sealed values have a version of their own.
#[test]
fn an_entry_of_a_later_release_is_no_damage() {
    let failure = Failure::from(crate::codec::decode::<u8>(&[2, b'1']).unwrap_err());
    assert!(matches!(OpenError::from(failure), OpenError::Newer(2)));
}
