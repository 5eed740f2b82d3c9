//! The two traits that a container runtime implements.

use crate::{Error, File};
use async_trait::async_trait;
use futures::stream::BoxStream;
use model::usage::BoardUsage;
use model::{
    ContainerStatus, ExpectedMarks, FileKey, LogLine, LogOptions, NodeDescription, PortStatus, Task, TaskId,
    VolumeInventory,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Lines of logs as they come, and reasons why others can't be read. Dropping it ends the work behind it.
pub type LogStream = BoxStream<'static, Result<LogLine, String>>;

/// Runs tasks on this board. Implemented by `runtime`; by fakes in tests.
#[async_trait]
pub trait Executor: Send + Sync + 'static {
    /// The board's hardware, system and labels.
    async fn describe(&self) -> Result<NodeDescription, Error>;

    /// Ends when this board may describe itself otherwise, if it knows that by itself; it is asked now and then in any case.
    async fn description_changed(&self) {
        std::future::pending().await
    }

    /// What the board's local volumes hold.
    async fn inventory(&self) -> VolumeInventory {
        VolumeInventory::default()
    }

    /// Takes the marks that the cluster expects of the board's volumes. Comes before the tasks that mount them.
    async fn expect_marks(&self, _expected: ExpectedMarks) {}

    /// Takes the cluster's shares. They come before the tasks that mount them. Must not block.
    fn set_shares(&self, _shares: Vec<model::Share>) {}

    /// Measures what the board and these tasks use. A figure stays the same until it has clearly changed.
    async fn usage(&self, _tasks: Vec<Task>) -> Option<BoardUsage> {
        None
    }

    /// Ends when an app has fallen asleep or woken, which should not wait for the next regular measurement.
    async fn usage_changed(&self) {
        std::future::pending().await
    }

    /// Asks whether containers can be had now. The agent does not start before.
    ///
    /// # Errors
    /// [`Error::Temporary`] with what is missing, for a person.
    async fn ready(&self) -> Result<(), Error> {
        Ok(())
    }

    /// The controller of one task; the same task may be given again after a restart, and its container is
    /// then found, not made again. Cheap: does nothing yet.
    fn controller(&self, task: &Task) -> Arc<dyn Controller>;

    /// Takes a task before its first step, and after each change of its assignment or state. The permission to sleep arrives this way,
    /// because it must not interrupt a step. Must not block.
    fn track(&self, _task: &Task) {}

    /// Tasks that have a container here, wanted or not (asked once when the agent starts).
    async fn leftovers(&self) -> Result<Vec<TaskId>, Error>;

    /// Removes whatever is left of a task that is not this node's any more. Idempotent: "not found" is success.
    async fn remove_leftover(&self, task: &TaskId) -> Result<(), Error>;

    /// Takes a file that tasks may read; `None`: the managers have no such file. Comes before the tasks that read it.
    fn add_file(&self, key: FileKey, file: Option<File>);

    /// Forgets all files but these: no task of this board reads them any more.
    fn retain_files(&self, keys: &BTreeSet<FileKey>);

    /// Lines that tasks of this board wrote.
    fn logs(&self, tasks: Vec<TaskId>, options: LogOptions) -> LogStream;
}

/// The effects of one task. Every method is idempotent: it may be called again after a crash. A method may be
/// dropped in the middle (the assignment changed); the next one must cope with what is there.
#[async_trait]
pub trait Controller: Send + Sync + 'static {
    /// Takes a changed assignment of the same task (only its desired state and networks may change).
    async fn update(&self, task: &Task) -> Result<(), Error>;

    /// Makes all ready: image, network, volumes, container.
    async fn prepare(&self) -> Result<(), Error>;

    /// The progress of [`Controller::prepare`], in words, while it takes long.
    fn progress(&self) -> Option<String> {
        None
    }

    /// True while the task waits for a share.
    fn lacks_share(&self) -> bool {
        false
    }

    /// True while the task waits for data that has failed the check at the mount. That wait is no normal part of a start.
    fn lacks_data(&self) -> bool {
        false
    }

    /// The same in numbers, while an image is pulled.
    fn download(&self) -> Option<model::Download> {
        None
    }

    /// Starts the container and returns once it runs (and, with a health check, is healthy).
    async fn start(&self) -> Result<(), Error>;

    /// Ends when its process has begun or ended though the task goes on: only standalone containers do that.
    async fn process_changed(&self) {
        std::future::pending().await
    }

    /// Waits until it ends. `Ok` for code 0, [`Error::Exit`] otherwise.
    async fn wait(&self) -> Result<(), Error>;

    /// Asks it to end, waits for the grace period, kills it. `Ok` if it does not run any more.
    async fn shutdown(&self) -> Result<(), Error>;

    /// Ends it as [`Controller::shutdown`] does, before the board loses its power. A container that no manager would start again
    /// remembers that it is to run.
    async fn suspend(&self) -> Result<(), Error> {
        self.shutdown().await
    }

    /// Kills it at once.
    async fn terminate(&self) -> Result<(), Error>;

    /// Takes the last assignment of the task before it is removed.
    fn prepare_removal(&self, _task: &Task) {}

    /// Removes all that [`Controller::prepare`] made. "Not found" is success.
    async fn remove(&self) -> Result<(), Error>;

    /// The board lost power under it: removes what can't be trusted any more, so that [`Controller::prepare`] makes it anew. What
    /// it wrote to its log and to volumes stays.
    async fn reset(&self) -> Result<(), Error>;

    /// Looks at the container.
    async fn observe(&self) -> Result<Observation, Error>;
}

/// The state of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// Its id, first process and exit code; none if there is no container.
    pub container: Option<ContainerStatus>,
    /// True while its first process lives, or its app sleeps.
    pub running: bool,
    /// True if it was started at some time: an ended container is not started again.
    pub started: bool,
    /// Ports published by this board for it.
    pub ports: Option<PortStatus>,
}
