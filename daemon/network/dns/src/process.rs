//! The names process: a small one beside the daemon, which outlives it.
//!
//! It does what a daemon tells it, and goes on with that when the daemon is gone. It ends when no task
//! is left to be served: by a daemon's request, or when a daemon goes that had not sent any task yet. Nothing of it is on disk.

use std::{io, time::Duration};

use companion::{receive, send};
use tokio::{
    net::{UnixListener, UnixStream},
    runtime::Builder,
    time::sleep,
};

use crate::{
    servers::Servers,
    state::{Answer, State, StateChange},
};

/// Its kind of [`companion`].
pub const KIND: &str = "names";
/// Threads for files, which each have memory of their own.
const FILES: usize = 2;
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// After an error that may last.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Answers names until nobody is to be answered any more. The daemon starts a program for this, with a listening unix socket as
/// its standard input.
///
/// # Errors
/// If standard input is no such socket.
pub fn run() -> io::Result<()> {
    let listener = companion::begin(KIND)?;
    let runtime = Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(FILES)
        .thread_keep_alive(IDLE_TIMEOUT)
        .build()?;
    let mut daemon = None;
    let ended =
        runtime.block_on(async { serve_daemon(UnixListener::from_std(listener)?, &mut daemon).await });
    // The daemon takes the end of the connection for that of this process, so it is left to the kernel.
    std::mem::forget(daemon);
    ended
}

async fn serve_daemon(listener: UnixListener, daemon: &mut Option<Daemon>) -> io::Result<()> {
    let mut servers = Servers::new();
    loop {
        let received = tokio::select! {
            came = listener.accept() => {
                match came {
                    // The newest counts: there is never more than one daemon.
                    Ok((stream, _)) => *daemon = Some(Daemon { stream, state: State::default() }),
                    // No more files can be opened, say. That may pass.
                    Err(_) => sleep(RETRY_DELAY).await,
                }
                continue;
            }
            received = next_change(daemon) => received,
        };
        match (received, &mut *daemon) {
            (Ok(Some(change)), Some(daemon)) => {
                daemon.state = change.apply(std::mem::take(&mut daemon.state));
                let failed = servers.apply(&daemon.state).await;
                // If it is gone, the next reading says so.
                let _ = send(&mut daemon.stream, &Answer { failed }).await;
                if daemon.state.tasks.is_empty() {
                    return Ok(());
                }
            }
            (Ok(None), _) => {
                servers.shut_down().await;
                return Ok(());
            }
            _ if servers.is_empty() => return Ok(()),
            _ => *daemon = None,
        }
    }
}

/// The daemon at the other end, and the state that it has sent.
struct Daemon {
    stream: UnixStream,
    state: State,
}

async fn next_change(daemon: &mut Option<Daemon>) -> io::Result<Option<StateChange>> {
    match daemon {
        Some(daemon) => receive(&mut daemon.stream).await,
        None => std::future::pending().await,
    }
}
