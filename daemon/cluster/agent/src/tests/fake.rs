//! An executor that only records its calls.

use async_trait::async_trait;
use exec::{Controller, Error, Executor, LogStream, NetworkFailure, Networking, Observation};
use exec::{Replication, VolumeLeader, VolumeMounts, VolumeReports};
use model::network_map::NetworkMap;
use model::{ContainerStatus, GoneVolume, LogOptions, NodeDescription, Task, TaskId, VolumeAssignment};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use tokio::sync::{Notify, watch};

/// Calls of all controllers of a test, as `verb id`.
#[derive(Clone, Default)]
pub(super) struct Fake {
    pub done: watch::Sender<Vec<String>>,
    /// Ends every wait.
    pub end: Arc<Notify>,
    pub leftovers: Vec<TaskId>,
    /// The error that preparing gives. The first removal of a leftover fails, too.
    pub trouble: Option<Error>,
    /// Its containers have processes from before.
    pub running: bool,
    /// So many more starts and waits fail for a reason that passes.
    pub failing_starts: Arc<AtomicUsize>,
    pub failing_waits: Arc<AtomicUsize>,
    /// Containers do not end when they are asked to, nor when they are killed.
    pub stubborn: bool,
    /// So many more times a container can't be ended, and nobody can say whether it runs.
    pub failing_ends: Arc<AtomicUsize>,
    /// So many more changed assignments are not taken for a reason that passes.
    pub failing_updates: Arc<AtomicUsize>,
    /// So many more times nobody can say how a container is.
    pub unknown: Arc<AtomicUsize>,
    /// Stops wait for it.
    pub stop: Option<Arc<Notify>>,
    /// Removals wait for it.
    pub removal: Option<Arc<Notify>>,
}

/// Counts down; false if nothing is left.
fn take_one(left: &AtomicUsize) -> bool {
    left.try_update(SeqCst, SeqCst, |left| left.checked_sub(1))
        .is_ok()
}

struct One {
    fake: Fake,
    id: TaskId,
}

impl One {
    fn did(&self, verb: &str) {
        self.fake.note(format!("{verb} {}", self.id));
    }
}

#[async_trait]
impl Controller for One {
    async fn update(&self, _: &Task) -> Result<(), Error> {
        match take_one(&self.fake.failing_updates) {
            true => Err(Error::Temporary("containerd is restarting".to_owned())),
            false => Ok(()),
        }
    }
    async fn prepare(&self) -> Result<(), Error> {
        self.did("prepare");
        self.fake.trouble.clone().map_or(Ok(()), Err)
    }
    async fn start(&self) -> Result<(), Error> {
        self.did("start");
        match take_one(&self.fake.failing_starts) {
            true => Err(Error::Temporary("the card can't be read".to_owned())),
            false => Ok(()),
        }
    }
    async fn wait(&self) -> Result<(), Error> {
        self.did("wait");
        if take_one(&self.fake.failing_waits) {
            return Err(Error::Temporary("containerd is restarting".to_owned()));
        }
        self.fake.end.notified().await;
        Err(Error::Exit { code: 3, cause: None })
    }
    async fn shutdown(&self) -> Result<(), Error> {
        self.did("shutdown");
        if let Some(stop) = &self.fake.stop {
            stop.notified().await;
        }
        if self.fake.stubborn {
            std::future::pending::<()>().await;
        }
        match take_one(&self.fake.failing_ends) {
            true => Err(Error::Temporary("containerd is restarting".to_owned())),
            false => Ok(()),
        }
    }
    async fn terminate(&self) -> Result<(), Error> {
        self.did("terminate");
        if self.fake.stubborn {
            std::future::pending::<()>().await;
        }
        Ok(())
    }
    async fn remove(&self) -> Result<(), Error> {
        self.did("remove");
        if let Some(removal) = &self.fake.removal {
            removal.notified().await;
        }
        Ok(())
    }
    async fn reset(&self) -> Result<(), Error> {
        self.did("renew");
        Ok(())
    }
    async fn observe(&self) -> Result<Observation, Error> {
        if self.fake.failing_ends.load(SeqCst) > 0 || take_one(&self.fake.unknown) {
            return Err(Error::Temporary("containerd is restarting".to_owned()));
        }
        Ok(Observation {
            container: Some(ContainerStatus {
                pid: i64::from(self.fake.did(&format!("start {}", self.id)) > 0),
                ..ContainerStatus::default()
            }),
            running: self.fake.running,
            ..Observation::default()
        })
    }
}

#[async_trait]
impl Executor for Fake {
    fn track(&self, task: &Task) {
        if task.origin.sleep.is_some() {
            self.note(format!("permit {}", task.id));
        }
    }
    async fn describe(&self) -> Result<NodeDescription, Error> {
        Ok(NodeDescription::default())
    }
    fn controller(&self, task: &Task) -> Arc<dyn Controller> {
        Arc::new(One {
            fake: self.clone(),
            id: task.id.clone(),
        })
    }
    async fn leftovers(&self) -> Result<Vec<TaskId>, Error> {
        Ok(self.leftovers.clone())
    }
    async fn remove_leftover(&self, task: &TaskId) -> Result<(), Error> {
        self.note(format!("sweep {task}"));
        if let Some(removal) = &self.removal {
            removal.notified().await;
        }
        match self.did(&format!("sweep {task}")) {
            1 if self.trouble.is_some() => Err(Error::Temporary("containerd is restarting".to_owned())),
            _ => Ok(()),
        }
    }
    fn add_file(&self, _: model::FileKey, _: Option<exec::File>) {}
    fn retain_files(&self, _: &std::collections::BTreeSet<model::FileKey>) {}
    fn logs(&self, _: Vec<TaskId>, _: LogOptions) -> LogStream {
        Box::pin(futures::stream::empty())
    }
}

#[async_trait]
impl Networking for Fake {
    async fn attach(&self, options: &exec::SandboxOptions) -> Result<exec::Sandbox, Error> {
        Err(Error::Fatal(format!("{} has no container", options.task)))
    }
    async fn detach(&self, _: &TaskId) -> Result<(), Error> {
        Ok(())
    }
    async fn apply(&self, network_map: Arc<NetworkMap>) -> Result<Vec<NetworkFailure>, Error> {
        self.note(format!("apply {}", network_map.number));
        match network_map.number {
            13 => Err(Error::Temporary("no luck".into())),
            17 => Ok(vec![NetworkFailure {
                network: Some("net".into()),
                reason: "no such kernel".into(),
            }]),
            _ => Ok(Vec::new()),
        }
    }

    async fn tear_down(&self) -> Result<(), Error> {
        Ok(())
    }
    async fn wireguard(&self) -> Result<Option<model::WireguardKey>, Error> {
        Ok(None)
    }
    async fn lan(&self) -> Vec<model::Subnet> {
        Vec::new()
    }
    async fn attached(&self) -> Vec<TaskId> {
        Vec::new()
    }
}

/// A board that can't hold copies of volumes.
#[derive(Default)]
pub(super) struct NoCopies {
    reports: watch::Sender<VolumeReports>,
    mounts: watch::Sender<VolumeMounts>,
}

#[async_trait]
impl Replication for NoCopies {
    async fn missing(&self) -> Option<String> {
        Some("a test".to_owned())
    }
    async fn assign(&self, _: Vec<VolumeAssignment>, _: Vec<GoneVolume>, _: bool) {}

    fn only_copies(&self) -> Vec<String> {
        Vec::new()
    }

    async fn switch_off(&self) {}
    fn connect(&self, _: Option<Arc<dyn VolumeLeader>>) {}
    fn reports(&self) -> watch::Receiver<VolumeReports> {
        self.reports.subscribe()
    }
    fn mounts(&self) -> watch::Receiver<VolumeMounts> {
        self.mounts.subscribe()
    }
}

impl Fake {
    fn note(&self, call: String) {
        self.done.send_modify(|done| done.push(call));
    }

    /// Counts how often a call was made.
    pub fn did(&self, call: &str) -> usize {
        count(&self.done.borrow(), call)
    }

    /// Waits until a call was made so many times.
    pub async fn does(&self, call: &str, times: usize) {
        let mut done = self.done.subscribe();
        done.wait_for(|done| count(done, call) >= times).await.unwrap();
    }
}

fn count(done: &[String], call: &str) -> usize {
    done.iter().filter(|done| *done == call).count()
}
