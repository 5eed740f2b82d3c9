//! Digests of content: `sha256:…`.

use std::fmt::Write as _;

/// The digest of bytes.
pub fn digest_of(bytes: &[u8]) -> String {
    text_of(&ring::digest::digest(&ring::digest::SHA256, bytes))
}

/// A digest that was computed piece by piece, as text.
pub fn text_of(digest: &ring::digest::Digest) -> String {
    let mut text = "sha256:".to_owned();
    for byte in digest.as_ref() {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

/// True of `sha256:` and 64 hexadecimal digits.
pub fn is_digest(text: &str) -> bool {
    let hex = text.strip_prefix("sha256:").unwrap_or_default();
    hex.len() == 64 && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}
