//! Files beside `bramble.toml` on the card: what editors, people and Raspberry Pi Imager leave there.
//!
//! | | |
//! |---|---|
//! | `bramble.toml.txt`, `bramble.txt` | Notepad and Explorer hide such an ending: it takes the place of a `bramble.toml` that says nothing |
//! | `rpi-preseed.toml` | settings of Raspberry Pi Imager 2: they move into `bramble.toml` |
//! | [`FOREIGN`] | written for Raspberry Pi OS: named, as their writer expects them to work |

use crate::card_file::{self, MISNAMED};
use anyhow::{Context as _, bail};
use card::{Card, FromImager, Wifi};
use std::path::Path;

/// The file of Raspberry Pi Imager 2.
const IMAGERS: &str = "rpi-preseed.toml";
/// Files that only Raspberry Pi OS reads, and who leaves them.
const FOREIGN: [(&str, &str); 6] = [
    ("firstrun.sh", OLD_IMAGER),
    (
        "user-data",
        "Raspberry Pi Imager left its settings in it in a form for another system",
    ),
    ("wpa_supplicant.conf", BY_HAND),
    ("userconf.txt", BY_HAND),
    ("ssh", BY_HAND),
    ("ssh.txt", BY_HAND),
];
const OLD_IMAGER: &str = "Raspberry Pi Imager 1 left its settings in it, which only Imager 2 can give to Bramble, with Bramble's manifest";
const BY_HAND: &str = "Raspberry Pi OS would read it, Bramble does not";

/// Takes a card that was saved under another name for the card, if that says nothing itself.
pub(crate) fn take_misnamed(card: &Path) -> anyhow::Result<()> {
    for name in MISNAMED {
        let other = card.with_file_name(name);
        if !other.is_file() || card_file::same(card, &other) {
            continue;
        }
        let own = card::read_bytes(&card_file::read(card)?.unwrap_or_default());
        if !own.whole || own.card != Card::default() || !own.problems.is_empty() {
            bail!(
                "{name} is not read, as there is a bramble.toml with settings: move its lines there, then delete it"
            );
        }
        card_file::replace_by(card, &other)?;
        tracing::info!(name, "used a file with a similar name as bramble.toml");
    }
    Ok(())
}

/// The settings that Raspberry Pi Imager left; none if it left none.
pub(crate) fn from_imager(card: &Path) -> anyhow::Result<Option<FromImager>> {
    let path = card.with_file_name(IMAGERS);
    if !path.is_file() {
        return Ok(None);
    }
    let bytes = card_file::read(&path).with_context(|| format!("reading {IMAGERS}"))?;
    let bytes = bytes.unwrap_or_default();
    let text = card::text_of(&bytes).with_context(|| format!("{IMAGERS} is too long"))?;
    match card::read_imager(&text) {
        Ok(from) => Ok(Some(from)),
        Err(reason) => bail!("{IMAGERS}, which Raspberry Pi Imager wrote, can't be read: {reason}"),
    }
}

/// Moves Imager's settings into the card's file, where a person finds and changes them. `kept`: the board has the Wi-Fi passphrase,
/// which so leaves the card.
pub(crate) fn move_into_card(card: &Path, from: &FromImager, kept: bool) -> anyhow::Result<()> {
    let now = jiff::Timestamp::now().strftime("%Y-%m-%d");
    let mut comment = vec![format!("From Raspberry Pi Imager, moved here on {now}:")];
    let notes = from.problems.iter().chain(&from.notes);
    comment.extend(notes.map(|text| format!("- {text}")));
    let mut settings = from.card.clone();
    let secret = |wifi: &mut Wifi| {
        wifi.passphrase
            .take_if(|passphrase| !passphrase.reveal().is_empty())
    };
    if kept && settings.wifi.as_mut().and_then(secret).is_some() {
        comment.push("- the Wi-Fi passphrase is kept on the board's data partition; write it below [wifi] to change it".to_owned());
    }
    let mut fits = true;
    card_file::change_or_make(card, |text| {
        let filled = card::fill_in(text, &settings, &comment);
        fits = filled.is_some();
        filled
    })
    .with_context(|| format!("moving the settings of {IMAGERS} into bramble.toml"))?;
    if !fits {
        bail!(
            "the settings of {IMAGERS} can't be moved into bramble.toml before its own mistakes are mended"
        );
    }
    card_file::remove(&card.with_file_name(IMAGERS))
}

/// Names files that do nothing here.
pub(crate) fn foreign(card: &Path) -> Vec<String> {
    let there = FOREIGN
        .iter()
        .filter(|(name, _)| card.with_file_name(name).is_file());
    there
        .map(|(name, whose)| {
            format!("{name} on the card has no effect: {whose}. Write its settings into bramble.toml, then delete it")
        })
        .collect()
}
