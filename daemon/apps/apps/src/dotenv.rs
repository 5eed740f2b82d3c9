//! The syntax of environment files, after compose-go's `dotenv/parser.go`. References to variables are left for Compose to resolve. Pure.

use crate::problem::Problem;
use crate::text;

/// White space within a line.
const SPACES: [char; 7] = [' ', '\t', '\x0b', '\x0c', '\r', '\u{85}', '\u{a0}'];
const ESCAPES: [(char, &str); 9] = [
    ('a', "\x07"),
    ('b', "\x08"),
    ('f', "\x0c"),
    ('n', "\n"),
    ('r', "\r"),
    ('t', "\t"),
    ('v', "\x0b"),
    ('\\', "\\"),
    ('$', "$$"),
];
// No message quotes its line, which may have a password.
const BAD_NAME: &str = "Write NAME=value, with a name of letters, digits and _.";
const OPEN_QUOTE: &str = "The value's closing quote is missing.";
const BAD_REFERENCE: &str = "The value has a ${ that begins no variable. Put the value in single quotes.";

/// The `format` of an `env_file`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Format {
    Compose,
    /// Quotes, `$` and `#` have no meaning in values.
    Raw,
}

/// One variable of a file.
pub(crate) struct Statement {
    pub name: String,
    /// The value with its quotes, and without a comment. None if the name stands alone.
    pub written: Option<String>,
    pub parts: Vec<Part>,
}

/// A part of a value.
pub(crate) enum Part {
    /// Literal text, also within a reference's default.
    Text(String),
    /// `$NAME`, `${NAME}`, or a beginning such as `${NAME:-`.
    Reference { name: String, written: String },
    /// The brace that closes such a beginning.
    End,
}

impl Statement {
    /// The names of the variables that the value refers to.
    pub fn references(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Reference { name, .. } => Some(name.as_str()),
            _ => None,
        })
    }

    /// The value's literal text.
    pub fn text(&self) -> String {
        self.text_with("", "")
    }

    /// The literal text, with a value for the first reference to one variable.
    pub fn text_with(&self, variable: &str, mut value: &str) -> String {
        let mut whole = String::new();
        for part in &self.parts {
            match part {
                Part::Text(text) => whole.push_str(text),
                Part::Reference { name, .. } if name == variable => {
                    whole.push_str(std::mem::take(&mut value))
                }
                _ => {}
            }
        }
        whole
    }
}

/// A file's text. As in Compose, each byte of an unknown encoding becomes a replacement character.
pub(crate) fn decode(bytes: &[u8]) -> String {
    let lossy = |chunk: std::str::Utf8Chunk<'_>| {
        format!("{}{}", chunk.valid(), "\u{fffd}".repeat(chunk.invalid().len()))
    };
    let text = text::decode(bytes).unwrap_or_else(|_| bytes.utf8_chunks().map(lossy).collect());
    match text.contains('\n') {
        true => text,
        false => text.replace('\r', "\n"),
    }
}

/// The statements of a file, or its first mistake.
pub(crate) fn parse(text: &str, format: Format) -> Result<Vec<Statement>, Problem> {
    let (mut all, mut rest) = (Vec::new(), text.trim_start_matches('\u{feff}').trim_start());
    while !rest.is_empty() {
        if rest.starts_with('#') {
            rest = first_line(rest).1.trim_start();
            continue;
        }
        let parsed = match format {
            Format::Compose => statement(rest),
            Format::Raw => raw_statement(rest),
        };
        let before = &text[..text.len() - rest.len()];
        let (one, after) =
            parsed.map_err(|why| Problem::error(Some(before.matches('\n').count() + 1), why))?;
        all.push(one);
        rest = after.trim_start();
    }
    Ok(all)
}

fn first_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

fn raw_statement(text: &str) -> Result<(Statement, &str), &'static str> {
    let (line, rest) = first_line(text);
    let line = line.strip_suffix('\r').unwrap_or(line);
    let (name, written) = line
        .split_once('=')
        .map_or((line, None), |(name, value)| (name, Some(value.to_owned())));
    if name.is_empty() || name.contains([' ', '\t']) {
        return Err(BAD_NAME);
    }
    let (name, parts) = (name.to_owned(), written.iter().cloned().map(Part::Text).collect());
    Ok((Statement { name, written, parts }, rest))
}

/// The first statement, and the text after it.
fn statement(text: &str) -> Result<(Statement, &str), &'static str> {
    let exported = text
        .strip_prefix("export")
        .filter(|rest| rest.starts_with([' ', '\t']));
    let text = exported.unwrap_or(text).trim_start_matches(SPACES);
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = name.trim_end().to_owned();
    if !name
        .chars()
        .all(|letter| letter.is_alphanumeric() || "_.-[]".contains(letter))
    {
        return Err(BAD_NAME);
    }
    let Some(value) = rest.strip_prefix(['=', ':']) else {
        let (written, parts) = (None, Vec::new());
        return Ok((Statement { name, written, parts }, rest));
    };
    let value = value.trim_start_matches(SPACES);
    let (written, template, rest) = match value.chars().next() {
        Some(quote @ ('"' | '\'')) => {
            let (template, rest) = unquote(&value[1..], quote).ok_or(OPEN_QUOTE)?;
            (&value[..value.len() - rest.len()], template, rest)
        }
        _ => {
            let (line, rest) = first_line(value);
            let written = line.split(" #").next().unwrap_or(line).trim_end();
            (written, written.to_owned(), rest)
        }
    };
    let (written, parts) = (Some(written.to_owned()), split(&template).ok_or(BAD_REFERENCE)?);
    Ok((Statement { name, written, parts }, rest))
}

/// The text up to the closing quote as a template, in which `$$` is a dollar sign, and the text after that quote.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut template, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            '\\' => match letters.next()? {
                letter if letter == quote => template.push(letter),
                letter if quote == '\'' => template.extend(['\\', letter]),
                '0' => {
                    let digits = letters
                        .as_str()
                        .get(..3)
                        .filter(|digits| !digits.starts_with('+'));
                    match digits.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
                        Some(code) => {
                            template.push(char::from(code));
                            letters = letters.as_str()[3..].chars();
                        }
                        // Compose drops the zero.
                        None => template.push('\\'),
                    }
                }
                letter => match ESCAPES.iter().find(|(known, _)| *known == letter) {
                    Some((_, meaning)) => template.push_str(meaning),
                    None => template.extend(['\\', letter]),
                },
            },
            letter if letter != quote => template.push(letter),
            '\'' => return Some((template.replace('$', "$$"), letters.as_str())),
            _ => return Some((template, letters.as_str())),
        }
    }
}

/// The name and the text of the reference at the beginning of a template.
fn reference(template: &str) -> Option<(&str, &str)> {
    let after = template.strip_prefix('$')?;
    let braced = after.strip_prefix('{');
    let text = braced.unwrap_or(after);
    let mut rest = text.trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
    let name = &text[..text.len() - rest.len()];
    if braced.is_some() {
        let modified = rest
            .strip_prefix(':')
            .unwrap_or(rest)
            .strip_prefix(['-', '+', '?']);
        rest = rest.strip_prefix('}').or(modified)?;
    }
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit());
    is_valid.then_some((name, &template[..template.len() - rest.len()]))
}

/// The parts of a template; none if a reference is invalid.
fn split(mut template: &str) -> Option<Vec<Part>> {
    let (mut parts, mut closing) = (Vec::new(), template.matches('}').count());
    // The text that has opened each brace within a reference, and the number of parts at that time.
    let mut open: Vec<(&str, usize)> = Vec::new();
    while let Some(letter) = template.chars().next() {
        let mut taken = &template[..letter.len_utf8()];
        if let Some((name, written)) = reference(template) {
            taken = written;
            parts.push(Part::Reference {
                name: name.to_owned(),
                written: written.to_owned(),
            });
            open.extend(
                written
                    .ends_with(['-', '+', '?'])
                    .then_some((written, parts.len())),
            );
        } else if template.starts_with("${") {
            return None;
        } else if letter == '}'
            && let Some((start, count)) = open.pop()
            && start != "{"
        {
            // The message of a required variable is no part of the value.
            if start.ends_with('?') {
                parts.truncate(count);
            }
            parts.push(Part::End);
        } else {
            push_text(&mut parts, taken);
            if template.starts_with("$$") {
                taken = "$$";
            } else if letter == '{' && (1..closing).contains(&open.len()) {
                open.push((taken, 0));
            }
        }
        closing -= usize::from(taken.ends_with('}'));
        template = &template[taken.len()..];
    }
    open.is_empty().then_some(parts)
}

/// Adds literal text, joined with any that comes directly before.
pub(crate) fn push_text(parts: &mut Vec<Part>, text: &str) {
    match parts.last_mut() {
        Some(Part::Text(last)) => last.push_str(text),
        _ => parts.push(Part::Text(text.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_has_the_line_at_which_its_statement_begins() {
        for (line, why) in [
            ("B=\"x", OPEN_QUOTE),
            ("pass word", BAD_NAME),
            ("B=x${y", BAD_REFERENCE),
            ("B=${C:-x", BAD_REFERENCE),
        ] {
            let problem = parse(&format!("A='1\n2'\n# é\n{line}\nC=1\n"), Format::Compose).err();
            assert_eq!(problem, Some(Problem::error(Some(4), why)));
        }
    }

    #[test]
    fn any_short_value_is_read_or_refused_at_one_of_its_lines() {
        const PIECES: [&str; 11] = ["\"", "'", "\\", "\\0", "$", "${B:-", "${B?", "{", "}", "é", "\n"];
        for number in 0..PIECES.len().pow(4) {
            let value = [0, 1, 2, 3].map(|place| PIECES[number / PIECES.len().pow(place) % PIECES.len()]);
            let text = format!("A={}", value.concat());
            match parse(&text, Format::Compose) {
                Ok(all) => assert!(
                    text[2..].starts_with(all[0].written.as_deref().unwrap()),
                    "{text}"
                ),
                Err(problem) => assert!(problem.line.unwrap() <= text.lines().count(), "{text}"),
            }
        }
    }

    #[test]
    fn encodings_and_line_ends_do_not_change_the_values() {
        let text = "# note\nA=é\nB=\"2\"\n";
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.into_bytes(),
            b"A=\xc3\xa9 # caf\xe9\nB=2".to_vec(),
        ] {
            let all = parse(&decode(&bytes), Format::Compose).unwrap();
            let all: Vec<String> = all
                .iter()
                .map(|one| format!("{}={}", one.name, one.text()))
                .collect();
            assert_eq!(all, ["A=é", "B=2"]);
        }
    }
}
