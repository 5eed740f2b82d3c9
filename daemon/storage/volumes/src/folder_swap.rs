//! Puts sealed files into a folder of the board. The folder itself stays, as it may be a mount point or an export, so its entries are moved.
//!
//! ```text
//!  today's entries → SEALED/leaving ── renamed to SEALED/left ── the entries of SEALED/_data → the folder ── SEALED/_data is removed
//! ```
//! After a power cut, those names tell how far the swap has come. The restore's journal keeps containers away meanwhile.

use super::excluded::copy_access;
use super::pinned::Pinned;
use super::{folder_names, sync};
use rustix::fs::{XattrFlags, getxattr, removexattr, setxattr};
use rustix::io::Errno;
use std::fs;
use std::io::Result;
use std::path::Path;

/// The name of the folder in which restores of a board's folder stage their files.
pub(super) const STAGING_HOME: &str = ".bramble-restore";
/// The entries of a board's folder that are neither saved nor replaced.
pub const KEPT_IN_PLACE: [&str; 2] = [STAGING_HOME, "lost+found"];
const LEAVING: &str = "leaving";
pub(super) const LEFT: &str = "left";
/// Linux's limit for an attribute, in bytes.
const MAX_ATTRIBUTE: usize = 64 << 10;

/// True once the folder may have been changed.
pub(super) fn has_begun(sealed: &Path) -> bool {
    [LEAVING, LEFT].iter().any(|name| sealed.join(name).exists())
}

/// Begins or continues the swap.
pub(super) fn swap(sealed: &Path, folder: &Path) -> Result<()> {
    let [leaving, left, restored] = [LEAVING, LEFT, "_data"].map(|name| sealed.join(name));
    // The old files may be deleted in part by now, so `left` no longer tells that the folder has the restored files.
    if !restored.try_exists()? {
        return Ok(());
    }
    let pinned = Pinned::open(folder)?;
    let folder: &Path = &pinned;
    if !left.try_exists()? {
        fs::create_dir_all(&leaving)?;
        // An undo gives the folder this owner, mode and ACL back.
        copy_access(&folder.metadata()?, &leaving)?;
        copy_acl(folder, &leaving)?;
        sync(sealed)?;
        move_entries(folder, &leaving, sealed)?;
        fs::rename(&leaving, &left)?;
        sync(sealed)?;
    }
    copy_acl(&restored, folder)?;
    copy_access(&restored.symlink_metadata()?, folder)?;
    move_entries(&restored, folder, sealed)?;
    fs::remove_dir(&restored)?;
    sync(sealed)
}

/// Gives a folder the ACLs of another folder, as far as its file system has ACLs.
fn copy_acl(from: &Path, to: &Path) -> Result<()> {
    let mut value = vec![0_u8; MAX_ATTRIBUTE];
    for name in ["system.posix_acl_access", "system.posix_acl_default"] {
        let copied = match getxattr(from, name, &mut value[..]) {
            Ok(length) => setxattr(to, name, &value[..length], XattrFlags::empty()),
            Err(Errno::NODATA) => removexattr(to, name),
            Err(error) => Err(error),
        };
        match copied {
            // A file server may refuse any change of a share's top.
            Ok(()) | Err(Errno::NODATA | Errno::NOTSUP | Errno::PERM | Errno::ACCESS) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn move_entries(from: &Path, to: &Path, sealed: &Path) -> Result<()> {
    // Listed first: some file systems skip entries if others are removed meanwhile.
    let names = fs::read_dir(from)?.map(|entry| entry.map(|entry| entry.file_name()));
    for name in names.collect::<Result<Vec<_>>>()? {
        if KEPT_IN_PLACE.iter().all(|kept| name != *kept) {
            // A program outside the containers may have created the entry again after a power cut.
            if to.join(&name).symlink_metadata().is_ok() {
                let aside = format!("displaced-{}", folder_names(sealed).count());
                fs::rename(to.join(&name), sealed.join(aside))?;
            }
            fs::rename(from.join(&name), to.join(&name))?;
        }
    }
    sync(to).and_then(|()| sync(from))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Volumes, note_exclusions};
    use model::{Exclusions, OperationId};
    use std::collections::BTreeSet;
    use std::os::unix::fs::PermissionsExt as _;

    fn fill(folder: &Path, files: &str) {
        for file in files.split(' ').map(|file| folder.join(file)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "").unwrap();
        }
    }

    fn names(folder: &Path) -> String {
        Vec::from_iter(folder_names(folder).collect::<BTreeSet<_>>()).join(" ")
    }

    #[test]
    fn an_interrupted_swap_continues() {
        for files in [
            "live/x sealed/leaving/y sealed/_data/a sealed/_data/b",
            "live/a sealed/left/x sealed/_data/b",
            "live/x/1 sealed/leaving/x/2 sealed/_data/a sealed/_data/b",
            "live/a live/b/1 sealed/left/x sealed/_data/b/2",
        ] {
            let dir = tempfile::tempdir().unwrap();
            fill(dir.path(), files);
            let [sealed, live] = ["sealed", "live"].map(|name| dir.path().canonicalize().unwrap().join(name));
            assert!(has_begun(&sealed));
            swap(&sealed, &live).unwrap();
            assert_eq!(names(&live), "a b");
            fs::remove_dir_all(sealed.join(LEFT)).unwrap();
            swap(&sealed, &live).unwrap();
            assert_eq!(names(&live), "a b");
        }
    }

    #[test]
    fn a_folder_gets_its_own_acl_back() {
        const ACL: &str = "system.posix_acl_default";
        // Version 2, and full access for the owner, the group and others.
        let entry = |tag: u8| [tag, 0, 7, 0, 255, 255, 255, 255];
        let acl = [&[2, 0, 0, 0][..], &entry(1), &entry(4), &entry(32)].concat();

        let dir = tempfile::tempdir().unwrap();
        fill(dir.path(), "live/x sealed/_data/a");
        let [sealed, live] = ["sealed", "live"].map(|name| dir.path().canonicalize().unwrap().join(name));
        setxattr(sealed.join("_data"), ACL, &acl, XattrFlags::empty()).unwrap();

        swap(&sealed, &live).unwrap();
        assert_eq!(getxattr(&live, ACL, &mut [0_u8; 64]), Ok(acl.len()));
    }

    #[test]
    fn a_changed_link_leads_no_restore_to_unsaved_files() {
        let dir = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(&dir.path().join("state"), Default::default());
        fill(dir.path(), "photos/2026/1 films/1 sealed/_data/a");
        let path = |name: &str| dir.path().join(name).display().to_string();
        let (id, link) = (OperationId::from("a".repeat(25)), path("link"));
        std::os::unix::fs::symlink("photos", &link).unwrap();
        volumes.staging_area(Some(&id), &link, true).unwrap();
        assert!(volumes.reaches(&path("photos/2026"), &link));
        assert!(!volumes.reaches(&path("films"), &link));
        fs::remove_file(&link).unwrap();
        std::os::unix::fs::symlink("films", &link).unwrap();
        assert!(volumes.staging_area(Some(&id), &link, true).is_err());
        assert!(swap(&dir.path().join("sealed"), Path::new(&link)).is_err());
        assert_eq!(names(&dir.path().join("films")), "1");
    }

    #[test]
    fn a_folder_changes_only_at_the_commit_and_keeps_its_excluded_files() {
        for (committed, expected) in [(true, "ann saved"), (false, "ann newer")] {
            let dir = tempfile::tempdir().unwrap();
            let open = || Volumes::open(&dir.path().join("state"), Default::default());
            let (volumes, live) = (open(), dir.path().join("photos"));
            let (id, name) = (OperationId::from("a".repeat(25)), live.display().to_string());
            fill(&live, "newer ann/cache/1");
            assert!(volumes.staging_area(Some(&id), &name, false).is_err());
            assert!(
                volumes
                    .staging_area(Some(&id), dir.path().to_str().unwrap(), true)
                    .is_err()
            );
            let area = volumes.staging_area(Some(&id), &name, true).unwrap();
            area.create().unwrap();
            fill(&area.files(), "_data/saved");
            note_exclusions(&area.files(), &Exclusions::from_iter(["*/cache"])).unwrap();
            volumes.hold_for_restore(&id, &[name]).unwrap();
            volumes.seal_restore(&id, &[area], "").unwrap();
            let restarted = open();
            restarted.settle(&id, committed).unwrap();
            restarted.discard_staging(&id).unwrap();
            restarted
                .discard_set_aside(&id, &live.display().to_string())
                .unwrap();
            restarted.empty_trash();
            assert_eq!(names(&live), expected);
            assert!(live.join("ann/cache/1").exists());
            assert_eq!(names(dir.path()), "photos state");
        }
    }

    /// A board's volumes, a restore's ID, and the name of the folder `photos`.
    fn restore_of_photos(dir: &Path) -> (Volumes, OperationId, String) {
        let volumes = Volumes::open(&dir.join("state"), Default::default());
        let name = dir.join("photos").display().to_string();
        (volumes, OperationId::from("a".repeat(25)), name)
    }

    #[test]
    fn a_replaced_staging_home_redirects_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let (volumes, id, name) = restore_of_photos(dir.path());
        fill(dir.path(), "photos/1 other/.discarded-1/1");
        let area = volumes.staging_area(Some(&id), &name, true).unwrap();
        fs::rename(path(STAGING_HOME), path("moved")).unwrap();
        std::os::unix::fs::symlink("other", path(STAGING_HOME)).unwrap();
        area.create().unwrap();
        fill(&area.files(), "_data/saved");
        area.empty_trash();
        volumes.empty_trash_beside(&name);
        assert!(volumes.staging_area(Some(&id), &name, true).is_err());
        assert_eq!(names(&path("other")), ".discarded-1");

        fs::remove_file(path(STAGING_HOME)).unwrap();
        fs::create_dir(path(STAGING_HOME)).unwrap();
        fs::set_permissions(path(STAGING_HOME), fs::Permissions::from_mode(0o777)).unwrap();
        assert!(volumes.staging_area(Some(&id), &name, true).is_err());
    }

    #[test]
    fn a_backup_from_before_an_exclusion_keeps_todays_excluded_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let (volumes, id, name) = restore_of_photos(dir.path());
        fill(&path("photos"), "newer cache/today");
        volumes
            .note_folder_exclusions(&name, &Exclusions::from_iter(["cache", "gone"]))
            .unwrap();
        let area = volumes.staging_area(Some(&id), &name, true).unwrap();
        area.create().unwrap();
        fill(&area.files(), "_data/cache/old _data/gone/old");
        volumes.hold_for_restore(&id, &[name]).unwrap();
        volumes.seal_restore(&id, &[area], "").unwrap();
        volumes.settle(&id, true).unwrap();
        assert_eq!(names(&path("photos")), "cache gone");
        assert_eq!(names(&path("photos/cache")), "today");
    }
}
