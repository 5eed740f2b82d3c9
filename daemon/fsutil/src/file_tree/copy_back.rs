//! Copies restored files into a tree on another file system, such as a share's. Each file goes in as an upload does, so apps never see a
//! part of it, and a server may refuse its owner and mode.
//!
//! The restored files are in a folder that no container reaches. A repeated call finishes an interrupted one.

use super::attributes::apply_to_copy;
use super::{FileTree, failed, names};
use model::errdefs::Error;
use model::{FileAttributes, FileOwner, FileUpload, Replace, Timestamp, file_name_text, file_path};
use std::fs::{self, File, Metadata};
use std::io::{ErrorKind, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The bytes that are written at once.
const PIECE: u64 = 1 << 20;
/// The most skipped entries that are named.
const MAX_SKIPPED: usize = 20;

fn attributes(restored: &Metadata) -> FileAttributes {
    FileAttributes {
        mode: Some(restored.mode() & 0o7777),
        owner: Some(FileOwner {
            user: restored.uid(),
            group: restored.gid(),
        }),
        modified: None,
    }
}

impl FileTree {
    /// Copies the file, link or folder `source` to a path. With `replace`, its files replace those of the same names. Other files always
    /// stay. Returns the first of the links and special files that were skipped, each with the reason.
    ///
    /// # Errors
    /// If a file's path is taken and `replace` is false, or the file system fails. The files before that one are in place.
    pub fn copy_back(&self, source: &Path, path: &str, replace: bool) -> Result<Vec<String>, Error> {
        let (mut left, mut skipped) = (vec![(source.to_owned(), path.to_owned())], Vec::new());
        while let Some((source, path)) = left.pop() {
            let restored = source.symlink_metadata().map_err(failed(&path))?;
            if restored.is_file() {
                self.copy_file(&source, &restored, &path, replace)?;
            } else if restored.is_dir() {
                self.copy_folder(&restored, &path).map_err(failed(&path))?;
                for entry in fs::read_dir(&source).map_err(failed(&path))? {
                    let name = entry.map_err(failed(&path))?.file_name();
                    left.push((
                        source.join(&name),
                        file_path(&path, &file_name_text(name.as_bytes())),
                    ));
                }
            } else if let Err(error) = self.copy_link(&source, &path)
                && skipped.len() < MAX_SKIPPED
            {
                skipped.push(format!("{path}: {error}"));
            }
        }
        Ok(skipped)
    }

    fn copy_file(&self, source: &Path, restored: &Metadata, path: &str, replace: bool) -> Result<(), Error> {
        let FileAttributes { mode, owner, .. } = attributes(restored);
        let modified = restored
            .modified()
            .ok()
            .and_then(|time| Timestamp::try_from(time).ok());
        let upload = FileUpload {
            path: path.to_owned(),
            size: Some(restored.len()),
            modified: modified.unwrap_or_default(),
            offset: Some(0),
            replace: if replace { Replace::Any } else { Replace::Nothing },
            mode,
            owner,
        };
        if self.begin_upload(&upload)?.is_done {
            return Ok(());
        }

        let (file, mut offset) = (File::open(source).map_err(failed(path))?, 0);
        let mut piece = Vec::new();
        while (&file)
            .take(PIECE)
            .read_to_end(&mut piece)
            .map_err(failed(path))?
            > 0
        {
            self.write_upload(&upload, offset, &piece)?;
            offset += piece.len() as u64;
            piece.clear();
        }
        self.end_upload(&upload, offset).map(drop)
    }

    /// A folder that exists keeps its owner and mode.
    fn copy_folder(&self, restored: &Metadata, path: &str) -> std::io::Result<()> {
        let names = names(path)?;
        if self.folder(&names).is_ok() {
            return Ok(());
        }
        self.make_folder(&names)?;
        self.at_entry(path, |at| apply_to_copy(at, attributes(restored)))
    }

    /// Never replaces an entry: a link can't be exchanged atomically on every server.
    fn copy_link(&self, source: &Path, path: &str) -> std::io::Result<()> {
        let target = fs::read_link(source).map_err(|_| ErrorKind::Unsupported)?;
        let (_folder, at) = self.entry_in(path, Self::make_folder)?;
        if fs::read_link(&at).is_ok_and(|present| present == target) {
            return Ok(());
        }
        std::os::unix::fs::symlink(target, at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copied_files_replace_only_on_request_and_leave_others_alone() {
        let site = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = site.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let read = |path: &str| fs::read_to_string(site.path().join("share").join(path)).unwrap();
        write("restored/a", "saved");
        write("restored/deep/b", "b");
        write("share/album/a", "today's");
        write("share/album/new", "new");
        std::os::unix::fs::symlink("a", site.path().join("restored/link")).unwrap();
        let (tree, source) = (
            FileTree::at(&site.path().join("share")).unwrap(),
            site.path().join("restored"),
        );

        tree.copy_back(&source, "/album", false).unwrap_err();
        assert_eq!(read("album/a"), "today's");

        // The second call repeats an attempt whose report was lost.
        for replace in [true, false] {
            assert_eq!(tree.copy_back(&source, "/album", replace).unwrap(), [""; 0]);
        }
        assert_eq!(
            ["a", "link", "deep/b", "new"].map(|name| read(&format!("album/{name}"))),
            ["saved", "saved", "b", "new"]
        );
    }

    #[test]
    fn a_link_in_the_tree_leads_no_file_out_of_it() {
        let site = tempfile::tempdir().unwrap();
        for folder in ["restored", "share", "outside"] {
            fs::create_dir(site.path().join(folder)).unwrap();
        }
        fs::write(site.path().join("restored/a"), "a").unwrap();
        std::os::unix::fs::symlink(site.path().join("outside"), site.path().join("share/album")).unwrap();

        let tree = FileTree::at(&site.path().join("share")).unwrap();
        tree.copy_back(&site.path().join("restored"), "/album", true)
            .unwrap_err();
        assert!(!site.path().join("outside/a").exists());
    }
}
