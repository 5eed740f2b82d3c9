//! Writes a Wi-Fi network to the card. At the next boot, setup applies it, and takes the passphrase off the card.

use crate::card_file;
use card::Wifi;
use model::WifiSettings;
use model::errdefs::Error;
use std::path::Path;

/// Changes the card's file. Blocks.
///
/// # Errors
/// If the settings are invalid, or the file can't be written.
pub fn set(path: &Path, wanted: WifiSettings) -> Result<(), Error> {
    let mut refusal = None;
    let changed = card_file::change_or_make(path, |text| {
        let old = card::read(text).card.wifi.unwrap_or_default();
        let wifi = Wifi {
            hidden: old.hidden.filter(|_| old.ssid == wanted.ssid),
            country: wanted.country.or(old.country),
            ssid: wanted.ssid,
            passphrase: wanted.passphrase,
        };
        card::with_wifi(text, wifi)
            .map_err(|why| refusal = Some(why))
            .ok()
    });
    changed.map_err(|error| Error::Internal(format!("{error:#}")))?;
    refusal.map_or(Ok(()), Err)
}
