//! This board's runtime: its containers and images. Never another board's.

use crate::{Error, Stream};
use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use model::log::Source;
use model::{
    Event, Hidden, LocalChange, LocalContainer, LocalExec, LocalExecState, LocalImage, LocalLayers,
    LocalPath, LocalProcesses, LocalSample, LocalUnpack, LogLine, LogOptions, Platform, PushStep, Timestamp,
    WaitCondition,
};
use std::time::Duration;
use tokio::sync::mpsc;

/// An action on a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// A standalone container's process is started.
    Start,
    /// A signal, by name or number; SIGKILL if empty.
    Kill(String),
    /// Asked to end, killed after a while: the service's grace period if none is given.
    Stop {
        /// Another signal than the service's.
        signal: String,
        /// The time that it has for it.
        grace: Option<Duration>,
    },
    /// A standalone container is ended as with `Stop`, and started again.
    Restart {
        /// Another signal than its own.
        signal: String,
        /// The time that it has to end.
        grace: Option<Duration>,
    },
    /// All its processes are frozen.
    Pause,
    /// They go on.
    Unpause,
    /// Its terminal has this many rows and columns now.
    Resize(u32, u32),
}

/// Options of `docker commit`.
pub struct Commit {
    /// Its name; none if it gets only an id.
    pub name: Option<String>,
    /// Its author.
    pub author: String,
    /// A comment on it.
    pub comment: String,
    /// Changes the config that it has from the container.
    pub change: Box<dyn FnOnce(&mut serde_json::Value) + Send>,
}

/// A piece of a process's output, and the stream that it was written to.
pub type Output = (Source, Bytes);

/// Input and output of a process.
pub struct Session {
    /// Takes what it reads; dropping it is the end of that.
    pub input: Option<mpsc::Sender<Bytes>>,
    /// Its output; ends with it.
    pub output: Stream<Output>,
}

/// This board's containers and images.
#[async_trait]
pub trait LocalRuntime: Send + Sync + 'static {
    /// All containers, newest first.
    async fn containers(&self) -> Result<Vec<LocalContainer>, Error>;
    /// One of them, by its whole id.
    async fn container(&self, id: &str) -> Result<Option<LocalContainer>, Error>;
    /// The same, as soon as this board has taken the change `edition` of a standalone one (`Standalone::edition`).
    async fn container_since(&self, id: &str, edition: u64) -> Result<Option<LocalContainer>, Error>;
    /// The folders that make up a container's root.
    async fn layers(&self, id: &str) -> Result<LocalLayers, Error>;
    /// Of each container the size of its changes to its root, and that of its image, in bytes.
    async fn sizes(&self, containers: &[&LocalContainer]) -> Result<Vec<(u64, u64)>, Error>;
    /// Lines that it wrote.
    async fn lines(&self, container: &LocalContainer, options: LogOptions) -> Result<Stream<LogLine>, Error>;
    /// It as it writes from now on, until its process ends; a standalone one may be yet to start. `writes`: the session is to take input,
    /// where the container reads any.
    async fn attach(&self, container: &LocalContainer, writes: bool) -> Result<Session, Error>;
    /// Its processes; the arguments are those of `ps`.
    async fn processes(&self, container: &LocalContainer, args: &str) -> Result<LocalProcesses, Error>;
    /// The resources that it has used so far.
    async fn sample(&self, container: &LocalContainer) -> Result<LocalSample, Error>;
    /// Does something to it.
    async fn act(&self, container: &LocalContainer, act: Action) -> Result<(), Error>;
    /// Waits for it; the code that it ended with.
    async fn wait_for_exit(&self, container: &LocalContainer, until: WaitCondition) -> Result<i64, Error>;

    /// The file or folder at a path of it.
    async fn stat_path(&self, container: &LocalContainer, path: &str) -> Result<LocalPath, Error>;
    /// Files of it as an archive.
    async fn read(&self, container: &LocalContainer, path: &str)
    -> Result<(LocalPath, Stream<Bytes>), Error>;
    /// Unpacks an archive into a folder of it.
    async fn write(
        &self,
        container: &LocalContainer,
        path: &str,
        how: LocalUnpack,
        archive: Stream<Bytes>,
    ) -> Result<(), Error>;
    /// All of its root as an archive.
    async fn export(&self, container: &LocalContainer) -> Result<Stream<Bytes>, Error>;
    /// Its changes to its root.
    async fn changes(&self, container: &LocalContainer) -> Result<Vec<LocalChange>, Error>;

    /// Notes a command that is to be run in a container; its id.
    async fn create_exec(&self, container: &LocalContainer, exec: LocalExec) -> Result<String, Error>;
    /// Starts it, in a terminal of so many rows and columns. [`Error::Invalid`] if there is no such program.
    async fn start_exec(&self, id: &str, size: Option<(u32, u32)>) -> Result<Session, Error>;
    /// Gives its terminal another size.
    async fn resize_exec(&self, id: &str, height: u32, width: u32) -> Result<(), Error>;
    /// A command and how far it came.
    async fn exec(&self, id: &str) -> Result<LocalExecState, Error>;

    /// All images.
    async fn images(&self) -> Result<Vec<LocalImage>, Error>;
    /// Gives an image another name.
    async fn tag(&self, image: &LocalImage, name: &str) -> Result<(), Error>;
    /// Takes a name away from an image; its own id if it has none.
    async fn untag(&self, image: &LocalImage, name: &str) -> Result<(), Error>;
    /// Pulls an image, with a user's credentials (as `X-Registry-Auth` has them): its registry's digest, and the pull itself, which
    /// ends with true if the image is another one than before.
    async fn pull(
        &self,
        name: &str,
        platform: Option<Platform>,
        auth: Option<Hidden<String>>,
    ) -> Result<(String, BoxFuture<'static, Result<bool, Error>>), Error>;
    /// The progress of a pull: bytes that are here, and bytes of all layers.
    fn pulled_bytes(&self, name: &str) -> Option<(u64, u64)>;
    /// Pushes an image to the registry of a name, with a user's credentials (as [`Self::pull`]): the steps of that, the last of which
    /// says what is there then. It ends when nobody reads them.
    async fn push(
        &self,
        image: &LocalImage,
        name: &str,
        platform: Option<Platform>,
        auth: Option<Hidden<String>>,
    ) -> Result<Stream<PushStep>, Error>;
    /// Takes in an archive of `docker save`: ids, and names of each.
    async fn load(&self, archive: Stream<Bytes>) -> Result<Vec<(String, Vec<String>)>, Error>;
    /// Makes an image of a packed root file system; its id.
    async fn import(
        &self,
        archive: Stream<Bytes>,
        config: serde_json::Value,
        names: Vec<String>,
        platform: Option<Platform>,
    ) -> Result<String, Error>;
    /// Makes an image of a container; its id.
    async fn commit(&self, container: &LocalContainer, commit: Commit) -> Result<String, Error>;
    /// Copies an image here that other boards have, by its id. It gets the name as well, unless another image has that here.
    async fn copy_image(&self, name: &str, id: &str) -> Result<(), Error>;
    /// Gives out images as an archive: ids, with the names that go along.
    async fn save(&self, wanted: Vec<(String, Vec<String>)>) -> Result<Stream<Bytes>, Error>;

    /// Publishes an event of a container: Docker's word for it, and more attributes.
    fn publish_event(&self, container: &LocalContainer, action: &str, more: &[(&str, String)]);
    /// Publishes that unused objects were removed: their kind, and how many bytes that made free.
    fn publish_pruned(&self, kind: &'static str, reclaimed: u64);
    /// Events here since then, as far as they are known, and new ones.
    fn events_since(&self, since: Option<Timestamp>) -> (Vec<Event>, Stream<Event>);
}
