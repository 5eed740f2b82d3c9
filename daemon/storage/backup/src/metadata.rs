//! Owners, modes, times and attributes of files, and files without content: links, devices, pipes.

use crate::problems::Problems;
use crate::target::Target;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{Metadata, Node, NodeType};
use rustix::fs::{
    AtFlags, CWD, FileType, Gid, Mode, Timespec, Timestamps, Uid, XattrFlags, chownat, fchmod, fchown,
    flistxattr, futimens, lgetxattr, llistxattr, llistxattr_query, lremovexattr, lsetxattr, mknodat, syncfs,
    utimensat,
};
use serde_json::{Value, json};
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;

/// Modes are stored as Go has them: these bits are elsewhere in Linux.
const SPECIAL_BITS: [(u32, u32); 3] = [(1 << 23, 0o4000), (1 << 22, 0o2000), (1 << 20, 0o1000)];
/// The kernel's limit for the value of an attribute.
const MAX_ATTRIBUTE: usize = 64 << 10;
/// The bits of Go's modes for each type of file.
const FOLDER_BIT: u32 = 1 << 31;
const LINK_BIT: u32 = 1 << 27;
const DEVICE_BIT: u32 = 1 << 26;
const PIPE_BIT: u32 = 1 << 25;
const SOCKET_BIT: u32 = 1 << 24;
const CHARACTER_BIT: u32 = 1 << 21;

/// Describes an entry of a folder, without following a link. `rustic_core` can only describe whole trees.
pub(crate) fn read(path: &Path) -> Result<Node> {
    let facts = path.symlink_metadata()?;
    let device = facts.rdev();
    let (kind, type_bits) = match FileType::from_raw_mode(facts.mode()) {
        FileType::Directory => (NodeType::Dir, FOLDER_BIT),
        FileType::Symlink => (NodeType::from_link(&path.read_link()?), LINK_BIT),
        FileType::BlockDevice => (NodeType::Dev { device }, DEVICE_BIT),
        FileType::CharacterDevice => (NodeType::Chardev { device }, DEVICE_BIT | CHARACTER_BIT),
        FileType::Fifo => (NodeType::Fifo, PIPE_BIT),
        FileType::Socket => (NodeType::Socket, SOCKET_BIT),
        FileType::RegularFile | FileType::Unknown => (NodeType::File, 0),
    };
    let special = SPECIAL_BITS.iter().filter(|(_, linux)| facts.mode() & linux != 0);
    let modified = facts.modified().ok().and_then(|time| time.try_into().ok());
    let links = if facts.is_dir() { 0 } else { facts.nlink() };
    let meta = Metadata {
        mode: Some(special.fold(facts.mode() & 0o777 | type_bits, |mode, (go, _)| mode | go)),
        mtime: modified,
        // With the time of access, each backup would change all trees.
        atime: modified,
        ctime: changed_at(&facts),
        uid: Some(facts.uid()),
        gid: Some(facts.gid()),
        inode: facts.ino(),
        device_id: if links > 1 { facts.dev() } else { 0 },
        size: if facts.is_file() { facts.len() } else { 0 },
        links,
        // `rustic_core` does not export the type of attributes.
        extended_attributes: serde_json::from_value(attributes(path).into())?,
        ..Metadata::default()
    };
    Ok(Node::new_node(path.file_name().unwrap_or_default(), kind, meta))
}

/// The time of the last change of a file's content or properties.
pub(crate) fn changed_at(facts: &std::fs::Metadata) -> Option<Timestamp> {
    Timestamp::new(facts.ctime(), facts.ctime_nsec().try_into().ok()?).ok()
}

/// The names of a file's attributes; none where the file system has no attributes.
fn attribute_names(path: &Path) -> Vec<Vec<u8>> {
    let mut names = match llistxattr_query(path) {
        Ok(length @ 1..) => vec![0_u8; length],
        _ => return Vec::new(),
    };
    let length = llistxattr(path, &mut names[..]).unwrap_or_default();
    let names = names[..length].split(|byte| *byte == 0);
    names
        .filter(|name| !name.is_empty())
        .map(<[u8]>::to_vec)
        .collect()
}

/// A file's attributes, as restic writes them.
fn attributes(path: &Path) -> Vec<Value> {
    let read = |name: Vec<u8>| {
        let mut value = vec![0_u8; MAX_ATTRIBUTE];
        let length = lgetxattr(path, &*name, &mut value[..]).ok()?;
        Some(
            json!({ "name": String::from_utf8_lossy(&name), "value": BASE64_STANDARD.encode(&value[..length]) }),
        )
    };
    // A mark tells these files from their copies, so no copy may have it.
    let names = attribute_names(path).into_iter();
    names
        .filter(|name| name != model::MARK_ATTRIBUTE.as_bytes())
        .filter_map(read)
        .collect()
}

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
    let (owner, group) = owners(meta);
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
    if let Some(times) = timestamps(meta) {
        utimensat(CWD, place, &times, AtFlags::SYMLINK_NOFOLLOW)?;
    }
    Ok(())
}

/// The same for a file or folder that is open. Unless attributes are involved, this looks up no path.
pub(crate) fn set_open(file: &File, target: &Target, meta: &Metadata, problems: &Problems) -> Result<()> {
    let mut names = [0_u8; 1];
    if !meta.extended_attributes.is_empty() || flistxattr(file, &mut names[..]) != Ok(0) {
        return set(target, meta, false, problems);
    }
    let (owner, group) = owners(meta);
    fchown(file, owner, group)?;
    if let Some(mode) = meta.mode {
        fchmod(file, Mode::from(linux_mode(mode)))?;
    }
    if let Some(times) = timestamps(meta) {
        futimens(file, &times)?;
    }
    Ok(())
}

fn owners(meta: &Metadata) -> (Option<Uid>, Option<Gid>) {
    // -1 is no id, and rustix panics on it.
    let valid = |id: Option<u32>| id.filter(|id| *id != u32::MAX);
    (
        valid(meta.uid).map(Uid::from_raw),
        valid(meta.gid).map(Gid::from_raw),
    )
}

fn timestamps(meta: &Metadata) -> Option<Timestamps> {
    let modified = meta.mtime?;
    Some(Timestamps {
        last_access: timespec(meta.atime.unwrap_or(modified)),
        last_modification: timespec(modified),
    })
}

/// Removes attributes that the file is not to have. The kernel may have set some by itself, such as SELinux's, and keeps those.
fn remove_other_attributes(place: &Path, meta: &Metadata) {
    for name in attribute_names(place) {
        let mut wanted = meta.extended_attributes.iter();
        if !wanted.any(|wanted| wanted.name.as_bytes() == name) {
            let _ = lremovexattr(place, &*name);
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
