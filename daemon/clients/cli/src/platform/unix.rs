//! Linux and macOS.

use model::{FileOwner, file_name_bytes};
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io::{self, stdin};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::signal::unix::{Signal, SignalKind, signal};

pub(super) type Hangups = Signal;
pub(super) type Interrupts = Signal;
pub(super) type Terminations = Signal;

pub(super) fn hangups() -> io::Result<Hangups> {
    signal(SignalKind::hangup())
}

/// Catches Ctrl-C.
pub fn interrupts() -> io::Result<Signal> {
    signal(SignalKind::interrupt())
}

pub(super) fn terminations() -> io::Result<Terminations> {
    signal(SignalKind::terminate())
}

/// Changes of the window's size.
pub fn resizes() -> io::Result<Signal> {
    signal(SignalKind::window_change())
}

/// Terminals understand escape sequences already.
pub fn prepare_terminal() {}

/// Rows and columns; zeros without a terminal, and on a serial line.
pub fn window_size(terminal: impl AsFd) -> [u16; 2] {
    tcgetwinsize(terminal).map_or([0, 0], |size| [size.ws_row, size.ws_col])
}

/// A mode of the terminal at standard input, until the value is dropped.
pub struct InputMode(Termios);

impl InputMode {
    /// Passes every key on, Ctrl-C too.
    pub fn raw() -> io::Result<Self> {
        Self::enter(Termios::make_raw)
    }

    /// Hides what is typed.
    pub fn hidden() -> io::Result<Self> {
        Self::enter(|mode| mode.local_modes -= LocalModes::ECHO)
    }

    fn enter(change: fn(&mut Termios)) -> io::Result<Self> {
        let before = tcgetattr(stdin())?;
        let mut changed = before.clone();
        change(&mut changed);
        tcsetattr(stdin(), OptionalActions::Now, &changed)?;
        Ok(Self(before))
    }
}

impl Drop for InputMode {
    fn drop(&mut self) {
        // The terminal may have hung up.
        let _ = tcsetattr(stdin(), OptionalActions::Now, &self.0);
    }
}

/// The local form of a file's name in a volume; none if this system has no such names.
pub fn local_name(name: &str) -> Option<OsString> {
    Some(local_path(name))
}

/// The local form of a path in a volume.
pub fn local_path(path: &str) -> OsString {
    OsString::from_vec(file_name_bytes(path))
}

/// A folder's path from the root, with slashes.
pub fn absolute_text(folder: &Path) -> Option<String> {
    folder.canonicalize().ok()?.to_str().map(str::to_owned)
}

pub fn mode(file: &Metadata) -> Option<u32> {
    Some(file.mode() & 0o7777)
}

pub fn set_mode(at: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(at, Permissions::from_mode(mode))
}

pub fn owner(file: &Metadata) -> Option<FileOwner> {
    Some(FileOwner {
        user: file.uid(),
        group: file.gid(),
    })
}

/// Follows no link.
pub fn set_owner(at: &Path, owner: FileOwner) -> io::Result<()> {
    std::os::unix::fs::lchown(at, Some(owner.user), Some(owner.group))
}

/// The device and inode of a file with several names.
pub fn shared_identity(file: &Metadata) -> Option<(u64, u64)> {
    (file.is_file() && file.nlink() > 1).then(|| (file.dev(), file.ino()))
}

/// A new file that only this user can read.
pub fn create_private(path: impl AsRef<Path>) -> io::Result<File> {
    File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

pub fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

pub fn set_folder_time(folder: &Path, time: SystemTime) -> io::Result<()> {
    File::open(folder)?.set_modified(time)
}

/// Makes a symbolic link with this modification time since 1970.
pub fn create_link(to: &Path, link: &Path, time: Duration) -> io::Result<()> {
    std::os::unix::fs::symlink(to, link)?;
    let time = TimeSpec::from_duration(time);
    Ok(utimensat(
        AT_FDCWD,
        link,
        &time,
        &time,
        UtimensatFlags::NoFollowSymlink,
    )?)
}
