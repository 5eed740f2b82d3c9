//! Volumes on servers and the like, mounted for a container that does not run.

use crate::container::Container;
use crate::engine::Engine;
use model::Task;
use std::sync::Arc;
use tokio::runtime::Handle;

/// They are unmounted when this is dropped, unless a container needs them by then.
pub(super) struct Devices {
    engine: Arc<Engine>,
    task: Task,
    runtime: Handle,
}

impl Devices {
    pub fn new(engine: &Arc<Engine>, task: &Task) -> Self {
        Self {
            engine: engine.clone(),
            task: task.clone(),
            runtime: Handle::current(),
        }
    }
}

impl Drop for Devices {
    fn drop(&mut self) {
        let (engine, task) = (self.engine.clone(), std::mem::take(&mut self.task));
        self.runtime.spawn(async move {
            let container = Container::new(engine.clone(), task.clone());
            // A start at the same time has mounted them, too.
            let _lock = match task.is_standalone() {
                true => Some(engine.locks.get(container.id()).lock().await),
                false => None,
            };
            // One that was made and never started needs them: its first start mounts nothing.
            if let Ok(None) = container.process().await
                && let Ok(Some(_)) = container.exit_status().await
                && let Err(error) = container.unmount_volumes().await
            {
                tracing::warn!(%error, "unmounting a volume failed");
            }
        });
    }
}
