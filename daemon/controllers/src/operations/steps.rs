//! Runs the steps that the leader sends to this board, and settles those that no leader tracks any more.

use super::Effects;
use executor::{BackupSlot, Board as _, Steps};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{Action, StepEvent, StepRequest};
use model::OperationId;
use server::Error;
use std::collections::BTreeSet;
use std::sync::Arc;
use volumes::move_decisions::commits_orphan;

/// The steps of operations that this board performs.
pub struct BoardSteps {
    steps: Steps<Effects>,
    effects: Arc<Effects>,
}

impl BoardSteps {
    pub(crate) fn new(effects: Effects, slot: BackupSlot) -> Self {
        Self {
            steps: Steps::new(slot),
            effects: Arc::new(effects),
        }
    }

    /// Begins a step unless it has begun, and returns its events.
    ///
    /// # Errors
    /// Those of [`Steps::perform`].
    pub fn perform(&self, request: StepRequest) -> Result<BoxStream<'static, StepEvent>, Error> {
        self.steps.perform(self.effects.clone(), request)
    }

    /// Settles transfers that no leader tracks any more: the board has left its cluster, or the managers were
    /// restored to an earlier state.
    pub(crate) async fn settle_orphans(&self) {
        let volumes = &self.effects.volumes;
        let journals = volumes.direct().journals();
        let mut open: BTreeSet<OperationId> = journals.keys().cloned().collect();
        open.extend(self.steps.unsettled());
        let staging = volumes.on_disk(|volumes| Ok(volumes.staging_operations()));
        open.extend(staging.await.unwrap_or_default());
        if open.is_empty() {
            return;
        }

        let Some(known) = self.effects.operations_by_leader().await else {
            return;
        };
        let own_id = self.effects.cluster.node.id();
        for id in open {
            let decision = match known.iter().find(|one| one.id == id) {
                Some(operation) => operation.status.commits_alone(&own_id),
                None => Some(journals.get(&id).is_some_and(commits_orphan)),
            };
            if let Some(committed) = decision {
                self.settle_alone(id, committed).await;
            }
        }
    }

    async fn settle_alone(&self, operation: OperationId, committed: bool) {
        tracing::info!(%operation, committed, "settling a volume transfer that the leader no longer tracks");
        let request = StepRequest::new(operation.clone(), u32::MAX, Action::Settle { committed });
        let Ok(events) = self.perform(request) else {
            return;
        };

        let last = events.fold(None, async |_, event| Some(event)).await;
        if let Some(StepEvent::Failed(error) | StepEvent::Interrupted(error)) = last {
            tracing::warn!(%operation, error, "settling a volume transfer failed, retrying");
        }
    }
}
