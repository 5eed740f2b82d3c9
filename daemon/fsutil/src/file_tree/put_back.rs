//! Moves restored files into the tree by renames, so apps never see a part of a file.
//!
//! The restored files are on the tree's file system, in a folder that no container reaches. A repeated call finishes an interrupted one.

use super::{FileTree, failed, names, sync};
use crate::root::Folder;
use model::errdefs::Error;
use model::file_name_text;
use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The deepest folder that is merged. Each level keeps three descriptors open.
const MAX_MERGED_DEPTH: usize = 128;

/// A restored entry, and today's entry at its path.
struct Pair<'a> {
    source: &'a Path,
    restored: Metadata,
    /// A path through an open folder of the tree.
    target: &'a Path,
    present: Option<Metadata>,
}

impl Pair<'_> {
    fn are_folders(&self) -> bool {
        self.restored.is_dir() && self.present.as_ref().is_some_and(Metadata::is_dir)
    }

    fn check_replaceable(&self) -> io::Result<()> {
        match self.present.as_ref().is_some_and(Metadata::is_dir) && !self.restored.is_dir() {
            true => Err(crate::root::invalid(
                "it is a folder now, and was a file: rename the folder, and try again".to_owned(),
            )),
            false => Ok(()),
        }
    }

    fn check_is_back(&self) -> io::Result<()> {
        let facts = |entry: &Metadata| (entry.file_type(), entry.len(), entry.modified().ok());
        match self.are_folders() || self.present.as_ref().map(facts) == Some(facts(&self.restored)) {
            true => Ok(()),
            false => Err(ErrorKind::AlreadyExists.into()),
        }
    }

    fn replace(&self) -> io::Result<()> {
        if self.are_folders() {
            return Ok(());
        }
        // A rename replaces no file by a folder. Neither call removes a folder that has files.
        if self.restored.is_dir() && self.present.is_some() {
            fs::remove_file(self.target)?;
        }
        fs::rename(self.source, self.target)
    }
}

/// A pass over the restored entries. It enters only the folders that the tree has too.
struct Pass<'a> {
    tree: &'a FileTree,
    /// The path of the current entry, which is the failed entry after an error.
    names: Vec<OsString>,
    /// Gets the files that the visits replace.
    aside: Option<&'a FileTree>,
    visit: fn(&Pair<'_>) -> io::Result<()>,
    /// Called for each entered folder after its entries, with the restored folder's metadata.
    leave: fn(&Folder, &Metadata) -> io::Result<()>,
}

impl Pass<'_> {
    fn run(mut self, source: &Path, target: &Path) -> Result<(), Error> {
        let done = self.enter(source, target);
        let path = PathBuf::from_iter(&self.names);
        done.map_err(failed(&file_name_text(path.as_os_str().as_bytes())))
    }

    fn enter(&mut self, source: &Path, target: &Path) -> io::Result<()> {
        let present = match target.symlink_metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            found => Some(found?),
        };
        let pair = Pair {
            source,
            restored: source.symlink_metadata()?,
            target,
            present,
        };
        if let Some(aside) = self.aside
            && pair.present.as_ref().is_some_and(|present| !present.is_dir())
        {
            aside.keep_link(self.tree, &self.names, target)?;
        }
        (self.visit)(&pair)?;
        if !pair.are_folders() {
            return Ok(());
        }
        if self.names.len() > MAX_MERGED_DEPTH {
            return Err(crate::root::invalid(
                "its folders are nested too deeply".to_owned(),
            ));
        }
        let folder = self.tree.folder(&self.names)?;
        for entry in fs::read_dir(source)? {
            let name = entry?.file_name();
            self.names.push(name.clone());
            self.enter(&source.join(&name), &folder.at(&name))?;
            self.names.pop();
        }
        (self.leave)(&folder, &pair.restored)
    }
}

/// Gives a merged folder the owner, mode and time of the restored one, and syncs its renames.
fn restore_metadata(folder: &Folder, restored: &Metadata) -> io::Result<()> {
    let file = File::open(folder.path())?;
    std::os::unix::fs::fchown(&file, Some(restored.uid()), Some(restored.gid()))?;
    file.set_permissions(restored.permissions())?;
    file.set_modified(restored.modified()?)?;
    file.sync_all()
}

impl FileTree {
    /// Gives the restored file `source` the owner and mode of the rotten file at a path, and returns that
    /// file's inode. None if the path no longer has the version that was restored.
    ///
    /// # Errors
    /// If either file can't be examined.
    pub fn prepare_repair(&self, source: &Path, path: &str) -> Result<Option<u64>, Error> {
        let present = self
            .entry(path)
            .and_then(|(_folder, target)| target.symlink_metadata());
        let present = match present {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            found => found.map_err(failed(path))?,
        };

        let restored = source.symlink_metadata().map_err(failed(path))?;
        let version = |file: &Metadata| (file.is_file(), file.len(), file.modified().ok());
        if !restored.is_file() || version(&present) != version(&restored) {
            return Ok(None);
        }

        // The owner comes first, as its change takes bits of the mode away.
        std::os::unix::fs::lchown(source, Some(present.uid()), Some(present.gid())).map_err(failed(path))?;
        fs::set_permissions(source, present.permissions()).map_err(failed(path))?;
        Ok(Some(present.ino()))
    }

    /// Moves the file, link or folder `source` to a path. With `replace`, its files replace those of the same names. Other files always stay.
    /// The replaced files go to the tree `aside`.
    ///
    /// # Errors
    /// If the path has other files and `replace` is false, or a file would replace a folder. Nothing is changed then.
    pub fn put_back(
        &self,
        source: &Path,
        path: &str,
        replace: bool,
        aside: Option<&Self>,
    ) -> Result<(), Error> {
        let names = names(path).map_err(failed(path))?;
        let (name, above) = names
            .split_last()
            .map_or((OsString::from("."), &[][..]), |(name, above)| {
                (name.clone(), above)
            });
        let parent = self.make_folder(above).map_err(failed(path))?;
        let target = parent.at(&name);
        let pass = |aside, visit, leave| Pass {
            tree: self,
            names: names.clone(),
            aside,
            visit,
            leave,
        };
        match renameat2(AT_FDCWD, source, AT_FDCWD, &target, RenameFlags::RENAME_NOREPLACE) {
            Ok(()) => {}
            Err(nix::errno::Errno::EEXIST) if replace => {
                pass(None, |pair| pair.check_replaceable(), |_, _| Ok(())).run(source, &target)?;
                pass(aside, |pair| pair.replace(), restore_metadata).run(source, &target)?;
            }
            // A power cut may have come between an earlier attempt's rename and its report.
            Err(nix::errno::Errno::EEXIST) => {
                pass(None, |pair| pair.check_is_back(), |_, _| Ok(())).run(source, &target)?;
            }
            Err(error) => return Err(failed(path)(error.into())),
        }
        sync(&parent).map_err(failed(path))
    }

    /// Moves all entries of the folder `kept` back to their paths. Today's folders keep their owners and modes.
    /// Files that have taken those paths since go to the tree `aside`.
    ///
    /// # Errors
    /// If a file would replace a folder. Nothing is changed then.
    pub fn take_back(&self, kept: &Path, aside: Option<&Self>) -> Result<(), Error> {
        let top = self.folder(&[]).map_err(failed(""))?;
        let target = top.at(".".as_ref());
        let pass = |aside, visit, leave| Pass {
            tree: self,
            names: Vec::new(),
            aside,
            visit,
            leave,
        };

        pass(None, |pair| pair.check_replaceable(), |_, _| Ok(())).run(kept, &target)?;
        pass(aside, |pair| pair.replace(), |folder, _| sync(folder)).run(kept, &target)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::errdefs::Reason;
    use std::os::unix::fs::{PermissionsExt as _, symlink};
    use std::time::UNIX_EPOCH;

    struct Site(tempfile::TempDir);

    impl Site {
        fn new() -> Self {
            let site = Self(tempfile::tempdir().unwrap());
            site.write("volume/other", "other");
            site
        }

        fn at(&self, path: &str) -> PathBuf {
            self.0.path().join(path)
        }

        fn write(&self, path: &str, text: &str) {
            fs::create_dir_all(self.at(path).parent().unwrap()).unwrap();
            fs::write(self.at(path), text).unwrap();
        }

        fn read(&self, path: &str) -> String {
            fs::read_to_string(self.at(path)).unwrap()
        }

        /// Puts back a folder with the files `a` and `sub/b`, and the folder `empty`.
        fn put_back(&self, path: &str, replace: bool) -> Result<(), Error> {
            let _ = fs::remove_dir_all(self.at("restored"));
            self.write("restored/a", "saved");
            self.write("restored/sub/b", "saved");
            fs::create_dir(self.at("restored/empty")).unwrap();
            fs::set_permissions(self.at("restored"), fs::Permissions::from_mode(0o750)).unwrap();
            for path in ["restored/a", "restored/sub/b", "restored"] {
                File::open(self.at(path))
                    .unwrap()
                    .set_modified(UNIX_EPOCH)
                    .unwrap();
            }
            FileTree::at(&self.at("volume"))
                .unwrap()
                .put_back(&self.at("restored"), path, replace, None)
        }

        fn assert_is_back(&self, path: &str) {
            let top = self.at(path).metadata().unwrap();
            assert_eq!((top.mode() & 0o777, top.mtime()), (0o750, 0));
            assert_eq!(
                ["a", "sub/b"].map(|file| self.read(&format!("{path}/{file}"))),
                ["saved"; 2]
            );
            assert!(self.at(path).join("empty").is_dir());
        }
    }

    #[test]
    fn a_repair_is_only_for_the_restored_version_and_keeps_todays_mode() {
        let site = Site::new();
        for path in ["restored", "volume/rotten", "volume/edited"] {
            site.write(path, "same size");
        }
        for path in ["restored", "volume/rotten"] {
            File::open(site.at(path))
                .unwrap()
                .set_modified(UNIX_EPOCH)
                .unwrap();
        }
        fs::set_permissions(site.at("volume/rotten"), fs::Permissions::from_mode(0o604)).unwrap();

        let tree = FileTree::at(&site.at("volume")).unwrap();
        let is_due = |path| tree.prepare_repair(&site.at("restored"), path).unwrap().is_some();
        assert_eq!(
            ["/edited", "/gone/file", "/rotten"].map(is_due),
            [false, false, true]
        );
        assert_eq!(site.at("restored").metadata().unwrap().mode() & 0o777, 0o604);
    }

    #[test]
    fn a_missing_folder_comes_back_and_a_repetition_succeeds() {
        let site = Site::new();
        for _ in 0..2 {
            site.put_back("/2026/album", false).unwrap();
            site.assert_is_back("volume/2026/album");
        }
    }

    #[test]
    fn todays_files_are_replaced_only_on_request_and_others_stay() {
        for (path, folder) in [("/album", "volume/album"), ("/", "volume")] {
            let site = Site::new();
            site.write(&format!("{folder}/a"), "today's");
            site.write(&format!("{folder}/sub/new"), "new");
            assert!(site.put_back(path, false).unwrap_err().is(Reason::AlreadyExists));
            assert_eq!(site.read(&format!("{folder}/a")), "today's");
            site.put_back(path, true).unwrap();
            site.assert_is_back(folder);
            assert_eq!(site.read(&format!("{folder}/sub/new")), "new");
        }
    }

    #[test]
    fn a_file_never_replaces_a_folder() {
        let site = Site::new();
        site.write("volume/album/a", "today's");
        site.write("volume/album/sub/b/new", "new");
        let refusal = site.put_back("album", true).unwrap_err().to_string();
        assert!(
            refusal.starts_with("/album/sub/b: it is a folder now"),
            "{refusal}"
        );
        assert_eq!(site.read("volume/album/a"), "today's");
    }

    #[test]
    fn no_link_is_followed() {
        let site = Site::new();
        site.write("outside/b", "outside");
        fs::create_dir(site.at("volume/album")).unwrap();
        symlink(site.at("outside"), site.at("volume/album/sub")).unwrap();
        symlink(site.at("outside/b"), site.at("volume/album/a")).unwrap();
        for path in ["album/sub/below", "../outside"] {
            site.put_back(path, true).unwrap_err();
        }
        site.put_back("album", true).unwrap();
        site.assert_is_back("volume/album");
        assert_eq!(site.read("outside/b"), "outside");
        assert_eq!(fs::read_dir(site.at("outside")).unwrap().count(), 1);
    }
}
