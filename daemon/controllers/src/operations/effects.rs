//! This board as the executor's [`Board`]: passes each kind of step to its controller.

use super::system::SystemUpdate;
use super::{followers, import};
use crate::transfers::Unsettled;
use crate::{Backups, ClusterAccess, Transfers, VolumeAccess};
use async_trait::async_trait;
use disks::Disks;
use executor::{Board, StepContext};
use management::{Action, BackupStep, Operation, StepOutput, StepRequest};
use node::LocalNodeState;
use runtime::Runtime;
use server::Error;
use server::peers::{Target, calls};
use std::sync::Arc;

/// The controllers that perform steps.
pub(crate) struct Effects {
    pub cluster: ClusterAccess,
    pub runtime: Runtime,
    pub disks: Disks,
    pub volumes: VolumeAccess,
    pub transfers: Arc<Transfers>,
    pub backups: Arc<Backups>,
}

#[async_trait]
impl Board for Effects {
    type Kept = Unsettled;

    fn is_settled(kept: &Unsettled) -> bool {
        kept.is_empty()
    }

    async fn act(
        &self,
        context: &StepContext,
        kept: &mut Unsettled,
        request: StepRequest,
    ) -> Result<StepOutput, Error> {
        let operation = &context.operation;
        let board = &self.cluster.node.config.hostname;
        let repository = request.repository.as_ref();
        let repository = || repository.ok_or_else(|| Error::invalid("the step names no repository"));

        match request.action {
            Action::Measure(volumes) => self.transfers.measure(volumes).await,
            Action::Copy(transfer) => self.transfers.copy_in_use(context, kept, &transfer).await,
            Action::Stop(transfer) => self.transfers.stop_users(operation, kept, &transfer).await,
            Action::Sync(transfer) => self.transfers.copy_at_rest(context, kept, &transfer).await,
            Action::Settle { committed } => self.transfers.settle(operation, kept, committed).await,
            Action::RemoveVolumes(volumes) => {
                self.transfers
                    .remove_volumes(operation, volumes, request.removed_app)
                    .await
            }

            Action::Pull(names) => {
                let login = request.registry_auth.as_ref();
                let pull = followers::pull_images(self.runtime.images(), board, context, &names, login);
                context.cancellable(Box::pin(pull)).await
            }
            Action::Start(services) => {
                let start = followers::start_containers(self.runtime.local(), board, &services);
                context.cancellable(Box::pin(start)).await
            }
            Action::System(step) => {
                let update = SystemUpdate {
                    cluster: &self.cluster,
                    images: self.runtime.images(),
                };
                Box::pin(update.perform(context, step)).await
            }
            Action::Settings(step) => {
                let node = &self.cluster.node;
                Box::pin(super::board_settings::perform(
                    node,
                    context,
                    step,
                    request.settings,
                ))
                .await
            }
            Action::Board(step) => {
                let board = crate::OwnBoard {
                    node: self.cluster.node.clone(),
                    runtime: self.runtime.clone(),
                };
                Box::pin(board.perform(step)).await
            }
            Action::Backup(BackupStep::Relocate { folder, .. }) => {
                Box::pin(self.backups.relocate(context, folder, repository()?)).await
            }
            Action::MoveSystem(step) => {
                let system_move = super::SystemMove {
                    node: &self.cluster.node,
                    disks: &self.disks,
                    volumes: self.volumes.direct(),
                };
                Box::pin(system_move.perform(context, step)).await
            }
            Action::Import(spec) => {
                Box::pin(import::perform(&self.disks, self.volumes.direct(), context, spec)).await
            }

            Action::Backup(
                step @ (BackupStep::Save(_) | BackupStep::Restore { .. } | BackupStep::Stage(_)),
            ) => {
                let job =
                    self.backups
                        .perform_step(context, request.number, &mut kept.held, &step, repository()?);
                Box::pin(job).await
            }
            Action::Backup(BackupStep::PutBack(spec)) => {
                Box::pin(self.backups.put_back(context, &spec, repository()?)).await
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
        let cluster = &self.cluster;
        match cluster.manager() {
            Ok(manager) if manager.leads() => Some(manager.merged().await.ok()?.operations()),
            _ if *cluster.node.state.borrow() == LocalNodeState::Inactive => Some(Vec::new()),
            _ => cluster
                .peers()
                .call(Target::Leader, calls::operations())
                .await
                .ok(),
        }
    }
}
