//! The daemon's last log lines, and how it ended.
//!
//! Every line goes to the run folder, which is in memory and outlives the daemon, but not the kernel. A copy on the card outlives both,
//! but is only as new as the budget allows.

use crate::budget::{BLOCK, Balance};
use model::{EntryType, HistoryEntry, Severity, Timestamp};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The name of the folder in the run folder, and of the copy on the card.
pub const NAME: &str = "last-log";
/// The blocks of the copy on the card.
pub const BLOCKS: u64 = 2;
/// The bytes of lines that are kept: the copy's blocks less its head.
const MAX_TEXT: usize = (BLOCKS * BLOCK) as usize - 64;
/// Longer lines are cut, in bytes.
const MAX_LINE: usize = 1000;
/// A panic may come from a thread that holds the lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);

const OLDER: &str = "older";
const NEWER: &str = "newer";
const ENDING: &str = "ending";

/// How a daemon ends, as far as it knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    /// It expects no end.
    #[default]
    Unexpected,
    /// It was told to stop.
    Stop,
    /// It exits with an error.
    Error,
    /// It has panicked.
    Panic,
    /// It hangs, and no longer feeds the watchdog.
    Hang,
}

impl Ending {
    const WORDS: [(Self, &'static str); 4] = [
        (Self::Stop, "stop"),
        (Self::Error, "error"),
        (Self::Panic, "panic"),
        (Self::Hang, "hang"),
    ];

    fn word(self) -> &'static str {
        let found = Self::WORDS.iter().find(|(ending, _)| *ending == self);
        found.map_or("unexpected", |(_, word)| word)
    }

    fn parse(word: &str) -> Self {
        let found = Self::WORDS.iter().find(|(_, known)| *known == word);
        found.map_or(Self::Unexpected, |(ending, _)| *ending)
    }
}

/// What an earlier daemon has left.
#[derive(Default)]
pub struct Remains {
    ending: Ending,
    text: String,
}

/// The files in the run folder.
pub struct LastLog {
    folder: PathBuf,
    /// Keeps a second daemon, which is started by mistake, from taking the lines and the card's files.
    _lock: File,
    /// The newer file, and its length.
    newer: Mutex<(File, usize)>,
    /// The remains of a daemon of the same boot.
    pub before: Mutex<Option<Remains>>,
}

fn read(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    let read = File::open(path)
        .ok()?
        .take(2 * BLOCKS * BLOCK)
        .read_to_end(&mut bytes);
    read.ok().map(|_| String::from_utf8_lossy(&bytes).into_owned())
}

/// The last whole lines that fit into [`MAX_TEXT`].
fn last_lines(folder: &Path) -> String {
    let text = [OLDER, NEWER]
        .map(|name| read(&folder.join(name)).unwrap_or_default())
        .concat();
    let mut rest = text.as_str();
    while rest.len() > MAX_TEXT {
        rest = rest.split_once('\n').map_or("", |(_, rest)| rest);
    }
    rest.to_owned()
}

impl LastLog {
    pub fn open(run_dir: &Path) -> io::Result<Self> {
        let folder = run_dir.join(NAME);
        fs::create_dir_all(run_dir)?;
        crate::segments::create_folder(&folder)?;
        let lock = File::create(folder.join("lock"))?;
        lock.try_lock()?;
        let before = read(&folder.join(ENDING)).map(|word| Remains {
            ending: Ending::parse(&word),
            text: last_lines(&folder),
        });
        fs::write(folder.join(OLDER), "")?;
        fs::write(folder.join(ENDING), Ending::Unexpected.word())?;
        Ok(Self {
            newer: Mutex::new((File::create(folder.join(NEWER))?, 0)),
            before: Mutex::new(before),
            _lock: lock,
            folder,
        })
    }

    /// Errors are ignored: they could only be logged.
    pub fn append(&self, line: &[u8]) {
        let Some(mut newer) = self.newer.try_lock_for(LOCK_TIMEOUT) else {
            return;
        };
        if newer.1 >= MAX_TEXT {
            let path = self.folder.join(NEWER);
            let next = fs::rename(&path, self.folder.join(OLDER)).and_then(|()| File::create(&path));
            let Ok(next) = next else { return };
            *newer = (next, 0);
        }
        let line = line.trim_ascii_end();
        let line = [&line[..line.len().min(MAX_LINE)], b"\n"].concat();
        let _ = newer.0.write_all(&line);
        newer.1 += line.len();
    }

    pub fn text(&self) -> String {
        let _rotation = self.newer.lock();
        last_lines(&self.folder)
    }

    fn ending(&self) -> Ending {
        Ending::parse(&read(&self.folder.join(ENDING)).unwrap_or_default())
    }

    pub fn set_ending(&self, ending: Ending) {
        // Where panics unwind, the error of the task that has panicked follows.
        if (self.ending(), ending) != (Ending::Panic, Ending::Error) {
            let _ = fs::write(self.folder.join(ENDING), ending.word());
        }
    }

    /// Replaces the copy in the card's `folder`.
    pub fn save(&self, folder: &Path, balance: Balance) -> io::Result<()> {
        crate::segments::create_folder(folder)?;
        let content = format!("{}\n{balance}\n{}", self.ending().word(), self.text());
        atomicfile::write(&folder.join(NAME), content.as_bytes(), atomicfile::PRIVATE)
    }
}

/// Reads the copy in the card's `folder`.
pub fn read_copy(folder: &Path) -> Option<(Remains, Option<Balance>)> {
    let content = read(&folder.join(NAME))?;
    let mut parts = content.splitn(3, '\n');
    let (ending, balance) = (Ending::parse(parts.next()?), Balance::parse(parts.next()?));
    let text = parts.next()?.to_owned();
    Some((Remains { ending, text }, balance))
}

/// The entry for a start. `before` is none for the first start with a history.
pub fn start_entry(board: &str, before: Option<Remains>, is_same_boot: bool, now: Timestamp) -> HistoryEntry {
    let (kind, cause) = match (before.as_ref().map(|before| before.ending), is_same_boot) {
        (None, _) => ("first", "and begins its history"),
        (Some(Ending::Stop), true) => ("restart", "after its daemon was stopped"),
        (Some(Ending::Stop), false) => ("reboot", "after a reboot or shutdown"),
        (Some(Ending::Error), _) => ("error", "after its daemon exited with an error"),
        (Some(Ending::Panic), _) => ("panic", "after a panic of its daemon"),
        (Some(Ending::Unexpected | Ending::Hang), true) => (
            "killed",
            "after its daemon was killed, by a signal or for lack of memory",
        ),
        (Some(Ending::Hang), false) => (
            "watchdog",
            "after its daemon hung, and the watchdog reset the board",
        ),
        (Some(Ending::Unexpected), false) => {
            ("power-cut", "after a power cut, or a crash or hang of the kernel")
        }
    };
    let is_planned = before.as_ref().is_none_or(|before| before.ending == Ending::Stop);
    let message = format!("started {} {cause}", env!("CARGO_PKG_VERSION"));
    HistoryEntry {
        entry_type: EntryType::Start,
        severity: (!is_planned).then_some(Severity::Warning),
        log: before
            .unwrap_or_default()
            .text
            .lines()
            .map(str::to_owned)
            .collect(),
        ..HistoryEntry::event(now, "board", board, kind, message)
    }
}
