//! Repositories on SFTP servers: any host with an ssh login, and most home NAS devices.
//!
//! `russh-sftp` speaks the protocol over the input and output of the board's own ssh, so the daemon needs no encryption for it.

use crate::folder::{RESERVE, check_unused, layout};
use crate::kind::Kind;
use crate::place::{Access, SftpAddress};
use crate::requests::excerpt;
use crate::ssh::{Connection, Ssh};
use crate::storage::Files;
use crate::tries::{Failure, Tries};
use crate::unfinished::{is_left, new_ending};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use russh_sftp::client::error::Error as SftpError;
use russh_sftp::client::{Config, RawSftpSession};
use russh_sftp::extensions::{FSYNC, HardlinkExtension, STATVFS};
use russh_sftp::protocol::{File, FileAttributes, OpenFlags, Packet, SftpHandle, Status, StatusCode};
use rustic_core::{BytesList, Id};
use std::cell::Cell;
use std::collections::HashMap;
use std::io::{Error, ErrorKind, Result};
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Mutex;

/// Bytes of a file that one request has: all servers take so many.
const PIECE: usize = 32 << 10;
/// Requests that wait for their answers at a time: a server may be far away.
const IN_FLIGHT: usize = 64;
/// Folders that are listed at a time.
const LISTS: usize = 16;
/// For an answer, in seconds: on a slow line a request queues behind all that are in flight. ssh detects a dead line sooner.
const TIMEOUT: u64 = 900;
/// OpenSSH's name for renaming over a file that is there.
const REPLACE: &str = "posix-rename@openssh.com";

type Asked<T> = std::result::Result<T, SftpError>;

/// A repository's files on a server.
pub(crate) struct Sftp {
    folder: String,
    ssh: Ssh,
    /// The connection, while there is one. The requests of all threads are in flight on it together.
    session: Mutex<Option<Arc<Session>>>,
    tries: Tries,
}

impl Sftp {
    /// Those at an address.
    ///
    /// # Errors
    /// If the cluster has no key for it.
    pub fn new(address: &SftpAddress, access: &Access) -> Result<Self> {
        if access.private_key.is_empty() {
            let text = "the cluster has no SSH key for this server: run bramble backup init to create one";
            return Err(Error::new(ErrorKind::PermissionDenied, text));
        }
        Self::by(Ssh::new(address, access)?, &address.folder)
    }

    /// Those in a folder of the server that `ssh` connects to.
    ///
    /// # Errors
    /// If spawning a thread fails.
    pub fn by(ssh: Ssh, folder: &str) -> Result<Self> {
        Ok(Self {
            folder: folder.to_owned(),
            ssh,
            session: Mutex::default(),
            tries: Tries::new()?,
        })
    }

    /// Runs work on the server, and retries with a new connection if the connection is lost.
    fn work<T>(&self, work: impl AsyncFn(&Session) -> Asked<T>) -> Result<T> {
        self.tries.run(async || {
            let session = self.session().await?;
            match work(session.as_ref()).await {
                Ok(done) => Ok(done),
                Err(SftpError::Status(status)) => Err(Failure(refused(&status), false)),
                Err(error) => {
                    self.forget(&session).await;
                    let said = session.end().await;
                    Err(self.ssh.explain(&said, &error.to_string()))
                }
            }
        })
    }

    async fn session(&self) -> std::result::Result<Arc<Session>, Failure> {
        let mut kept = self.session.lock().await;
        if let Some(session) = &*kept {
            return Ok(session.clone());
        }
        let session = Arc::new(Session::start(&self.ssh).await?);
        *kept = Some(session.clone());
        Ok(session)
    }

    /// Has the next request make a new connection, unless another one has done so.
    async fn forget(&self, lost: &Arc<Session>) {
        let mut kept = self.session.lock().await;
        if kept.as_ref().is_some_and(|session| Arc::ptr_eq(session, lost)) {
            *kept = None;
        }
    }

    fn path(&self, kind: Kind, id: &Id) -> String {
        format!("{}/{}", self.folder, layout(kind, id))
    }
}

/// A connection.
struct Session {
    sftp: RawSftpSession,
    /// The server's extensions of the protocol, with versions.
    extensions: HashMap<String, String>,
    connection: Mutex<Option<Connection>>,
}

impl Session {
    async fn start(ssh: &Ssh) -> std::result::Result<Self, Failure> {
        let (stream, connection) = ssh.connect().await?;
        let config = Config {
            request_timeout_secs: TIMEOUT,
            ..Config::default()
        };
        let sftp = RawSftpSession::new_with_config(stream, config);
        match sftp.init().await {
            Ok(version) => Ok(Self {
                sftp,
                extensions: version.extensions,
                connection: Mutex::new(Some(connection)),
            }),
            Err(error) => Err(ssh.explain(&connection.end().await, &error.to_string())),
        }
    }

    /// Stops ssh. The first caller gets the last line that it wrote.
    async fn end(&self) -> String {
        let connection = self.connection.lock().await.take();
        match connection {
            Some(connection) => connection.end().await,
            None => String::new(),
        }
    }

    /// Makes a folder, unless it is there.
    async fn make_folder(&self, path: &str) -> Asked<()> {
        match self.sftp.mkdir(path, mode(0o700)).await {
            Err(SftpError::Status(status)) => match self.sftp.stat(path).await {
                Err(SftpError::Status(_)) => Err(status.into()),
                there => there.map(drop),
            },
            made => made.map(drop),
        }
    }

    /// Makes the folders of a new repository, and those above it.
    async fn make_folders(&self, path: &str) -> Asked<()> {
        for (end, _) in path.match_indices('/').filter(|(end, _)| *end > 0) {
            self.make_folder(&path[..end]).await?;
        }
        self.make_folder(path).await?;
        for kind in Kind::FOLDERS {
            self.make_folder(&format!("{path}/{}", kind.dirname())).await?;
        }
        Ok(())
    }

    async fn entries(&self, folder: &str) -> Asked<Vec<File>> {
        let handle = self.sftp.opendir(folder).await?.handle;
        let mut all = Vec::new();
        loop {
            match self.sftp.readdir(handle.clone()).await {
                Ok(more) => all.extend(more.files),
                Err(SftpError::Status(status)) if status.status_code == StatusCode::Eof => break,
                Err(error) => return Err(error),
            }
        }
        self.sftp.close(handle).await?;
        Ok(all)
    }

    /// The files in a folder of the repository. Abandoned partial uploads are removed after a while.
    async fn files_in(&self, folder: &str) -> Asked<Vec<File>> {
        let files = self.entries(folder).await?;
        let modified = |file: &File| file.attrs.modified().ok();
        // The server's clock may be years behind the board's: a file that another board writes now would look old.
        let now = files.iter().filter_map(modified).max();
        let left = files
            .iter()
            .filter(|file| is_left(&file.filename, modified(file), now));
        for file in left {
            let removed = self.sftp.remove(format!("{folder}/{}", file.filename)).await;
            // A server that does not delete would refuse each file, at every listing.
            if removed.is_err() {
                break;
            }
        }
        Ok(files)
    }

    /// Files of a kind, which are in `top` or, if there are many, in folders below it.
    async fn files(&self, top: &str, kind: Kind) -> Asked<Vec<File>> {
        if kind != Kind::Pack {
            return self.files_in(top).await;
        }
        let parts = self.entries(top).await?.into_iter().map(|part| part.filename);
        let parts = parts.filter(|name| name.chars().all(|c| c.is_ascii_hexdigit()));
        let lists = parts.map(|name| async move { self.files_in(&format!("{top}/{name}")).await });
        stream::iter(lists).buffered(LISTS).try_concat().await
    }

    async fn read(&self, path: &str, part: Option<(u32, u32)>) -> Asked<Vec<u8>> {
        let opened = self.sftp.open(path, OpenFlags::READ, FileAttributes::empty());
        let handle = opened.await?.handle;
        let read = self.read_open(&handle, part).await;
        // Servers keep only so many files open. One that does not answer is not asked again.
        if !read.as_ref().is_err_and(is_lost) {
            let _ = self.sftp.close(handle).await;
        }
        read
    }

    async fn read_open(&self, handle: &SftpHandle, part: Option<(u32, u32)>) -> Asked<Vec<u8>> {
        let (from, length) = match part {
            Some((from, length)) => (u64::from(from), u64::from(length)),
            None => (0, self.sftp.fstat(handle).await?.attrs.size.unwrap_or_default()),
        };
        let to = from + length;
        let pieces = (from..to).step_by(PIECE);
        let pieces = pieces.map(|at| self.read_piece(handle, at, to.min(at + PIECE as u64)));
        stream::iter(pieces).buffered(IN_FLIGHT).try_concat().await
    }

    async fn read_piece(&self, handle: &SftpHandle, from: u64, to: u64) -> Asked<Vec<u8>> {
        let (mut read, mut at) = (Vec::new(), from);
        // A server may send less than was asked for.
        while at < to {
            let length = u32::try_from(to - at).unwrap_or(u32::MAX);
            let more = self.sftp.read(handle, at, length).await?.data;
            if more.is_empty() {
                return Err(SftpError::UnexpectedPacket);
            }
            at += more.len() as u64;
            read.extend(more);
        }
        Ok(read)
    }

    /// Writes a file as `unfinished`, and renames it once the server's disk has it.
    async fn write(&self, unfinished: &str, path: &str, content: &[Bytes], make_folder: bool) -> Asked<()> {
        let open = || {
            let flags = OpenFlags::CREATE | OpenFlags::TRUNCATE | OpenFlags::WRITE;
            self.sftp.open(unfinished, flags, mode(0o600))
        };
        let handle = match (open().await, path.rsplit_once('/')) {
            (Err(SftpError::Status(status)), Some((folder, _)))
                if make_folder && status.status_code == StatusCode::NoSuchFile =>
            {
                self.make_folder(folder).await?;
                open().await?.handle
            }
            (opened, _) => opened?.handle,
        };
        let mut written = self.write_open(&handle, content).await;
        if !written.as_ref().is_err_and(is_lost) {
            let closed = self.sftp.close(handle).await;
            written = written.and(closed.map(drop));
        }
        match written {
            Ok(()) => self.replace(unfinished, path).await,
            Err(error) => {
                if !is_lost(&error) {
                    // Nothing can be done if the disk is gone.
                    let _ = self.sftp.remove(unfinished).await;
                }
                Err(error)
            }
        }
    }

    async fn write_open(&self, handle: &SftpHandle, content: &[Bytes]) -> Asked<()> {
        let mut next = 0;
        let pieces = content.iter().flat_map(|part| part.chunks(PIECE));
        let pieces = pieces.map(|piece| {
            let at = next;
            next += piece.len() as u64;
            self.sftp.write(handle, at, piece.to_vec())
        });
        let mut answers = stream::iter(pieces).buffered(IN_FLIGHT);
        while answers.try_next().await?.is_some() {}
        if self.extensions.contains_key(FSYNC) {
            self.sftp.fsync(handle).await?;
        }
        Ok(())
    }

    /// Renames a file, also if one of that name is there.
    async fn replace(&self, from: &str, to: &str) -> Asked<()> {
        if !self.extensions.contains_key(REPLACE) {
            return match self.sftp.rename(from, to).await {
                // The existing file has the same content: the reply to the previous attempt was lost.
                Err(SftpError::Status(_)) => {
                    let _ = self.sftp.remove(to).await;
                    self.sftp.rename(from, to).await.map(drop)
                }
                renamed => renamed.map(drop),
            };
        }
        // Both requests have the same form.
        let names = HardlinkExtension {
            oldpath: from.to_owned(),
            newpath: to.to_owned(),
        };
        let names: Vec<u8> = names.try_into()?;
        match self.sftp.extended(REPLACE, names).await? {
            Packet::Status(status) if status.status_code == StatusCode::Ok => Ok(()),
            Packet::Status(status) => Err(status.into()),
            _ => Err(SftpError::UnexpectedPacket),
        }
    }

    /// False if the disk of a folder is as good as full. Not all servers can tell.
    async fn has_room(&self, folder: &str) -> bool {
        if !self.extensions.contains_key(STATVFS) {
            return true;
        }
        match self.sftp.statvfs(folder).await {
            Ok(disk) => disk.blocks == 0 || disk.blocks_avail.saturating_mul(disk.fragment_size) >= RESERVE,
            Err(_) => true,
        }
    }
}

/// True unless the server itself has refused something: then the connection is of no more use.
fn is_lost(error: &SftpError) -> bool {
    !matches!(error, SftpError::Status(_))
}

fn mode(mode: u32) -> FileAttributes {
    FileAttributes {
        permissions: Some(mode),
        ..FileAttributes::empty()
    }
}

/// The reason of a refusal.
fn refused(status: &Status) -> Error {
    let kind = match status.status_code {
        StatusCode::NoSuchFile => ErrorKind::NotFound,
        StatusCode::PermissionDenied => ErrorKind::PermissionDenied,
        StatusCode::Eof => ErrorKind::UnexpectedEof,
        // SFTP has no more specific status for this.
        StatusCode::Failure if ["", "Failure"].contains(&status.error_message.as_str()) => {
            return Error::other(
                "the server gave no reason: its disk may be full, or the user's quota exceeded",
            );
        }
        _ => ErrorKind::Other,
    };
    let text = match status.error_message.as_str() {
        "" => status.status_code.to_string(),
        text => excerpt(text),
    };
    Error::new(kind, text)
}

impl Files for Sftp {
    fn create(&self) -> Result<()> {
        let there = match self.work(async |session: &Session| session.entries(&self.folder).await) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            there => there?,
        };
        let names = there.into_iter().map(|entry| entry.filename);
        check_unused(Path::new(&self.folder), names)?;
        self.work(async |session: &Session| session.make_folders(&self.folder).await)
    }

    fn list(&self, kind: Kind) -> Result<Vec<(Id, u32)>> {
        if kind == Kind::Config {
            let path = self.path(kind, &Id::default());
            return match self.work(async |session: &Session| session.sftp.stat(path.as_str()).await) {
                Ok(found) => Ok(vec![(Id::default(), size(&found.attrs)?)]),
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                Err(error) => Err(error),
            };
        }
        let top = format!("{}/{}", self.folder, kind.dirname());
        let files = self.work(async |session: &Session| session.files(&top, kind).await)?;
        let mut found = Vec::new();
        for file in files {
            // Others are unfinished, or no part of the repository.
            if let Ok(id) = file.filename.parse() {
                found.push((id, size(&file.attrs)?));
            }
        }
        Ok(found)
    }

    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes> {
        let path = self.path(kind, id);
        let read = self.work(async |session: &Session| session.read(&path, part).await)?;
        Ok(read.into())
    }

    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> Result<()> {
        let (path, is_pack) = (self.path(kind, id), kind == Kind::Pack);
        if is_pack && !self.work(async |session: &Session| Ok(session.has_room(&self.folder).await))? {
            return Err(Error::new(ErrorKind::StorageFull, "No space left on device"));
        }
        let before: Cell<Option<String>> = Cell::new(None);
        self.work(async |session: &Session| {
            let unfinished = format!("{path}{}", new_ending());
            if let Some(left) = before.replace(Some(unfinished.clone())) {
                // The connection was lost during that try: it may have left nothing, or be done.
                let _ = session.sftp.remove(left).await;
            }
            // If the folder of another kind is missing, the disk is not mounted there.
            session
                .write(&unfinished, &path, content.slice(), kind.has_lazy_folder())
                .await
        })
    }

    fn remove(&self, kind: Kind, id: &Id) -> Result<()> {
        let path = self.path(kind, id);
        match self.work(async |session: &Session| session.sftp.remove(path.as_str()).await) {
            // The reply to the previous attempt was lost.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map(drop),
        }
    }
}

fn size(file: &FileAttributes) -> Result<u32> {
    u32::try_from(file.size.unwrap_or_default()).map_err(Error::other)
}
