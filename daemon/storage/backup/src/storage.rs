//! A repository's files, for this crate and for `rustic_core`.

use crate::cache::Cache;
use crate::cipher::id_of;
use crate::error::{Error, explain};
use crate::folder::Folder;
use crate::kind::Kind;
use crate::lock::Lease;
use bytes::Bytes;
use parking_lot::Mutex;
use rustic_core::{BytesList, ErrorKind, FileType, Id, ReadBackend, RusticError, RusticResult, WriteBackend};
use rustix::io::Errno;
use std::io::{self, Result, Write as _};

/// Ids of files, with their sizes.
pub(crate) type Listing = Vec<(Id, u32)>;

/// A repository's files, wherever they are.
pub(crate) trait Files: Send + Sync + 'static {
    /// Makes the folders of a new repository.
    fn create(&self) -> Result<()>;
    /// Lists the files of a kind with their sizes.
    fn list(&self, kind: Kind) -> Result<Vec<(Id, u32)>>;
    /// Reads a file, or so many bytes of it from an offset.
    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes>;
    /// Writes a file whole or not at all.
    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> Result<()>;
    /// Removes a file.
    fn remove(&self, kind: Kind, id: &Id) -> Result<()>;
}

impl Files for Folder {
    fn create(&self) -> Result<()> {
        Self::create(self)
    }

    fn list(&self, kind: Kind) -> Result<Vec<(Id, u32)>> {
        Self::list(self, kind)
    }

    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes> {
        Self::read(self, kind, id, part)
    }

    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> Result<()> {
        let mut file = Self::write(self, kind, id)?;
        for piece in content.slice() {
            file.write_all(piece)?;
        }
        file.finish()
    }

    fn remove(&self, kind: Kind, id: &Id) -> Result<()> {
        Self::remove(self, kind, id)
    }
}

/// True if a read failed because of the file itself: it is missing, too short, or on a bad sector.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof
    ) || Errno::from_io_error(error) == Some(Errno::IO)
}

/// What `rustic_core` sees in place of the real files, where it has no option for what is needed. None of this is written.
#[derive(Default)]
pub(crate) struct Overlay {
    /// The file `config` is listed without a request: each new handle asks for it.
    pub has_config: bool,
    /// Replaces the file `config`.
    pub config: Option<Bytes>,
    /// Index files that can't be read.
    pub hidden_indexes: Vec<Id>,
    /// An additional index file.
    pub extra_index: Option<(Id, Bytes)>,
}

/// The files of a named repository.
pub(crate) struct Storage {
    pub files: Box<dyn Files>,
    pub cache: Cache,
    pub name: String,
    pub lease: Lease,
    pub overlay: Mutex<Overlay>,
    /// The first failure of the files. `rustic_core` only logs some of its errors, or reports what followed from them.
    first_failure: Mutex<Option<String>>,
}

impl Storage {
    pub fn new(files: Box<dyn Files>, name: &str) -> Self {
        Self {
            files,
            cache: Cache::default(),
            name: name.to_owned(),
            lease: Lease::default(),
            overlay: Mutex::default(),
            first_failure: Mutex::default(),
        }
    }

    pub fn error(&self, reason: impl ToString) -> Error {
        Error::Storage {
            place: self.name.clone(),
            reason: reason.to_string(),
        }
    }

    /// The cause of an error of `rustic_core`: the failure of a file, if there was one.
    pub fn failed(&self, error: &RusticError) -> Error {
        match self.first_failure.lock().take() {
            Some(reason) => self.error(reason),
            None => Error::Failed(format!(
                "the backup repository at {}: {}",
                self.name,
                explain(error)
            )),
        }
    }

    /// Lets the caller go on after an error of `rustic_core` that concerns a single file.
    ///
    /// # Errors
    /// If the whole repository is unreachable.
    pub fn tolerate(&self) -> std::result::Result<(), Error> {
        let failure = self.first_failure.lock().take();
        match failure {
            Some(reason) if !self.is_reachable() => Err(self.error(reason)),
            _ => Ok(()),
        }
    }

    pub fn is_reachable(&self) -> bool {
        self.files.read(Kind::Config, &Id::default(), None).is_ok()
    }

    pub fn list(&self, kind: Kind) -> std::result::Result<Listing, Error> {
        let listed = self.files.list(kind);
        listed.map_err(|error| {
            let (place, reason) = (self.name.clone(), format!("listing files failed: {error}"));
            match error.kind() {
                io::ErrorKind::HostUnreachable => Error::Unreachable { place, reason },
                _ => Error::Storage { place, reason },
            }
        })
    }

    /// Lists the snapshot files or the index files for a caller that reads all of them.
    pub fn list_and_prefetch(&self, kind: Kind) -> std::result::Result<Listing, Error> {
        let listed = self.list(kind)?;
        self.cache.prefetch(&*self.files, kind, &listed);
        Ok(listed)
    }

    /// Writes a file under the hash of its content.
    pub fn add(&self, kind: Kind, content: Vec<u8>) -> std::result::Result<Id, Error> {
        let id = id_of(&content);
        let written = self.leased(|files| files.write(kind, &id, content.into()));
        written.map_err(|error| self.error(format!("writing failed: {error}")))?;
        Ok(id)
    }

    /// Prepares an empty place for a repository.
    pub fn create_folders(&self) -> std::result::Result<(), Error> {
        let created = self.files.create();
        created.map_err(|error| self.error(format!("creating its folders failed: {error}")))
    }

    /// Removes a file, unless it is gone already.
    pub fn discard(&self, kind: Kind, id: &Id) -> std::result::Result<(), Error> {
        self.cache.forget(id);
        match self.leased(|files| files.remove(kind, id)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(self.error(format!("removing a file failed: {error}")))
            }
            _ => Ok(()),
        }
    }

    /// Changes files, unless the repository's lock has expired.
    fn leased(&self, change: impl FnOnce(&dyn Files) -> Result<()>) -> Result<()> {
        self.lease.check()?;
        change(&*self.files)
    }

    fn checked<T>(&self, what: &str, done: Result<T>) -> RusticResult<T> {
        done.map_err(|error| {
            let text = format!("{what} failed: {error}");
            self.first_failure.lock().get_or_insert_with(|| text.clone());
            RusticError::new(ErrorKind::Backend, text)
        })
    }
}

impl ReadBackend for Storage {
    fn location(&self) -> String {
        self.name.clone()
    }

    fn list_with_size(&self, kind: FileType) -> RusticResult<Vec<(Id, u32)>> {
        if kind == FileType::Config && self.overlay.lock().has_config {
            return Ok(vec![(Id::default(), 0)]);
        }
        let mut files = self.checked("listing files", self.files.list(kind.into()))?;
        if kind == FileType::Index {
            self.cache.prefetch(&*self.files, Kind::Index, &files);
            let overlay = self.overlay.lock();
            files.retain(|(id, _)| !overlay.hidden_indexes.contains(id));
            files.extend(overlay.extra_index.iter().map(|(id, _)| (*id, 0)));
        }
        Ok(files)
    }

    fn read_full(&self, kind: FileType, id: &Id) -> RusticResult<Bytes> {
        let replaced = match (kind, &*self.overlay.lock()) {
            (FileType::Config, overlay) => overlay.config.clone(),
            (
                FileType::Index,
                Overlay {
                    extra_index: Some((extra, content)),
                    ..
                },
            ) if extra == id => Some(content.clone()),
            _ => None,
        };
        let content = match replaced {
            Some(content) => content,
            None => self.checked("reading", self.cache.file(&*self.files, kind.into(), id))?,
        };
        if kind == FileType::Index {
            self.cache.note_index(id, &content);
        }
        Ok(content)
    }

    fn read_partial(
        &self,
        kind: FileType,
        id: &Id,
        is_tree: bool,
        offset: u32,
        length: u32,
    ) -> RusticResult<Bytes> {
        let read = match kind == FileType::Pack && is_tree {
            true => self.cache.tree(&*self.files, id, offset, length),
            false => self.files.read(kind.into(), id, Some((offset, length))),
        };
        self.checked("reading", read)
    }

    fn warmup_path(&self, _: FileType, id: &Id) -> String {
        id.to_hex().to_string()
    }
}

impl WriteBackend for Storage {
    /// [`Storage::create_folders`] has done this already.
    fn create(&self) -> RusticResult<()> {
        Ok(())
    }

    fn write_bytes(&self, kind: FileType, id: &Id, _: bool, content: BytesList) -> RusticResult<()> {
        let written = self.leased(|files| files.write(kind.into(), id, content));
        self.checked("writing", written)
    }

    fn remove(&self, kind: FileType, id: &Id, _: bool) -> RusticResult<()> {
        self.cache.forget(id);
        let removed = self.leased(|files| files.remove(kind.into(), id));
        self.checked("removing a file", removed)
    }
}
