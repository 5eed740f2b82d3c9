//! Companions: processes that the daemon starts from its own executable, and that keep serving while the daemon is down or being updated.
//!
//! ```text
//!   daemon ──→ KIND-PROGRAM.sock ──→ companion
//! ```
//! The socket is named after the executable, so a daemon finds the companion of its own version, and recognizes all others as outdated.
//! [`Launcher`] and [`Connection`] are the daemon's side, and [`begin`] is the companion's. This crate must not know what the messages mean.

mod connection;
mod launcher;
mod protocol;

pub use connection::Connection;
pub use launcher::Launcher;
pub use protocol::{receive, ring, send};

use nix::sys::socket::{Backlog, listen};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;

/// Makes this process the companion of a kind. Returns the non-blocking socket that daemons connect to, which is its standard input.
///
/// # Errors
/// If standard input is no listening Unix socket.
pub fn begin(kind: &str) -> io::Result<UnixListener> {
    let listener = UnixListener::from(io::stdin().as_fd().try_clone_to_owned()?);
    // Listen again, so that the socket's peer credentials name this process instead of the daemon.
    listen(&listener, Backlog::new(16)?)?;
    listener.set_nonblocking(true)?;
    // Signals to the daemon's process group must not end a companion. The call only fails for a group's leader.
    let _ = nix::unistd::setsid();
    // Otherwise the process would be called `exe`.
    let _ = std::fs::write("/proc/self/comm", process_name(kind));
    Ok(listener)
}

/// The name in lists of processes. The kernel keeps 15 bytes.
fn process_name(kind: &str) -> String {
    format!("bramble-{kind}")
}
