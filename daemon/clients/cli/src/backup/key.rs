//! A repository's key at the terminal.

use crate::question::ask;
use workflows::backup::key::typed;

/// The advice that comes with a key.
pub(super) const KEEP: &str = "\
WRITE THIS KEY DOWN, and keep it away from the boards. The backups cannot be read without it, and if all
boards are lost, yours is the only copy.";

/// Asks for the key of a repository.
///
/// # Errors
/// If there is no answer.
pub(super) fn ask_key(question: &str) -> anyhow::Result<String> {
    Ok(typed(&ask(question)?))
}
