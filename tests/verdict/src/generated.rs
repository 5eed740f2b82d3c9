//! Files of the repository that a test generates.

use std::path::Path;

/// Writes the file if `BLESS` is set.
///
/// # Panics
/// Without `BLESS`, if the file has another text.
pub fn check_generated(file: impl AsRef<Path>, text: &str) {
    let file = file.as_ref();
    if std::env::var_os("BLESS").is_some() {
        let written = std::fs::write(file, text);
        return assert!(written.is_ok(), "writing {}: {written:?}", file.display());
    }
    assert!(
        std::fs::read_to_string(file).is_ok_and(|found| found == text),
        "{} is outdated: run this test with BLESS=1",
        file.display()
    );
}
