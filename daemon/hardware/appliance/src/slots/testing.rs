//! Boards, files and programs for tests.

use super::Paths;
use std::path::Path;
use std::process::Command;

/// A board without any files, in a temporary directory.
pub(crate) fn empty_board() -> (tempfile::TempDir, Paths) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let paths = Paths::below(dir.path());
    (dir, paths)
}

/// Writes a file, creating its parent directories.
pub(crate) fn put(path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
    let path = path.as_ref();
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("its folder");
    std::fs::write(path, content).expect("its content");
}

/// Makes a shell script that can be run at once. It is put in place by another process: were its file open for writing in this
/// one, a program started by another test would hold it open too for a moment, and the kernel would not run it.
pub(crate) fn script(path: &Path, body: &str) {
    let text = path.with_extension("text");
    put(&text, format!("#!/bin/sh\n{body}\n"));
    let done = Command::new("install")
        .args(["-m", "755"])
        .arg(&text)
        .arg(path)
        .status();
    assert!(done.expect("install").success());
}
