//! Lines that are no TOML only by how they were typed: editors and web pages turn quotes and spaces into others, and people
//! leave quotes out.

use toml::de::DeTable;

/// Characters that editors put in place of `"`.
const DOUBLE: &str = "\"“”„‟«»″＂";
/// Characters that editors put in place of `'`.
const SINGLE: &str = "'‘’‚‛′`´";

/// The line as it was meant; none if it is typed right, or if more than one thing can be meant.
pub(crate) fn corrected(line: &str) -> Option<String> {
    let (body, end) = line.strip_suffix('\r').map_or((line, ""), |body| (body, "\r"));
    let start = body.trim_start();
    // A fence around code, copied with it.
    let right = if start.starts_with("```") || start.starts_with("~~~") {
        format!("#{body}")
    } else {
        with_quotes(&straight(body))
    };
    (right != body).then(|| right + end)
}

/// The plain form of a text's spaces: a no-break space looks like another one, and was not meant.
pub(crate) fn plain_spaces(text: &str) -> String {
    text.chars()
        .filter(|letter| !is_invisible(*letter))
        .map(plain)
        .collect()
}

/// Straight quotes around texts, and plain spaces and hyphens outside of them.
fn straight(line: &str) -> String {
    let mut right = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(letter) = rest.chars().next() {
        if letter == '#' {
            break;
        }
        if DOUBLE.contains(letter) || SINGLE.contains(letter) {
            let Some((text, after)) = quoted(rest) else { break };
            right.push_str(&text);
            rest = after;
            continue;
        }
        if !is_invisible(letter) {
            right.push(match letter {
                '‐' | '‑' | '–' | '—' => '-',
                '＝' => '=',
                _ => plain(letter),
            });
        }
        rest = &rest[letter.len_utf8()..];
    }
    right + rest
}

fn is_invisible(letter: char) -> bool {
    matches!(letter, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

fn plain(letter: char) -> char {
    match letter {
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' => ' ',
        _ => letter,
    }
}

/// The text in quotes at the beginning of `rest` as TOML has it, and what follows it; none if it has no end.
fn quoted(rest: &str) -> Option<(String, &str)> {
    if rest.starts_with("\"\"\"") || rest.starts_with("'''") {
        return None;
    }
    if let Some(end) = end_of_toml(rest) {
        let (text, after) = rest.split_at(end);
        return Some((with_backslashes(text), after));
    }
    let opening = rest.chars().next()?;
    let inside = &rest[opening.len_utf8()..];
    let family = if DOUBLE.contains(opening) { DOUBLE } else { SINGLE };
    // An apostrophe is no end: what follows it belongs to the text.
    let ends = |(at, letter): &(usize, char)| {
        let mut after = inside[at + letter.len_utf8()..].chars();
        family.contains(*letter)
            && after
                .find(|next| !next.is_whitespace() && !is_invisible(*next))
                .is_none_or(|next| ",]}#=".contains(next))
    };
    let (at, closing) = inside.char_indices().find(ends)?;
    let mut text = String::from('"');
    for letter in inside[..at].chars() {
        match letter {
            // Between single quotes TOML takes it for itself.
            '\\' | '"' if family == SINGLE => text.extend(['\\', letter]),
            '‘' | '’' => text.push('\''),
            '“' | '”' => text.push_str("\\\""),
            _ => text.push(letter),
        }
    }
    text.push('"');
    Some((text, &inside[at + closing.len_utf8()..]))
}

/// The text with its backslashes as they stand, as in a password. TOML begins a special character with each; where there is no such
/// character, nobody meant one. A text that also has `\\` or `\"` stays: its author knows TOML.
fn with_backslashes(text: &str) -> String {
    let is_typed_for_toml = text.contains("\\\\") || text.contains("\\\"");
    if text.starts_with('"') && !is_typed_for_toml && DeTable::parse(&format!("text = {text}")).is_err() {
        return text.replace('\\', "\\\\");
    }
    text.to_owned()
}

/// The end of a text that is in straight quotes.
fn end_of_toml(rest: &str) -> Option<usize> {
    let mut escaped = false;
    let quote = rest.chars().next().filter(|quote| "\"'".contains(*quote))?;
    let end = rest.char_indices().skip(1).find(|(_, letter)| {
        let ends = *letter == quote && !escaped;
        escaped = quote == '"' && *letter == '\\' && !escaped;
        ends
    });
    end.map(|(at, _)| at + 1)
}

/// Quotes around a value that has none, such as in `led = yes` or `ssid = My Network`.
fn with_quotes(line: &str) -> String {
    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
    };
    // With a # in it, nobody knows where it ends.
    let is_bare = |value: &str| {
        let special =
            |letter: char| "#\\[]{}".contains(letter) || DOUBLE.contains(letter) || SINGLE.contains(letter);
        !value.is_empty() && !value.contains(|letter: char| letter.is_control() || special(letter))
    };
    match line.split_once('=') {
        Some((name, value))
            if is_name(name.trim()) && is_bare(value.trim()) && DeTable::parse(line).is_err() =>
        {
            format!("{name}= \"{}\"", value.trim())
        }
        _ => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn lines_are_read_as_editors_and_web_pages_change_them() {
        for (typed, meant) in [
            ("cluster = “home”", "cluster = \"home\""),
            ("cluster = „home“ # ours", "cluster = \"home\" # ours"),
            ("cluster = ‘home’\r", "cluster = \"home\"\r"),
            ("cluster = \"home”", "cluster = \"home\""),
            ("ssid = “Anna’s net”", "ssid = \"Anna's net\""),
            ("ssid = ‘a\\b’", "ssid = \"a\\\\b\""),
            ("dns = [“1.1.1.1”, ”9.9.9.9”]", "dns = [\"1.1.1.1\", \"9.9.9.9\"]"),
            ("cluster\u{a0}=\u{a0}\"home\"", "cluster = \"home\""),
            ("join–key = \"a\u{a0}b\"", "join-key = \"a\u{a0}b\""),
            ("ssid = \"my\\wifi\"", "ssid = \"my\\\\wifi\""),
            ("```toml", "#```toml"),
            ("led = yes", "led = \"yes\""),
            ("ssid =My Network ", "ssid = \"My Network\""),
            ("listen = 0.0.0.0:2377", "listen = \"0.0.0.0:2377\""),
        ] {
            assert_eq!(corrected(typed).as_deref(), Some(meant), "{typed}");
        }
    }

    #[test]
    fn ambiguous_lines_stay_unchanged() {
        for line in [
            "",
            "cluster = \"home\"",
            "boards = 3",
            "cluster = \"home",
            "passphrase = ab#cdefgh",
            "ssid = Anna's net",
            "nothing but words",
            "text = \"\"\"",
            "ssid = \"my\\\\own\\wifi\"",
            "[wifi",
            "# “a”",
        ] {
            assert_eq!(corrected(line), None, "{line}");
        }
    }

    /// With quadratic time, this would take hours.
    #[test]
    fn a_long_line_with_an_open_quote_is_scanned_once() {
        assert_eq!(corrected(&format!("a = “{}", "x".repeat(1 << 20))), None);
    }

    proptest! {
        /// Else correcting a card would not end.
        #[test]
        fn a_corrected_line_stays(line in "[a-c=#\"'“”’\\\\ \u{a0}\\[\\],]{0,20}") {
            if let Some(right) = corrected(&line) {
                prop_assert!(corrected(&right).is_none_or(|again| corrected(&again).is_none()), "{right}");
            }
        }
    }
}
