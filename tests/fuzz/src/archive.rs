//! A tar archive that a user unpacks into a volume.
//!
//! Few mutations of a real archive get past its checksums. So the input has a member on each line: the kind, the name, and the content or
//! target. `@` stands for the absolute path of a folder beside the volume.

use crate::sandbox::{Sandbox, contents};
use fsutil::file_tree::{FileTree, unpack_stream};
use model::UnpackOptions;
use tar::{Builder, EntryType, Header};

/// The bits of a mode for the file's type, and their values for a folder, a regular file and a symbolic link.
const TYPE: u32 = 0o170_000;
const FOLDER: u32 = 0o040_000;
const FILE: u32 = 0o100_000;
const SYMLINK: u32 = 0o120_000;
const SET_USER_ID: u32 = 0o4000;

/// Checks the members of an archive.
pub fn check(bytes: &[u8]) -> bool {
    let sandbox = Sandbox::new();
    let members = String::from_utf8_lossy(bytes).replace('@', &sandbox.beside().to_string_lossy());
    let Some(archive) = archive(&members).filter(|_| sandbox.contains_all_paths_in(members.as_bytes()))
    else {
        return false;
    };
    let volume = sandbox.volume("volume");
    let tree = FileTree::at(&volume).expect("the volume exists");
    let options = UnpackOptions {
        folder: "/".to_owned(),
        keeps_owners: false,
        replaces: true,
        code_page: None,
    };
    let outcome = unpack_stream(&tree, &options, &mut archive.as_slice());
    sandbox.assert_untouched();
    for (path, (mode, ..)) in contents(&volume).unwrap_or_default() {
        let is_harmless = matches!(mode & TYPE, FOLDER | SYMLINK) || mode & (TYPE | SET_USER_ID) == FILE;
        assert!(is_harmless, "{} has the mode {mode:o}", path.display());
    }
    outcome.is_ok_and(|unpacked| unpacked.entries > 0)
}

/// None if a name is missing, or does not fit a header.
fn archive(members: &str) -> Option<Vec<u8>> {
    let mut archive = Builder::new(Vec::new());
    for line in members.lines() {
        let mut words = line.splitn(3, ' ');
        let (kind, name, text) = (words.next()?, words.next()?, words.next().unwrap_or_default());
        let (kind, content, target) = match kind {
            "folder" => (EntryType::Directory, "", ""),
            "link" => (EntryType::Link, "", text),
            "pipe" => (EntryType::Fifo, "", ""),
            "symlink" => (EntryType::Symlink, "", text),
            _ => (EntryType::Regular, text, ""),
        };
        let mut header = Header::new_gnu();
        // The library's setters refuse names that lead out of the folder.
        let fields = header.as_old_mut();
        fields
            .name
            .get_mut(..name.len())?
            .copy_from_slice(name.as_bytes());
        fields
            .linkname
            .get_mut(..target.len())?
            .copy_from_slice(target.as_bytes());
        header.set_entry_type(kind);
        header.set_mode(SET_USER_ID | 0o755);
        header.set_size(content.len() as u64);
        header.set_cksum();
        archive.append(&header, content.as_bytes()).ok()?;
    }
    archive.into_inner().ok()
}
