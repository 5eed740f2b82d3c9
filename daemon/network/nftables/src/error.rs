//! Errors of packet filters and namespaces. They can be copied: a failed batch is reported to all who waited for it.

use std::fmt::Display;

/// The reason why rules are not in force. Nothing of them is then.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The kernel refused a step.
    #[error(transparent)]
    Kernel(#[from] KernelError),
    /// nft refused the script.
    #[error("nft refused the rules: {0}")]
    Rejected(String),
}

/// A refusal of the kernel's, with the step that it was.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{doing} {what}: {reason}")]
pub struct KernelError {
    /// The step, like "creating namespace".
    pub doing: &'static str,
    /// The object of that step.
    pub what: String,
    /// The kernel's words.
    pub reason: String,
}

impl KernelError {
    /// A maker of this error from the kernel's, for `map_err`.
    pub fn when<E: Display>(doing: &'static str, what: impl Display) -> impl FnOnce(E) -> Self {
        move |error| Self {
            doing,
            what: what.to_string(),
            reason: error.to_string(),
        }
    }
}
