//! Finds out whether a program has saved files in its container's own layer. The leader moves no such task unasked.

use fsutil::root::Root;
use std::io::Result;
use std::path::{Path, PathBuf};

/// The entries that are examined. A layer with more entries counts as having saved files.
const MAX_ENTRIES: usize = 1000;
/// The folders whose files no program expects to find again.
const DISPOSABLE: [&str; 8] = [
    "/dev",
    "/run",
    "/tmp",
    "/var/cache",
    "/var/lock",
    "/var/log",
    "/var/run",
    "/var/tmp",
];
/// The same, by their names at any depth.
const CACHES: [&str; 2] = [".cache", "__pycache__"];

fn is_disposable(path: &Path) -> bool {
    let is_cache = path
        .file_name()
        .is_some_and(|name| CACHES.iter().any(|cache| name == *cache));
    is_cache
        || DISPOSABLE.iter().any(|folder| path == Path::new(folder))
        || path.extension().is_some_and(|extension| extension == "pid")
}

/// True if a writable layer has a file with contents. Empty files don't count, as mount points are empty files. Blocks.
pub(super) fn exist_in(layer: &Path) -> Result<bool> {
    let root = Root::at(layer)?;
    let mut waiting = vec![PathBuf::from("/")];
    let mut entries = 0;

    while let Some(folder) = waiting.pop() {
        let opened = root.folder(&folder)?;
        for entry in std::fs::read_dir(opened.path())? {
            entries += 1;
            let entry = entry?;
            let path = folder.join(entry.file_name());
            if is_disposable(&path) {
                continue;
            }

            let facts = entry.metadata()?;
            if entries > MAX_ENTRIES || facts.is_file() && facts.len() > 0 {
                return Ok(true);
            }
            if facts.is_dir() {
                waiting.push(path);
            }
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caches_and_mount_points_are_not_saved_files() {
        let layer = tempfile::tempdir().unwrap();
        let write = |path: &str, contents: &str| {
            let path = layer.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, contents).unwrap();
        };

        write("etc/hosts", "");
        write("tmp/upload", "x");
        write("app/__pycache__/main.pyc", "x");
        write("app/server.pid", "1");
        std::os::unix::fs::symlink("/", layer.path().join("link")).unwrap();
        assert!(!exist_in(layer.path()).unwrap());

        write("data/dump.rdb", "x");
        assert!(exist_in(layer.path()).unwrap());
    }
}
