//! Work that a board does by itself, without a request.

mod cluster_events;
mod held_volumes;
mod image_cleanup;
mod images_of_copies;
mod leftover_volumes;
mod moved_volumes;

use crate::Backend;
use futures::FutureExt as _;
use node::daemon_tasks::Tasks;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Starts all of it among the daemon's `tasks`, until `shutdown`.
pub fn start(backend: &Arc<Backend>, tasks: &mut Tasks, shutdown: &CancellationToken) {
    let events = cluster_events::follow(backend.clone());
    tasks.spawn_optional(
        "events of the cluster",
        shutdown.clone().run_until_cancelled_owned(events).map(drop),
    );
    let checks = backend.clone().check_files_regularly();
    tasks.spawn_optional(
        "conditions",
        shutdown.clone().run_until_cancelled_owned(checks).map(drop),
    );
    let cleanup = image_cleanup::follow(backend.clone(), backend.image_cleanup, shutdown.clone());
    tasks.spawn_optional("unused images", cleanup);
    let of_copies = images_of_copies::follow(backend.clone(), shutdown.clone());
    tasks.spawn_optional("images of replicated volumes", of_copies);
    let released = held_volumes::release(backend.clone(), shutdown.clone());
    tasks.spawn_optional("volumes that wait for managers", released);
    let steps = crate::operations::runner::follow(backend.clone(), shutdown.clone());
    tasks.spawn_optional("operations", steps);
    let moved = moved_volumes::follow(backend.clone(), shutdown.clone());
    tasks.spawn_optional("moved volumes", moved);
    let leftovers = leftover_volumes::follow(backend.clone(), shutdown.clone());
    tasks.spawn_optional("volumes of removed tasks", leftovers);
    let names = crate::image_names::follow(backend.clone());
    tasks.spawn_optional(
        "image names",
        shutdown.clone().run_until_cancelled_owned(names).map(drop),
    );
}
