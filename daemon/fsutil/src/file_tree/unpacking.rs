//! Puts the members of an archive into a tree, by the rules of uploads: no link is followed, apps see only whole files, and the disk keeps
//! its reserve. [`crate::unpack`] has Docker's rules, which promise none of that.

use super::access::Access;
use super::attributes::{apply_to_copy, unless_refused};
use super::uploads::unfinished;
use super::{FileTree, failed};
use model::errdefs::Error;
use model::{
    FileAttributes, FileKind, FileUpload, Timestamp, UnpackOptions, Unpacked, file_name_text, file_path,
};
use std::ffi::OsStr;
use std::fs;
use std::io::{self, ErrorKind, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
use std::path::Path;

/// The bytes of one write.
const PIECE: u64 = 512 << 10;
/// The most entries that a result names as left out.
const MAX_REASONS: usize = 20;
/// The longest name of a member, in bytes.
pub(super) const MAX_PATH: usize = 4096;
/// The longest name in a folder that file systems allow, in bytes.
const MAX_NAME: usize = 255;
/// The memory for folders that await their times, in bytes.
const MAX_FOLDER_MEMORY: usize = 4 << 20;

/// An entry of an archive.
pub(super) struct Member {
    pub name: Vec<u8>,
    pub kind: MemberKind,
    pub attributes: FileAttributes,
}

pub(super) enum MemberKind {
    Folder,
    /// With its size.
    File(u64),
    /// With its target.
    Symlink(Vec<u8>),
    /// With the name of an earlier member.
    HardLink(Vec<u8>),
    /// A device or a pipe.
    Special,
}

/// What is at a member's path.
enum Occupant {
    /// Nothing that has to stay.
    Replaceable,
    /// The member itself, as from an earlier attempt.
    Same,
    /// With the reason.
    Stays(&'static str),
}

/// Is told how far an archive has come. An error ends the work.
pub type Progress<'a> = &'a mut dyn FnMut(&Unpacked) -> Result<(), Error>;

pub(super) fn unreadable(error: impl std::fmt::Display) -> Error {
    let reason = error.to_string().replace(char::is_control, " ");
    Error::Invalid(format!("the archive can't be read: {reason:.200}"))
}

/// An archive that is being unpacked.
pub(super) struct Unpacker<'a, A> {
    files: &'a A,
    options: &'a UnpackOptions,
    progress: Progress<'a>,
    /// Each file grows as this upload.
    part: FileUpload,
    piece: Vec<u8>,
    /// Each new entry changes its folder's time, so folders get their attributes again in the end.
    folders: Vec<(String, FileAttributes)>,
    folder_memory: usize,
    result: Unpacked,
}

impl<'a, A: Access> Unpacker<'a, A> {
    pub fn new(files: &'a A, options: &'a UnpackOptions, progress: Progress<'a>) -> Self {
        let part = FileUpload {
            path: options.folder.clone(),
            modified: Timestamp::now(),
            ..FileUpload::default()
        };
        Self {
            files,
            options,
            progress,
            part,
            piece: Vec::new(),
            folders: Vec::new(),
            folder_memory: 0,
            result: Unpacked::default(),
        }
    }

    fn path_of(&self, name: &[u8]) -> Result<String, Error> {
        if name.len() > MAX_PATH {
            return Err(unreadable("a name is too long"));
        }
        let inside = crate::unpack::inside(Path::new(OsStr::from_bytes(name))).map_err(unreadable)?;
        Ok(file_path(
            &self.options.folder,
            &file_name_text(inside.as_os_str().as_bytes()),
        ))
    }

    /// Keeps the first name whose encoding was a guess.
    pub fn note_guessed_name(&mut self, name: &str) {
        self.result
            .guessed_name
            .get_or_insert_with(|| format!("{name:.500}"));
    }

    pub fn add(&mut self, member: Member, content: &mut dyn Read) -> Result<(), Error> {
        let (path, mut attributes) = (self.path_of(&member.name)?, member.attributes);
        let is_folder = matches!(member.kind, MemberKind::Folder);
        // An archive's `./` is often a private temporary folder, whose mode would lock the app out.
        if path.ends_with('/') && !(is_folder && self.options.keeps_owners) {
            return Ok(());
        }
        if !self.options.keeps_owners {
            // With the folder's owner, set-user-ID would lend another user's rights.
            let mask = if is_folder { 0o3777 } else { 0o777 };
            (attributes.owner, attributes.mode) = (None, attributes.mode.map(|mode| mode & mask));
        }
        match self.files.step(|tree| self.occupant(tree, &path, &member))? {
            Occupant::Stays(reason) => {
                self.result.left_out += 1;
                if self.result.reasons.len() < MAX_REASONS {
                    self.result.reasons.push(format!("{path:.500} {reason}"));
                }
                return (self.progress)(&self.result);
            }
            // A hard link has the attributes of its file, whose time may be more exact than the archive's.
            Occupant::Same if matches!(member.kind, MemberKind::HardLink(_)) => {}
            Occupant::Same => self.files.step(|tree| set(tree, &path, attributes))?,
            Occupant::Replaceable => self.create(&path, &member.kind, attributes, content)?,
        }
        if is_folder {
            self.folder_memory += path.len() + size_of::<(String, FileAttributes)>();
            self.folders.push((path, attributes));
        }
        if self.folder_memory > MAX_FOLDER_MEMORY {
            self.finish_folders()?;
        }
        self.result.entries += 1;
        (self.progress)(&self.result)
    }

    fn occupant(&self, tree: &FileTree, path: &str, member: &Member) -> Result<Occupant, Error> {
        if matches!(member.kind, MemberKind::Special) {
            return Ok(Occupant::Stays("is neither a file, a folder nor a link"));
        }
        if member
            .name
            .split(|byte| *byte == b'/')
            .any(|part| part.len() > MAX_NAME)
        {
            return Ok(Occupant::Stays("has a name of more than 255 bytes"));
        }
        let old = match tree.look(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Occupant::Replaceable),
            found => found.map_err(failed(path))?,
        };
        let is_same = match &member.kind {
            MemberKind::Folder => old.kind == FileKind::Folder,
            // Archives have whole seconds, within which a file may have changed again.
            MemberKind::File(size) => {
                !self.options.replaces
                    && (old.kind, old.size, Some(old.modified))
                        == (FileKind::File, *size, member.attributes.modified)
            }
            MemberKind::Symlink(target) => old.target == Some(file_name_text(target)),
            MemberKind::HardLink(first) => {
                let first = self.path_of(first)?;
                let inode = tree.look(&first).map_err(failed(&first))?.inode;
                first == path || inode.is_some() && inode == old.inode
            }
            MemberKind::Special => false,
        };
        Ok(if is_same {
            Occupant::Same
        } else if !self.options.replaces {
            Occupant::Stays("exists already")
        } else if old.kind == FileKind::Folder && !tree.list_unsorted(path, None, "")?.entries.is_empty() {
            Occupant::Stays("is a folder that is not empty")
        } else {
            Occupant::Replaceable
        })
    }

    fn create(
        &mut self,
        path: &str,
        kind: &MemberKind,
        attributes: FileAttributes,
        content: &mut dyn Read,
    ) -> Result<(), Error> {
        let source = match kind {
            MemberKind::File(size) => {
                self.receive(path, *size, content)?;
                Some(unfinished(&self.part))
            }
            MemberKind::HardLink(first) => Some(self.path_of(first)?),
            _ => None,
        };
        self.files.step(|tree| {
            // Folders and links take room too.
            tree.check_room(1)?;
            place(tree, path, kind, source.as_deref(), attributes).map_err(failed(path))
        })
    }

    /// Writes a file's content to the unfinished upload. The tree is closed while the content is awaited.
    fn receive(&mut self, path: &str, size: u64, content: &mut dyn Read) -> Result<(), Error> {
        self.files.step(|tree| {
            tree.check_room(size)?;
            tree.start_unfinished(&self.part).map_err(failed(path))
        })?;
        let mut offset = 0;
        loop {
            self.piece.clear();
            let count = Read::take(&mut *content, PIECE)
                .read_to_end(&mut self.piece)
                .map_err(unreadable)? as u64;
            if count == 0 && offset == size {
                return Ok(());
            }
            if count == 0 || offset + count > size {
                return Err(unreadable(format!("{path} does not have its {size} bytes")));
            }
            self.files
                .step(|tree| tree.write_upload(&self.part, offset, &self.piece))?;
            offset += count;
            self.result.bytes += count;
            (self.progress)(&self.result)?;
        }
    }

    fn finish_folders(&mut self) -> Result<(), Error> {
        self.folder_memory = 0;
        for (path, attributes) in std::mem::take(&mut self.folders) {
            // A later member or an app may have replaced the folder.
            self.files.step(|tree| match tree.look(&path) {
                Ok(entry) if entry.kind == FileKind::Folder => set(tree, &path, attributes),
                _ => Ok(()),
            })?;
        }
        Ok(())
    }

    /// Waits until the disk has all members so far, also if `outcome` is the failure of a later member.
    pub fn finish(mut self, outcome: Result<(), Error>) -> Result<Unpacked, Error> {
        let tidied = self.files.step(|tree| {
            tree.discard_unfinished(&self.part);
            Ok(())
        });
        let finished = self.finish_folders();
        let synced = self
            .files
            .step(|tree| tree.sync_all().map_err(failed(&self.options.folder)));
        outcome.and(tidied).and(finished).and(synced)?;
        Ok(self.result)
    }
}

fn set(tree: &FileTree, path: &str, attributes: FileAttributes) -> Result<(), Error> {
    tree.at_entry(path, |at| apply_to_copy(at, attributes))
        .map_err(failed(path))
}

/// Puts an entry in place of what is at its path. `source` is the path of a file's content, or the other name of a hard link.
fn place(
    tree: &FileTree,
    path: &str,
    kind: &MemberKind,
    source: Option<&str>,
    attributes: FileAttributes,
) -> io::Result<()> {
    let source = source.map(|source| tree.entry(source)).transpose()?;
    let (folder, at) = tree.entry_in(path, FileTree::make_folder)?;
    let mut template = fs::metadata(folder.path())?;
    let is_file = matches!(kind, MemberKind::File(_));
    match at.symlink_metadata() {
        Ok(old) if old.is_dir() => fs::remove_dir(&at)?,
        Ok(old) if old.is_file() && is_file => template = old,
        Ok(_) => fs::remove_file(&at)?,
        Err(_) => {}
    }
    let inherited_mode = template.mode() & if is_file { 0o666 } else { 0o2777 };
    let complete = |new: &Path| {
        unless_refused(lchown(new, Some(template.uid()), Some(template.gid())))?;
        apply_to_copy(
            new,
            FileAttributes {
                mode: attributes.mode.or(Some(inherited_mode)),
                ..attributes
            },
        )
    };
    match (kind, &source) {
        (MemberKind::File(_), Some((_, part))) => complete(part).and_then(|()| fs::rename(part, &at)),
        (MemberKind::HardLink(_), Some((_, first))) => fs::hard_link(first, &at),
        (MemberKind::Symlink(target), _) => {
            symlink(OsStr::from_bytes(target), &at).and_then(|()| complete(&at))
        }
        (MemberKind::Folder, _) => fs::create_dir(&at).and_then(|()| complete(&at)),
        _ => Err(ErrorKind::Unsupported.into()),
    }
}
