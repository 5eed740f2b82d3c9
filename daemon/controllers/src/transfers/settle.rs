//! Stops the containers of volumes that leave, and decides at the operation's end whether they start again.

use super::{Transfers, Unsettled};
use crate::volume_users::Held;
use futures::future::join_all;
use management::{StepOutput, Transfer};
use model::OperationId;
use server::Error;
use volumes::{Journal, Side};

impl Transfers {
    /// Stops the containers that use the volumes, and sets the files aside.
    pub(crate) async fn stop_users(
        &self,
        id: &OperationId,
        unsettled: &mut Unsettled,
        transfer: &Transfer,
    ) -> Result<StepOutput, Error> {
        let running = self.users.to_stop(&transfer.volumes).await?;
        let standalone = running.iter().filter(|container| container.task.is_standalone());
        let journal = Journal {
            volumes: transfer.volumes.clone(),
            side: Side::Leaving {
                is_replicated: transfer.into.is_some(),
                stopped: standalone
                    .map(|container| container.task.service_id.clone())
                    .collect(),
            },
        };

        // A repeated step gets the first journal back, which knows the containers that ran at first.
        let id = id.clone();
        let journal = self
            .volumes
            .on_disk(move |volumes| volumes.begin_leaving(&id, journal))
            .await?;
        let mut output = StepOutput::default();
        if let Side::Leaving { stopped, .. } = &journal.side {
            output.stopped.clone_from(stopped);
        }

        // This lists the containers again, now that the journal keeps others from starting.
        self.users.hold(&mut unsettled.held, &transfer.volumes).await?;
        self.volumes
            .on_disk(move |volumes| volumes.set_aside(&journal))
            .await?;
        Ok(output)
    }

    /// Ends this board's part in a move or a restore, and removes the files that were not put in place.
    pub(crate) async fn settle(
        &self,
        id: &OperationId,
        unsettled: &mut Unsettled,
        committed: bool,
    ) -> Result<StepOutput, Error> {
        self.discard_staged(&mut unsettled.staged).await;
        self.settle_volumes(id, &mut unsettled.held, committed).await?;
        self.discard_restored(id).await;
        Ok(StepOutput::default())
    }

    /// Makes the old or the new files count. Stopped containers start again, unless their volumes have left.
    pub(super) async fn settle_volumes(
        &self,
        id: &OperationId,
        held: &mut Vec<Held>,
        committed: bool,
    ) -> Result<(), Error> {
        let journal = self.volumes.direct().journals().remove(id);
        let (names, side) = journal.map(|journal| (journal.volumes, journal.side)).unzip();
        let names = names.unwrap_or_default();

        // A container that was starting during the seal may run by now, and would keep the old files in use.
        if committed && matches!(side, Some(Side::Restoring { .. })) {
            self.users.hold(held, &names).await?;
        }

        let may_restart = match side {
            // A restore leaves the volumes on this board. That of replicated volumes has no journal.
            Some(Side::Restoring { .. }) | None => true,
            // Before this board knows the replicated volume, a container would get an empty local volume.
            Some(Side::Leaving {
                is_replicated: true, ..
            }) if committed => self.knows_replicated(&names).await,
            Some(_) => !committed,
        };

        let id = id.clone();
        let settled = self.volumes.on_disk(move |volumes| {
            volumes.settle(&id, committed)?;
            // The volumes may have gone to another disk of this board.
            Ok(!names.is_empty() && names.iter().all(|name| volumes.has_files_of(name)))
        });
        let have_stayed = settled
            .await
            .map_err(|error| Error::Unavailable(error.to_string()))?;

        join_all(
            held.drain(..)
                .map(|held| held.release(may_restart || have_stayed)),
        )
        .await;
        Ok(())
    }

    async fn knows_replicated(&self, names: &[String]) -> bool {
        let volumes = self.volumes.direct();
        let known = join_all(names.iter().map(|name| volumes.knows_replicated(name))).await;
        !known.contains(&false)
    }

    /// Discards what a restore has left. The deletion continues after the step, as the app waits for the step.
    async fn discard_restored(&self, operation: &OperationId) {
        let id = operation.clone();
        let discarded = self.volumes.on_disk(move |volumes| volumes.discard_staging(&id));
        if let Err(error) = discarded.await {
            tracing::warn!(%operation, %error, "discarding the files of a restore failed, retrying");
        }

        let volumes = self.volumes.direct().clone();
        drop(tokio::task::spawn_blocking(move || volumes.empty_trash()));
    }

    /// Removes volumes. Those of a removed `app` are set aside. The step is retried while containers still have them.
    pub(crate) async fn remove_volumes(
        &self,
        id: &OperationId,
        names: Vec<String>,
        app: Option<String>,
    ) -> Result<StepOutput, Error> {
        let id = id.clone();
        let removed = self.volumes.on_disk(move |volumes| {
            names.iter().try_for_each(|name| match &app {
                Some(app) => volumes.remove_with_undo(name, &id, app),
                None => volumes.remove(name, true),
            })
        });
        removed
            .await
            .map_err(|error| Error::Unavailable(error.to_string()))?;
        Ok(StepOutput::default())
    }
}
