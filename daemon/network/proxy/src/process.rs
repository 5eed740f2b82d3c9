//! The proxy's process: follows the daemon's updates, and keeps the last one while no daemon is there.

use crate::listener::Listeners;
use crate::table::{Update, Updated};
use companion::{receive, ring, send};
use std::io;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Notify, mpsc};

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
    let socket = control.local_addr()?;
    let folder = socket.as_pathname().and_then(Path::parent);
    crate::confine::confine(folder.ok_or(io::ErrorKind::InvalidInput)?)?;
    let log = crate::log::collect();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let listeners = Listeners::open()?;
        follow(UnixListener::from_std(control)?, &listeners, log).await;
        listeners.drain().await;
        Ok(())
    })
}

/// Applies updates until the request to shut down. Returning closes the connection, which tells the daemon not to wait for the drain.
async fn follow(control: UnixListener, listeners: &Listeners, mut log: mpsc::Receiver<String>) {
    let mut daemon: Option<UnixStream> = None;
    let mut has_table = false;
    let mut warning = None;
    let sign_in = listeners.sign_in();
    loop {
        let next = async {
            match &mut daemon {
                Some(daemon) => next_update(daemon, &mut log, &mut warning, &sign_in.news).await,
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
                let later = std::iter::from_fn(|| log.try_recv().ok());
                let warnings = warning.take().into_iter().chain(later).collect();
                let (guesses, signed_out) = sign_in.take_report();
                // If the daemon is gone, the next read fails.
                let _ = send(
                    daemon,
                    &Updated {
                        ports,
                        problems,
                        warnings,
                        guesses,
                        signed_out,
                    },
                )
                .await;
            }
            (Err(_), _) if has_table => daemon = None,
            _ => return,
        }
    }
}

/// Receives the next update. Meanwhile, a warning or a report of the sign-in makes the proxy ask for an update, as only answers carry those.
async fn next_update(
    daemon: &mut UnixStream,
    log: &mut mpsc::Receiver<String>,
    first: &mut Option<String>,
    news: &Notify,
) -> io::Result<Option<Update>> {
    let (mut reader, mut writer) = daemon.split();
    let mut update = pin!(receive(&mut reader));
    tokio::select! {
        update = &mut update => return update,
        Some(warning) = log.recv(), if first.is_none() => *first = Some(warning),
        () = news.notified() => {}
    }
    ring(&mut writer).await?;
    update.await
}
