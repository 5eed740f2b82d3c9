//! Removes standalone containers, by name or all stopped ones. Runs on the leader.

use crate::{ClusterContainer, Containers, Error, is_live};
use controlapi::Request;
use futures::stream::{self, StreamExt as _};
use model::{NodeState, ServiceId, Task, Timestamp};
use std::time::Duration;

/// The timeout for a removed container to disappear from its board.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Containers that are pruned by one transaction. Each transaction has the leader plan anew, which takes its time in a cluster with thousands
/// of tasks. In a larger part, more of them could be started between the last look at them and the transaction.
const PART: usize = 64;

/// Questions to boards at the same time.
const CONCURRENT: usize = 16;

/// Containers that a prune has removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrunedContainers {
    /// Their ids.
    pub ids: Vec<String>,
    /// Bytes that they had written.
    pub reclaimed: u64,
}

impl Containers {
    /// Removes a container; with `force` its process is killed first, with `volumes` its anonymous volumes are removed too.
    ///
    /// # Errors
    /// 409 if it runs and `force` is not set.
    pub async fn remove(&self, container: ClusterContainer, force: bool, volumes: bool) -> Result<(), Error> {
        let this = self.clone();
        // Runs to completion even if the client disconnects, or the container would be killed but not removed.
        let removed = tokio::spawn(async move { this.remove_one(&container, force, volumes).await });
        removed.await.map_err(Error::internal)?
    }

    async fn remove_one(
        &self,
        container: &ClusterContainer,
        force: bool,
        volumes: bool,
    ) -> Result<(), Error> {
        let board = self.boards.of(&container.node);
        let lives = match board.container(&container.id, 0).await {
            Ok(status) => is_live(status.state),
            // It is not there any more, or its board is not.
            Err(Error::NotFound(_)) => false,
            Err(_) if force => false,
            Err(error) => return Err(error),
        };
        if lives && !force {
            return Err(Error::Conflict(format!(
                "cannot remove container \"/{}\": container is running: stop the container before removing or force remove",
                container.task.name()
            )));
        }
        if lives {
            match board.kill(&container.id).await {
                // It ended by itself.
                Err(Error::Conflict(_) | Error::NotFound(_)) => {}
                killed => killed?,
            }
        }
        let id = container.task.service_id.clone();
        let removed = async {
            let request = Request::RemoveContainer { id, volumes };
            match self.cluster.submit(request).await {
                // It went by itself.
                Err(Error::NotFound(_)) => Ok(()),
                removed => removed,
            }
        };
        if container.node.status.state == NodeState::Down {
            return removed.await;
        }
        // Both concurrently, as a container that is already gone can't be waited for.
        let gone = async { Ok(tokio::time::timeout(TIMEOUT, board.wait_removed(&container.id)).await) };
        let ((), gone) = futures::future::try_join(removed, gone).await?;
        if gone.is_err() {
            tracing::info!(container = %container.id, "timed out waiting for a container's removal, which continues on its board");
        }
        Ok(())
    }

    /// Removes all containers that don't run, were created before `until` and whose tasks fit. Those that are gone are reported also if
    /// others could not be removed, as Docker's engine does.
    ///
    /// # Errors
    /// The first error, if nothing was removed.
    pub async fn prune(
        &self,
        until: Timestamp,
        fits: impl Fn(&Task) -> bool,
    ) -> Result<PrunedContainers, Error> {
        let mut all = self.list().await.unwrap_or_default();
        all.retain(|one| one.task.meta.created_at < until && fits(&one.task));
        let mut pruned = PrunedContainers::default();
        for part in all.chunks(PART) {
            match self.prune_part(part).await {
                Ok(part) => {
                    pruned.ids.extend(part.ids);
                    pruned.reclaimed += part.reclaimed;
                }
                Err(error) if pruned.ids.is_empty() => return Err(error),
                Err(error) => {
                    tracing::warn!(%error, "pruning containers failed: skipping the remaining containers");
                    break;
                }
            }
        }
        Ok(pruned)
    }

    /// Removes those of a part that don't run, and waits until their boards have removed them.
    async fn prune_part(&self, part: &[ClusterContainer]) -> Result<PrunedContainers, Error> {
        let asked = part.iter().map(|container| self.written_if_stopped(container));
        let asked: Vec<_> = asked.collect();
        let written: Vec<Option<u64>> = stream::iter(asked).buffered(CONCURRENT).collect().await;
        let counted = part.iter().zip(written);
        let counted = counted.filter_map(|(container, written)| Some((container, written?)));
        let counted: Vec<(&ClusterContainer, u64)> = counted.collect();
        // Measuring takes time, and a container may have been started meanwhile.
        let asked = counted.iter().map(|(container, _)| self.is_stopped(container));
        let asked: Vec<_> = asked.collect();
        let stopped: Vec<bool> = stream::iter(asked).buffered(CONCURRENT).collect().await;
        let stopped = counted.into_iter().zip(stopped).filter(|(_, stopped)| *stopped);
        let (stopped, written): (Vec<&ClusterContainer>, Vec<u64>) = stopped.map(|(one, _)| one).unzip();
        if stopped.is_empty() {
            return Ok(PrunedContainers::default());
        }
        let services = stopped.iter().map(|container| container.task.service_id.clone());
        let services: Vec<ServiceId> = services.collect();
        self.cluster.submit(Request::RemoveContainers(services)).await?;
        let waits = stopped.iter().map(|container| self.wait_removed(container));
        let waits: Vec<_> = waits.collect();
        let gone = stream::iter(waits).buffer_unordered(CONCURRENT).count();
        if tokio::time::timeout(TIMEOUT, gone).await.is_err() {
            tracing::info!(
                "timed out waiting for the removal of containers, which continues on their boards"
            );
        }
        Ok(PrunedContainers {
            ids: stopped.iter().map(|container| container.id.clone()).collect(),
            reclaimed: written.iter().sum(),
        })
    }

    /// Bytes that a container has written. None if it runs, is gone, or its board does not say.
    async fn written_if_stopped(&self, container: &ClusterContainer) -> Option<u64> {
        if !self.is_stopped(container).await {
            return None;
        }
        let board = self.boards.of(&container.node);
        Some(board.written_bytes(&container.id).await.unwrap_or_default())
    }

    /// Waits until a container is gone from its board.
    async fn wait_removed(&self, container: &ClusterContainer) {
        // One that is gone already can't be waited for.
        let _ = self.boards.of(&container.node).wait_removed(&container.id).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use model::LocalState;
    use std::sync::Arc;

    async fn removed(fake: Fake, force: bool) -> (Result<(), Error>, Vec<String>) {
        let fake = Arc::new(fake);
        let containers = fake.containers();
        let web = containers.find("web").await.unwrap().unwrap();
        let removed = containers.remove(web, force, false).await;
        let calls = fake.calls.lock().unwrap().clone();
        (removed, calls)
    }

    #[tokio::test]
    async fn a_container_that_runs_is_removed_by_force_only() {
        let (refused, calls) = removed(Fake::default(), false).await;
        assert!(matches!(refused, Err(Error::Conflict(_))) && calls.is_empty());
        let (done, calls) = removed(Fake::default(), true).await;
        assert_eq!((done, calls.concat().as_str()), (Ok(()), "killremovewait"));
    }

    #[tokio::test]
    async fn removing_does_not_wait_for_a_board_that_is_down() {
        let fake = Fake {
            node: NodeState::Down,
            state: LocalState::Exited.into(),
            ..Fake::default()
        };
        assert_eq!(removed(fake, false).await, (Ok(()), vec!["remove".to_owned()]));
    }

    #[tokio::test]
    async fn running_containers_are_not_pruned() {
        let fake = Arc::new(Fake::default());
        let prune = || async { fake.containers().prune(Timestamp::MAX, |_| true).await.unwrap() };
        assert_eq!(prune().await, PrunedContainers::default());
        *fake.state.lock().unwrap() = LocalState::Exited;
        let containers = fake.containers();
        let others = containers
            .prune(Timestamp::MAX, |task| task.name() != "web")
            .await;
        assert_eq!(others.unwrap(), PrunedContainers::default());
        let pruned = prune().await;
        assert_eq!((pruned.ids, pruned.reclaimed), (vec!["abc1".to_owned()], 5));
    }

    #[tokio::test]
    async fn a_container_that_is_started_meanwhile_is_not_pruned() {
        let fake = Arc::new(Fake {
            state: LocalState::Exited.into(),
            starts: true,
            ..Fake::default()
        });
        let pruned = fake.containers().prune(Timestamp::MAX, |_| true).await;
        assert_eq!(pruned, Ok(PrunedContainers::default()));
        assert!(fake.calls.lock().unwrap().is_empty());
    }

    #[tokio::test]
    async fn many_containers_are_pruned_by_few_transactions() {
        let fake = Arc::new(Fake {
            others: 2 * PART,
            state: LocalState::Exited.into(),
            ..Fake::default()
        });
        let pruned = fake.containers().prune(Timestamp::MAX, |_| true).await.unwrap();
        assert_eq!(pruned.ids.len(), 2 * PART + 1);
        let mut calls = fake.calls.lock().unwrap().clone();
        calls.retain(|call| call != "wait");
        assert_eq!(calls, ["remove 64", "remove 64", "remove 1"]);
    }

    #[tokio::test]
    async fn removed_containers_are_reported_whatever_else_failed() {
        let pruned = |commits: usize| async move {
            let fake = Arc::new(Fake {
                others: PART,
                commits: commits.into(),
                state: LocalState::Exited.into(),
                ..Fake::default()
            });
            fake.containers().prune(Timestamp::MAX, |_| true).await
        };
        assert_eq!(pruned(1).await.unwrap().ids.len(), PART);
        assert!(matches!(pruned(0).await, Err(Error::Unavailable(_))));
    }
}
