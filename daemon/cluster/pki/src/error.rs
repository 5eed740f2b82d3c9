//! Errors of identities, keys and proofs.

use std::path::{Path, PathBuf};

/// An identity operation failed. Only [`Error::File`] may be temporary.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The kernel gave no random bytes.
    #[error("reading random bytes from the system failed")]
    Random,
    /// A certificate, key or request is invalid: the sender's fault, or a corrupt file.
    #[error("{what} is not usable: {why}")]
    Unusable {
        /// The thing: "the certificate request", "the node's key".
        what: &'static str,
        /// The parser's or signer's reason.
        why: String,
    },
    /// The text is not a join token.
    #[error("invalid join token")]
    Token,
    /// The text is not an unlock key.
    #[error("invalid unlock key")]
    UnlockKey,
    /// A file is sealed, and the lock that opens it is not there.
    #[error("locked: the unlock key is required")]
    Locked,
    /// Sealed data was modified or truncated, or sealed with another key or for another location.
    #[error("decryption failed: the data is damaged, or sealed with another key")]
    Sealed,
    /// A file could not be read or written.
    #[error("{path}: {source}", path = path.display())]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The system's reason.
        source: std::io::Error,
    },
    /// TLS refused the settings.
    #[error("invalid TLS settings: {0}")]
    Tls(#[from] rustls::Error),
}

impl Error {
    /// True if the content of a file is at fault, so that another attempt can't succeed.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Unusable { .. } | Self::Sealed => true,
            Self::File { source, .. } => source.kind() == std::io::ErrorKind::InvalidData,
            _ => false,
        }
    }

    pub(crate) fn file(path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { path, source }
    }

    /// `what` cannot be used, because of `why`.
    pub(crate) fn unusable(what: &'static str, why: impl std::fmt::Display) -> Self {
        Self::Unusable {
            what,
            why: why.to_string(),
        }
    }
}
