//! The proxy's process: follows the daemon's updates, and keeps the last one while no daemon is there.

use crate::listener::Listeners;
use crate::table::{Update, Updated};
use companion::{receive, send};
use std::io;
use std::time::Duration;
use tokio::net::{UnixListener, UnixStream};

/// Its kind of [`companion`], and its subcommand.
pub const KIND: &str = "proxy";
/// After a failed accept, such as for lack of file descriptors.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves routes until a daemon shuts the proxy down.
///
/// # Errors
/// If the daemon did not start this process, or no port is free.
pub fn run() -> io::Result<()> {
    let control = companion::begin(KIND)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let listeners = Listeners::open()?;
        follow(UnixListener::from_std(control)?, &listeners).await;
        listeners.drain().await;
        Ok(())
    })
}

/// Applies updates until the request to shut down. Returning closes the connection, which tells the daemon not to wait for the drain.
async fn follow(control: UnixListener, listeners: &Listeners) {
    let mut daemon: Option<UnixStream> = None;
    let mut has_table = false;
    loop {
        let next = async {
            match &mut daemon {
                Some(daemon) => receive::<Update>(daemon).await,
                None => std::future::pending().await,
            }
        };
        let received = tokio::select! {
            received = next => received,
            accepted = control.accept() => {
                match accepted {
                    // There is never more than one daemon, so the newest connection counts.
                    Ok((stream, _)) => daemon = Some(stream),
                    Err(_) => tokio::time::sleep(RETRY_DELAY).await,
                }
                continue;
            }
        };
        match (received, &mut daemon) {
            (Ok(Some(update)), Some(daemon)) => {
                has_table = true;
                let (ports, problems) = (listeners.ports, listeners.update(update));
                // If the daemon is gone, the next read fails.
                let _ = send(daemon, &Updated { ports, problems }).await;
            }
            (Err(_), _) if has_table => daemon = None,
            _ => return,
        }
    }
}
