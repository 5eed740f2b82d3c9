//! `bramble.toml`, as any editor may have saved it.

use card::{Card, CardSecret, Facts, Reading, SystemFile, WithoutSecret};

/// The longest description of a mistake, in characters. It is one line of a console or a log.
const MAX_PROBLEM: usize = 400;

/// Checks the content of a card's settings file.
pub fn check(bytes: &[u8]) -> bool {
    let reading = card::read_bytes(bytes);
    assert!(reading.problems.len() <= 33);
    for problem in &reading.problems {
        assert!(!problem.text.contains(char::is_control), "{problem:?}");
        assert!(problem.text.chars().count() <= MAX_PROBLEM, "{problem:?}");
    }
    let Some(text) = card::text_of(bytes).filter(|_| reading.whole) else {
        assert_eq!(reading.card, Card::default());
        return false;
    };
    let again = card::read(&reading.card.text());
    assert_eq!((&again.card, &again.problems[..]), (&reading.card, &[][..]));
    agrees_with_toml(&text, &reading);
    is_the_same_in_utf16(&text, &reading.card);
    secrets_can_be_removed(&text, &reading.card);
    values_add_no_lines_to_system_files(&reading.card);
    reading.card != Card::default()
}

/// Valid TOML has no syntax errors, and a valid value is taken as it is.
fn agrees_with_toml(text: &str, reading: &Reading) {
    let Ok(table) = text.parse::<toml::Table>() else {
        return;
    };
    assert!(
        reading.problems.iter().all(|problem| problem.column.is_none()),
        "{reading:?}"
    );
    let cluster = table.get("cluster").and_then(toml::Value::as_str);
    if reading.problems.is_empty() && cluster.is_some_and(str::is_ascii) {
        assert_eq!(reading.card.cluster.as_deref(), cluster);
    }
}

fn is_the_same_in_utf16(text: &str, card: &Card) {
    let marked = format!("\u{feff}{}", text.strip_prefix('\u{feff}').unwrap_or(text));
    let bytes: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    if bytes.len() <= card::MAX_SIZE {
        assert_eq!(card::read_bytes(&bytes).card, *card);
    }
}

fn secrets_can_be_removed(text: &str, card: &Card) {
    for secret in [
        CardSecret::JoinKey,
        CardSecret::NewPassword,
        CardSecret::Passphrase,
    ] {
        let left = match card::remove_secret(text, secret, "kept") {
            WithoutSecret::Same => card.clone(),
            WithoutSecret::Text(left) => card::read(&left).card,
            WithoutSecret::NotRemovable => continue,
        };
        let value = match secret {
            CardSecret::JoinKey => left.join_key,
            CardSecret::NewPassword => left.new_password,
            CardSecret::Passphrase => left.wifi.and_then(|wifi| wifi.passphrase),
        };
        assert!(
            value.is_none_or(|value| value.reveal().is_empty()),
            "{secret:?} is still on the card"
        );
    }
}

/// A line break in a value would add a setting of its own to the files of sshd, networkd or wpa_supplicant.
fn values_add_no_lines_to_system_files(card: &Card) {
    let mut values = vec![&card.timezone];
    values.extend(card.network.iter().map(|network| &network.interface));
    values.extend(card.wifi.iter().map(|wifi| &wifi.country));
    let passphrase = card.wifi.as_ref().and_then(|wifi| wifi.passphrase.as_ref());
    let values = values.into_iter().flatten().chain(card.ssh_keys.iter().flatten());
    for value in values.chain(passphrase.map(|passphrase| passphrase.reveal())) {
        assert!(!value.contains(char::is_control), "{value:?}");
    }
    for file in card::files(card, &Facts::default()) {
        if let SystemFile::Link { to, .. } = file {
            assert!(to.starts_with(card::ZONES) && !to.contains(".."), "{to}");
        }
    }
}
