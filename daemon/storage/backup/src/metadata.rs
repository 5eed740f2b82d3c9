//! Owners, modes, times and attributes of restored files, and files that are none: links, devices, pipes.

use crate::problems::Problems;
use crate::target::Target;
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{Metadata, NodeType};
use rustix::fs::{
    AtFlags, CWD, FileType, Gid, Mode, Timespec, Timestamps, Uid, XattrFlags, chownat, llistxattr,
    llistxattr_query, lremovexattr, lsetxattr, mknodat, syncfs, utimensat,
};
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::symlink;
use std::path::Path;

/// Modes are stored as Go has them: these bits are elsewhere in Linux.
const SPECIAL_BITS: [(u32, u32); 3] = [(1 << 23, 0o4000), (1 << 22, 0o2000), (1 << 20, 0o1000)];

/// Makes a link, a device, a pipe or a socket.
pub(crate) fn create_special(place: &Path, kind: &NodeType) -> Result<()> {
    let make = |kind, device| Ok(mknodat(CWD, place, kind, Mode::from(0o600), device)?);
    match kind {
        NodeType::Symlink { .. } => symlink(kind.to_link(), place),
        NodeType::Dev { device } => make(FileType::BlockDevice, *device),
        NodeType::Chardev { device } => make(FileType::CharacterDevice, *device),
        NodeType::Fifo => make(FileType::Fifo, 0),
        NodeType::Socket => make(FileType::Socket, 0),
        NodeType::File | NodeType::Dir => Ok(()),
    }
}

/// Sets owner, mode, times and attributes of a file, and removes its other attributes: an earlier copy may have had more. Those that the file
/// system does not take are noted.
pub(crate) fn set(target: &Target, meta: &Metadata, is_link: bool, problems: &Problems) -> Result<()> {
    let place = target.path.as_path();
    remove_other_attributes(place, meta);
    // -1 is no id, and rustix panics on it.
    let valid = |id: Option<u32>| id.filter(|id| *id != u32::MAX);
    let (owner, group) = (
        valid(meta.uid).map(Uid::from_raw),
        valid(meta.gid).map(Gid::from_raw),
    );
    chownat(CWD, place, owner, group, AtFlags::SYMLINK_NOFOLLOW)?;
    if let Some(mode) = meta.mode.filter(|_| !is_link) {
        // After the owner: a change of that takes bits away.
        fsutil::root::set_mode(place, linux_mode(mode))?;
    }
    for attribute in &meta.extended_attributes {
        let value = attribute.value.as_deref().unwrap_or_default();
        if let Err(error) = lsetxattr(place, &*attribute.name, value, XattrFlags::empty()) {
            problems.note(format!(
                "{}: attribute {}: {error}",
                target.name.display(),
                attribute.name
            ));
        }
    }
    if let Some(modified) = meta.mtime {
        let times = Timestamps {
            last_access: timespec(meta.atime.unwrap_or(modified)),
            last_modification: timespec(modified),
        };
        utimensat(CWD, place, &times, AtFlags::SYMLINK_NOFOLLOW)?;
    }
    Ok(())
}

/// Removes attributes that the file is not to have. The kernel may have set some by itself, such as SELinux's, and keeps those.
fn remove_other_attributes(place: &Path, meta: &Metadata) {
    // Nothing where the file system has no attributes.
    let mut names = vec![0_u8; llistxattr_query(place).unwrap_or_default()];
    let length = llistxattr(place, &mut names[..]).unwrap_or_default();
    for name in names[..length].split(|byte| *byte == 0) {
        let mut wanted = meta.extended_attributes.iter();
        if !name.is_empty() && !wanted.any(|wanted| wanted.name.as_bytes() == name) {
            let _ = lremovexattr(place, name);
        }
    }
}

fn timespec(time: Timestamp) -> Timespec {
    let (seconds, part) = (time.as_second(), i64::from(time.subsec_nanosecond()));
    // Before 1970 both are negative, and Linux counts parts of a second forwards.
    Timespec {
        tv_sec: if part < 0 { seconds - 1 } else { seconds },
        tv_nsec: part.rem_euclid(1_000_000_000),
    }
}

fn linux_mode(mode: u32) -> u32 {
    let special = SPECIAL_BITS.iter().filter(|(go, _)| mode & go != 0);
    special.fold(mode & 0o777, |mode, (_, linux)| mode | linux)
}

/// Waits until the disk of a folder has all that was written to it.
pub(crate) fn sync(folder: &Path) -> Result<()> {
    Ok(syncfs(File::open(folder)?)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::fs::lgetxattr_query;
    use serde_json::json;

    fn target(file: &Path) -> Target {
        let root = fsutil::root::Root::at(file.parent().unwrap()).unwrap();
        Target::of(&root, Path::new(file.file_name().unwrap())).unwrap()
    }

    #[test]
    fn times_before_1970_count_forwards() {
        let time = timespec("1969-12-31T23:59:59.25Z".parse().unwrap());
        assert_eq!((time.tv_sec, time.tv_nsec), (-1, 250_000_000));
    }

    #[test]
    fn special_bits_come_back() {
        assert_eq!(linux_mode(1 << 31 | 1 << 20 | 0o777), 0o1777);
        assert_eq!(linux_mode(1 << 23 | 1 << 22 | 0o755), 0o6755);
        assert_eq!(linux_mode(0o640), 0o640);
    }

    #[test]
    fn of_many_attributes_that_can_not_be_set_only_some_are_told() {
        let file = tempfile::NamedTempFile::new().unwrap();
        // Without a kind before its name there is no such attribute anywhere.
        let attributes = vec![json!({ "name": "none", "value": "" }); 30];
        let meta = Metadata {
            extended_attributes: serde_json::from_value(attributes.into()).unwrap(),
            ..Metadata::default()
        };
        let problems = Problems::default();
        set(&target(file.path()), &meta, false, &problems).unwrap();
        let lines = problems.lines();
        assert_eq!((lines.len(), lines[10].as_str()), (11, "and 20 more"));
    }

    /// The file is on the new board since the copy before.
    #[test]
    fn attributes_that_were_removed_between_two_copies_go() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let set_one = |name: &str| lsetxattr(file.path(), name, b"x", XattrFlags::empty()).is_ok();
        if !set_one("user.removed") || !set_one("user.kept") {
            return verdict::skip("the file system of TMPDIR has no extended attributes");
        }
        let kept = json!([{ "name": "user.kept", "value": "eA==" }]);
        let meta = Metadata {
            extended_attributes: serde_json::from_value(kept).unwrap(),
            ..Metadata::default()
        };
        set(&target(file.path()), &meta, false, &Problems::default()).unwrap();
        let has = |name: &str| lgetxattr_query(file.path(), name).is_ok();
        assert!(has("user.kept") && !has("user.removed"));
    }
}
