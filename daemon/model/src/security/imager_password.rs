//! The password that an owner types into Raspberry Pi Imager. A card has only its yescrypt hash, which is also the card's join key.
//!
//! A hash is `$y$COSTS$SALT$DIGEST`. As in crypt(3), the part before the digest is called the setting.

use crate::Hidden;
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use ring::digest::{SHA256, digest};
use yescrypt::{CustomizedPasswordHasher as _, Params, Yescrypt};

/// The most memory that a hash may take, in bytes. Imager's hashes take half of that.
const MAX_MEMORY: u64 = 32 << 20;

/// The least memory, in bytes.
const MIN_MEMORY: u64 = 1 << 20;

/// The longest setting, in bytes.
const MAX_SETTING: usize = 96;

/// The setting of a hash; none if the text is no hash that a board can compute.
pub fn setting(hash: &Hidden<String>) -> Option<&str> {
    let (setting, _) = hash.reveal().rsplit_once('$')?;
    parse(setting).map(|_| setting)
}

/// The costs and the salt. A setting may come from a stranger, so its costs are limited.
fn parse(setting: &str) -> Option<(Params, Vec<u8>)> {
    let (costs, salt) = setting.strip_prefix("$y$")?.split_once('$')?;
    // Longer costs ask for more time, or for threads.
    if costs.len() != 3 || !costs.starts_with('j') || !setting.is_ascii() || setting.len() > MAX_SETTING {
        return None;
    }

    let params: Params = costs.parse().ok()?;
    let memory = params.n().checked_mul(u64::from(params.r()) * 128)?;
    let salt = mcf::Base64::Crypt.decode_vec(salt).ok()?;
    (MIN_MEMORY..=MAX_MEMORY)
        .contains(&memory)
        .then_some((params, salt))
}

/// The hash of a password; none if the setting is invalid. Slow by design.
pub fn hash(setting: &str, password: &str) -> Option<Hidden<String>> {
    let (params, salt) = parse(setting)?;
    let hasher = Yescrypt::default();
    let hashed = hasher.hash_password_customized(password.as_bytes(), &salt, None, None, params);

    let hashed = hashed.ok()?;
    let (_, digest) = hashed.as_str().rsplit_once('$')?;
    Some(Hidden::new(format!("{setting}${digest}")))
}

/// A record that proves the password, but not the join key; none if the key is not a hash of Imager.
pub fn record(join_key: &Hidden<String>) -> Option<String> {
    let text = format!("bramble imager password {}", join_key.reveal());
    let digest = BASE64_STANDARD_NO_PAD.encode(digest(&SHA256, text.as_bytes()));
    Some(format!("{}:{digest}", setting(join_key)?))
}

/// True if the password matches the record. Slow by design.
pub fn matches(stored: &str, password: &str) -> bool {
    let computed = stored
        .split_once(':')
        .and_then(|(setting, _)| hash(setting, password));
    computed.as_ref().and_then(record).as_deref() == Some(stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Hashes of libxcrypt: with Imager's costs, and with Debian's.
    const HASHES: [(&str, &str); 2] = [
        (
            "correct horse",
            "$y$jB5$gZq0ZtPbUvFhX2mSxQ1Ld0$x.IG6X8nDnx/MbCe0s5Xi8iJdT5IZqTcYFimlKV.NrA",
        ),
        (
            "Grüße ",
            "$y$j9T$r7TnC4wBkEoVi9sHy2Mf.1$7sTRlFn1.7CXLeTSAkOJnLyrgB1kXkyqHt/5OBgrI2C",
        ),
    ];

    #[test]
    fn a_record_matches_only_its_password_and_hides_the_join_key() {
        for (password, text) in HASHES {
            let key = Hidden::new(text.to_owned());
            assert_eq!(hash(setting(&key).unwrap(), password), Some(key.clone()));

            let stored = record(&key).unwrap();
            assert!(matches(&stored, password));
            assert!(!matches(&stored, text), "the hash is not the password");
            assert!(!stored.contains(&text[text.len() - 20..]));
        }
    }

    #[test]
    fn other_join_keys_have_no_record() {
        for key in [
            "abcde-fghij-kmnpq",
            "$5$salt$digest",
            "$y$",
            "$y$j9T$digest",
            "$y$jé$salt$digest",
        ] {
            assert_eq!(record(&Hidden::new(key.to_owned())), None, "{key}");
        }
    }

    #[test]
    fn no_setting_takes_more_than_its_share_of_memory() {
        for (blocks, size) in (0..128_u8).flat_map(|one| (0..128_u8).map(move |other| (one, other))) {
            let setting = format!("$y$j{}{}$abcd", char::from(blocks), char::from(size));
            if let Some((params, _)) = parse(&setting) {
                assert!(
                    params.n() * u64::from(params.r()) * 128 <= MAX_MEMORY,
                    "{setting}"
                );
            }
        }
        assert!(hash("$y$jFT$abcd", "password").is_none());
        assert!(hash("$y$j9T/.$abcd", "password").is_none());
    }
}
