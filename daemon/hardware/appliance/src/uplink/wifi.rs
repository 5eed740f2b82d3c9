//! Why the card's Wi-Fi network is not joined. Pure.

use super::diagnosis::Fault;
use card::Wifi;

const ADD_PASSPHRASE: &str =
    "add the line passphrase = \"...\" with the network's password under [wifi] in bramble.toml";
/// The length of a key that was derived from the passphrase, as Raspberry Pi Imager writes it.
const HASHED_KEY: usize = 64;

/// The state of a radio that has not joined a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Radio {
    Missing,
    /// `wpa_supplicant` does not answer.
    Unmanaged,
    Trying(Attempts),
}

/// What `wpa_supplicant` has met recently.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Attempts {
    pub rejection: Option<Rejection>,
    /// The networks in range.
    pub networks: Vec<Network>,
}

/// How an attempt to join has failed, the less certain cause first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rejection {
    /// No cause is known. A Pi's radio reports a wrong passphrase so if its firmware does the handshake.
    Unexplained,
    WrongKey,
}

/// A network in range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Network {
    pub ssid: Vec<u8>,
    pub security: Security,
}

/// What a network asks of its clients, the easiest to meet first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Security {
    /// WPA2, alone or beside WPA3.
    Wpa2,
    Wpa3Only,
    Open,
    /// WPA Enterprise, WEP or OWE.
    Unsupported,
}

pub(super) fn diagnose(wanted: &Wifi, radio: &Radio) -> Fault {
    let attempts = match radio {
        Radio::Trying(attempts) => attempts,
        Radio::Missing => {
            return Fault::new(
                "the card names a Wi-Fi network, but the system finds no Wi-Fi adapter",
                "use a network cable, or remove [wifi] from bramble.toml",
            );
        }
        Radio::Unmanaged => {
            return Fault::new(
                "wpa_supplicant, which joins the Wi-Fi network, does not answer",
                "check the settings under [wifi] in bramble.toml, and restart the board",
            );
        }
    };
    let (cause, advice) = explain(wanted, attempts);
    Fault::new(format!("the Wi-Fi network {:?} {cause}", wanted.ssid), advice)
}

fn explain(wanted: &Wifi, attempts: &Attempts) -> (&'static str, String) {
    let named = attempts
        .networks
        .iter()
        .filter(|network| network.ssid == wanted.ssid.as_bytes());
    let security = named.map(|network| network.security).min();
    let key_length = wanted.passphrase.as_ref().map_or(0, |key| key.reveal().len());
    let allow_wpa2 = "allow WPA2 in the router, as a Pi 3B or Zero 2 W cannot use WPA3";
    match (security, attempts.rejection) {
        (_, Some(Rejection::WrongKey)) => ("rejects the board: wrong passphrase", ADD_PASSPHRASE.to_owned()),
        (Some(Security::Unsupported), _) => (
            "uses a kind of security that Bramble does not support",
            "use a network with WPA2 or WPA3 Personal, or a network cable".to_owned(),
        ),
        (Some(Security::Open), _) if key_length > 0 => (
            "is open, but the card has a passphrase for it",
            "write passphrase = \"\" under [wifi] in bramble.toml".to_owned(),
        ),
        (Some(Security::Wpa2 | Security::Wpa3Only), _) if key_length == 0 => (
            "needs a passphrase, and the card has none",
            ADD_PASSPHRASE.to_owned(),
        ),
        (Some(Security::Wpa3Only), _) if key_length == HASHED_KEY => (
            "accepts only WPA3, which cannot use the hashed password that Raspberry Pi Imager writes",
            format!("{allow_wpa2}; on other boards, {ADD_PASSPHRASE}"),
        ),
        (Some(Security::Wpa3Only), _) => (
            "accepts only WPA3, and the board cannot join it",
            format!("{allow_wpa2}; on other boards, {ADD_PASSPHRASE}"),
        ),
        (_, Some(Rejection::Unexplained)) => (
            "rejects the board, probably for a wrong passphrase",
            format!(
                "{ADD_PASSPHRASE}; if it was right, move the board closer to the router, and check the router's list of allowed devices"
            ),
        ),
        (Some(_), None) => (
            "is in range, but the board has not joined it",
            "move the board closer to the router, or restart the router".to_owned(),
        ),
        (None, None) => ("is not found", not_found(wanted, &attempts.networks)),
    }
}

/// The kept passphrase belongs to the old name, so a corrected name needs the passphrase again.
fn not_found(wanted: &Wifi, networks: &[Network]) -> String {
    let is_similar = |network: &&Network| {
        network
            .ssid
            .trim_ascii()
            .eq_ignore_ascii_case(wanted.ssid.trim().as_bytes())
    };
    if let Some(similar) = networks.iter().find(is_similar) {
        let name = String::from_utf8_lossy(&similar.ssid);
        return format!("write ssid = {name:?} and the passphrase again under [wifi] in bramble.toml");
    }
    "check that the router is on, and sends on 2.4 GHz for a Pi 3B or Zero 2 W. Under [wifi] in bramble.toml, check ssid and country, \
     and set hidden = true for a hidden network; after changing ssid, write the passphrase again"
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use Rejection::{Unexplained, WrongKey};
    use Security::{Open, Unsupported, Wpa2, Wpa3Only};

    #[test]
    fn each_cause_is_named_without_the_passphrase() {
        let hashed = "a1".repeat(32);
        for (passphrase, in_range, rejection, words) in [
            (
                "hunter22",
                vec![("home", Wpa2)],
                Some(WrongKey),
                "board: wrong passphrase",
            ),
            // A scan's list is cut off where many networks are in range.
            ("hunter22", vec![], Some(WrongKey), "board: wrong passphrase"),
            (
                "hunter22",
                vec![("home", Wpa2)],
                Some(Unexplained),
                "probably for a wrong passphrase",
            ),
            ("hunter22", vec![("other", Wpa2)], None, "is not found"),
            ("hunter22", vec![("Home ", Wpa2)], None, "write ssid = \"Home \""),
            ("hunter22", vec![("home", Open)], None, "is open"),
            ("hunter22", vec![("home", Unsupported)], None, "does not support"),
            (
                "hunter22",
                vec![("home", Wpa3Only)],
                Some(Unexplained),
                "cannot use WPA3",
            ),
            (&hashed, vec![("home", Wpa3Only)], None, "hashed password"),
            (
                &hashed,
                vec![("home", Wpa3Only), ("home", Wpa2)],
                None,
                "is in range",
            ),
            ("", vec![("home", Wpa2)], None, "needs a passphrase"),
        ] {
            let wanted = Wifi {
                ssid: "home".to_owned(),
                passphrase: Some(model::Hidden::new(passphrase.to_owned())),
                ..Wifi::default()
            };
            let network = |(ssid, security): (&str, Security)| Network {
                ssid: ssid.into(),
                security,
            };
            let networks = in_range.into_iter().map(network).collect();
            let fault = diagnose(&wanted, &Radio::Trying(Attempts { rejection, networks }));
            let text = format!("{}; {}", fault.cause, fault.advice);
            assert!(text.contains(words), "{text}");
            assert!(!text.contains("hunter22") && !text.contains(&hashed), "{text}");
        }
    }
}
