//! Secrets and certificates that a command takes from a file.

use anyhow::{Context as _, ensure};
use std::io::Read;
use std::path::Path;

/// The largest file, in bytes.
const MAX_FILE: u64 = 64 << 10;

/// The trimmed text of a file, or of standard input for `-`.
pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    let context = || format!("reading {}", path.display());
    let file: Box<dyn Read> = match path == Path::new("-") {
        true => Box::new(std::io::stdin()),
        false => Box::new(std::fs::File::open(path).with_context(context)?),
    };
    let mut text = String::new();
    let mut limited = file.take(MAX_FILE + 1);
    limited.read_to_string(&mut text).with_context(context)?;
    ensure!(limited.limit() > 0, "{} is larger than 64 KiB", path.display());
    // Notepad may begin a file with a byte order mark.
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}
