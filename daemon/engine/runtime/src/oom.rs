//! The event `oom`: the kernel has killed a process of a container for want of memory, whether or not the container goes on.
//!
//! containerd reports each case. The end of a container's first process may be known earlier than that report, or while nobody was subscribed, so
//! the end is checked too. A file among those that go with a reboot notes that the event was published.

use crate::container::container_event;
use crate::container_files;
use crate::engine::Engine;
use crate::exit_status::ExitStatus;
use containerd::Client;
use fsutil::threads::run_blocking;
use futures::StreamExt as _;
use std::io::ErrorKind;
use std::path::Path;
use std::pin::pin;
use std::sync::Weak;
use std::time::Duration;

const NOTE: &str = "oom";
/// Before containerd is subscribed to again.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// Publishes containerd's reports for as long as the engine lives.
pub(crate) async fn watch(client: Client, engine: Weak<Engine>) {
    while engine.strong_count() > 0 {
        if let Ok(reports) = client.out_of_memory().await {
            let mut reports = pin!(reports);
            while let Some(id) = reports.next().await {
                let Some(engine) = engine.upgrade() else { return };
                // It fails only while the daemon ends.
                let _ = run_blocking(move || publish(&engine, &id)).await;
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

fn publish(engine: &Engine, id: &str) {
    let folder = engine.folder(id);
    // Of a container that has ended, the event comes with that of its end.
    if let Some(task) = container_files::load_task(&folder).filter(|_| ExitStatus::load(&folder).is_none()) {
        note(&engine.run_folder(id));
        engine.events.publish(container_event(id, &task, "oom", &[]));
    }
}

/// Notes that a container has run out of memory. False if that was noted before.
pub(crate) fn note(run: &Path) -> bool {
    let created = std::fs::File::create_new(run.join(NOTE));
    !created.is_err_and(|error| error.kind() == ErrorKind::AlreadyExists)
}

/// True if a container has run out of memory since its last start.
pub(crate) fn is_noted(run: &Path) -> bool {
    run.join(NOTE).exists()
}

/// Removes the note: the container starts anew.
pub(crate) fn forget(run: &Path) {
    // Most containers have none.
    let _ = std::fs::remove_file(run.join(NOTE));
}
