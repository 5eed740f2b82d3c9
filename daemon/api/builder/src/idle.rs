//! Stops BuildKit after a period without builds, to free the board's memory. Its cache is kept.

use crate::{Inner, container};
use model::{LocalContainer, LocalState};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The polling interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The number of consecutive polls without a connection after which BuildKit is stopped.
const LOOKS: u32 = 10;

/// Looks after this board's BuildKit until `shutdown`.
pub async fn follow(builder: Arc<Inner>, shutdown: CancellationToken) {
    let mut idle = BTreeMap::new();
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
        let containers = builder.backend.runtime().containers().await.unwrap_or_default();
        for id in look(&mut idle, &containers) {
            tracing::info!(container = id, "stopping an idle BuildKit");
            if let Err(error) = builder.buildkit.stop(&id).await {
                tracing::info!(%error, "stopping BuildKit failed");
            }
        }
    }
}

/// Counts the polls without a connection; returns the containers that have been idle for too long.
fn look(idle: &mut BTreeMap<String, u32>, containers: &[LocalContainer]) -> Vec<String> {
    let is_idle = |one: &&LocalContainer| {
        let is_buildkit = one.mounts.iter().any(|mount| container::is_buildkit(&mount.name));
        // Each connection is a command in the container.
        is_buildkit && one.state == LocalState::Running && one.execs.is_empty()
    };
    let now = containers.iter().filter(is_idle);
    *idle = now
        .map(|one| (one.id.clone(), idle.get(&one.id).map_or(1, |looks| looks + 1)))
        .collect();
    let long = idle.iter().filter(|(_, looks)| **looks >= LOOKS);
    long.map(|(id, _)| id.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::LocalMount;

    #[test]
    fn only_a_buildkit_that_nobody_uses_is_stopped() {
        let container = |id: &str, volume: &str| LocalContainer {
            id: id.to_owned(),
            state: LocalState::Running,
            mounts: vec![LocalMount {
                name: volume.to_owned(),
                ..LocalMount::default()
            }],
            ..LocalContainer::default()
        };
        let mut all = [container("a", container::NAME), container("b", "db")];
        let mut idle = BTreeMap::new();
        let mut looks = |all: &[LocalContainer]| (1..).find(|_| !look(&mut idle, all).is_empty());
        assert_eq!(looks(&all), Some(LOOKS));
        all[0].execs.push("x".to_owned());
        assert!(look(&mut BTreeMap::from([("a".to_owned(), LOOKS)]), &all).is_empty());
    }
}
