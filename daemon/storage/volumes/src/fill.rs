//! A new volume gets what the image has in its place, with owners, permissions and times.
//!
//! A fill that was cut off is repeated. Others may have written to the volume since, so the repetition replaces only
//! its own unfinished copies.

use fsutil::root::{Root, set_mode};
use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::sys::stat::{Mode, SFlag, UtimensatFlags, mknod, utimensat};
use nix::sys::time::TimeSpec;
use nix::unistd::{Gid, Uid, fchownat};
use std::fs::{File, Metadata};
use std::io::{BufRead as _, BufReader, ErrorKind, Read as _, Result};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// Copies what an image has at `path`, if it is a folder, into the folder `to`, which gets its owner and permissions too.
pub(super) fn copy(image: &Root, path: &str, to: &Path) -> Result<()> {
    // Links in the image mean places in it, never the board's.
    let Ok(folder) = image.folder(Path::new(path)) else {
        return Ok(());
    };
    let from = folder.at("".as_ref());
    let facts = std::fs::metadata(&from)?;
    // Other containers may use the volume already, and put links into it: none leads out.
    let volume = Root::at(to)?;
    let mut folders = vec![(from, PathBuf::from("/"), facts)];
    let mut done = 0;
    while let Some((from, to, _)) = folders.get(done).cloned() {
        done += 1;
        let folder = volume.folder(&to)?;
        for entry in std::fs::read_dir(&from)? {
            let entry = entry?;
            let (source, target) = (entry.path(), folder.at(&entry.file_name()));
            let facts = entry.metadata()?;
            if !facts.is_dir() {
                copy_one(&source, &target, &facts)?;
            } else if make_folder(&target)? {
                folders.push((source, to.join(entry.file_name()), facts));
            }
        }
    }
    // Innermost first: times of a folder change with what is put into it.
    folders
        .iter()
        .rev()
        .try_for_each(|(_, to, facts)| set_metadata(&volume.folder(to)?.at(".".as_ref()), facts))
}

/// False if another kind of file has the folder's name.
fn make_folder(path: &Path) -> Result<bool> {
    match std::fs::create_dir(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(path.symlink_metadata()?.is_dir()),
        made => made.map(|()| true),
    }
}

/// True if `to` has nothing that `from` lacks, so that it may be an unfinished copy. After a power cut, a file
/// system may show zeros in place of bytes that had not reached the disk.
fn is_unfinished_copy(from: &Path, to: &Path, facts: &Metadata) -> Result<bool> {
    let present = to.symlink_metadata()?;
    if present.file_type() != facts.file_type() || present.len() > facts.len() {
        return Ok(false);
    }
    if facts.is_symlink() {
        return Ok(std::fs::read_link(from)? == std::fs::read_link(to)?);
    }
    if !facts.is_file() {
        return Ok(present.rdev() == facts.rdev());
    }

    // A container that shares the volume could replace the file with a link or a pipe.
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let copy = File::options().read(true).custom_flags(flags.bits()).open(to)?;
    let mut copy = BufReader::new(copy.take(present.len()));
    let mut original = File::open(from)?;

    loop {
        let found = copy.fill_buf()?;
        let length = found.len();
        if length == 0 {
            return Ok(true);
        }

        let mut expected = vec![0; length];
        original.read_exact(&mut expected)?;
        if found != expected && found.iter().any(|byte| *byte != 0) {
            return Ok(false);
        }
        copy.consume(length);
    }
}

fn copy_one(from: &Path, to: &Path, facts: &Metadata) -> Result<()> {
    if to.symlink_metadata().is_ok() {
        if !is_unfinished_copy(from, to, facts)? {
            return Ok(());
        }
        atomicfile::remove(to)?;
    }

    let kind = facts.file_type();
    let special = if kind.is_fifo() {
        SFlag::S_IFIFO
    } else if kind.is_char_device() {
        SFlag::S_IFCHR
    } else if kind.is_block_device() {
        SFlag::S_IFBLK
    } else if kind.is_symlink() {
        std::os::unix::fs::symlink(std::fs::read_link(from)?, to)?;
        return set_metadata(to, facts);
    } else if kind.is_file() {
        let mut copy = File::create_new(to)?;
        std::io::copy(&mut File::open(from)?, &mut copy)?;
        return set_metadata(to, facts);
    } else {
        // A socket is nothing without its process.
        return Ok(());
    };
    mknod(to, special, Mode::from_bits_truncate(0o600), facts.rdev())?;
    set_metadata(to, facts)
}

/// Owner, then permissions (a change of owner takes set-user-id away), then times.
fn set_metadata(path: &Path, facts: &Metadata) -> Result<()> {
    let (uid, gid) = (Uid::from_raw(facts.uid()), Gid::from_raw(facts.gid()));
    let here = nix::fcntl::AT_FDCWD;
    match fchownat(here, path, Some(uid), Some(gid), AtFlags::AT_SYMLINK_NOFOLLOW) {
        // The server chooses the owners, as NFS does with root_squash. The image's permissions are meant for
        // another owner, and could lock the program out.
        Err(Errno::EPERM) => return Ok(()),
        changed => changed?,
    }

    if !facts.is_symlink() {
        set_mode(path, facts.mode())?;
    }
    let accessed = TimeSpec::new(facts.atime(), facts.atime_nsec());
    let changed = TimeSpec::new(facts.mtime(), facts.mtime_nsec());
    utimensat(here, path, &accessed, &changed, UtimensatFlags::NoFollowSymlink)?;
    Ok(())
}
