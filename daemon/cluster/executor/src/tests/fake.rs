//! A cluster of one board and successive leaders. The test is the planner.

use crate::{BackupSlot, Board, Leader, Reporter, Runner, StepContext, Steps};
use async_trait::async_trait;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{
    Action, Operation, OperationSpec, Progress, Step, StepEvent, StepOutput, StepRequest, Waiting,
};
use model::errdefs::Error;
use model::{OperationId, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The chunks that a backup step transfers.
pub const CHUNKS: u64 = 100;
const CHUNK_TIME: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct State {
    operations: BTreeMap<OperationId, Operation>,
    term: u32,
    /// None while the board is off.
    daemon: Option<Daemon>,
    has_leader: bool,
    /// The outcomes that the current leader knows.
    outcomes: BTreeMap<(OperationId, u32), StepEvent>,
    /// The interruptions that any leader has seen.
    pub interruptions: usize,
    /// The chunks of all attempts.
    pub transferred: u64,
    /// The next attempts, last first: each fails with the error after so many chunks.
    pub faults: Vec<(u64, Error)>,
    /// What the board has done.
    pub log: Vec<String>,
}

#[derive(Clone)]
struct Daemon {
    steps: Arc<Steps<FakeBoard>>,
    power_cut: CancellationToken,
}

#[derive(Clone)]
pub struct Cluster(pub Arc<watch::Sender<State>>);

impl Cluster {
    pub fn start() -> Self {
        let cluster = Self(Arc::new(watch::Sender::new(State::default())));
        cluster.power_on();
        cluster
    }

    pub fn power_on(&self) {
        let daemon = Daemon {
            steps: Arc::new(Steps::new(BackupSlot::default())),
            power_cut: CancellationToken::new(),
        };
        self.0.send_modify(|state| state.daemon = Some(daemon));
    }

    pub fn power_off(&self) {
        self.0
            .send_modify(|state| state.daemon.take().unwrap().power_cut.cancel());
    }

    /// Earlier leaders lose their quorum, but keep their connections until they are dropped.
    pub fn elect(&self) -> Runner {
        self.0.send_modify(|state| {
            state.term += 1;
            state.has_leader = true;
            state.outcomes.clear();
        });
        let (cluster, term) = (self.clone(), self.0.borrow().term);
        let mut runner = Runner::new(FakeLeader { cluster, term });
        runner.reconcile();
        runner
    }

    pub fn kill(&self, leader: Runner) {
        self.0.send_modify(|state| state.has_leader = false);
        drop(leader);
    }

    /// Gives an operation its next step.
    pub fn plan(&self, id: &str, action: Action) {
        let new = Operation::new(
            id.into(),
            OperationSpec::CheckBackups,
            id.to_owned(),
            Timestamp::default(),
        );
        self.0.send_modify(|state| {
            let status = &mut state.operations.entry(id.into()).or_insert(new).status;
            status.step_number += 1;
            status.step = Some(Step::on(&"board".into(), action));
            status.waiting = None;
        });
    }

    /// Makes an operation wait for another operation, or else for the board.
    pub fn hold(&self, id: &str, behind: Option<&str>) {
        let waiting = Waiting {
            operation: behind.map(OperationId::from),
            message: String::new(),
        };
        self.0.send_modify(|state| {
            let operation = state.operations.get_mut(&OperationId::from(id)).unwrap();
            operation.status.waiting = Some(waiting);
        });
    }

    /// Sends a request to the board.
    pub fn ask(&self, id: &str, number: u32, action: Action) -> Result<BoxStream<'static, StepEvent>, Error> {
        let daemon = self.0.borrow().daemon.clone();
        let Daemon { steps, power_cut } = daemon.ok_or_else(board_is_off)?;
        let cluster = self.clone();
        steps.perform(
            Arc::new(FakeBoard { cluster, power_cut }),
            StepRequest::new(id.into(), number, action),
        )
    }

    pub async fn until(&self, condition: impl FnMut(&State) -> bool) {
        let mut states = self.0.subscribe();
        let reached = timeout(Duration::from_secs(24 * 3600), states.wait_for(condition)).await;
        assert!(reached.is_ok(), "not reached: {:?}", self.log());
    }

    pub async fn outcome(&self, id: &str, number: u32) -> StepEvent {
        let key = (OperationId::from(id), number);
        self.until(|state| state.outcomes.contains_key(&key)).await;
        self.0.borrow().outcomes[&key].clone()
    }

    pub fn log(&self) -> Vec<String> {
        self.0.borrow().log.clone()
    }

    pub fn transferred(&self) -> u64 {
        self.0.borrow().transferred
    }
}

fn board_is_off() -> Error {
    Error::Unavailable("the board is off".to_owned())
}

struct FakeBoard {
    cluster: Cluster,
    power_cut: CancellationToken,
}

impl FakeBoard {
    fn log(&self, context: &StepContext, verb: &str) {
        let line = format!("{} {verb}", context.operation);
        self.cluster.0.send_modify(|state| state.log.push(line));
    }

    async fn transfer(&self, context: &StepContext) -> Result<StepOutput, Error> {
        let mut fault = None;
        self.cluster.0.send_modify(|state| fault = state.faults.pop());
        let (chunks, result) = match fault {
            Some((chunks, error)) => (chunks, Err(error)),
            None => (CHUNKS, Ok(StepOutput::default())),
        };
        for current in 1..=chunks {
            context.report(Progress {
                mentions: Vec::new(),
                message: "db".to_owned(),
                current,
                total: CHUNKS,
            });
            sleep(CHUNK_TIME).await;
            self.cluster.0.send_modify(|state| state.transferred += 1);
        }
        result
    }
}

#[async_trait]
impl Board for FakeBoard {
    type Kept = ();

    fn is_settled(_: &()) -> bool {
        true
    }

    async fn act(
        &self,
        context: &StepContext,
        _kept: &mut (),
        request: StepRequest,
    ) -> Result<StepOutput, Error> {
        if !matches!(request.action, Action::Backup(_)) {
            self.log(context, "settles");
            return Ok(StepOutput::default());
        }
        self.log(context, "begins");
        let work = context.cancellable(self.transfer(context));
        let result = self
            .power_cut
            .run_until_cancelled(work)
            .await
            .ok_or_else(board_is_off)?;
        // The clean-up takes time too.
        sleep(Duration::from_secs(5)).await;
        self.log(context, if result.is_ok() { "ends" } else { "stops" });
        result
    }

    async fn operations_by_leader(&self) -> Option<Vec<Operation>> {
        let state = self.cluster.0.borrow();
        state
            .has_leader
            .then(|| state.operations.values().cloned().collect())
    }
}

struct FakeLeader {
    cluster: Cluster,
    term: u32,
}

#[async_trait]
impl Leader for FakeLeader {
    fn open_steps(&self) -> BTreeMap<(OperationId, u32), Step> {
        let state = self.cluster.0.borrow();
        let admitted = state.operations.values().filter_map(|operation| {
            let key = (operation.id.clone(), operation.status.step_number);
            Some((key, operation.status.admitted_step()?.clone()))
        });
        admitted
            .filter(|(key, _)| !state.outcomes.contains_key(key))
            .collect()
    }

    fn is_waiting(&self, operation: &OperationId) -> bool {
        self.cluster.0.borrow().operations[operation]
            .status
            .waiting
            .is_some()
    }

    fn report(&self, operation: &OperationId, number: u32, event: StepEvent) {
        self.cluster.0.send_modify(|state| {
            state.interruptions += usize::from(matches!(event, StepEvent::Interrupted(_)));
            if event.is_outcome() && state.term == self.term {
                state.outcomes.insert((operation.clone(), number), event);
            }
        });
    }

    async fn confirmed(&self, operation: &OperationId) -> Result<Operation, Error> {
        let state = self.cluster.0.borrow();
        match state.term == self.term {
            true => Ok(state.operations[operation].clone()),
            false => Err(Error::Unavailable("no quorum".to_owned())),
        }
    }

    async fn attempt(
        &self,
        operation: &Operation,
        step: &Step,
        reporter: &Reporter,
    ) -> Result<StepOutput, Error> {
        let (id, number) = (operation.id.as_str(), operation.status.step_number);
        let events = self.cluster.ask(id, number, step.action.clone())?;
        let events = events.map(Ok).boxed();
        reporter.follow("board", events).await
    }
}
