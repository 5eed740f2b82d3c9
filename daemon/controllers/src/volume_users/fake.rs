//! Containers in memory, beside real volumes in a temporary folder. The stories of `tests/e2e` run the same
//! code with containerd.

use super::containers::Hold;
use super::{Containers, Held, Users};
use async_trait::async_trait;
use model::{ContainerSpec, Labels, LocalContainer, LocalMount, LocalState, Standalone};
use parking_lot::Mutex;
use runtime::PausedNote;
use server::Error;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use volumes::Volumes;

/// A board's containers. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct FakeContainers(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    containers: Vec<LocalContainer>,
    /// IDs of the containers on which every effect fails.
    broken: BTreeSet<String>,
    /// The commands that have run.
    commands: Vec<String>,
}

/// A running standalone container that writes to a volume. Its ID and that of its service are its name.
pub(crate) fn writer(name: &str, volume: &str, labels: &[(&str, &str)]) -> LocalContainer {
    let mut container = LocalContainer {
        id: name.to_owned(),
        state: LocalState::Running,
        mounts: vec![LocalMount {
            kind: "volume".to_owned(),
            name: volume.to_owned(),
            writable: true,
            ..LocalMount::default()
        }],
        ..LocalContainer::default()
    };

    let labels = labels
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    container.task.spec.container_spec = Some(ContainerSpec {
        labels: Some(Labels::from_iter(labels)),
        ..ContainerSpec::default()
    });
    container.task.service_id = name.into();
    container.task.origin.service_name = name.to_owned();
    container.task.origin.standalone = Some(Standalone::default());
    container
}

impl FakeContainers {
    /// The users of a daemon that starts with this state folder.
    pub fn users(&self, volumes: &Volumes, folder: &Path) -> Users {
        Users::new(Arc::new(self.clone()), volumes.clone(), PausedNote::new(folder))
    }

    pub fn add(&self, container: LocalContainer) {
        self.0.lock().containers.push(container);
    }

    /// The states of all containers, in the order in which they were added.
    pub fn states(&self) -> Vec<LocalState> {
        self.0.lock().containers.iter().map(|one| one.state).collect()
    }

    pub fn commands(&self) -> Vec<String> {
        self.0.lock().commands.clone()
    }

    /// Has every effect on a container fail, until [`Self::repair`].
    pub fn break_down(&self, id: &str) {
        self.0.lock().broken.insert(id.to_owned());
    }

    pub fn repair(&self) {
        self.0.lock().broken.clear();
    }

    fn check(&self, id: &str) -> Result<(), Error> {
        if self.0.lock().broken.contains(id) {
            return Err(Error::Internal("the shim does not answer".to_owned()));
        }
        Ok(())
    }

    fn set_state(&self, id: &str, state: LocalState) {
        let mut all = self.0.lock();
        all.containers.iter_mut().find(|one| one.id == id).unwrap().state = state;
    }
}

#[async_trait]
impl Containers for FakeContainers {
    async fn list(&self) -> Result<Vec<LocalContainer>, Error> {
        Ok(self.0.lock().containers.clone())
    }

    async fn hold(&self, container: &LocalContainer) -> Result<Held, Error> {
        self.check(&container.id)?;
        self.set_state(&container.id, LocalState::Exited);
        Ok(Box::new(FakeHold {
            containers: self.clone(),
            id: container.id.clone(),
        }))
    }

    async fn set_paused(&self, container: &LocalContainer, is_paused: bool) -> Result<(), Error> {
        self.check(&container.id)?;
        let state = if is_paused {
            LocalState::Paused
        } else {
            LocalState::Running
        };
        self.set_state(&container.id, state);
        Ok(())
    }

    async fn run_line(&self, container: &LocalContainer, line: &str, _: Duration) -> Result<(), String> {
        self.check(&container.id).map_err(|error| error.to_string())?;
        self.0.lock().commands.push(line.to_owned());
        Ok(())
    }
}

struct FakeHold {
    containers: FakeContainers,
    id: String,
}

#[async_trait]
impl Hold for FakeHold {
    async fn release(self: Box<Self>, restart: bool) {
        if restart {
            self.containers.set_state(&self.id, LocalState::Running);
        }
    }
}
