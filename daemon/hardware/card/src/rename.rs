//! A card's text with another host name, or with the settings of the cluster that adopts the board.

use crate::kinds::Card;
use crate::read::read;

/// Sets `hostname`, and keeps all other lines. None if that would change another setting.
pub fn with_hostname(text: &str, name: &str) -> Option<String> {
    let set = Card {
        hostname: Some(name.to_owned()),
        ..Card::default()
    };
    let new = with_lines(text, &["hostname"], &set);
    (read(&new).card == read(text).card.overlaid(set)).then_some(new)
}

impl Card {
    /// The settings of a member's card that an adopted board needs too.
    #[must_use]
    pub fn inherited(&self) -> Self {
        Self {
            timezone: self.timezone.clone(),
            registry_mirror: self.registry_mirror.clone(),
            insecure_registries: self.insecure_registries.clone(),
            proxy: self.proxy.clone(),
            no_proxy: self.no_proxy.clone(),
            ..Self::default()
        }
    }
}

/// Sets the cluster, its key and the host name of `given`, and those of its inherited settings that the card lacks.
pub fn adopted(text: &str, given: &Card) -> String {
    const KEYS: [&str; 9] = [
        "cluster",
        "join-key",
        "boards",
        "hostname",
        "timezone",
        "registry-mirror",
        "insecure-registries",
        "proxy",
        "no-proxy",
    ];

    let own = read(text).card;
    let set = Card {
        cluster: given.cluster.clone(),
        join_key: given.join_key.clone(),
        hostname: given.hostname.clone(),
        ..given.inherited().overlaid(own.inherited())
    };
    let wanted = Card {
        boards: None,
        ..own.overlaid(set.clone())
    };

    // A value of several lines, or a mistake, costs the card its comments.
    let new = with_lines(text, &KEYS, &set);
    let (before, after) = (read(text), read(&new));
    let is_right = after.card == wanted && after.problems.len() <= before.problems.len();
    if is_right { new } else { wanted.text() }
}

/// Puts the lines of `set` in front, in place of the lines with these keys.
fn with_lines(text: &str, keys: &[&str], set: &Card) -> String {
    let mut is_in_table = false;
    let lines = text.trim_start_matches('\u{feff}').split_inclusive('\n');
    let others = lines.filter(|line| {
        is_in_table |= line.trim_start().starts_with('[');
        let key = line
            .split_once('=')
            .map(|(key, _)| key.trim().trim_matches(['"', '\'']));
        is_in_table || !key.is_some_and(|key| keys.iter().any(|one| one.eq_ignore_ascii_case(key)))
    });

    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    set.text().replace('\n', line_end) + &others.collect::<String>()
}

#[cfg(test)]
mod tests {
    use super::*;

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

    #[test]
    fn an_adopted_board_keeps_its_own_settings_and_takes_only_the_inherited_ones() {
        let given = "cluster = \"home\"\njoin-key = \"the key of home\"\nhostname = \"home-4\"\ntimezone = \"Europe/Rome\"\n\
            registry-mirror = \"http://nas:5000\"\nstate-dir = \"/tmp\"\nnew-password = \"not for this board\"\n";
        let wanted = "cluster = \"home\"\njoin-key = \"the key of home\"\nhostname = \"home-4\"\ntimezone = \"Asia/Tokyo\"\n\
            registry-mirror = \"http://nas:5000\"\nno-proxy = [\"lan\"]\n[wifi]\nssid = \"Attic\"\n";

        for (list, keeps_comment) in [("[\"lan\"]", true), ("[\n\"lan\",\n]", false)] {
            let own = format!(
                "# mine\ncluster = \"anna-1a2b3c\"\nboards = 1\ntimezone = \"Asia/Tokyo\"\nno-proxy = {list}\n[wifi]\nssid = \"Attic\"\n"
            );
            let new = adopted(&own, &read(given).card);

            assert_eq!(read(&new).card, read(wanted).card, "{new}");
            assert!(!keeps_comment || new.contains("# mine"), "{new}");
            assert_eq!(read(&new).problems, [], "{new}");
        }
    }
}
