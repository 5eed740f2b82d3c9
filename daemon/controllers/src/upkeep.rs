//! Work that a board does by itself, without a request.

mod cluster_events;
mod data_disks;
mod hangs;
mod held_volumes;
mod image_checks;
mod image_cleanup;
mod image_names;
mod images_of_copies;
mod leftover_volumes;
mod memory_pressure;
mod moved_volumes;
mod name_servers;
mod records;
mod releases;

use crate::Backend;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use node::daemon_tasks::Tasks;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Starts all of it among the daemon's `tasks`, until `shutdown`.
pub fn start(backend: &Arc<Backend>, tasks: &mut Tasks, shutdown: &CancellationToken) {
    let mut spawn = |name, work: BoxFuture<'static, ()>| {
        tasks.spawn_optional(name, shutdown.clone().run_until_cancelled_owned(work).map(drop));
    };
    let this = || backend.clone();
    spawn("events of the cluster", cluster_events::follow(this()).boxed());
    spawn("history", records::follow(this()).boxed());
    spawn("conditions", this().check_files_regularly().boxed());
    spawn(
        "images of replicated volumes",
        images_of_copies::follow(this()).boxed(),
    );
    spawn(
        "volumes that wait for managers",
        held_volumes::release(this()).boxed(),
    );
    spawn("data disks", data_disks::follow(this()).boxed());
    spawn("operations", crate::operations::runner::follow(this()).boxed());
    spawn(
        "volumes of removed tasks",
        leftover_volumes::follow(this()).boxed(),
    );
    spawn("alerts", crate::alerts::leader::follow(this()).boxed());
    spawn(
        "alerts without a leader",
        crate::alerts::leaderless::follow(this()).boxed(),
    );
    spawn("checks of tags", image_checks::follow(this()).boxed());
    spawn("checks of releases", releases::follow(this()).boxed());
    spawn("memory pressure", memory_pressure::follow(this()).boxed());
    spawn("hangs", hangs::follow(this()).boxed());
    spawn("name servers", name_servers::follow(this()).boxed());
    spawn("image names", image_names::follow(this()).boxed());
    // These two finish a removal that is under way before they stop.
    let cleanup = image_cleanup::follow(this(), backend.image_cleanup, shutdown.clone());
    tasks.spawn_optional("unused images", cleanup);
    tasks.spawn_optional("moved volumes", moved_volumes::follow(this(), shutdown.clone()));
}
