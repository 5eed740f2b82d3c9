//! Replaces the Wi-Fi network in the text of a card.

use crate::kinds::{Card, Wifi};
use crate::read::read;

/// The text with this network in place of its table `[wifi]`. All other lines stay as they are.
///
/// # Errors
/// The network's mistake, or that the text can't be changed without changing other settings.
pub fn with_wifi(text: &str, wifi: Wifi) -> Result<String, String> {
    let table = Card {
        wifi: Some(wifi),
        ..Card::default()
    }
    .text();
    let network = read(&table);
    if let Some(problem) = network.problems.into_iter().next() {
        return Err(problem.text);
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
    match read(&changed).card == wanted {
        true => Ok(changed),
        false => Err(
            "the card's bramble.toml has Wi-Fi settings outside a table [wifi]: edit the file by hand"
                .to_owned(),
        ),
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
        assert!(with_wifi(old, network("short")).is_err());
    }
}
