//! On the leader, attempts the current step of each operation until it has an outcome.

use crate::retries::Retries;
use crate::steps::last_event;
use async_trait::async_trait;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{Operation, Progress, Step, StepEvent, StepOutput};
use model::OperationId;
use model::errdefs::Error;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

/// A manager's store, and its way to the boards.
#[async_trait]
pub trait Leader: Send + Sync + 'static {
    /// The admitted steps without an outcome, by operation and number; none unless this manager leads.
    fn open_steps(&self) -> BTreeMap<(OperationId, u32), Step>;
    /// True while the planner makes the operation wait.
    fn is_waiting(&self, operation: &OperationId) -> bool;
    /// Passes an event of a step to the planner.
    fn report(&self, operation: &OperationId, number: u32, event: StepEvent);
    /// Reads an operation, once a quorum has confirmed that this manager leads.
    async fn confirmed(&self, operation: &OperationId) -> Result<Operation, Error>;
    /// Performs the operation's current step, or follows it on its board. An error of the kind `Unavailable` leads to another attempt.
    async fn attempt(
        &self,
        operation: &Operation,
        step: &Step,
        reporter: &Reporter,
    ) -> Result<StepOutput, Error>;
}

/// Keeps one task for each open step. Dropping it ends the leader's own steps; those of boards go on.
pub struct Runner {
    leader: Arc<dyn Leader>,
    tasks: BTreeMap<(OperationId, u32), AbortOnDropHandle<()>>,
}

impl Runner {
    /// A runner without tasks.
    pub fn new(leader: impl Leader) -> Self {
        Self {
            leader: Arc::new(leader),
            tasks: BTreeMap::new(),
        }
    }

    /// Starts and ends tasks, so that they match the open steps.
    pub fn reconcile(&mut self) {
        let (leader, steps) = (&self.leader, self.leader.open_steps());
        self.tasks
            .retain(|key, task| steps.contains_key(key) && !task.is_finished());
        for ((operation, number), step) in steps {
            self.tasks.entry((operation.clone(), number)).or_insert_with(|| {
                let reporter = Reporter {
                    leader: leader.clone(),
                    operation,
                    number,
                    retries: Mutex::new(Retries::new()),
                };
                AbortOnDropHandle::new(tokio::spawn(run(reporter, step)))
            });
        }
    }
}

/// Takes the progress of a step's attempts.
pub struct Reporter {
    leader: Arc<dyn Leader>,
    operation: OperationId,
    number: u32,
    retries: Mutex<Retries>,
}

impl Reporter {
    /// Reports progress.
    pub fn report(&self, progress: Progress) {
        self.retries.lock().note(&progress);
        self.send(StepEvent::Progress(progress));
    }

    /// Reports the progress of a step on the board with this name, and returns its result.
    ///
    /// # Errors
    /// The step's or the stream's error; 503 if the step was interrupted, or its events end early.
    pub async fn follow(
        &self,
        board: &str,
        mut events: BoxStream<'static, Result<StepEvent, Error>>,
    ) -> Result<StepOutput, Error> {
        while let Some(event) = events.next().await {
            match event? {
                StepEvent::Progress(progress) => self.report(progress),
                StepEvent::Done(output) => return Ok(output),
                StepEvent::Interrupted(reason) => return Err(Error::Unavailable(reason)),
                StepEvent::Failed(reason) => return Err(Error::Internal(reason)),
            }
        }
        Err(Error::Unavailable(format!("the connection to {board} was lost")))
    }

    fn send(&self, event: StepEvent) {
        self.leader.report(&self.operation, self.number, event);
    }
}

async fn run(reporter: Reporter, step: Step) {
    let outcome = loop {
        let begun = Instant::now();
        let reason = match last_event(attempt(&reporter, &step).await) {
            StepEvent::Interrupted(reason) => reason,
            outcome => break outcome,
        };
        let is_waiting = reporter.leader.is_waiting(&reporter.operation);
        let delay = reporter.retries.lock().delay_after(begun.elapsed(), is_waiting);
        let Some(delay) = delay else {
            break StepEvent::Failed(reason);
        };
        tracing::debug!(operation = %reporter.operation, %reason, "a step was interrupted, retrying");
        reporter.send(StepEvent::Interrupted(reason));
        sleep(delay).await;
    };
    reporter.send(outcome);
}

async fn attempt(reporter: &Reporter, step: &Step) -> Result<StepOutput, Error> {
    // A board forgets the numbers when it restarts, so it can't be relied on to refuse a partitioned leader.
    let operation = reporter.leader.confirmed(&reporter.operation).await?;
    if operation.status.step_number != reporter.number || operation.status.admitted_step().is_none() {
        return Err(Error::Unavailable("the step was withdrawn".to_owned()));
    }
    reporter.leader.attempt(&operation, step, reporter).await
}
