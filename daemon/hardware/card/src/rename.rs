//! A card's text with another host name.

use crate::{Card, read};

/// Sets `hostname`, and keeps all other lines. None if that would change another setting.
pub fn with_hostname(text: &str, name: &str) -> Option<String> {
    let mut is_in_table = false;
    let others = text
        .trim_start_matches('\u{feff}')
        .split_inclusive('\n')
        .filter(|line| {
            is_in_table |= line.trim_start().starts_with('[');
            let key = line
                .split_once('=')
                .map(|(key, _)| key.trim().trim_matches(['"', '\'']));
            is_in_table || !key.is_some_and(|key| key.eq_ignore_ascii_case("hostname"))
        });
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let new = format!("hostname = \"{name}\"{line_end}{}", others.collect::<String>());

    let expected = Card {
        hostname: Some(name.to_owned()),
        ..read(text).card
    };
    (read(&new).card == expected).then_some(new)
}

#[cfg(test)]
mod tests {
    use super::with_hostname;

    #[test]
    fn only_the_host_name_changes() {
        let old =
            "# Mine\r\ncluster = \"home\"\r\n hostname = \"a-{serial}\" # old\r\n[wifi]\r\nssid = \"x\"\r\n";
        let new = "hostname = \"cellar\"\r\n# Mine\r\ncluster = \"home\"\r\n[wifi]\r\nssid = \"x\"\r\n";
        assert_eq!(with_hostname(old, "cellar").as_deref(), Some(new));
        assert_eq!(
            with_hostname("", "cellar").as_deref(),
            Some("hostname = \"cellar\"\n")
        );
    }

    #[test]
    fn a_name_cannot_add_settings() {
        assert_eq!(with_hostname("", "a\"\ncluster = \"other"), None);
    }
}
