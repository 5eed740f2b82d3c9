//! Text as editors save it and browsers copy it. Cleaning keeps the number of each line. Pure.

use crate::problem::{Problem, Severity};

/// Decodes a file in UTF-8 or UTF-16.
///
/// # Errors
/// The line with the first character of another encoding.
pub fn decode(bytes: &[u8]) -> Result<String, Problem> {
    let unit: Option<fn([u8; 2]) -> u16> = match bytes {
        [0xff, 0xfe, ..] | [1..=127, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=127, ..] => Some(u16::from_be_bytes),
        _ => None,
    };
    let text = match unit {
        Some(unit) => {
            let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
            String::from_utf16_lossy(&units)
        }
        None => String::from_utf8_lossy(bytes).into_owned(),
    };
    // A comment may be in any encoding.
    let is_broken =
        |line: &str| line.contains(char::REPLACEMENT_CHARACTER) && !line.trim_start().starts_with('#');
    match text.lines().position(is_broken) {
        Some(at) => Err(Problem::error(
            Some(at + 1),
            "This line has a character that is not UTF-8. Save the file as UTF-8.",
        )),
        None => Ok(text.trim_start_matches('\u{feff}').to_owned()),
    }
}

/// Removes what a copy from a web page or an editor has added: a Markdown fence, odd line ends and spaces, indentation by tabs.
pub(crate) fn clean(text: &str) -> String {
    let text = text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    let mut lines: Vec<String> = text.split('\n').map(plain_spaces).collect();
    remove_fence(&mut lines);
    // Beside spaces, the width of a tab is unknown.
    if !lines.iter().any(|line| line.starts_with(' ') && is_content(line)) {
        for line in &mut lines {
            let rest = line.trim_start_matches('\t');
            *line = "  ".repeat(line.len() - rest.len()) + rest;
        }
    }
    lines.join("\n")
}

fn is_content(line: &str) -> bool {
    !line.trim().is_empty() && !line.trim_start().starts_with('#')
}

/// The line with ordinary spaces. Between quotes, others may be meant.
fn plain_spaces(line: &str) -> String {
    let mut quote = None;
    let plain = |letter: char| match letter {
        '"' | '\'' if quote.is_none_or(|open| open == letter) => {
            quote = quote.xor(Some(letter));
            Some(letter)
        }
        _ if quote.is_some() => Some(letter),
        '\u{200b}' | '\u{2060}' | '\u{feff}' => None,
        _ if letter.is_whitespace() && !letter.is_ascii() => Some(' '),
        _ => Some(letter),
    };
    line.chars().filter_map(plain).collect()
}

/// Empties the lines of a fence, and those around it.
fn remove_fence(lines: &mut [String]) {
    let is_fence =
        |line: &String| line.trim_start().starts_with("```") || line.trim_start().starts_with("~~~");
    let first = lines.iter().position(|line| is_content(line));
    let fences: Vec<usize> = (0..lines.len())
        .filter(|at| is_fence(&lines[*at]))
        .filter(|at| {
            let margin = first
                .filter(|first| is_fence(&lines[*first]))
                .map_or(0, |first| indent(&lines[first]));
            // An indented fence is part of a value.
            indent(&lines[*at]) == margin
        })
        .collect();
    let Some(services) = lines
        .iter()
        .position(|line| line.trim_start().starts_with("services:"))
    else {
        return;
    };
    let start = fences.iter().rfind(|at| **at < services).map_or(0, |at| at + 1);
    let end = fences
        .iter()
        .find(|at| **at > services)
        .copied()
        .unwrap_or(lines.len());
    lines[..start].fill(String::new());
    lines[end..].fill(String::new());
}

pub(crate) fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '\t']).len()
}

/// Warns of values in typographic quotes, which YAML takes for a part of the value.
pub(crate) fn curly_quotes(text: &str) -> Option<Problem> {
    let is_quoted = |line: &str| {
        let mut starts = line.match_indices(['“', '‘', '„']);
        is_content(line) && starts.any(|(at, _)| line[..at].trim_end().ends_with([':', '-', '[']))
    };
    let at = text.lines().position(is_quoted)?;
    let text = "Typographic quotes become part of the value. Replace them with straight ones (\").";
    Some(Problem::new(Severity::Warning, Some(at + 1), text))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "services:\n  web:\n    image: nginx\n";

    #[test]
    fn copies_of_a_file_become_the_same_file() {
        for copy in [
            CLEAN.replace('\n', "\r\n"),
            CLEAN.replace('\n', "\r"),
            CLEAN.replace("  ", "\t"),
            CLEAN.replace(' ', "\u{a0}"),
            format!("\u{feff}{}", CLEAN.replace("web", "web\u{200b}")),
        ] {
            assert_eq!(clean(&copy), CLEAN, "{copy:?}");
        }
        assert_eq!(
            clean(&format!("Save this:\n```yaml\n{CLEAN}```\nand run it")),
            format!("\n\n{CLEAN}\n")
        );
    }

    #[test]
    fn values_keep_their_spaces_tabs_and_fences() {
        let text = "services:\n  a:\n    user: \"a\u{a0}b\"\n    command: |\n      ```\n      \tx\n";
        assert_eq!(clean(text), text);
    }

    #[test]
    fn utf_16_is_decoded_and_other_encodings_are_named() {
        let marked = format!("\u{feff}{CLEAN}");
        for bytes in [
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            CLEAN.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ] {
            assert_eq!(decode(&bytes).unwrap(), CLEAN);
        }
        assert_eq!(decode(b"# caf\xe9\nuser: caf\xe9").unwrap_err().line, Some(2));
    }
}
