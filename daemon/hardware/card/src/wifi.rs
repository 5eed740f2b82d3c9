//! Replaces the Wi-Fi network in the text of a card.

use crate::kinds::{Card, Wifi};
use crate::read::read;
use model::errdefs::{Error, Reason};

/// The text with this network in place of its table `[wifi]`. All other lines stay as they are.
///
/// # Errors
/// The network's mistake, or that the text can't be changed without changing other settings.
pub fn with_wifi(text: &str, wifi: Wifi) -> Result<String, Error> {
    let table = Card {
        wifi: Some(wifi),
        ..Card::default()
    }
    .text();
    let network = read(&table);
    if let Some(problem) = network.problems.into_iter().next() {
        let line = table.lines().nth(problem.line.saturating_sub(1));
        return Err(Error::Invalid(problem.text).because(line.and_then(reason_for)));
    }
    let mut is_in_table = false;
    let others = text.split_inclusive('\n').filter(|line| {
        if let Some(head) = line.trim_start().strip_prefix('[') {
            is_in_table = head
                .split(']')
                .next()
                .is_some_and(|name| name.trim().eq_ignore_ascii_case("wifi"));
        }
        !is_in_table
    });
    let changed = format!("{}\n\n{table}", others.collect::<String>().trim_end());
    let wanted = Card {
        wifi: network.card.wifi,
        ..read(text).card
    };
    if read(&changed).card != wanted {
        return Err(Error::invalid(
            "the card's bramble.toml has Wi-Fi settings outside a table [wifi]: edit the file by hand",
        ));
    }
    Ok(changed)
}

/// The reason for a mistake in this line of the table.
fn reason_for(line: &str) -> Option<Reason> {
    match line.split_once('=')?.0.trim() {
        "ssid" => Some(Reason::InvalidName),
        "passphrase" => Some(Reason::InvalidSecret),
        "country" => Some(Reason::InvalidCountry),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(passphrase: &str) -> Wifi {
        Wifi {
            ssid: "new \"one\"".to_owned(),
            passphrase: Some(model::Hidden::new(passphrase.to_owned())),
            ..Wifi::default()
        }
    }

    #[test]
    fn only_the_table_is_replaced() {
        let old =
            "# mine\r\nhostname = 'a'\r\n[wifi]\r\nssid = 'old'\r\n[network]\r\naddress = '10.0.0.2/8'\r\n";
        for text in [old, "# mine\nhostname = 'a'"] {
            let new = with_wifi(text, network("hunter22")).unwrap();
            assert!(new.starts_with("# mine") && !new.contains("old"), "{new}");
            assert_eq!(read(&new).card.wifi, Some(network("hunter22")));
        }
    }

    #[test]
    fn a_mistake_names_its_field() {
        let reason = |wifi| with_wifi("", wifi).unwrap_err().reason();
        assert_eq!(reason(network("short")), Some(Reason::InvalidSecret));

        let mut wifi = network("hunter22");
        wifi.country = Some("Germany".to_owned());
        assert_eq!(reason(wifi), Some(Reason::InvalidCountry));

        let mut wifi = network("hunter22");
        wifi.ssid = "a".repeat(33);
        assert_eq!(reason(wifi), Some(Reason::InvalidName));
    }
}
