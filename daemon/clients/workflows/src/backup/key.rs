//! Repository keys, in a form that is easy to write down.

use anyhow::Context as _;
use std::io::Read as _;

/// Excludes letters and digits that are easily confused.
const LETTERS: &[u8; 32] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
/// Letters of a key: 140 random bits.
const LENGTH: usize = 28;
/// Letters between two dashes.
const GROUP: usize = 4;

/// A new key.
///
/// # Errors
/// If the kernel gives no random bytes.
pub(super) fn new() -> anyhow::Result<String> {
    let mut random = [0; LENGTH];
    let kernel = std::fs::File::open("/dev/urandom").and_then(|mut kernel| kernel.read_exact(&mut random));
    kernel.context("/dev/urandom")?;
    let letters = random.map(|byte| char::from(LETTERS[usize::from(byte) % LETTERS.len()]));
    Ok(grouped(&letters))
}

fn grouped(letters: &[char]) -> String {
    let groups: Vec<String> = letters
        .chunks(GROUP)
        .map(|group| group.iter().collect())
        .collect();
    groups.join("-")
}

/// Normalizes a typed key. Bramble's keys are accepted in any case, with or without dashes; other keys are left unchanged.
pub fn typed(text: &str) -> String {
    let text = text.trim();
    let letters: Vec<char> = text
        .chars()
        .filter(|letter| !letter.is_whitespace() && *letter != '-')
        .map(|letter| letter.to_ascii_uppercase())
        .collect();
    let is_ours = letters.len() == LENGTH
        && letters
            .iter()
            .all(|letter| LETTERS.contains(&(*letter as u8)) && letter.is_ascii());
    if is_ours {
        grouped(&letters)
    } else {
        text.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_may_be_typed_in_many_ways() {
        let key = new().unwrap();
        assert_eq!((key.len(), key.split('-').count()), (34, 7));
        assert_ne!(key, new().unwrap());
        let ways = [
            key.clone(),
            format!(" {}\n", key.to_lowercase()),
            key.replace('-', ""),
            key.replace('-', " "),
        ];
        for way in ways {
            assert_eq!(typed(&way), key);
        }
        // The key of a repository created by restic.
        assert_eq!(typed("my Secret-1\n"), "my Secret-1");
    }
}
