//! The steps that a board performs.
//!
//! A step runs detached, and each request for it only follows its events, so a new leader finds the step in progress, or its outcome. A
//! later step of the same operation cancels the running step, and an earlier step is rejected.

use crate::BackupSlot;
use crate::withdrawal::withdrawn;
use async_trait::async_trait;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{Action, Operation, Progress, StepEvent, StepOutput, StepRequest};
use model::OperationId;
use model::errdefs::Error;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, watch};
use tokio::time::Instant;
use tokio_stream::wrappers::WatchStream;
use tokio_util::sync::CancellationToken;

/// The number of operations whose last step is remembered.
const MAX_OPERATIONS: usize = 128;

/// The effects of steps on a board, and the board's way to the leader.
#[async_trait]
pub trait Board: Send + Sync + 'static {
    /// What the steps of one operation keep in memory. After a restart of the daemon they do without it.
    type Kept: Default + Send + 'static;

    /// True if nothing is kept that a later step has to settle.
    fn is_settled(kept: &Self::Kept) -> bool;
    /// Performs a step. The future is not dropped: a cancelled step cleans up, and then returns.
    async fn act(
        &self,
        context: &StepContext,
        kept: &mut Self::Kept,
        request: StepRequest,
    ) -> Result<StepOutput, Error>;
    /// All operations, as a leader with a quorum has them; none while no leader answers.
    async fn operations_by_leader(&self) -> Option<Vec<Operation>>;
}

/// A step while it runs.
#[derive(Clone)]
pub struct StepContext {
    /// The step's operation.
    pub operation: OperationId,
    /// Cancelled when the step is withdrawn, or a later step of the operation arrives. That step waits for this step to return.
    pub cancel: CancellationToken,
    events: watch::Sender<StepEvent>,
}

impl StepContext {
    /// Reports progress. Does not block.
    pub fn report(&self, progress: Progress) {
        self.events.send_replace(StepEvent::Progress(progress));
    }

    /// Runs work that may be dropped at any point, until the step is cancelled.
    ///
    /// # Errors
    /// The work's error; 503 if the step was cancelled.
    pub async fn cancellable<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let done = self.cancel.run_until_cancelled(work).await;
        done.unwrap_or_else(|| Err(cancelled()))
    }
}

/// Counts as an interruption, so the step begins again if a leader still wants it.
fn cancelled() -> Error {
    Error::Unavailable("the step was cancelled".to_owned())
}

/// The event that ends an attempt with this result.
pub(crate) fn last_event(result: Result<StepOutput, Error>) -> StepEvent {
    match result {
        Ok(output) => StepEvent::Done(output),
        Err(error) if matches!(error.kind(), Error::Unavailable(_)) => {
            StepEvent::Interrupted(error.to_string())
        }
        Err(error) => StepEvent::Failed(error.to_string()),
    }
}

/// The newest step of each operation.
pub struct Steps<B: Board> {
    newest: Mutex<BTreeMap<OperationId, Entry<B>>>,
    slot: BackupSlot,
}

struct Entry<B: Board> {
    number: u32,
    begun: Instant,
    events: watch::Receiver<StepEvent>,
    /// Has a receiver for each stream of events.
    followers: watch::Sender<()>,
    cancel: CancellationToken,
    /// Locked while a step runs.
    kept: Arc<AsyncMutex<B::Kept>>,
}

impl<B: Board> Entry<B> {
    /// True if no step runs, and none has left something that a later step has to settle.
    fn is_idle(&self) -> bool {
        let kept = self.kept.try_lock();
        self.events.borrow().is_last() && kept.is_ok_and(|kept| B::is_settled(&kept))
    }

    /// The stream ends with the sender, which the step's task drops after the last event.
    fn follow(&self) -> BoxStream<'static, StepEvent> {
        let follower = self.followers.subscribe();
        Box::pin(WatchStream::new(self.events.clone()).map(move |event| {
            let _held = &follower;
            event
        }))
    }
}

impl<B: Board> Steps<B> {
    /// No steps yet. Backup steps will run in `slot`.
    pub fn new(slot: BackupSlot) -> Self {
        Self {
            newest: Mutex::new(BTreeMap::new()),
            slot,
        }
    }

    /// Begins a step unless it has begun, and returns its events.
    ///
    /// # Errors
    /// 409 if the board has seen a later step of the operation; 503 if too many operations are under way.
    pub fn perform(
        &self,
        board: Arc<B>,
        request: StepRequest,
    ) -> Result<BoxStream<'static, StepEvent>, Error> {
        let mut newest = self.newest.lock();
        let kept = match newest.get(&request.operation) {
            Some(entry) if entry.number > request.number => {
                return Err(Error::Conflict("the operation is past this step".to_owned()));
            }
            Some(entry)
                if entry.number == request.number
                    && !matches!(*entry.events.borrow(), StepEvent::Interrupted(_)) =>
            {
                return Ok(entry.follow());
            }
            Some(entry) => {
                entry.cancel.cancel();
                entry.kept.clone()
            }
            None => make_room::<B>(&mut newest).map(|()| Arc::default())?,
        };
        let (sender, events) = watch::channel(StepEvent::Progress(Progress::default()));
        let context = StepContext {
            operation: request.operation.clone(),
            cancel: CancellationToken::new(),
            events: sender,
        };
        let entry = Entry::<B> {
            number: request.number,
            begun: Instant::now(),
            events,
            followers: watch::Sender::new(()),
            cancel: context.cancel.clone(),
            kept: kept.clone(),
        };
        let (events, followers, slot) = (entry.follow(), entry.followers.clone(), self.slot.clone());
        newest.insert(request.operation.clone(), entry);
        tokio::spawn(async move {
            let mut kept = kept.lock().await;
            let result = if context.cancel.is_cancelled() {
                Err(cancelled())
            } else if matches!(request.action, Action::Backup(_)) {
                act_in_slot::<B>(&board, &context, &mut kept, request, &followers, &slot).await
            } else {
                board.act(&context, &mut kept, request).await
            };
            context.events.send_replace(last_event(result));
        });
        Ok(events)
    }

    /// The operations with a running step, or with something to settle.
    pub fn unsettled(&self) -> Vec<OperationId> {
        let newest = self.newest.lock();
        let busy = newest.iter().filter(|(_, entry)| !entry.is_idle());
        busy.map(|(id, _)| id.clone()).collect()
    }
}

/// Performs a backup step until it ends or is withdrawn. The slot stays taken while the step cleans up.
async fn act_in_slot<B: Board>(
    board: &B,
    context: &StepContext,
    kept: &mut B::Kept,
    request: StepRequest,
    followers: &watch::Sender<()>,
    slot: &BackupSlot,
) -> Result<StepOutput, Error> {
    let number = request.number;
    let work = async move {
        let _guard = match slot.try_acquire() {
            Ok(guard) => guard,
            Err(_) => {
                context.report(Progress::message("waiting for the board's other backup job"));
                let guard = context.cancel.run_until_cancelled(slot.acquire()).await;
                guard.ok_or_else(cancelled)?
            }
        };
        board.act(context, kept, request).await
    };
    let mut work = pin!(work);
    tokio::select! {
        result = &mut work => return result,
        () = withdrawn(board, &context.operation, number, followers, slot) => {}
    }
    tracing::info!(operation = %context.operation, number, "stopping a backup step that was withdrawn");
    context.cancel.cancel();
    work.await
}

fn make_room<B: Board>(newest: &mut BTreeMap<OperationId, Entry<B>>) -> Result<(), Error> {
    if newest.len() < MAX_OPERATIONS {
        return Ok(());
    }
    let idle = newest.iter().filter(|(_, entry)| entry.is_idle());
    let oldest = idle
        .min_by_key(|(_, entry)| entry.begun)
        .map(|(id, _)| id.clone());
    let oldest =
        oldest.ok_or_else(|| Error::Unavailable("this board is running too many operations".to_owned()))?;
    newest.remove(&oldest);
    Ok(())
}
