//! This board as the executor's [`Board`]: the effect of each kind of step.

use super::receive::Staged;
use crate::Backend;
use async_trait::async_trait;
use executor::{Board, StepContext};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{Action, BackupStep, Operation, StepEvent, StepOutput, StepRequest};
use model::OperationId;
use runtime::Held;
use server::Error;
use server::peers::{Target, calls};
use std::collections::BTreeSet;
use volumes::move_decisions::commits_orphan;

/// What the steps of one operation keep in memory.
#[derive(Default)]
pub struct Kept {
    /// Copies that are not in place yet.
    staged: Vec<Staged>,
    /// Containers that were stopped.
    held: Vec<Held>,
}

#[async_trait]
impl Board for Backend {
    type Kept = Kept;

    fn is_settled(kept: &Kept) -> bool {
        kept.staged.is_empty() && kept.held.is_empty()
    }

    async fn act(
        &self,
        context: &StepContext,
        kept: &mut Kept,
        request: StepRequest,
    ) -> Result<StepOutput, Error> {
        match request.action {
            Action::Measure(volumes) => self.measure(volumes).await,
            Action::Pull(images) => {
                context
                    .cancellable(Box::pin(self.pull_images(
                        context,
                        &images,
                        request.registry_auth.as_ref(),
                    )))
                    .await
            }
            Action::Copy(transfer) => self.copy_in_use(context, &mut kept.staged, &transfer).await,
            Action::Stop(transfer) => self.stop_users(context, &mut kept.held, transfer).await,
            Action::Sync(transfer) => self.copy_at_rest(context, &mut kept.staged, &transfer).await,
            Action::Settle { committed } => {
                self.discard_staged(&mut kept.staged).await;
                let output = self.settle(&context.operation, &mut kept.held, committed).await?;
                self.discard_staging(&context.operation).await;
                Ok(output)
            }
            Action::Start(containers) => {
                context
                    .cancellable(Box::pin(self.start_containers(&containers)))
                    .await
            }
            Action::System(step) => Box::pin(self.perform_system_step(context, step)).await,
            Action::Import(import) => Box::pin(self.import(context, import)).await,
            Action::RemoveVolumes(volumes) => self.remove_volumes(volumes).await,
            Action::Backup(
                step @ (BackupStep::Save(_) | BackupStep::Restore { .. } | BackupStep::Stage(_)),
            ) => {
                let repository = request
                    .repository
                    .ok_or_else(|| Error::invalid("the step names no repository"))?;
                Box::pin(self.perform_backup_step(
                    context,
                    request.number,
                    &mut kept.held,
                    &step,
                    &repository,
                ))
                .await
            }
            Action::Backup(BackupStep::PutBack(spec)) => {
                let repository = request
                    .repository
                    .ok_or_else(|| Error::invalid("the step names no repository"))?;
                Box::pin(self.put_back(context, &spec, &repository)).await
            }
            Action::CreateReplicated(..)
            | Action::RemoveReplicated(_)
            | Action::Backup(_)
            | Action::StartRehearsal
            | Action::EndRehearsal
            | Action::ReadLog(_)
            | Action::RemoveApp(_)
            | Action::RemoveNodes(_) => Err(Error::Invalid("this step must run on the leader".to_owned())),
        }
    }

    async fn operations_by_leader(&self) -> Option<Vec<Operation>> {
        match self.manager() {
            Ok(manager) if manager.leads() => Some(manager.merged().await.ok()?.operations()),
            _ if *self.node.state.borrow() == node::LocalNodeState::Inactive => Some(Vec::new()),
            _ => self.peers().call(Target::Leader, calls::operations()).await.ok(),
        }
    }
}

impl Backend {
    /// Begins a step unless it has begun, and returns its events.
    ///
    /// # Errors
    /// Those of [`executor::Steps::perform`].
    pub fn perform_step(&self, request: StepRequest) -> Result<BoxStream<'static, StepEvent>, Error> {
        self.steps.perform(self.shared()?, request)
    }

    /// Discards what a restore has left. The deletion goes on after the step, as the leader starts the app only then.
    async fn discard_staging(&self, operation: &OperationId) {
        let id = operation.clone();
        if let Err(error) = self.on_disk(move |volumes| volumes.discard_staging(&id)).await {
            tracing::warn!(%operation, %error, "discarding the files of a restore failed, retrying");
        }
        let volumes = self.runtime.volumes().clone();
        drop(tokio::task::spawn_blocking(move || volumes.empty_trash()));
    }

    /// Settles transfers that no leader tracks any more: the board has left its cluster, or the managers were restored to an earlier state.
    pub(crate) async fn settle_orphans(&self) {
        let journals = self.runtime.volumes().journals();
        let mut open: BTreeSet<OperationId> = journals.keys().cloned().collect();
        open.extend(self.steps.unsettled());
        let staging = self.on_disk(|volumes| Ok(volumes.staging_operations()));
        open.extend(staging.await.unwrap_or_default());
        if open.is_empty() {
            return;
        }
        let Some(known) = self.operations_by_leader().await else {
            return;
        };
        let me = self.node.identity.borrow().node_id().to_owned();
        for id in open {
            let decision = match known.iter().find(|one| one.id == id) {
                Some(operation) => operation.status.commits_alone(&me),
                None => Some(journals.get(&id).is_some_and(commits_orphan)),
            };
            let Some(committed) = decision else {
                continue;
            };
            tracing::info!(operation = %id, committed, "settling a volume transfer that the leader no longer tracks");
            self.settle_alone(id, committed).await;
        }
    }

    async fn settle_alone(&self, operation: OperationId, committed: bool) {
        let request = StepRequest::new(operation.clone(), u32::MAX, Action::Settle { committed });
        let Ok(events) = self.perform_step(request) else {
            return;
        };
        if let Some(StepEvent::Failed(error) | StepEvent::Interrupted(error)) =
            events.fold(None, async |_, event| Some(event)).await
        {
            tracing::warn!(%operation, error, "settling a volume transfer failed, retrying");
        }
    }
}
