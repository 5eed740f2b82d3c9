//! Errors of a board's network. They are `Clone`, as a failed batch is reported to all its callers.

use std::fmt::Display;

use nftables::KernelError;

/// The reason why the network could not be made as asked for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The configuration cannot work.
    #[error("invalid network configuration: {0}")]
    Config(String),
    /// The task can't have its network on this board.
    #[error(transparent)]
    Task(#[from] netstate::Error),
    /// The network is encrypted, and the kernel can't do that.
    #[error(
        "network {0} is encrypted, but this board's kernel has no WireGuard: traffic never falls back to plaintext"
    )]
    NoWireguard(String),
    /// The kernel refused a step.
    #[error(transparent)]
    Kernel(#[from] KernelError),
    /// The packet filter was refused; nothing of it is in force.
    #[error(transparent)]
    Filter(#[from] nftables::Error),
    /// Several steps failed, and the others were done all the same.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Several(Vec<Error>),
    /// [`Network::close`](crate::Network::close) was called before.
    #[error("the board's network controller has shut down")]
    Closed,
}

impl Error {
    /// A maker of [`Error::Kernel`], for `map_err`.
    pub(crate) fn kernel<E: Display>(doing: &'static str, what: impl Display) -> impl FnOnce(E) -> Error {
        move |error| Error::Kernel(KernelError::when(doing, what)(error))
    }

    /// One result out of many: the single error as it is, several as [`Error::Several`].
    pub(crate) fn all(mut errors: Vec<Error>) -> Result<(), Error> {
        match errors.len() {
            0 => Ok(()),
            1 => Err(errors.remove(0)),
            _ => Err(Error::Several(errors)),
        }
    }
}
