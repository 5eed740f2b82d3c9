//! The settings that Raspberry Pi Imager leaves on a card (`rpi-preseed.toml`), as keys of `bramble.toml`.
//!
//! | Imager's | here |
//! |---|---|
//! | `[system] hostname` | `hostname` |
//! | `[user] name`, `password` | `cluster`, `join-key`: see [`Membership::of`] |
//! | `[ssh] authorized_keys` | `ssh-keys` |
//! | `[wlan]` | `[wifi]` |
//! | `[locale] timezone` | `timezone` |
//! | all else | no meaning, which a note says |

use crate::kinds::{Card, Wifi};
use crate::values::{is_country, is_hostname, is_passphrase, is_ssh_key, is_timezone};
use model::Hidden;
use ring::digest::{SHA256, digest};
use serde::Deserialize;

/// Settings that were made in Raspberry Pi Imager.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FromImager {
    /// The settings that a card can have.
    pub card: Card,
    /// Settings that could not be applied, and why.
    pub problems: Vec<String>,
    /// Notes on settings that Bramble does not use.
    pub notes: Vec<String>,
}

/// Reads `rpi-preseed.toml`.
///
/// # Errors
/// If the text is not a valid file of this kind.
pub fn read_imager(text: &str) -> Result<FromImager, String> {
    let preseed: Preseed = toml::from_str(text).map_err(|error| error.message().to_owned())?;
    let (hostname, timezone) = (preseed.system.hostname, preseed.locale.timezone);
    let all_keys = preseed.ssh.authorized_keys.into_iter();
    let (ssh_keys, other_keys): (Vec<_>, Vec<_>) = all_keys.partition(|key| is_ssh_key(key));
    let (wifi, no_wifi) = match preseed.wlan.map(Wlan::wifi).transpose() {
        Ok(wifi) => (wifi, ""),
        Err(reason) => (None, reason),
    };
    let membership = Membership::of(&preseed.user);
    let problems = those(&[
        (
            hostname.as_deref().is_some_and(|name| !is_hostname(name)),
            "the host name is ignored: it may only contain letters, digits and '-'",
        ),
        (
            timezone.as_deref().is_some_and(|zone| !is_timezone(zone)),
            "the time zone is ignored: expected a name such as \"Europe/Berlin\"",
        ),
        (
            !other_keys.is_empty(),
            "an SSH key is ignored: it is not a public key from ssh-keygen",
        ),
        (
            preseed.ssh.enabled && ssh_keys.is_empty(),
            "SSH login is unavailable: Bramble accepts only keys, not passwords. Add your public key to \
             ssh-keys",
        ),
        (!no_wifi.is_empty(), no_wifi),
    ]);
    let notes = those(&[
        (
            membership.is_some(),
            "cards with the same user name and password form one cluster; cluster = \"\" keeps a board \
             standalone",
        ),
        (
            membership.is_none(),
            "no password was set from which to derive a join key, so this board does not join a cluster \
             automatically",
        ),
        (preseed.locale.keymap.is_some(), "the keyboard layout is ignored"),
        (!preseed.connect.is_empty(), "Raspberry Pi Connect is ignored"),
        (
            !preseed.interfaces.is_empty(),
            "interface settings (I2C, SPI, serial and others) are ignored",
        ),
    ]);
    let (cluster, join_key) = membership.map(|of| (of.cluster, of.join_key)).unzip();
    let card = Card {
        cluster,
        join_key,
        hostname: hostname.filter(|name| is_hostname(name)),
        ssh_keys: Some(ssh_keys).filter(|keys| !keys.is_empty()),
        timezone: timezone.filter(|zone| is_timezone(zone)),
        wifi,
        ..Card::default()
    };
    Ok(FromImager {
        card,
        problems,
        notes,
    })
}

/// The messages whose condition is true.
fn those(rows: &[(bool, &str)]) -> Vec<String> {
    let holds = rows.iter().filter(|(holds, _)| *holds);
    holds.map(|(_, text)| (*text).to_owned()).collect()
}

/// The cluster of all cards that were written with one user name and password.
struct Membership {
    cluster: String,
    join_key: Hidden<String>,
}

impl Membership {
    /// Imager does not ask for a cluster, but it saves the password's hash and writes the same hash to the next card. So the hash is a
    /// secret that only one user's cards share: it has a random salt, and yescrypt makes guessing the password expensive. It therefore
    /// serves as the join key. Older hash formats are too cheap to guess, and a plain-text password is known elsewhere too.
    ///
    /// The cluster's name includes a digest of the hash, so that two users with the same name on one LAN get separate clusters.
    fn of(user: &User) -> Option<Self> {
        let hash = user
            .password
            .as_deref()
            .filter(|hash| user.password_encrypted && hash.starts_with("$y$"))?;
        let digest = digest(&SHA256, format!("bramble cluster {hash}").as_bytes());
        let tail: String = digest.as_ref()[..3]
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let name = user.name.as_deref().unwrap_or_default();
        let name: String = name
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .take(32)
            .collect();
        let name = if name.is_empty() { "home" } else { &name };
        Some(Self {
            cluster: format!("{name}-{tail}"),
            join_key: Hidden::new(hash.to_owned()),
        })
    }
}

/// The file's keys.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Preseed {
    system: System,
    user: User,
    ssh: Ssh,
    wlan: Option<Wlan>,
    locale: Locale,
    connect: toml::Table,
    interfaces: toml::Table,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct System {
    hostname: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct User {
    name: Option<String>,
    password: Option<String>,
    password_encrypted: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Ssh {
    enabled: bool,
    authorized_keys: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Locale {
    timezone: Option<String>,
    keymap: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Wlan {
    /// Absent if the SSID is not text: `ssid_hex` then has its bytes.
    ssid: Option<String>,
    /// A passphrase, or the key derived from it.
    password: Option<String>,
    hidden: bool,
    country: Option<String>,
}

impl Wlan {
    /// The network as a card names it.
    fn wifi(self) -> Result<Wifi, &'static str> {
        let ssid = self
            .ssid
            .filter(|ssid| (1..=32).contains(&ssid.len()))
            .ok_or("Wi-Fi is not set up: the network name must be text of 1 to 32 bytes")?;
        let passphrase = self.password.unwrap_or_default();
        if !is_passphrase(&passphrase) {
            return Err("Wi-Fi is not set up: its password must be 8 to 63 printable ASCII characters");
        }
        Ok(Wifi {
            ssid,
            passphrase: Some(Hidden::new(passphrase)),
            country: self.country.filter(|country| is_country(country)),
            hidden: self.hidden.then_some(true),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO2mK9vqUcqwS4p4g3sP0m0Zk2pLJ0yq0yAk1m0f1nQz me";

    fn file(password: &str) -> String {
        format!(
            "config_version = \"1.0\"\n\n[system]\nhostname = \"kitchen\"\n\n[user]\nname = \"anna\"\npassword = \"{password}\"\n\
             password_encrypted = true\ngroups = [\"sudo\"]\n\n[ssh]\nenabled = true\npassword_authentication = false\n\
             authorized_keys = [\n  \"{KEY}\",\n]\n\n[wlan]\nssid = \"Café\"\npassword = \"{0}\"\npassword_encrypted = true\n\
             hidden = false\ncountry = \"DE\"\n\n[locale]\nkeymap = \"de\"\ntimezone = \"Europe/Berlin\"\n",
            "ab".repeat(32)
        )
    }

    #[test]
    fn imagers_settings_are_on_the_card() {
        let from = read_imager(&file("$y$j9T$salt$hash")).unwrap();
        let card = &from.card;
        assert_eq!(card.hostname.as_deref(), Some("kitchen"));
        assert_eq!(card.ssh_keys.as_deref(), Some(&[KEY.to_owned()][..]));
        assert_eq!(card.timezone.as_deref(), Some("Europe/Berlin"));
        let wifi = card.wifi.as_ref().unwrap();
        assert_eq!(
            (wifi.ssid.as_str(), wifi.country.as_deref()),
            ("Café", Some("DE"))
        );
        assert_eq!(wifi.passphrase, Some(Hidden::new("ab".repeat(32))));
        assert_eq!(from.problems, [] as [&str; 0]);
        assert!(from.notes.contains(&"the keyboard layout is ignored".to_owned()));
        // The card says the same in its own words.
        assert_eq!(crate::read(&card.text()).card, *card);
    }

    #[test]
    fn cards_with_one_password_are_of_one_cluster() {
        let of = |hash: &str| read_imager(&file(hash)).unwrap().card;
        let (one, other) = (of("$y$j9T$salt$hash"), of("$y$j9T$more$hash"));
        assert_eq!(one.cluster, of("$y$j9T$salt$hash").cluster);
        assert_ne!(one.cluster, other.cluster);
        assert!(one.cluster.unwrap().starts_with("anna-"));
        assert_ne!(one.join_key, other.join_key);
    }

    #[test]
    fn a_secret_that_can_be_guessed_makes_no_cluster() {
        for text in [
            file("$5$salt$hash"),
            file("hunter22").replacen("password_encrypted = true", "password_encrypted = false", 1),
            "[user]\nname = \"anna\"\n".to_owned(),
            String::new(),
        ] {
            let from = read_imager(&text).unwrap();
            assert_eq!((&from.card.cluster, &from.card.join_key), (&None, &None));
            assert!(from.notes[0].starts_with("no password was set"));
        }
    }

    #[test]
    fn lost_settings_are_reported() {
        let text = "[ssh]\nenabled = true\npassword_authentication = true\n[wlan]\nssid_hex = \"ff00\"\n\
                    [connect]\nenabled = true\n[interfaces]\ni2c = true\n";
        let from = read_imager(text).unwrap();
        let (problems, notes) = (from.problems.join("\n"), from.notes.join("\n"));
        assert!(
            problems.contains("SSH login is unavailable") && problems.contains("Wi-Fi is not set up"),
            "{problems}"
        );
        assert!(notes.contains("Connect") && notes.contains("I2C"), "{notes}");
        assert!(read_imager("[wlan]\nssid = 3").is_err());
        let open = read_imager("[wlan]\nssid = \"cafe\"\nhidden = true").unwrap();
        let wifi = open.card.wifi.unwrap();
        assert_eq!(
            (wifi.passphrase, wifi.hidden),
            (Some(Hidden::new(String::new())), Some(true))
        );
    }
}
