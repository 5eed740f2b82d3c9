//! Takes a secret off a card once it is kept elsewhere: its line becomes a comment, all else stays as its user wrote it.

use crate::keys::means;
use crate::kinds::Card;
use crate::lenient::{Lenient, lenient};
use crate::read::read;
use std::ops::Range;
use toml::de::{DeTable, DeValue};

/// A key that is taken off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CardSecret {
    /// `join-key`
    JoinKey,
    /// `new-password`
    NewPassword,
    /// `[wifi] passphrase`
    Passphrase,
}

/// A card's text without the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WithoutSecret {
    /// It holds no such secret.
    Same,
    /// The card without it.
    Text(String),
    /// It stands where this can't take it out without harm to the rest: its user must.
    NotRemovable,
}

impl CardSecret {
    /// As its user knows it.
    pub fn name(self) -> &'static str {
        match self {
            Self::JoinKey => "join-key",
            Self::NewPassword => "new-password",
            Self::Passphrase => "wifi.passphrase",
        }
    }

    fn clear(self, card: &mut Card) {
        match self {
            Self::JoinKey => card.join_key = None,
            Self::NewPassword => card.new_password = None,
            Self::Passphrase => {
                if let Some(wifi) = &mut card.wifi {
                    wifi.passphrase = None;
                }
            }
        }
    }
}

/// The card without a secret. `note` tells on one line when and where it went. Lines whose typing had to be put right to be read
/// are so from then on.
pub fn remove_secret(text: &str, what: CardSecret, note: &str) -> WithoutSecret {
    let mut parsed = lenient(text);
    if find(&parsed, what).is_none() {
        return WithoutSecret::Same;
    }
    // More than once if it stands there more than once: the second counts when the first is gone.
    for _ in 0..4 {
        let Some((name, value)) = find(&parsed, what) else {
            break;
        };
        let comment = format!("# {}: {note}", what.name());
        let Some(shorter) = without(&parsed.source, name, value, &comment) else {
            return WithoutSecret::NotRemovable;
        };
        parsed = lenient(&shorter);
    }
    let left = parsed.source.clone();
    let mut wanted = read(text).card;
    what.clear(&mut wanted);
    if read(&left).card == wanted && find(&parsed, what).is_none() {
        WithoutSecret::Text(left)
    } else {
        WithoutSecret::NotRemovable
    }
}

/// The places of the key's name and of its value.
fn find(parsed: &Lenient, what: CardSecret) -> Option<(Range<usize>, Range<usize>)> {
    let root = DeTable::parse(&parsed.text).ok()?;
    let entry = |table: &DeTable<'_>, wanted: &str| {
        let (name, value) = table.iter().find(|(name, _)| means(wanted, name.get_ref()))?;
        Some((name.span(), value.span()))
    };
    match what {
        CardSecret::JoinKey | CardSecret::NewPassword => entry(root.get_ref(), what.name()),
        CardSecret::Passphrase => {
            let mut tables = root.get_ref().iter();
            let (_, wifi) = tables.find(|(name, _)| means("wifi", name.get_ref()))?;
            let DeValue::Table(wifi) = wifi.get_ref() else {
                return None;
            };
            // An empty one is no secret: it says that the network is open.
            let (_, value) = wifi
                .iter()
                .find(|(name, _)| means("passphrase", name.get_ref()))?;
            match value.get_ref() {
                DeValue::String(text) if text.is_empty() => None,
                _ => entry(wifi, "passphrase"),
            }
        }
    }
}

fn without(text: &str, name: Range<usize>, value: Range<usize>, comment: &str) -> Option<String> {
    let start = text[..name.start].rfind('\n').map_or(0, |end| end + 1);
    let end = text[value.end..]
        .find('\n')
        .map_or(text.len(), |at| value.end + at);
    let before = text[start..name.start].trim_start_matches('\u{feff}');
    let after = text[value.end..end].trim();
    let dotted = before.trim().trim_end_matches('.').trim();
    // Alone on its lines.
    if (after.is_empty() || after.starts_with('#')) && (before.trim().is_empty() || means("wifi", dotted)) {
        let ending = if text[value.end..end].ends_with('\r') {
            "\r"
        } else {
            ""
        };
        return Some(format!("{}{comment}{ending}{}", &text[..start], &text[end..]));
    }
    // In a table on one line: with the comma before it, or else the one after it.
    let comma_before = text[..name.start].trim_end().strip_suffix(',').map(str::len);
    let rest = &text[value.end..];
    let comma_after = rest
        .trim_start()
        .starts_with(',')
        .then(|| value.end + rest.find(',').unwrap_or_default() + 1);
    let (from, to) = match (comma_before, comma_after) {
        (Some(from), _) => (from, value.end),
        (None, Some(to)) => (name.start, to),
        (None, None) if before.trim_end().ends_with('{') => (name.start, value.end),
        (None, None) => return None,
    };
    Some(format!(
        "{}{comment}\n{}{}",
        &text[..start],
        &text[start..from],
        &text[to..]
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn left(text: &str, what: CardSecret) -> String {
        match remove_secret(text, what, "kept") {
            WithoutSecret::Text(text) => text,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_line_becomes_a_comment() {
        let card = "# my card\r\ncluster = \"home\"\r\njoin-key = \"hunter22\" # secret!\r\nboards = 3\r\n";
        assert_eq!(
            left(card, CardSecret::JoinKey),
            "# my card\r\ncluster = \"home\"\r\n# join-key: kept\r\nboards = 3\r\n"
        );
        assert_eq!(
            remove_secret("cluster = 'home'", CardSecret::JoinKey, "kept"),
            WithoutSecret::Same
        );
    }

    #[test]
    fn wherever_a_passphrase_may_stand() {
        for card in [
            "[wifi]\nssid = \"a\"\npassphrase = \"hunter22\"\ncountry = \"DE\"",
            "wifi.ssid = \"a\"\nwifi.passphrase = \"hunter22\"\nwifi.country = \"DE\"",
            "wifi = { ssid = \"a\", passphrase = \"hunter22\", country = \"DE\" }",
            "wifi = { passphrase = \"hunter22\", ssid = \"a\", country = \"DE\" }",
            "[wifi]\nssid = \"a\"\ncountry = \"DE\"\npassphrase = \"\"\"\nhunter22\"\"\"",
            "boards =\n[wifi]\nssid = \"a\"\ncountry = \"DE\"\npassphrase = 'hunter22'",
            "[wifi]\nssid = \"a\"\ncountry = \"DE\"\npassphrase = 'hunter22'\npassphrase = 'hunter22'",
        ] {
            let left = left(card, CardSecret::Passphrase);
            assert!(!left.contains("hunter"), "{left}");
            let wifi = read(&left).card.wifi.unwrap();
            assert_eq!(
                (wifi.ssid.as_str(), wifi.country.as_deref(), wifi.passphrase),
                ("a", Some("DE"), None)
            );
        }
        assert_eq!(
            remove_secret("[wifi]\nssid='a'\npassphrase=''", CardSecret::Passphrase, "kept"),
            WithoutSecret::Same
        );
    }

    proptest! {
        #[test]
        fn nothing_else_changes(
            before in "([a-z#]{0,8}\n){0,3}",
            after in "(\n[a-z=#' ]{0,12}){0,3}",
            labels in proptest::collection::btree_map("[a-z]{1,6}", "[ -!#-~]{0,9}", 0..3),
        ) {
            let labels = toml::to_string(&labels).unwrap();
            let card = format!("{before}join-key = 'hunter22'{after}\n[labels]\n{labels}");
            match remove_secret(&card, CardSecret::JoinKey, "kept") {
                WithoutSecret::Text(left) => {
                    let mut wanted = read(&card).card;
                    wanted.join_key = None;
                    prop_assert_eq!(read(&left).card, wanted);
                    prop_assert!(!left.contains("hunter22"));
                }
                other => prop_assert!(other != WithoutSecret::NotRemovable, "{card}"),
            }
        }
    }
}
