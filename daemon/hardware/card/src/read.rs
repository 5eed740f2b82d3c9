//! Reads a card: every valid key is used, and every error is reported.

use crate::encoding::{decode, document};
use crate::kinds::Card;
use crate::lenient::{Lenient, lenient};
use crate::problem::{Problem, plain};
use crate::settings::Settings;

/// Largest settings file, in bytes.
pub const MAX_SIZE: usize = 64 * 1024;
/// The most problems that are reported of one card.
const MAX_PROBLEMS: usize = 32;
/// The longest text of a problem, in characters.
const MAX_PROBLEM: usize = 400;

/// A card's settings, and its mistakes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reading {
    /// The valid settings.
    pub card: Card,
    /// The mistakes, in the order of the lines.
    pub problems: Vec<Problem>,
    /// False if the file is not a settings file at all. No setting is used then.
    pub whole: bool,
    /// True if an error may have affected the Wi-Fi settings: `card.wifi` is absent, and the saved settings stay in use.
    pub wifi_spoiled: bool,
    /// True if a value's encoding was guessed. A problem reports that, and the user may have to save the file again.
    pub guessed: bool,
}

impl Reading {
    /// True if the saved settings are used instead: the file is not a settings file, or has errors and no valid setting.
    pub fn is_unusable(&self) -> bool {
        let mut valid = self.card.clone();
        valid.discovery.take_if(|sources| sources.is_empty());
        !self.whole || (valid == Card::default() && !self.problems.is_empty())
    }
}

/// Reads arbitrary bytes.
pub fn read_bytes(bytes: &[u8]) -> Reading {
    let other = match document(bytes) {
        _ if bytes.len() > MAX_SIZE => {
            Some(format!("the file is ignored: it is larger than {MAX_SIZE} bytes"))
        }
        advice => advice.map(str::to_owned),
    };
    if let Some(text) = other {
        return Reading {
            problems: vec![Problem {
                line: 1,
                column: None,
                text,
            }],
            ..Reading::default()
        };
    }
    let decoded = decode(bytes);
    read_decoded(&decoded.text, &decoded.guessed)
}

/// The text of a card's file in any encoding; none if the file is too large.
pub fn text_of(bytes: &[u8]) -> Option<String> {
    (bytes.len() <= MAX_SIZE).then(|| decode(bytes).text)
}

/// Reads the text of a card. Never fails: see the crate's documentation for what becomes of mistakes.
pub fn read(text: &str) -> Reading {
    read_decoded(text, &[])
}

fn read_decoded(text: &str, guessed: &[usize]) -> Reading {
    let parsed = lenient(text);
    let Settings {
        card,
        mut problems,
        wifi_spoiled,
        guessed,
    } = Settings::of(&parsed, guessed);
    problems.sort_by_key(|problem| (problem.line, problem.column));
    shorten(&mut problems, &parsed);
    // Each becomes one line of a console or a file, and may quote a name from the card.
    for problem in &mut problems {
        problem.text = plain(&problem.text, MAX_PROBLEM);
    }
    Reading {
        card,
        problems,
        whole: parsed.whole,
        wifi_spoiled,
        guessed,
    }
}

/// Keeps the first problems, and notes that there are more.
fn shorten(problems: &mut Vec<Problem>, parsed: &Lenient) {
    if !parsed.whole {
        problems.truncate(1);
        let more = "too many more errors: the whole file is ignored".to_owned();
        let line = problems.first().map_or(1, |first| first.line);
        problems.push(Problem {
            line,
            column: None,
            text: more,
        });
    } else if problems.len() > MAX_PROBLEMS {
        problems.truncate(MAX_PROBLEMS);
        let line = problems.last().map_or(1, |last| last.line);
        problems.push(Problem {
            line,
            column: None,
            text: "more errors follow".to_owned(),
        });
    }
}

#[cfg(test)]
#[path = "read_tests.rs"]
mod tests;
