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
