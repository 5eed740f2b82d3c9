//! The containers whose volumes move or are restored: their images, their stop, and their start on the same board or on a new one.

use crate::Backend;
use exec::local::ContainerList as _;
use executor::StepContext;
use futures::future::join_all;
use management::{Progress, StepOutput, Transfer};
use model::{Hidden, LocalContainer, LocalState, OperationId, ServiceId};
use runtime::Held;
use server::Error;
use std::collections::BTreeMap;
use volumes::{Journal, Side};

impl Backend {
    /// Pulls images before their containers stop, which keeps the downtime short.
    pub(super) async fn pull_images(
        &self,
        context: &StepContext,
        names: &[String],
        login: Option<&Hidden<String>>,
    ) -> Result<StepOutput, Error> {
        let (images, board) = (self.runtime.images(), &self.node.config.hostname);
        let credentials = runtime::credentials(login)?;
        for name in names {
            context.report(Progress::message(name));
            if credentials.is_none() && Box::pin(images.of_cluster(name)).await.is_ok() {
                continue;
            }
            let pulled = Box::pin(images.for_service(name, async { Ok(credentials.clone()) })).await;
            pulled
                .map_err(|error| Error::Conflict(format!("{board} can't pull the image {name}: {error}")))?;
        }
        Ok(StepOutput::default())
    }

    /// Stops the containers that use the volumes, and sets the files aside.
    pub(super) async fn stop_users(
        &self,
        context: &StepContext,
        held: &mut Vec<Held>,
        transfer: Transfer,
    ) -> Result<StepOutput, Error> {
        let running = self.running_users(&transfer.volumes).await?;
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
        let id = context.operation.clone();
        let journal = self
            .on_disk(move |volumes| volumes.begin_leaving(&id, journal))
            .await?;
        // Again, now that no other one can start.
        self.hold_users(held, &transfer.volumes).await?;
        let mut output = StepOutput::default();
        if let Side::Leaving { stopped, .. } = &journal.side {
            output.stopped.clone_from(stopped);
        }
        self.on_disk(move |volumes| volumes.set_aside(&journal)).await?;
        Ok(output)
    }

    /// Stops the containers that use the volumes until [`Self::settle`].
    pub(crate) async fn hold_users(&self, held: &mut Vec<Held>, volumes: &[String]) -> Result<(), Error> {
        let running = self.running_users(volumes).await?;
        let local = self.runtime.local();
        let mut failure = None;
        for stopped in join_all(running.iter().map(|container| local.hold(container))).await {
            match stopped {
                Ok(stopped) => held.push(stopped),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// The containers with a process that use one of the volumes. A paused one can't be stopped in good order.
    async fn running_users(&self, volumes: &[String]) -> Result<Vec<LocalContainer>, Error> {
        let (users, mut running) = (self.users_of_volumes(), BTreeMap::new());
        for volume in volumes {
            let living = users
                .living(std::slice::from_ref(volume))
                .await
                .map_err(|error| Error::Unavailable(error.to_string()))?;
            running.extend(
                living
                    .into_iter()
                    .map(|container| (container.id.clone(), container)),
            );
        }
        let Some(paused) = running
            .values()
            .find(|container| container.state == LocalState::Paused)
        else {
            return Ok(running.into_values().collect());
        };
        let name = paused.task.name();
        Err(match users.paused_for_backup().await.contains(&paused.id) {
            true => Error::Unavailable(format!("container {name} is paused for a backup")),
            false => Error::Conflict(format!("container {name} is paused: docker unpause {name}")),
        })
    }

    /// Ends this board's part in a transfer. Stopped containers start again, unless their volumes are on another board now.
    pub(super) async fn settle(
        &self,
        id: &OperationId,
        held: &mut Vec<Held>,
        committed: bool,
    ) -> Result<StepOutput, Error> {
        let volumes = self.runtime.volumes();
        let journal = volumes.journals().remove(id);
        let names = journal.iter().flat_map(|journal| journal.volumes.clone());
        let names: Vec<String> = names.collect();
        let is_restore = matches!(
            &journal,
            Some(Journal {
                side: Side::Restoring { .. },
                ..
            })
        );
        if committed && is_restore {
            // A container that was starting during the seal may run by now, and would keep the old files in use for ever.
            self.hold_users(held, &names).await?;
        }
        let again = match journal {
            // Before this board knows the replicated volume, a container would get an empty local one.
            Some(Journal {
                volumes: names,
                side: Side::Leaving {
                    is_replicated: true, ..
                },
            }) if committed => join_all(names.iter().map(|name| volumes.knows_replicated(name)))
                .await
                .into_iter()
                .all(|known| known),
            // A restore leaves the volumes on this board. That of replicated volumes has no journal.
            Some(Journal {
                side: Side::Restoring { .. },
                ..
            })
            | None => true,
            Some(_) => !committed,
        };
        let id = id.clone();
        let settled = self.on_disk(move |volumes| {
            volumes.settle(&id, committed)?;
            // They went to another disk of this board.
            Ok(!names.is_empty() && names.iter().all(|name| volumes.has_files_of(name)))
        });
        let have_stayed = settled
            .await
            .map_err(|error| Error::Unavailable(error.to_string()))?;
        join_all(held.drain(..).map(|held| held.release(again || have_stayed))).await;
        Ok(StepOutput::default())
    }

    /// Starts standalone containers that were recreated on this board. One that fails does not keep the others from starting.
    pub(super) async fn start_containers(&self, services: &[ServiceId]) -> Result<StepOutput, Error> {
        let (local, board) = (self.runtime.local(), &self.node.config.hostname);
        let all = local
            .containers()
            .await
            .map_err(|error| Error::Unavailable(error.to_string()))?;
        let mut output = StepOutput::default();
        for service in services {
            let Some(container) = all.iter().find(|container| container.task.service_id == *service) else {
                output.notes.push(format!(
                    "a container could not be recreated on {board}: see docker ps -a"
                ));
                continue;
            };
            if container.state == LocalState::Created
                && let Err(error) = local.start(container).await
            {
                output.notes.push(format!(
                    "container {} failed to start on {board}: {error}",
                    container.task.name()
                ));
            }
        }
        Ok(output)
    }
}
