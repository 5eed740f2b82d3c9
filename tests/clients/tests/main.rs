//! Clients of other projects against clusters of the lab, in one program.

mod ansible;
mod buildx;
mod compose;
mod docker_py;
mod docker_releases;
mod manual;
mod opentofu;
mod prometheus;

use anyhow::Result;
use lab::Lab;

/// They share a cluster, as the start of one takes time.
#[test]
fn prometheus_and_builders() -> Result<()> {
    let lab = &Lab::up("build", 2)?;
    lab.part("Prometheus", || prometheus::finds_what_runs_in_the_cluster(lab))?;
    lab.part("builders", || {
        buildx::images_are_built_by_the_boards_and_by_builders_of_users(lab)
    })
}
