//! The places of containerd on a board.

use std::path::PathBuf;

/// The places of containerd on this board.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The socket of a containerd that may be running already.
    pub socket: PathBuf,
    /// The folder where our own lives while it runs, if there is no other: its socket, its log.
    pub own: PathBuf,
    /// The folder where our own keeps images and containers. It exists once our own was started.
    pub root: PathBuf,
    /// The file that says which of the two this board uses.
    pub record: PathBuf,
    /// True if this board has containers already, in either containerd.
    pub has_containers: bool,
}
