//! What the Engine API needs of this board's runtime: its containers and images, never those of another board.
//!
//! [`LocalRuntime`] is the sum of one trait for each subject, so that the runtime implements each subject in that subject's module.

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use model::errdefs::Error;
use model::log::Source;
use model::{
    Event, Hidden, ImageNames, LocalChange, LocalContainer, LocalExec, LocalExecState, LocalImage,
    LocalLayers, LocalPath, LocalProcesses, LocalSample, LocalUnpack, LogLine, LogOptions, Platform,
    PushStep, Timestamp, WaitCondition,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// A stream that ends at its first error.
pub type Stream<T> = BoxStream<'static, Result<T, String>>;

/// An action on a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Starts a standalone container.
    Start,
    /// Sends a signal, by name or number; SIGKILL if empty.
    Kill(String),
    /// Sends the stop signal, and SIGKILL after the grace period.
    Stop {
        /// Overrides the container's stop signal, unless empty.
        signal: String,
        /// Overrides the container's grace period.
        grace: Option<Duration>,
    },
    /// Stops a standalone container and starts it again.
    Restart {
        /// Overrides the container's stop signal, unless empty.
        signal: String,
        /// Overrides the container's grace period.
        grace: Option<Duration>,
    },
    /// Freezes all its processes.
    Pause,
    /// Resumes them.
    Unpause,
    /// Resizes its terminal: rows, columns.
    Resize(u32, u32),
}

/// Options of `docker commit`.
pub struct Commit {
    /// The new image's name, if it gets one.
    pub name: Option<String>,
    /// The author.
    pub author: String,
    /// The comment.
    pub comment: String,
    /// Edits the config that the image inherits from the container, as a Dockerfile's instructions would.
    pub change: Box<dyn FnOnce(&mut serde_json::Value) + Send>,
}

/// A chunk of a process's output, and the stream that it was written to.
pub type Output = (Source, Bytes);

/// Input and output of a process.
pub struct Session {
    /// Its standard input, if open. Dropping the sender closes it.
    pub input: Option<mpsc::Sender<Bytes>>,
    /// Its output, which ends when the process exits.
    pub output: Stream<Output>,
}

/// This board's containers and images.
pub trait LocalRuntime:
    ContainerList
    + ContainerProcesses
    + ContainerFiles
    + Execs
    + LocalImages
    + LocalEvents
    + Send
    + Sync
    + 'static
{
}

/// `docker ps` and `inspect`.
#[async_trait]
pub trait ContainerList {
    /// All containers, newest first.
    async fn containers(&self) -> Result<Vec<LocalContainer>, Error>;
    /// The container with this full id.
    async fn container(&self, id: &str) -> Result<Option<LocalContainer>, Error>;
    /// Like [`Self::container`], but waits until this board has applied the change `edition` (`Standalone::edition`).
    async fn container_since(&self, id: &str, edition: u64) -> Result<Option<LocalContainer>, Error>;
    /// The directories that make up a container's root.
    async fn layers(&self, id: &str) -> Result<LocalLayers, Error>;
    /// For each container, the sizes of its writable layer and of its image, in bytes.
    async fn sizes(&self, containers: &[&LocalContainer]) -> Result<Vec<(u64, u64)>, Error>;
}

/// The processes of a container.
#[async_trait]
pub trait ContainerProcesses {
    /// Starts, signals, pauses or resizes a container.
    async fn act(&self, container: &LocalContainer, action: Action) -> Result<(), Error>;
    /// Waits for a container's exit code, and until its log is complete.
    async fn wait_for_exit(&self, container: &LocalContainer, until: WaitCondition) -> Result<i64, Error>;
    /// Reads a container's log.
    fn lines(&self, container: &LocalContainer, options: LogOptions) -> Result<Stream<LogLine>, Error>;
    /// Attaches to a container, which need not have started yet. `writes` opens its input, if the container has one.
    fn attach(&self, container: &LocalContainer, writes: bool) -> Session;
    /// Lists a container's processes. `args` are arguments of `ps`.
    async fn processes(&self, container: &LocalContainer, args: &str) -> Result<LocalProcesses, Error>;
    /// A container's resource usage; zero if it is not running.
    async fn sample(&self, container: &LocalContainer) -> Result<LocalSample, Error>;
}

/// `docker cp`, `export` and `diff`.
#[async_trait]
pub trait ContainerFiles {
    /// The metadata of a path in a container.
    async fn stat_path(&self, container: &LocalContainer, path: &str) -> Result<LocalPath, Error>;
    /// The metadata of a path in a container, and an archive of it.
    async fn read(&self, container: &LocalContainer, path: &str)
    -> Result<(LocalPath, Stream<Bytes>), Error>;
    /// Unpacks an archive into a directory of a container.
    async fn write(
        &self,
        container: &LocalContainer,
        path: &str,
        how: LocalUnpack,
        archive: Stream<Bytes>,
    ) -> Result<(), Error>;
    /// An archive of a container's root, without its volumes.
    async fn export(&self, container: &LocalContainer) -> Result<Stream<Bytes>, Error>;
    /// The files that differ from the container's image.
    async fn changes(&self, container: &LocalContainer) -> Result<Vec<LocalChange>, Error>;
}

/// `docker exec`.
#[async_trait]
pub trait Execs {
    /// Registers a command to run in a container, and returns its id.
    async fn create_exec(&self, container: &LocalContainer, exec: LocalExec) -> Result<String, Error>;
    /// Starts a command; `size` is its terminal's rows and columns. The command outlives the session. [`Error::Invalid`] if the program does not
    /// exist.
    async fn start_exec(&self, id: &str, size: Option<(u32, u32)>) -> Result<Session, Error>;
    /// Resizes a command's terminal.
    async fn resize_exec(&self, id: &str, height: u32, width: u32) -> Result<(), Error>;
    /// The state of a command.
    fn exec(&self, id: &str) -> Result<LocalExecState, Error>;
}

/// This board's images. `auth` is the value of `X-Registry-Auth`.
#[async_trait]
pub trait LocalImages {
    /// All images.
    async fn images(&self) -> Result<Vec<LocalImage>, Error>;
    /// The ids of the images that these names refer to. [`Self::images`] lacks the digests of images that users made.
    async fn image_ids(&self, names: Vec<String>) -> Result<Vec<String>, Error>;
    /// The image names in the cluster's store; the last known ones while no leader answers.
    async fn image_names(&self) -> Arc<ImageNames>;
    /// Removes names from the cluster's store. Without names, this only checks that the store can be changed.
    async fn remove_image_names(&self, names: Vec<String>) -> Result<(), Error>;
    /// Adds a name to an image.
    async fn tag(&self, image: &LocalImage, name: &str) -> Result<(), Error>;
    /// Removes this board's record of a name. An unnamed image goes by its id.
    async fn untag(&self, image: &LocalImage, name: &str) -> Result<(), Error>;
    /// Checks credentials at their registry.
    async fn log_in(&self, server: &str, auth: Hidden<String>) -> Result<(), Error>;
    /// Resolves a name, and returns the registry's digest and the pull. The pull yields true if the image has changed.
    async fn pull(
        &self,
        name: &str,
        platform: Option<Platform>,
        auth: Option<Hidden<String>>,
    ) -> Result<(String, BoxFuture<'static, Result<bool, Error>>), Error>;
    /// The progress of a pull: bytes received, and bytes in total.
    fn pulled_bytes(&self, name: &str) -> Option<(u64, u64)>;
    /// Pushes an image under a name. Dropping the stream cancels the push.
    async fn push(
        &self,
        image: &LocalImage,
        name: &str,
        platform: Option<Platform>,
        auth: Option<Hidden<String>>,
    ) -> Result<Stream<PushStep>, Error>;
    /// Loads an archive of `docker save`, and returns the id and the names of each image.
    async fn load(&self, archive: Stream<Bytes>) -> Result<Vec<(String, Vec<String>)>, Error>;
    /// Creates an image from an archive of a root file system, and returns its id.
    async fn import(
        &self,
        archive: Stream<Bytes>,
        config: serde_json::Value,
        names: Vec<String>,
        platform: Option<Platform>,
    ) -> Result<String, Error>;
    /// Creates an image from a container, and returns its id.
    async fn commit(&self, container: &LocalContainer, commit: Commit) -> Result<String, Error>;
    /// Copies the image with this id from other boards. It gets `name` too, unless another image has that name here.
    async fn copy_image(&self, name: &str, id: &str) -> Result<(), Error>;
    /// An archive of images, each given by its id and the names to include.
    async fn save(&self, wanted: Vec<(String, Vec<String>)>) -> Result<Stream<Bytes>, Error>;
}

/// `docker events` of this board.
pub trait LocalEvents {
    /// Publishes an event of a container, with Docker's name for the action and additional attributes.
    fn publish_event(&self, container: &LocalContainer, action: &str, more: &[(&str, String)]);
    /// Publishes that unused objects of a kind were removed, and how many bytes that freed.
    fn publish_pruned(&self, kind: &'static str, reclaimed: u64);
    /// The retained events since a time, and a stream of new events.
    fn events_since(&self, since: Option<Timestamp>) -> (Vec<Event>, Stream<Event>);
}
