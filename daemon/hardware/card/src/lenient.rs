//! A lenient TOML parser that skips invalid lines.

use crate::problem::{Problem, position};
use crate::typing::corrected;
use std::ops::Range;
use toml::de::DeTable;

/// With more invalid lines than this, the text is not treated as TOML.
const MAX_INVALID_LINES: usize = 16;

/// Most lines whose typing is corrected. Each correction parses the whole text again.
const MAX_CORRECTED_LINES: usize = 256;

/// The part of a text that could be read as TOML.
pub(crate) struct Lenient {
    /// The text after typing corrections. All positions refer to it.
    pub source: String,
    /// `source` with invalid parts replaced by spaces, so that byte offsets are the same.
    pub text: String,
    /// The reason for each skipped part.
    pub problems: Vec<Problem>,
    /// True if a skipped part may have been a Wi-Fi setting.
    pub wifi_hit: bool,
    /// False if the text is not TOML at all. `text` is then blank.
    pub whole: bool,
}

/// Corrects typing errors, and skips other invalid lines until the rest parses.
pub(crate) fn lenient(original: &str) -> Lenient {
    // Classic Mac OS line endings.
    let source = match original.contains('\n') {
        true => original.to_owned(),
        false => original.replace('\r', "\n"),
    };
    let mut all = Lenient {
        text: source.clone(),
        source,
        problems: Vec::new(),
        wifi_hit: false,
        whole: true,
    };
    // A byte-order mark is how some editors begin a text.
    if all.text.starts_with('\u{feff}') {
        blank(&mut all.text, 0..'\u{feff}'.len_utf8());
    }
    let mut corrections = 0;
    while let Err(error) = DeTable::parse(&all.text) {
        let at = error.span().map_or(0, |span| span.start).min(all.text.len());
        let lines = hit(&all.text, at);
        let line = line_at(&all.text, lines.start);
        if corrections < MAX_CORRECTED_LINES
            && let Some(right) = corrected(&all.text[line.clone()])
        {
            all.source.replace_range(line.clone(), &right);
            all.text.replace_range(line, &right);
            corrections += 1;
            continue;
        }
        if all.problems.len() >= MAX_INVALID_LINES || lines.is_empty() {
            all.whole = false;
            let everything = 0..all.text.len();
            blank(&mut all.text, everything);
            break;
        }
        all.problems
            .push(problem(&all.source, &lines, at, error.message()));
        all.wifi_hit |= is_about_wifi(&all.source, &lines);
        blank(&mut all.text, lines);
    }
    all
}

/// True if a line begins a table. The first line may have a byte-order mark.
fn is_header(line: &str) -> bool {
    line.trim_start_matches('\u{feff}').trim_start().starts_with('[')
}

/// True if the invalid lines may have been Wi-Fi settings.
fn is_about_wifi(text: &str, lines: &Range<usize>) -> bool {
    let mut before = text[..lines.start].lines().rev();
    let table = before.find(|line| is_header(line)).unwrap_or_default();
    let lines = text[lines.clone()].to_ascii_lowercase();
    let words = ["wifi", "wi-fi", "ssid", "passphrase"];
    words[..2]
        .iter()
        .any(|word| table.to_ascii_lowercase().contains(word))
        || words.iter().any(|word| lines.contains(word))
}

/// The line with the error, or the last non-blank line before it. For a table header, the whole table.
fn hit(text: &str, at: usize) -> Range<usize> {
    let mut line = line_at(text, at);
    while text[line.clone()].trim().is_empty() && line.start > 0 {
        line = line_at(text, line.start - 1);
    }
    if text[line.clone()].trim().is_empty() {
        return 0..0;
    }
    if is_header(&text[line.clone()]) {
        let next = text[line.end..]
            .match_indices("\n[")
            .next()
            .map_or(text.len(), |(at, _)| line.end + at);
        line.end = next;
    }
    line
}

/// The bytes of the line around a byte, without its end.
fn line_at(text: &str, at: usize) -> Range<usize> {
    let bytes = text.as_bytes();
    let start = bytes[..at]
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |end| end + 1);
    let end = bytes[at..]
        .iter()
        .position(|byte| *byte == b'\n')
        .map_or(text.len(), |end| at + end);
    start..end
}

fn problem(source: &str, lines: &Range<usize>, at: usize, message: &str) -> Problem {
    let inside = if lines.contains(&at) { at } else { lines.end };
    let (line, column) = position(source, inside);
    let head = is_header(&source[lines.clone()]);
    let hint = if source[lines.clone()].contains(['“', '”', '„', '‘', '’']) {
        "; quotes must be straight: \""
    } else {
        ""
    };
    let left_out = if head {
        "this table is ignored"
    } else {
        "this line is ignored"
    };
    Problem {
        line,
        column: Some(column),
        // Only the message's first line: the rest may quote the text, which may be a secret.
        text: format!(
            "{}{hint} ({left_out})",
            message.lines().next().unwrap_or("invalid TOML")
        ),
    }
}

/// Replaces everything except line endings with spaces.
fn blank(text: &mut String, range: Range<usize>) {
    let spaces: String = text[range.clone()]
        .bytes()
        .map(|byte| if byte == b'\n' { '\n' } else { ' ' })
        .collect();
    text.replace_range(range, &spaces);
}
