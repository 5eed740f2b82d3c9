//! Texts for a person at a terminal.

use crate::platform::window_size;
pub(crate) use model::size_in_words as size;
use std::io::IsTerminal as _;

/// The width of a terminal that does not say.
const USUAL_WIDTH: usize = 80;

/// `3 h ago`
pub(crate) fn ago(time: model::Timestamp, now: model::Timestamp) -> String {
    match now.duration_since(time).as_mins().max(0) {
        minutes @ ..120 => format!("{minutes} min ago"),
        minutes @ ..2880 => format!("{} h ago", minutes / 60),
        minutes => format!("{} days ago", minutes / 1440),
    }
}

/// The lines of a table whose columns are as wide as their cells.
pub(crate) fn table<const N: usize>(head: [&str; N], mut rows: Vec<[String; N]>) -> Vec<String> {
    rows.insert(0, head.map(str::to_owned));
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let widths: [usize; N] = std::array::from_fn(|column| width(column).unwrap_or_default());
    let line = |row: &[String; N]| {
        let cells = row
            .iter()
            .zip(widths)
            .map(|(cell, width)| format!("{cell:width$}"));
        cells
            .collect::<Vec<_>>()
            .join("   ")
            .trim_end()
            .replace(char::is_control, " ")
    };
    rows.iter().map(line).collect()
}

/// Writes over the last line of a terminal.
pub(crate) fn show_progress(text: &str) {
    if std::io::stderr().is_terminal() {
        eprint!("\r\x1b[K{}", fitted(text, width(window_size(std::io::stderr()))));
    }
}

/// Prints a line in place of the progress. Unlike `eprintln!`, this does not end the command if its terminal or pipe has closed.
pub(crate) fn tell(line: &str) {
    show_progress("");
    let line = format!("{}\n", line.replace(char::is_control, " "));
    let _ = std::io::Write::write_all(&mut std::io::stderr(), line.as_bytes());
}

/// Characters on a line of a terminal. A serial line does not say.
pub(crate) fn width([_, columns]: [u16; 2]) -> usize {
    match columns {
        0 => USUAL_WIDTH,
        columns => columns.into(),
    }
}

/// The part of a text that fits on one line. The rest would be on the next one, and stay there when the text is written over.
pub(crate) fn fitted(text: &str, width: usize) -> String {
    // After a character in the last column, some terminals are on the next line.
    text.chars().take(width.saturating_sub(1)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_over_has_one_line() {
        assert_eq!(fitted("db waits: größer", 80), "db waits: größer");
        assert_eq!(fitted("db waits: größer", 14), "db waits: grö");
        assert_eq!(fitted("db", 0), "");
    }
}
