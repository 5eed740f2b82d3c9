//! Passwords of the page and of routes: the initial password, and hash records of passwords that users set.

use crate::Hidden;
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use ring::digest::{SHA256, digest};
use ring::hmac;
use ring::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use ring::rand::{SecureRandom as _, SystemRandom};
use std::num::NonZeroU32;

/// Minimum length, in characters.
pub const MIN_LENGTH: usize = 10;
/// Maximum length, in bytes.
const MAX_LENGTH: usize = 256;
/// Letters and digits that are not mistaken for each other; `hardware/flash` has the same.
const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
/// The method in a record.
const METHOD: &str = "pbkdf2-sha256";
/// PBKDF2 rounds for a new record: about a second on a Pi 3.
const ROUNDS: u32 = 200_000;
/// Records with more rounds are rejected.
const MAX_ROUNDS: u32 = 5_000_000;

/// The initial password, valid until a user sets another. It is derived from the join key, so `hardware/flash` can print it and all boards
/// agree on it. A random join key has 150 bits, so the password does not reveal it.
pub fn first(join_key: &Hidden<String>) -> Hidden<String> {
    let text = format!("bramble web password {}", join_key.reveal());
    Hidden::new(letters(digest(&SHA256, text.as_bytes()).as_ref()))
}

/// A random password.
///
/// # Errors
/// If the system cannot provide random numbers.
pub fn random() -> Result<Hidden<String>, String> {
    Ok(Hidden::new(letters(&random_bytes::<12>()?)))
}

/// Twelve letters of 5 bits each, in groups that are easily typed.
fn letters(bytes: &[u8]) -> String {
    let letter = |byte: &u8| char::from(LETTERS[usize::from(byte % 32)]);
    let letters: Vec<char> = bytes.iter().take(12).map(letter).collect();
    let groups: Vec<String> = letters.chunks(4).map(|group| group.iter().collect()).collect();
    groups.join("-")
}

/// True if a password has the form of an initial or random password.
pub fn looks_generated(password: &str) -> bool {
    let groups: Vec<&str> = password.trim().split('-').collect();
    groups.len() == 3
        && groups
            .iter()
            .all(|group| group.len() == 4 && group.bytes().all(|letter| LETTERS.contains(&letter)))
}

/// Bytes from the system's generator.
///
/// # Errors
/// If the system cannot provide random numbers.
pub fn random_bytes<const COUNT: usize>() -> Result<[u8; COUNT], String> {
    let mut bytes = [0; COUNT];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| "the system cannot provide random numbers".to_owned())?;
    Ok(bytes)
}

/// True if a user may choose this password.
pub fn is_allowed(password: &str) -> bool {
    let password = password.trim();
    password.chars().count() >= MIN_LENGTH && password.len() <= MAX_LENGTH
}

/// Hashes a password into a record. Slow by design.
///
/// # Errors
/// If the password is too short or too long, or the system cannot provide random numbers.
pub fn record(password: &Hidden<String>) -> Result<String, String> {
    let password = password.reveal().trim();
    if !is_allowed(password) {
        return Err(format!(
            "a password must have {MIN_LENGTH} to {MAX_LENGTH} characters"
        ));
    }
    let salt = random_bytes::<16>()?;
    let rounds = NonZeroU32::new(ROUNDS).unwrap_or(NonZeroU32::MIN);
    let mut hash = [0; 32];
    pbkdf2::derive(PBKDF2_HMAC_SHA256, rounds, &salt, password.as_bytes(), &mut hash);
    let [salt, hash] = [&salt[..], &hash[..]].map(|bytes| BASE64_STANDARD_NO_PAD.encode(bytes));
    Ok(format!("{METHOD}:{ROUNDS}:{salt}:{hash}"))
}

/// True if the password matches the record. Slow by design.
pub fn matches(record: &str, password: &str) -> bool {
    Check::begin(record, password).is_some_and(|mut check| check.advance(MAX_ROUNDS) == Some(true))
}

/// A comparison of a password with a record, in steps. The routes' proxy has one thread, which ring's PBKDF2 would block for a second.
pub struct Check {
    key: hmac::Key,
    block: hmac::Tag,
    /// The record's hash, with the blocks so far taken out again: all zero at the end if the password is right.
    remainder: [u8; 32],
    rounds_left: u32,
}

impl Check {
    /// None if the record is invalid, or the password is too long.
    pub fn begin(record: &str, password: &str) -> Option<Self> {
        let [METHOD, rounds, salt, hash] = record.split(':').collect::<Vec<_>>()[..] else {
            return None;
        };
        let bytes = |text: &str| BASE64_STANDARD_NO_PAD.decode(text).ok();
        let password = Some(password.trim()).filter(|password| password.len() <= MAX_LENGTH)?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, password.as_bytes());
        Some(Self {
            block: hmac::sign(&key, &[&bytes(salt)?[..], &1_u32.to_be_bytes()].concat()),
            key,
            remainder: bytes(hash)?.try_into().ok()?,
            rounds_left: rounds
                .parse()
                .ok()
                .filter(|rounds| (1..=MAX_ROUNDS).contains(rounds))?,
        })
    }

    /// Performs at most so many rounds. After the last round, returns whether the password matches.
    pub fn advance(&mut self, rounds: u32) -> Option<bool> {
        for _ in 0..rounds.min(self.rounds_left) {
            for (byte, of_block) in self.remainder.iter_mut().zip(self.block.as_ref()) {
                *byte ^= of_block;
            }
            self.block = hmac::sign(&self.key, self.block.as_ref());
            self.rounds_left -= 1;
        }
        (self.rounds_left == 0).then(|| self.remainder.iter().fold(0, |bits, byte| bits | byte) == 0)
    }
}

/// True if `password` is the initial password. Compares digests, so that timing reveals nothing.
pub fn is_first(first: &Hidden<String>, password: &str) -> bool {
    let digest = |text: &str| digest(&SHA256, text.as_bytes());
    digest(first.reveal()).as_ref() == digest(password.trim()).as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST_OF_KEY: &str = "6xxs-b49c-chm3";

    #[test]
    fn the_first_password_follows_from_the_join_key() {
        let first = first(&Hidden::new("key".to_owned()));
        // hardware/lib/cluster.sh derives the same password.
        assert_eq!(first.reveal(), FIRST_OF_KEY);
        assert!(is_first(&first, &format!(" {FIRST_OF_KEY}\n")));
        assert!(looks_generated(FIRST_OF_KEY) && !looks_generated("open sesame"));
        assert!(!is_first(&first, "key") && !is_first(&first, ""));
    }

    #[test]
    fn a_record_knows_its_password_and_does_not_show_it() {
        let password = Hidden::new("correct horse".to_owned());
        let record = record(&password).unwrap();
        assert!(!record.contains("horse"));
        assert!(matches(&record, "correct horse") && matches(&record, "correct horse\n"));
        for wrong in ["", "correct hors", "Correct horse"] {
            assert!(!matches(&record, wrong), "{wrong}");
        }
        for broken in [
            "",
            "pbkdf2-sha256",
            "pbkdf2-sha256:0:aa:aa",
            "pbkdf2-sha256:4000000000:aa:aa",
            "x:1:aa:aa",
        ] {
            assert!(!matches(broken, "correct horse"), "{broken}");
        }
    }

    #[test]
    fn a_short_password_is_none() {
        assert!(record(&Hidden::new("123456789 ".to_owned())).is_err());
        assert!(record(&random().unwrap()).is_ok());
        assert_ne!(random().unwrap().reveal(), random().unwrap().reveal());
    }
}
