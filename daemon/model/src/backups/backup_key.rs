//! Repository keys, in a form that is easy to write down.

/// Excludes letters and digits that are easily confused.
const LETTERS: &[u8; 32] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
/// Letters of a key: 140 random bits.
pub const LENGTH: usize = 28;
/// Letters between two dashes.
const GROUP: usize = 4;

/// The key for these random bytes.
pub fn generate(random: [u8; LENGTH]) -> String {
    grouped(&random.map(|byte| char::from(LETTERS[usize::from(byte) % LETTERS.len()])))
}

/// True if a key has exactly the form that [`generate`] gives. Any other key is a password that a person may have chosen.
pub fn is_generated(key: &str) -> bool {
    normalized(key).is_some_and(|normal| normal == key)
}

/// Normalizes a typed key. Bramble's keys are accepted in any case, with or without dashes; other keys are left unchanged.
pub fn typed(text: &str) -> String {
    normalized(text).unwrap_or_else(|| text.trim().to_owned())
}

fn normalized(text: &str) -> Option<String> {
    let letters: Vec<char> = text
        .chars()
        .filter(|letter| !letter.is_whitespace() && *letter != '-')
        .map(|letter| letter.to_ascii_uppercase())
        .collect();
    let is_ours = letters.len() == LENGTH
        && letters
            .iter()
            .all(|letter| LETTERS.contains(&(*letter as u8)) && letter.is_ascii());
    is_ours.then(|| grouped(&letters))
}

fn grouped(letters: &[char]) -> String {
    let groups: Vec<String> = letters
        .chunks(GROUP)
        .map(|group| group.iter().collect())
        .collect();
    groups.join("-")
}
