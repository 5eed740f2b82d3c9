//! Files that editors, users and Raspberry Pi Imager leave next to `bramble.toml` on the card.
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
/// Files that only Raspberry Pi OS reads, and where they come from.
const FOREIGN: [(&str, &str); 6] = [
    ("firstrun.sh", OLD_IMAGER),
    (
        "user-data",
        "Raspberry Pi Imager wrote its settings there in a format for another system",
    ),
    ("wpa_supplicant.conf", BY_HAND),
    ("userconf.txt", BY_HAND),
    ("ssh", BY_HAND),
    ("ssh.txt", BY_HAND),
];
const OLD_IMAGER: &str =
    "Raspberry Pi Imager 1 wrote its settings there, but Bramble needs Imager 2 with Bramble's manifest";
const BY_HAND: &str = "only Raspberry Pi OS reads it";

/// Renames a misnamed settings file to `bramble.toml`, unless that already has settings.
pub(crate) fn take_misnamed(card: &Path) -> anyhow::Result<()> {
    for name in MISNAMED {
        let other = card.with_file_name(name);
        if !other.is_file() || card_file::same(card, &other) {
            continue;
        }
        let own = card::read_bytes(&card_file::read(card)?.unwrap_or_default());
        if !own.whole || own.card != Card::default() || !own.problems.is_empty() {
            bail!(
                "{name} is ignored because bramble.toml has settings: move its lines to bramble.toml, then \
                 delete it"
            );
        }
        card_file::replace_by(card, &other)?;
        tracing::info!(name, "renamed a misnamed file to bramble.toml");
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
        Err(reason) => bail!("cannot read {IMAGERS}, written by Raspberry Pi Imager: {reason}"),
    }
}

/// Moves Imager's settings into the card's file, where the user can find and change them. `kept`: the board has saved the Wi-Fi passphrase,
/// so it is left off the card.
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
            "cannot move the settings of {IMAGERS} into bramble.toml until the errors in bramble.toml are \
             fixed"
        );
    }
    card_file::remove(&card.with_file_name(IMAGERS))
}

/// Warnings about files that have no effect here.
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
