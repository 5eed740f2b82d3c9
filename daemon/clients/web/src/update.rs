//! System updates of all boards. The board that serves the page takes the bundle, and hands the update to the managers. If a board is too old
//! for that, this board performs the update itself, and resumes from the file `rollout.json` after its own reboot. A single board that comes
//! from 97078229 has that file too, and stays drained until the update resumes.

use atomicfile::{read_json, write_json};
use axum::body::Body;
use client::ApiClient;
use futures::StreamExt as _;
use management::{Operation, OperationSpec, OperationState};
use model::errdefs::Error;
use model::{AccessRole, Node};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::spawn_blocking;
use workflows::update::{BoardProgress, Follower, Options, Plan, Rollout, Source, boards_of, latest_release};

/// Stands for the latest release in place of a URL.
pub(crate) const LATEST: &str = "latest";
/// Space to leave free besides a bundle, in bytes: containers and the cluster's store keep writing.
const SPARE: u64 = 64 << 20;
/// For the next piece of a bundle to arrive.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The running or most recent update.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    /// The version that boards get.
    pub version: String,
    /// In the order in which they are updated.
    pub boards: Vec<BoardProgress>,
    /// What the update is waiting for.
    pub note: String,
    /// None while the update is running.
    pub ended: Option<Result<(), String>>,
}

impl Progress {
    /// The last update that the managers have performed or are performing.
    pub fn of_operation(operations: &[Operation], nodes: &[Node]) -> Option<Self> {
        let mut newest_first = operations.iter().rev();
        let (operation, version) = newest_first.find_map(|one| match &one.spec {
            OperationSpec::UpdateSystem(spec) => Some((one, spec.bundle.version.clone())),
            _ => None,
        })?;
        let ((boards, note), status) = (boards_of(operation, nodes)?, &operation.status);
        let ended = status.state.has_ended().then(|| match status.reported_state() {
            OperationState::Done => Ok(()),
            _ => Err(status
                .error
                .clone()
                .unwrap_or_else(|| "The update was cancelled.".to_owned())),
        });
        Some(Self {
            version,
            boards,
            note: note.unwrap_or_default(),
            ended,
        })
    }
}

/// Carries out updates, one at a time. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Updates {
    folder: PathBuf,
    /// The Engine API's socket.
    socket: PathBuf,
    last: Arc<Mutex<Option<Progress>>>,
    /// Held while the folder is in use: by an upload, a check, or an update until it ends.
    turn: Arc<Semaphore>,
}

impl Updates {
    /// Resumes an update that this board's reboot interrupted. `socket`: the Engine API's admin socket.
    pub fn new(state_dir: &Path, socket: &Path) -> Self {
        let updates = Self {
            folder: state_dir.join("update"),
            socket: socket.to_owned(),
            last: Arc::default(),
            turn: Arc::new(Semaphore::new(1)),
        };
        // The semaphore is new, so this succeeds.
        let Ok(turn) = updates.turn.clone().try_acquire_owned() else {
            return updates;
        };
        let kept = read_json::<Rollout>(&updates.kept()).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the state of an interrupted update");
            None
        });
        match kept {
            Some(rollout) => updates.begin(rollout.interrupted(), turn),
            None => {
                let old = updates.clone();
                spawn_blocking(move || {
                    old.forget();
                    drop(turn);
                });
            }
        }
        updates
    }

    fn kept(&self) -> PathBuf {
        self.folder.join("rollout.json")
    }

    fn bundle(&self) -> PathBuf {
        self.folder.join("bundle.raucb")
    }

    /// The running update, or the last one since the daemon started.
    pub fn progress(&self) -> Option<Progress> {
        self.last.lock().clone()
    }

    /// Receives a bundle of `size` bytes.
    ///
    /// # Errors
    /// If there is not enough space, or the upload is incomplete.
    pub async fn receive(&self, role: AccessRole, size: u64, bundle: Body) -> Result<(), Error> {
        let turn = self.turn(role)?;
        let updates = self.clone();
        // Spawned, so that a partial bundle is removed if the browser disconnects.
        let receiving = tokio::spawn(async move {
            let received = updates.write_bundle(size, bundle).await;
            if received.is_err() {
                let removing = spawn_blocking(move || updates.forget());
                removing.await.map_err(Error::internal)?;
            }
            drop(turn);
            received
        });
        receiving.await.map_err(Error::internal)?
    }

    async fn write_bundle(&self, size: u64, bundle: Body) -> Result<(), Error> {
        let failed = |error: std::io::Error| Error::Internal(format!("saving the bundle: {error}"));
        self.blocking(move |updates| {
            updates.forget();
            std::fs::create_dir_all(&updates.folder).map_err(failed)?;
            updates.has_room(size)
        })
        .await?;
        let mut file = tokio::fs::File::create(self.bundle()).await.map_err(failed)?;
        let (mut pieces, mut received) = (bundle.into_data_stream(), 0);
        while let Ok(Some(Ok(piece))) = tokio::time::timeout(STALL_TIMEOUT, pieces.next()).await {
            received += piece.len() as u64;
            if received > size {
                break;
            }
            file.write_all(&piece).await.map_err(failed)?;
        }
        if received != size {
            return Err(Error::Invalid("The upload was incomplete.".to_owned()));
        }
        file.flush().await.map_err(failed)?;
        file.sync_all().await.map_err(failed)
    }

    /// Runs blocking disk work.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let updates = self.clone();
        spawn_blocking(move || work(&updates))
            .await
            .map_err(Error::internal)?
    }

    /// Needs twice the size, because this board also receives its own copy to install.
    fn has_room(&self, size: u64) -> Result<(), Error> {
        let room = nix::sys::statvfs::statvfs(&self.folder)
            .map(|room| room.blocks_available().saturating_mul(room.fragment_size()))
            .map_err(|error| Error::Internal(format!("checking free space: {error}")))?;
        if size.saturating_mul(2).saturating_add(SPARE) <= room {
            return Ok(());
        }
        let megabytes = |bytes: u64| bytes.div_ceil(1_000_000);
        Err(Error::Invalid(format!(
            "This board needs space for two copies of the bundle ({} MB each), but only {} MB are free. Open \
             another board's page, or use a URL.",
            megabytes(size),
            megabytes(room)
        )))
    }

    /// An update's plan. `url`: the bundle's URL, or empty for the uploaded bundle.
    ///
    /// # Errors
    /// If something blocks the update.
    pub async fn check(&self, role: AccessRole, url: &str) -> Result<Plan, Error> {
        let _turn = self.turn(role)?;
        Ok(self.prepare(url).await?.1)
    }

    /// Begins an update to the version that was checked.
    ///
    /// # Errors
    /// If something blocks the update.
    pub async fn start(&self, role: AccessRole, url: &str, version: &str) -> Result<(), Error> {
        let turn = self.turn(role)?;
        let (updates, url, version) = (self.clone(), url.to_owned(), version.to_owned());
        // Spawned, so that the update starts even if the browser disconnects.
        let starting = tokio::spawn(async move {
            let (rollout, _) = updates.prepare(&url).await?;
            if rollout.version() != version {
                return Err(Error::Conflict(format!(
                    "The bundle has changed to version {}: check it again.",
                    rollout.version()
                )));
            }
            updates.begin(rollout, turn);
            Ok(())
        });
        starting.await.map_err(Error::internal)?
    }

    /// Exclusive use of the folder.
    fn turn(&self, role: AccessRole) -> Result<OwnedSemaphorePermit, Error> {
        if role < AccessRole::Admin {
            return Err(Error::Forbidden("An update needs the role admin.".to_owned()));
        }
        let is_under_way = self.last.lock().as_ref().is_some_and(|last| last.ended.is_none());
        if is_under_way {
            return Err(Error::Conflict("An update is under way.".to_owned()));
        }
        let turn = self.turn.clone().try_acquire_owned();
        turn.map_err(|_| {
            Error::Conflict("Another bundle is being sent or checked: try again in a moment.".to_owned())
        })
    }

    async fn prepare(&self, url: &str) -> Result<(Rollout, Plan), Error> {
        let url = url.trim().to_owned();
        self.blocking(move |updates| {
            let api_client = ApiClient::new(updates.socket.clone());
            let source = match url.as_str() {
                LATEST => block_on(latest_release(&api_client)).map_err(Error::Invalid)?,
                "" if updates.bundle().exists() => Source::File(updates.bundle()),
                "" => return Err(Error::Invalid("Choose a bundle, or give its URL.".to_owned())),
                _ => Source::Url(url),
            };
            let prepared = block_on(Box::pin(Rollout::prepare(
                &api_client,
                source,
                Options::default(),
            )));
            prepared.map_err(Error::Invalid)
        })
        .await
    }

    /// Runs an update on its own thread, because it takes long and reads files.
    fn begin(&self, rollout: Rollout, turn: OwnedSemaphorePermit) {
        *self.last.lock() = Some(Progress {
            version: rollout.version().to_owned(),
            ..Progress::default()
        });
        let mut updates = self.clone();
        let thread = std::thread::Builder::new().name("update".to_owned());
        let begun = thread.spawn(move || {
            let api_client = ApiClient::new(updates.socket.clone());
            let is_operation = rollout.is_operation();
            let ended = match is_operation {
                true => block_on(Box::pin(rollout.hand_over(&api_client, &mut updates))).map(drop),
                false => block_on(Box::pin(rollout.finish(&api_client, &mut updates))),
            };
            if let Err(error) = &ended {
                tracing::warn!(error, "the cluster update failed");
            }
            updates.forget();
            drop(turn);
            match ended {
                Ok(()) if is_operation => *updates.last.lock() = None,
                ended => updates.end(ended),
            }
        });
        if let Err(error) = begun {
            self.end(Err(format!("starting a thread: {error}")));
        }
    }

    fn end(&self, ended: Result<(), String>) {
        if let Some(last) = &mut *self.last.lock() {
            last.ended = Some(ended);
        }
    }

    /// Removes the update's files. Blocks on the disk.
    fn forget(&self) {
        if let Err(error) = atomicfile::remove_folder(&self.folder) {
            tracing::warn!(%error, "removing the files of an update failed");
        }
    }
}

impl Follower for Updates {
    fn boards(&mut self, boards: &[BoardProgress]) {
        if let Some(last) = &mut *self.last.lock() {
            boards.clone_into(&mut last.boards);
            last.note.clear();
        }
    }

    fn note(&mut self, text: &str) {
        if let Some(last) = &mut *self.last.lock() {
            text.clone_into(&mut last.note);
        }
    }

    fn keep(&mut self, rollout: &Rollout) {
        let kept = std::fs::create_dir_all(&self.folder);
        let kept = kept.and_then(|()| write_json(&self.kept(), rollout));
        if let Err(error) = kept {
            tracing::warn!(%error, "cannot save the update's state: it will not resume after this board reboots");
        }
    }
}

/// Waits for a client of the Engine API, on a thread that may block.
fn block_on<T, E: std::fmt::Display>(work: impl Future<Output = Result<T, E>>) -> Result<T, String> {
    let runtime = client::runtime().map_err(|error| error.to_string())?;
    runtime.block_on(work).map_err(|error| format!("{error:#}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::SinkExt as _;

    /// The updates of a daemon that has just started, once it has tidied up.
    async fn fresh(folder: &Path) -> Updates {
        let updates = Updates::new(folder, Path::new("/nonexistent"));
        drop(updates.turn.acquire().await.unwrap());
        updates
    }

    #[tokio::test]
    async fn a_bundle_comes_whole_or_not_at_all() {
        let folder = std::env::temp_dir().join(format!("bramble-update-{}", std::process::id()));
        let updates = fresh(&folder).await;
        let receive = |role, size| updates.receive(role, size, Body::from("bundle"));
        assert!(matches!(
            receive(AccessRole::Deploy, 6).await,
            Err(Error::Forbidden(_))
        ));
        for size in [5, 7, u64::MAX] {
            assert!(receive(AccessRole::Admin, size).await.is_err(), "{size}");
            assert!(!updates.bundle().exists());
        }
        assert_eq!(receive(AccessRole::Admin, 6).await, Ok(()));
        assert_eq!(std::fs::read(updates.bundle()).unwrap(), b"bundle");
        // It is no RAUC bundle.
        let refused = updates.check(AccessRole::Admin, "").await.unwrap_err();
        assert!(refused.to_string().contains("bundle"), "{refused}");
        // A new daemon has no use for it.
        let after = fresh(&folder).await;
        assert!(!after.bundle().exists());
        let refused = after.start(AccessRole::Admin, " ", "").await.unwrap_err();
        assert!(refused.to_string().contains("Choose a bundle"), "{refused}");
        std::fs::remove_dir_all(&folder).ok();
    }

    #[tokio::test]
    async fn one_bundle_or_update_at_a_time() {
        let folder = std::env::temp_dir().join(format!("bramble-one-update-{}", std::process::id()));
        let updates = fresh(&folder).await;
        let is_refused = |refused: Result<(), Error>| matches!(refused, Err(Error::Conflict(_)));
        let (mut sender, pieces) = futures::channel::mpsc::channel::<Result<&str, std::io::Error>>(0);
        let first = updates.clone();
        let first = tokio::spawn(async move {
            let bundle = Body::from_stream(pieces);
            first.receive(AccessRole::Admin, 6, bundle).await
        });
        sender.send(Ok("bun")).await.unwrap();
        sender.send(Ok("dle")).await.unwrap();
        // It is being received now, as its first piece was taken.
        let second = updates.receive(AccessRole::Admin, 1, Body::from("x")).await;
        assert!(is_refused(second));
        assert!(is_refused(
            updates.start(AccessRole::Admin, "https://a", "2").await
        ));
        drop(sender);
        assert_eq!(first.await.unwrap(), Ok(()));
        // Another upload must not remove the files of a running update.
        *updates.last.lock() = Some(Progress::default());
        assert!(is_refused(
            updates.receive(AccessRole::Admin, 1, Body::from("x")).await
        ));
        assert_eq!(std::fs::read(updates.bundle()).unwrap(), b"bundle");
        std::fs::remove_dir_all(&folder).ok();
    }
}
