//! Removes known secrets from texts that other programs wrote.

use crate::percent_encoded;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::cmp::Reverse;

/// Shorter values would be found in every text.
const MIN_VALUE: usize = 4;
/// The same for a line of a value that has several.
const MIN_LINE: usize = 8;

/// Secrets in the spellings that programs quote them in, each with the text that takes its place.
#[derive(Default)]
pub struct Redactor(Vec<(String, String)>);

impl Redactor {
    /// Adds a secret.
    pub fn add(&mut self, value: &str, replacement: &str) {
        let value = value.trim();
        if value.len() < MIN_VALUE {
            return;
        }
        let quoted = serde_json::to_string(value).unwrap_or_default();
        let escaped = quoted.get(1..quoted.len().saturating_sub(1)).unwrap_or(value);
        let whole = [
            value,
            escaped,
            &percent_encoded(value),
            &STANDARD_NO_PAD.encode(value),
        ]
        .map(str::to_owned);
        let lines = value.lines().map(str::trim).filter(|line| line.len() >= MIN_LINE);
        let spellings = whole.into_iter().chain(lines.map(str::to_owned));
        self.0
            .extend(spellings.map(|spelling| (spelling, replacement.to_owned())));
        self.0
            .sort_by(|(one, _), (other, _)| (Reverse(one.len()), one).cmp(&(Reverse(other.len()), other)));
        self.0.dedup_by(|(one, _), (other, _)| one == other);
    }

    /// The text without the secrets. A text that was cut off may end with the beginning of a secret, which is removed too.
    pub fn redact(&self, text: &str) -> String {
        let (mut clean, mut rest) = (String::new(), text);
        while let Some(next) = rest.chars().next() {
            let is_cut = |secret: &str| rest.len() >= MIN_LINE && secret.starts_with(rest);
            let found = self
                .0
                .iter()
                .find(|(secret, _)| rest.starts_with(secret) || is_cut(secret));
            let length = found.map_or(next.len_utf8(), |(secret, _)| secret.len().min(rest.len()));
            let taken;
            (taken, rest) = rest.split_at(length);
            clean += found.map_or(taken, |(_, replacement)| replacement);
        }
        clean
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_removed_in_every_spelling() {
        let mut secrets = Redactor::default();
        secrets.add("pä\"ss word\n", "X");
        secrets.add("first line\nsecond line", "Y");
        secrets.add("on", "Z");
        for (text, clean) in [
            ("a pä\"ss word, pä\"ss word.", "a X, X."),
            (r#"exec: "pä\"ss word""#, "exec: \"X\""),
            ("db://ann:p%C3%A4%22ss%20word@db", "db://ann:X@db"),
            ("cMOkInNzIHdvcmQ=", "X="),
            ("first line\nsecond line", "Y"),
            ("bad: second line", "bad: Y"),
            ("cut at pä\"ss wo", "cut at X"),
            ("no secret on the first", "no secret on the first"),
        ] {
            assert_eq!(secrets.redact(text), clean);
        }
    }
}
