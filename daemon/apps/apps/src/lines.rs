//! Finds the line that a message is about. The loader reports keys, not lines, so this goes by indentation and is only a pointer. Pure.

use crate::text::indent;

/// The lines that are neither empty nor comments, with their numbers.
pub(crate) fn numbered(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = (1..).zip(text.lines());
    lines.filter(|(_, line)| !line.trim().is_empty() && !line.trim_start().starts_with('#'))
}

fn key(line: &str) -> Option<&str> {
    let line = line.trim_start().trim_start_matches("- ");
    Some(line.split_once(':')?.0.trim_matches([' ', '"', '\'']))
}

/// The line of a key such as `["services", "web", "ports"]`, or of its nearest parent. Within that key, a line with `needle` is preferred.
pub(crate) fn of_key(text: &str, path: &[&str], needle: &str) -> Option<usize> {
    let all: Vec<(usize, &str)> = numbered(text).collect();
    let (mut block, mut found) = (all.as_slice(), None);
    for wanted in path {
        let margin = block.first().map_or(0, |(_, line)| indent(line));
        let is_wanted = |(_, line): &(usize, &str)| indent(line) == margin && key(line) == Some(wanted);
        let Some(at) = block.iter().position(is_wanted) else {
            break;
        };
        found = Some(block[at].0);
        let rest = &block[at + 1..];
        let is_inside = |(_, line): &&(usize, &str)| {
            indent(line) > margin || line.trim_start().starts_with("- ") && indent(line) == margin
        };
        block = &rest[..rest.iter().take_while(is_inside).count()];
    }
    let with_needle = block
        .iter()
        .find(|(_, line)| !needle.is_empty() && line.contains(needle));
    with_needle.map(|(number, _)| *number).or(found)
}

/// The first line with this text.
pub(crate) fn with(text: &str, needle: &str) -> Option<usize> {
    of_key(text, &[], needle)
}

/// The first line that is indented less than the line before it, but not like any of its parents.
pub(crate) fn misaligned(text: &str) -> Option<usize> {
    let mut levels = vec![0];
    for (number, line) in numbered(text) {
        let (level, open) = (indent(line), levels.len());
        levels.retain(|known| *known <= level);
        match levels.last() {
            Some(last) if *last == level => {}
            _ if levels.len() < open => return Some(number),
            _ => levels.push(level),
        }
        if line.trim_start().starts_with("- ") {
            levels.push(level + 2);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_or_its_nearest_parent_is_found() {
        let text = "services:\n  db:\n    ports:\n    - 1:1\n  # web:\n  'web':\n    ports:\n    - 2:2\n    - 1:1\n    user: a\n";
        assert_eq!(of_key(text, &["services", "web", "ports"], ""), Some(7));
        assert_eq!(of_key(text, &["services", "web", "ports"], "1:1"), Some(9));
        assert_eq!(of_key(text, &["services", "web", "user"], ""), Some(10));
        assert_eq!(of_key(text, &["services", "db", "user"], ""), Some(2));
        assert_eq!(of_key(text, &["volumes"], ""), None);
        assert_eq!(misaligned(text), None);
        assert_eq!(misaligned("a:\n  b:\n    c: 1\n   d: 2\n"), Some(4));
    }
}
