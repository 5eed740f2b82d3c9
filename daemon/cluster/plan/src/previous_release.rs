//! Rules that only serve boards of the previous release, 5eaef471.

use model::{Node, Protocol, UPDATE_FAILED_LABEL};

/// True if the trial of this version has failed on a board that names the version only in a sentence.
pub(crate) fn has_failed_trial(node: &Node, version: &str) -> bool {
    let failure = node.description.engine_label(UPDATE_FAILED_LABEL);
    node.protocol() < Protocol::V5 && failure.is_some_and(|why| why.contains(&format!(" with {version} ")))
}
