//! The files that processes can change without an event of the watch: by a shared mapping, or by asynchronous I/O.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// A descriptor's link in `/proc` has this bit if the file is open for writing.
const WRITABLE: u32 = 0o200;

/// The inodes that any process has open for writing, or has mapped for sharing. Their devices are ignored: btrfs reports two numbers for
/// one device, and a wrong match only costs a look at a file.
pub(crate) fn writable_inodes() -> HashSet<u64> {
    let mut inodes = HashSet::new();
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    for process in entries.filter(|entry| {
        entry
            .file_name()
            .as_encoded_bytes()
            .iter()
            .all(u8::is_ascii_digit)
    }) {
        let process = process.path();
        let maps = fs::read(process.join("maps")).unwrap_or_default();
        inodes.extend(String::from_utf8_lossy(&maps).lines().filter_map(shared_inode));
        let descriptors = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
        inodes.extend(descriptors.filter_map(|descriptor| written_inode(&process, &descriptor)));
    }
    inodes
}

/// True if a process may write to the file with this inode without opening it again. Blocks.
pub fn is_open_for_writing(inode: u64) -> bool {
    writable_inodes().contains(&inode)
}

/// The inode in a line of proc_pid_maps(5), if the mapping is shared.
fn shared_inode(line: &str) -> Option<u64> {
    let mut fields = line.split_ascii_whitespace();
    fields.nth(1).filter(|permissions| permissions.ends_with('s'))?;
    fields.nth(2)?.parse().ok()
}

fn written_inode(process: &Path, descriptor: &fs::DirEntry) -> Option<u64> {
    let link = descriptor.path();
    if !link.read_link().ok()?.is_absolute() || descriptor.metadata().ok()?.mode() & WRITABLE == 0 {
        return None;
    }
    // Following the link could hang on a dead file server. Only kernels before 5.14 need that.
    let info = fs::read_to_string(process.join("fdinfo").join(descriptor.file_name())).ok()?;
    match info.lines().find_map(|line| line.strip_prefix("ino:")) {
        Some(inode) => inode.trim().parse().ok(),
        None => Some(link.metadata().ok()?.ino()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shared_mappings_count() {
        let line = |permissions| format!("7f00-7f10 {permissions} 00000000 fe:00 4711     /data/db file");
        assert_eq!(shared_inode(&line("rw-s")), Some(4711));
        assert_eq!(shared_inode(&line("rw-p")), None);
    }
}
