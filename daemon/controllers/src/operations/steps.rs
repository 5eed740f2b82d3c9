//! Steps that this board performs for operations.
//!
//! A step runs independently, and each request for it only follows its events, so a new leader finds the step in progress, or its
//! outcome. A later step of the same operation cancels the running one, and an earlier one is rejected.

use super::receive::Staged;
use crate::Backend;
use futures::StreamExt as _;
use model::{Action, Operation, OperationId, Progress, StepEvent, StepOutput, StepRequest};
use parking_lot::Mutex;
use runtime::Held;
use server::Error;
use server::backend::Stream;
use server::peers::{Target, calls};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, watch};
use tokio::time::Instant;
use tokio_stream::wrappers::WatchStream;
use tokio_util::sync::CancellationToken;
use volumes::move_decisions::commits_alone;

/// Operations whose last step is remembered.
const MAX_SLOTS: usize = 128;

/// The newest step of each operation.
#[derive(Default)]
pub(crate) struct Steps(Mutex<BTreeMap<OperationId, Slot>>);

struct Slot {
    number: u32,
    begun: Instant,
    events: watch::Receiver<StepEvent>,
    cancel: CancellationToken,
    /// Locked while a step runs.
    kept: Arc<AsyncMutex<Kept>>,
}

/// What the steps of one operation keep in memory. After a restart of the daemon they do without it.
#[derive(Default)]
pub(super) struct Kept {
    /// Copies that are not in place yet.
    pub staged: Vec<Staged>,
    /// Containers that were stopped.
    pub held: Vec<Held>,
}

/// A step while it runs.
#[derive(Clone)]
pub(crate) struct StepContext {
    pub operation: OperationId,
    /// Cancelled when a later step of the operation arrives, which waits for this one to return.
    pub cancel: CancellationToken,
    events: watch::Sender<StepEvent>,
}

impl StepContext {
    /// Reports progress. Does not block.
    pub fn report(&self, progress: Progress) {
        self.events.send_replace(StepEvent::Progress(progress));
    }

    /// Runs work that may be dropped at any point, until the step is cancelled.
    pub async fn cancellable<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let done = self.cancel.run_until_cancelled(work).await;
        done.unwrap_or_else(|| Err(Error::Conflict("the step was cancelled".to_owned())))
    }
}

impl Slot {
    /// True if no step runs, and none has left something that a later one has to settle.
    fn is_idle(&self) -> bool {
        let kept = self.kept.try_lock();
        self.events.borrow().is_last()
            && kept.is_ok_and(|kept| kept.staged.is_empty() && kept.held.is_empty())
    }
}

impl Steps {
    /// Begins a step unless it has begun, and returns its events.
    pub(super) fn perform(
        &self,
        backend: Arc<Backend>,
        request: StepRequest,
    ) -> Result<Stream<StepEvent>, Error> {
        let mut slots = self.0.lock();
        let kept = match slots.get(&request.operation) {
            Some(slot) if slot.number > request.number => {
                return Err(Error::Conflict("the operation is past this step".to_owned()));
            }
            Some(slot)
                if slot.number == request.number
                    && !matches!(*slot.events.borrow(), StepEvent::Interrupted(_)) =>
            {
                return Ok(until_last(slot.events.clone()));
            }
            Some(slot) => {
                slot.cancel.cancel();
                slot.kept.clone()
            }
            None => make_room(&mut slots).map(|()| Arc::default())?,
        };
        let (sender, events) = watch::channel(StepEvent::Progress(Progress::default()));
        let context = StepContext {
            operation: request.operation.clone(),
            cancel: CancellationToken::new(),
            events: sender,
        };
        let slot = Slot {
            number: request.number,
            begun: Instant::now(),
            events: events.clone(),
            cancel: context.cancel.clone(),
            kept: kept.clone(),
        };
        slots.insert(request.operation.clone(), slot);
        tokio::spawn(async move {
            let mut kept = kept.lock().await;
            let last = match Box::pin(backend.act(&context, &mut kept, request)).await {
                Ok(output) => StepEvent::Done(output),
                Err(error) if matches!(error.kind(), Error::Unavailable(_)) => {
                    StepEvent::Interrupted(error.to_string())
                }
                Err(error) => StepEvent::Failed(error.to_string()),
            };
            context.events.send_replace(last);
        });
        Ok(until_last(events))
    }
}

fn make_room(slots: &mut BTreeMap<OperationId, Slot>) -> Result<(), Error> {
    if slots.len() < MAX_SLOTS {
        return Ok(());
    }
    let idle = slots.iter().filter(|(_, slot)| slot.is_idle());
    let oldest = idle.min_by_key(|(_, slot)| slot.begun).map(|(id, _)| id.clone());
    let oldest =
        oldest.ok_or_else(|| Error::Unavailable("this board is running too many operations".to_owned()))?;
    slots.remove(&oldest);
    Ok(())
}

/// The stream ends with the sender, which the step's task drops after the last event.
fn until_last(events: watch::Receiver<StepEvent>) -> Stream<StepEvent> {
    Box::pin(WatchStream::new(events).map(Ok))
}

impl Backend {
    async fn act(
        &self,
        context: &StepContext,
        kept: &mut Kept,
        request: StepRequest,
    ) -> Result<StepOutput, Error> {
        // It has waited for the step before it, and a later one has come meanwhile.
        if context.cancel.is_cancelled() {
            return Err(Error::Conflict("the operation is past this step".to_owned()));
        }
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
                self.settle(&context.operation, &mut kept.held, committed).await
            }
            Action::Start(containers) => {
                context
                    .cancellable(Box::pin(self.start_containers(&containers)))
                    .await
            }
            Action::System(step) => Box::pin(self.perform_system_step(context, step)).await,
            Action::Import(import) => Box::pin(self.import(context, import)).await,
            Action::RemoveVolumes(volumes) => self.remove_volumes(volumes).await,
            Action::CreateReplicated(..)
            | Action::RemoveReplicated(_)
            | Action::Backup(_)
            | Action::StartRehearsal
            | Action::EndRehearsal
            | Action::RemoveNodes(_) => Err(Error::Invalid("this step must run on the leader".to_owned())),
        }
    }

    /// Settles transfers that no leader tracks any more: the board has left its cluster, or the managers were restored to an earlier state.
    pub(crate) async fn settle_orphans(&self) {
        let journals = self.runtime.volumes().journals();
        let mut open: BTreeSet<OperationId> = journals.keys().cloned().collect();
        open.extend(
            self.steps
                .0
                .lock()
                .iter()
                .filter(|(_, slot)| !slot.is_idle())
                .map(|(id, _)| id.clone()),
        );
        if open.is_empty() {
            return;
        }
        let Some(known) = self.operations_by_leader().await else {
            return;
        };
        let me = self.node.identity.borrow().node_id().to_owned();
        for id in open {
            let status = known.iter().find(|one| one.id == id).map(|one| &one.status);
            let Some(committed) = commits_alone(status, journals.get(&id), &me) else {
                continue;
            };
            tracing::info!(operation = %id, committed, "settling a volume transfer that the leader no longer tracks");
            self.settle_alone(id, committed).await;
        }
    }

    /// All operations by the leader's word: none outside a cluster, and no answer while no leader gives one.
    async fn operations_by_leader(&self) -> Option<Vec<Operation>> {
        match self.manager() {
            Ok(manager) if manager.leads() => Some(manager.merged().await.ok()?.operations()),
            _ if *self.node.state.borrow() == node::LocalNodeState::Inactive => Some(Vec::new()),
            _ => self.peers().call(Target::Leader, calls::operations()).await.ok(),
        }
    }

    async fn settle_alone(&self, operation: OperationId, committed: bool) {
        let request = StepRequest {
            operation: operation.clone(),
            number: u32::MAX,
            action: Action::Settle { committed },
            registry_auth: None,
        };
        let Ok(events) = self
            .shared()
            .and_then(|backend| self.steps.perform(backend, request))
        else {
            return;
        };
        if let Some(Ok(StepEvent::Failed(error) | StepEvent::Interrupted(error))) =
            events.fold(None, async |_, event| Some(event)).await
        {
            tracing::warn!(%operation, error, "settling a volume transfer failed, retrying");
        }
    }
}
