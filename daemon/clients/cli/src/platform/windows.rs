//! Windows. Its files have neither modes nor numeric owners, and take their permissions from their folder.

use model::FileOwner;
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, stderr, stdin, stdout};
use std::os::windows::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};
use winapi_util::{AsHandleRef, console};

/// Flags of `SetConsoleMode`.
const PROCESSED_INPUT: u32 = 0x1;
const LINE_INPUT: u32 = 0x2;
const ECHO_INPUT: u32 = 0x4;
const VIRTUAL_TERMINAL_INPUT: u32 = 0x200;
const VIRTUAL_TERMINAL_PROCESSING: u32 = 0x4;
/// Flags of `CreateFile`. The second one allows folders.
const WRITE_ATTRIBUTES: u32 = 0x100;
const BACKUP_SEMANTICS: u32 = 0x0200_0000;
/// How often the window's size is polled: no signal tells of a change.
const RESIZE_INTERVAL: Duration = Duration::from_millis(250);

pub(super) type Hangups = CtrlClose;
pub(super) type Interrupts = CtrlC;
pub(super) type Terminations = CtrlBreak;

pub(super) fn hangups() -> io::Result<Hangups> {
    ctrl_close()
}

/// Catches Ctrl-C.
pub fn interrupts() -> io::Result<CtrlC> {
    ctrl_c()
}

pub(super) fn terminations() -> io::Result<Terminations> {
    ctrl_break()
}

/// The window's last size.
pub struct Resizes([u16; 2]);

/// Changes of the window's size.
pub fn resizes() -> io::Result<Resizes> {
    Ok(Resizes(window_size(stdout())))
}

impl Resizes {
    pub async fn recv(&mut self) -> Option<()> {
        while window_size(stdout()) == self.0 {
            tokio::time::sleep(RESIZE_INTERVAL).await;
        }
        self.0 = window_size(stdout());
        Some(())
    }
}

/// Makes the console understand the escape sequences of progress lines.
pub fn prepare_terminal() {
    for output in [stdout().as_handle_ref(), stderr().as_handle_ref()] {
        // Redirected output has no mode.
        let _ = console::mode(&output)
            .and_then(|mode| console::set_mode(&output, mode | VIRTUAL_TERMINAL_PROCESSING));
    }
}

/// Rows and columns; zeros without a terminal.
pub fn window_size(terminal: impl AsHandleRef) -> [u16; 2] {
    console::screen_buffer_info(terminal).map_or([0, 0], |screen| {
        let window = screen.window_rect();
        [window.bottom - window.top, window.right - window.left]
            .map(|span| u16::try_from(span + 1).unwrap_or(0))
    })
}

/// A mode of the terminal at standard input, until the value is dropped.
pub struct InputMode(u32);

impl InputMode {
    /// Passes every key on, Ctrl-C too.
    pub fn raw() -> io::Result<Self> {
        Self::enter(|mode| (mode & !(PROCESSED_INPUT | LINE_INPUT | ECHO_INPUT)) | VIRTUAL_TERMINAL_INPUT)
    }

    /// Hides what is typed.
    pub fn hidden() -> io::Result<Self> {
        Self::enter(|mode| mode & !ECHO_INPUT)
    }

    fn enter(change: fn(u32) -> u32) -> io::Result<Self> {
        let before = console::mode(stdin())?;
        console::set_mode(stdin(), change(before))?;
        Ok(Self(before))
    }
}

impl Drop for InputMode {
    fn drop(&mut self) {
        // The window may have closed.
        let _ = console::set_mode(stdin(), self.0);
    }
}

/// The local form of a file's name in a volume; none if this system has no such names.
pub fn local_name(name: &str) -> Option<OsString> {
    super::is_valid_on_windows(name).then(|| name.into())
}

/// The local form of a path in a volume.
pub fn local_path(path: &str) -> OsString {
    path.into()
}

/// A folder's path from its drive, with slashes. The canonical form would begin with `\\?\`, after which slashes separate nothing.
pub fn absolute_text(folder: &Path) -> Option<String> {
    Some(std::path::absolute(folder).ok()?.to_str()?.replace('\\', "/"))
}

pub fn mode(_: &Metadata) -> Option<u32> {
    None
}

pub fn set_mode(_: &Path, _: u32) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub fn owner(_: &Metadata) -> Option<FileOwner> {
    None
}

pub fn set_owner(_: &Path, _: FileOwner) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

/// Each name of a file counts as a file of its own.
pub fn shared_identity(_: &Metadata) -> Option<(u64, u64)> {
    None
}

/// A new file, which is as private as its folder.
pub fn create_private(path: impl AsRef<Path>) -> io::Result<File> {
    File::create_new(path)
}

pub fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::create_dir(path)
}

pub fn set_folder_time(folder: &Path, time: SystemTime) -> io::Result<()> {
    let opened = File::options()
        .access_mode(WRITE_ATTRIBUTES)
        .custom_flags(BACKUP_SEMANTICS)
        .open(folder);
    opened?.set_modified(time)
}

/// Ordinary users may not make symbolic links.
pub fn create_link(_: &Path, _: &Path, _: Duration) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
