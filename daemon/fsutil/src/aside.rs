//! Files that are set aside for a while: a note beside them says for how long.
//!
//! Only the time counts for which the board was on. The clock of a board without a battery may be months behind when the note is written.

use std::fs::File;
use std::io::Result;
use std::path::Path;
use std::time::Duration;

/// A note is written again after so many seconds. When the power goes, the time since then is forgotten.
const SAVE_INTERVAL: u64 = 3600;

/// A note, as it was written at some moment.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Note {
    /// The id of the board's boot.
    boot: String,
    /// The seconds since that boot.
    uptime: u64,
    /// The seconds for which the files had been set aside.
    age: u64,
}

impl Note {
    /// Reads one; none if the card did not take all of it, or an earlier release wrote it.
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        Some(Self {
            boot: words.next()?.to_owned(),
            uptime: words.next()?.parse().ok()?,
            age: words.next()?.parse().ok()?,
        })
    }

    /// The note of a later moment.
    fn at(&self, boot: String, uptime: u64) -> Self {
        // In another boot, the files were there from its beginning.
        let since = if boot == self.boot { self.uptime } else { 0 };
        Self {
            boot,
            uptime,
            age: self.age.saturating_add(uptime.saturating_sub(since)),
        }
    }

    fn save(&self, path: &Path) {
        // A full card may not take it: then the time begins anew.
        let _ = std::fs::write(path, format!("{} {} {}\n", self.boot, self.uptime, self.age));
    }
}

/// Writes the note for files that are set aside now.
///
/// # Errors
/// If the card takes no more files.
pub fn note(path: &Path) -> Result<()> {
    File::create(path)?;
    let new = Note {
        boot: boot(),
        uptime: uptime(),
        age: 0,
    };
    new.save(path);
    Ok(())
}

/// True if the files of a note were set aside at least `age` ago.
///
/// # Errors
/// If there is no note, or it can't be read.
pub fn is_older(path: &Path, age: Duration) -> Result<bool> {
    if age.is_zero() {
        return std::fs::read(path).map(|_| true);
    }
    Ok(age_of(path)? >= age)
}

/// The time since a note was made.
///
/// # Errors
/// If there is no note, or it can't be read.
pub fn age_of(path: &Path) -> Result<Duration> {
    let text = std::fs::read(path)?;
    let Some(before) = Note::parse(&String::from_utf8_lossy(&text)) else {
        return note(path).map(|()| Duration::ZERO);
    };
    let now = before.at(boot(), uptime());
    if now.age >= before.age.saturating_add(SAVE_INTERVAL) {
        now.save(path);
    }
    Ok(Duration::from_secs(now.age))
}

/// The id of the board's current boot.
fn boot() -> String {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    id.trim().to_owned()
}

/// The seconds since that boot.
fn uptime() -> u64 {
    let text = std::fs::read_to_string("/proc/uptime").unwrap_or_default();
    let seconds = text.split('.').next().and_then(|text| text.parse().ok());
    seconds.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::SystemTime;

    #[test]
    fn the_time_counts_for_which_the_board_was_on() {
        let note = Note {
            boot: "a".to_owned(),
            uptime: 100,
            age: 0,
        };
        let later = note.at("a".to_owned(), 160);
        assert_eq!(later.age, 60);
        let again = later.at("b".to_owned(), 30);
        assert_eq!(again.age, 90);
        assert_eq!(again.at("b".to_owned(), 50).age, 110);
    }

    #[test]
    fn a_clock_that_is_wrong_makes_no_note_older() {
        let (folder, day) = (tempfile::tempdir().unwrap(), Duration::from_secs(24 * 3600));
        let path = folder.path().join("note");
        assert!(is_older(&path, Duration::ZERO).is_err());
        note(&path).unwrap();
        let file = File::options().write(true).open(&path).unwrap();
        file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        assert!(!is_older(&path, day).unwrap());
        assert!(is_older(&path, Duration::ZERO).unwrap());
        std::fs::write(&path, format!("another-boot 5 {}", day.as_secs())).unwrap();
        assert!(is_older(&path, day).unwrap());
        // Earlier releases noted the boot alone: the day begins now.
        std::fs::write(&path, "another-boot\n").unwrap();
        assert!(!is_older(&path, day).unwrap());
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(Note::parse(&text).unwrap().age, 0);
    }
}
