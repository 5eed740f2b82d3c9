//! The daemon's side of the names process: finds it, starts it, sends it the desired state, and starts it again when it dies.
//!
//! ```text
//!   daemon ──→ names-PROGRAM.sock ──→ names process, there as long as there are tasks to answer
//! ```
//! The socket is named after the executable, so a daemon finds the process of its own version, and recognizes all others as outdated.
//! Those exit as soon as the new process serves in their place; both listen on the same ports meanwhile.

use std::{
    collections::BTreeMap,
    io,
    os::{fd::OwnedFd, unix::fs::MetadataExt},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use model::{Backoff, LastMessage, TaskId, network_map::NetworkMap};
use tokio::{
    net::UnixStream,
    process::Command,
    sync::watch,
    time::{Instant, sleep},
};

use crate::{connection::Connection, state::State};

/// Between two tries, or two starts of a process that does not live long.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));
/// A process that lived so long is started again at once.
const STABLE: Duration = Duration::from_secs(10);
/// This very program, also if another file has taken its place since.
const PROGRAM: &str = "/proc/self/exe";

/// The state that the process is to have, and how often that has changed.
#[derive(Clone, Default)]
pub struct Desired {
    pub revision: u64,
    pub state: State,
}

/// The outcome of a change.
#[derive(Default)]
pub struct Applied {
    /// The last change that it counts for.
    pub revision: u64,
    /// The tasks that are not being served, and why.
    pub failed: BTreeMap<TaskId, String>,
}

/// The one task of the daemon that speaks to the names process.
pub struct Supervisor {
    /// The arguments of the process's program.
    arguments: Vec<String>,
    folder: PathBuf,
    socket: PathBuf,
    connection: Option<Connection>,
    started: Instant,
    /// For a process that has just been started, until the daemon receives the networks.
    saved_map: Arc<NetworkMap>,
}

impl Supervisor {
    /// Finds the process that an earlier daemon started, if there is one.
    ///
    /// # Errors
    /// If this program's own file can't be looked at.
    pub async fn open(folder: &Path, arguments: Vec<String>, saved_map: Arc<NetworkMap>) -> io::Result<Self> {
        let program = std::fs::metadata(PROGRAM)?;
        let socket = folder.join(format!("names-{:x}-{:x}.sock", program.dev(), program.ino()));
        Ok(Supervisor {
            arguments,
            folder: folder.to_owned(),
            connection: Connection::to(&socket).await,
            socket,
            started: Instant::now(),
            saved_map,
        })
    }

    /// Works until the last [`Names`](crate::Names) is dropped: the process then goes on by itself.
    pub async fn run(mut self, mut desired: watch::Receiver<Desired>, report: watch::Sender<Applied>) {
        let mut backoff = BACKOFF;
        let (mut alone, mut last_failed) = (false, LastMessage::default());
        loop {
            let now = desired.borrow_and_update().clone();
            let mut outcome = self.apply(&now.state).await;
            if outcome.is_err() {
                // The process died during the update: retry with a new one.
                outcome = self.apply(&now.state).await;
            }
            if !alone {
                self.replace_others().await;
                alone = true;
            }
            let failed = outcome.unwrap_or_else(|error| {
                let all = now.state.tasks.keys();
                all.map(|task| (task.clone(), error.to_string())).collect()
            });
            let well = failed.is_empty();
            if well {
                last_failed.clear();
            } else if last_failed.is_news(&format!("{failed:?}")) {
                tracing::warn!(?failed, "some tasks have no DNS server, retrying");
            }
            report.send_replace(Applied {
                revision: now.revision,
                failed,
            });
            tokio::select! {
                biased;
                changed = desired.changed() => if changed.is_err() { return },
                () = ended(self.connection.as_mut()) => {
                    tracing::warn!("the DNS process exited, restarting it");
                    self.forget_process();
                    if self.started.elapsed() < STABLE {
                        sleep(backoff.advance()).await;
                    }
                }
                () = sleep(backoff.delay()), if !well => { backoff.advance(); }
            }
            if well && self.started.elapsed() >= STABLE {
                backoff.reset();
            }
        }
    }

    /// Brings the process to a state. Afterwards it runs if and only if there are tasks to serve.
    async fn apply(&mut self, wanted: &State) -> io::Result<BTreeMap<TaskId, String>> {
        let mut wanted = wanted.clone();
        let nobody = wanted.tasks.is_empty();
        if wanted.network_map.is_some() {
            self.saved_map = Arc::default();
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None if nobody => {
                self.forget_process();
                return Ok(BTreeMap::new());
            }
            None => {
                wanted.network_map.get_or_insert_with(|| self.saved_map.clone());
                self.start()?
            }
        };
        match connection.apply(wanted).await {
            Ok(failed) => {
                if nobody {
                    connection.wait_for_end().await;
                    self.forget_process();
                } else {
                    self.connection = Some(connection);
                }
                Ok(failed)
            }
            Err(error) => {
                connection.kill().await;
                self.forget_process();
                Err(error)
            }
        }
    }

    /// Starts a process. The socket is there before it, so nothing has to be waited for.
    fn start(&mut self) -> io::Result<Connection> {
        self.forget_process();
        let listener = std::os::unix::net::UnixListener::bind(&self.socket)?;
        let stream = std::os::unix::net::UnixStream::connect(&self.socket)?;
        stream.set_nonblocking(true)?;
        let stream = UnixStream::from_std(stream)?;
        // A reader of the daemon's output must not wait for this process to exit.
        let process = Command::new(PROGRAM)
            .arg0("bramble")
            .args(&self.arguments)
            .current_dir("/")
            .stdin(OwnedFd::from(listener))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        self.started = Instant::now();
        let process = process.id().and_then(|id| id.try_into().ok());
        Ok(Connection::new(stream, process))
    }

    /// No process is there any more.
    fn forget_process(&mut self) {
        self.connection = None;
        // A missing socket is fine.
        let _ = std::fs::remove_file(&self.socket);
    }

    /// Ends processes of other versions.
    async fn replace_others(&self) {
        let entries = std::fs::read_dir(&self.folder).into_iter().flatten().flatten();
        for path in entries
            .map(|entry| entry.path())
            .filter(|path| *path != self.socket)
        {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if !(name.starts_with("names-") && name.ends_with(".sock")) {
                continue;
            }
            if let Some(connection) = Connection::to(&path).await {
                tracing::info!("replacing a DNS process of another version");
                connection.shut_down().await;
            }
            let _ = std::fs::remove_file(&path);
        }
    }
}

async fn ended(connection: Option<&mut Connection>) {
    match connection {
        Some(connection) => connection.ended().await,
        None => std::future::pending().await,
    }
}
