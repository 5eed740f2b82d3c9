//! A temporary folder for volumes, with files around them that no stream may touch.

use std::collections::BTreeMap;
use std::fs::{self, Metadata, Permissions};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The path of the volumes' parent. A stream may go up as often as this has components.
const PARENT: &str = "a/b/c";
/// The longest file that is read, in bytes. A stream can make sparse files of any length.
const MAX_FILE: u64 = 2 << 20;

pub(super) struct Sandbox {
    top: TempDir,
    outside: Vec<Facts>,
}

/// Path, mode, owner, number of links, length, and time of modification.
type Facts = (PathBuf, u32, u32, u64, u64, (i64, i64));

impl Sandbox {
    const VOLUMES: [&str; 3] = ["volume", "cut", "copy"];

    pub fn new() -> Self {
        // The receiver syncs the whole file system, which takes seconds on a busy disk.
        let top = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let mut sandbox = Self {
            top: top.expect("a temporary folder"),
            outside: Vec::new(),
        };
        fs::create_dir_all(sandbox.beside()).expect("a folder beside the volumes");
        fs::write(sandbox.beside().join("kept"), "kept").expect("a file beside the volumes");
        for name in Self::VOLUMES {
            fs::create_dir(sandbox.volume(name)).expect("a volume");
        }
        sandbox.outside = sandbox.look_outside();
        sandbox
    }

    pub fn volume(&self, name: &str) -> PathBuf {
        self.top.path().join(PARENT).join(name)
    }

    pub fn beside(&self) -> PathBuf {
        self.volume("beside")
    }

    /// False if a faulty receiver could follow the stream out of the sandbox: by an absolute path, by going up, or by an encoded path.
    pub fn contains_all_paths_in(&self, stream: &[u8]) -> bool {
        let count = |part: &[u8]| {
            stream
                .windows(part.len())
                .filter(|window| *window == part)
                .count()
        };
        let beside = self.beside();
        let is_foreign_root = |at: usize| {
            let continues = stream[..at]
                .last()
                .is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'.');
            stream[at] == b'/' && !continues && !stream[at..].starts_with(beside.as_os_str().as_bytes())
        };
        count(b"..") <= Path::new(PARENT).components().count()
            && count(b"\\") + count(b"_raw") == 0
            && !(0..stream.len()).any(is_foreign_root)
    }

    pub fn assert_untouched(&self) {
        assert_eq!(self.look_outside(), self.outside);
        assert_eq!(
            fs::read(self.beside().join("kept")).expect("the file is kept"),
            b"kept"
        );
    }

    fn look_outside(&self) -> Vec<Facts> {
        let (volumes, mut facts) = (Self::VOLUMES.map(|name| self.volume(name)), Vec::new());
        let walked = walk(self.top.path(), &mut |path, meta| {
            let is_outside = !volumes.iter().any(|volume| volume == path);
            if is_outside {
                let time = (meta.mtime(), meta.mtime_nsec());
                facts.push((
                    path.to_owned(),
                    meta.mode(),
                    meta.uid(),
                    meta.nlink(),
                    meta.len(),
                    time,
                ));
            }
            Some(is_outside)
        });
        walked.expect("the sandbox is readable");
        facts.sort();
        facts
    }
}

impl Drop for Sandbox {
    /// An ordinary user can't empty a folder whose mode the stream has cleared.
    fn drop(&mut self) {
        walk(self.top.path(), &mut |path, meta| {
            Some(meta.is_dir() && fs::set_permissions(path, Permissions::from_mode(0o700)).is_ok())
        });
    }
}

/// Mode, owner, and content or link target.
type Entry = (u32, u32, Vec<u8>);

/// All entries below a path; none if a file is unreadable or too long.
pub(super) fn contents(top: &Path) -> Option<BTreeMap<PathBuf, Entry>> {
    let mut entries = BTreeMap::new();
    walk(top, &mut |path, meta| {
        let content = match meta.file_type() {
            _ if meta.len() > MAX_FILE => return None,
            kind if kind.is_file() => fs::read(path).ok()?,
            kind if kind.is_symlink() => fs::read_link(path).ok()?.as_os_str().as_bytes().to_vec(),
            _ => Vec::new(),
        };
        entries.insert(
            path.strip_prefix(top).ok()?.to_owned(),
            (meta.mode(), meta.uid(), content),
        );
        Some(true)
    })?;
    Some(entries)
}

/// Visits a path and, if `visit` returns true, its entries. Follows no link. Returns none at the first failure.
fn walk(path: &Path, visit: &mut dyn FnMut(&Path, &Metadata) -> Option<bool>) -> Option<()> {
    let meta = fs::symlink_metadata(path).ok()?;
    if visit(path, &meta)? && meta.is_dir() {
        for entry in fs::read_dir(path).ok()? {
            walk(&entry.ok()?.path(), visit)?;
        }
    }
    Some(())
}
