//! On the leader, runs the current step of each operation, and reports its outcome to the planner.

use crate::Backend;
use containers::Cluster as _;
use futures::StreamExt as _;
use manager::Manager;
use model::{Action, Hidden, Node, OperationId, Step, StepEvent, StepRequest};
use node::loop_inputs::Inputs;
use server::Error;
use server::backend::Stream;
use server::backend::operations::Operations as _;
use server::peers::{Target, calls};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

/// The retry interval of a step.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// A step fails when its attempts have been interrupted for so long. A board that is down ends its step sooner, by the plan.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// Keeps one task for each current step.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let mut tasks = BTreeMap::new();
    loop {
        let steps = manager.open_steps();
        tasks.retain(|key, task: &mut AbortOnDropHandle<()>| steps.contains_key(key) && !task.is_finished());
        for (key, step) in steps {
            tasks.entry(key.clone()).or_insert_with(|| {
                AbortOnDropHandle::new(tokio::spawn(run(backend.clone(), manager.clone(), key, step)))
            });
        }
        inputs.changed().await;
    }
}

/// Attempts a step until it has an outcome.
async fn run(backend: Arc<Backend>, manager: Manager, (operation, number): (OperationId, u32), step: Step) {
    let request = StepRequest {
        operation: operation.clone(),
        number,
        action: step.action.clone(),
        registry_auth: login_for(&manager, &operation, &step),
    };
    let mut interrupted_since = None;
    loop {
        let begun = Instant::now();
        let event = match attempt(&backend, &manager, &step, &request).await {
            Ok(event) => event,
            Err(error) if matches!(error.kind(), Error::Unavailable(_)) => {
                StepEvent::Interrupted(error.to_string())
            }
            Err(error) => StepEvent::Failed(error.to_string()),
        };
        let StepEvent::Interrupted(reason) = &event else {
            return manager.report_step(&operation, number, event);
        };
        tracing::debug!(%operation, number, reason, "a step was interrupted, retrying");
        // An attempt that lasted so long has made progress.
        let earlier = interrupted_since.filter(|_| begun.elapsed() < RETRY_TIMEOUT / 2);
        let since = *interrupted_since.insert(earlier.unwrap_or_else(Instant::now));
        if since.elapsed() > RETRY_TIMEOUT {
            return manager.report_step(&operation, number, StepEvent::Failed(reason.clone()));
        }
        manager.report_step(&operation, number, event);
        sleep(RETRY_INTERVAL).await;
    }
}

/// The registry login of the service whose update pulls an image. The board has the login already, as it runs the service.
fn login_for(manager: &Manager, operation: &OperationId, step: &Step) -> Option<Hidden<String>> {
    let view = manager.store().view();
    let Action::Pull(images) = &step.action else {
        return None;
    };
    let (tagged, _) = model::tag_and_digest(images.first()?)?;
    let services = view
        .operation(operation)?
        .updated_services()
        .filter_map(|id| view.service(id));
    let mut own = services
        .filter(|service| model::tag_and_digest(service.spec.image()).is_some_and(|(own, _)| own == tagged));
    own.find_map(|service| view.login_of(service))
}

/// Has a step performed, and returns its last event.
async fn attempt(
    backend: &Backend,
    manager: &Manager,
    step: &Step,
    request: &StepRequest,
) -> Result<StepEvent, Error> {
    // A partitioned leader must not repeat a step that its successor has already passed.
    let cluster = manager.merged().await?;
    let operation = cluster
        .operations()
        .into_iter()
        .find(|one| one.id == request.operation);
    let operation = operation.ok_or_else(|| Error::not_found("the operation"))?;
    if let Action::Backup(work) = &step.action {
        let report =
            |progress| manager.report_step(&request.operation, request.number, StepEvent::Progress(progress));
        let done = backend.perform_backup_step(step.node.as_ref(), (&cluster, &operation, work), report);
        return Box::pin(done).await.map(StepEvent::Done);
    }
    let Some(node) = &step.node else {
        return Box::pin(super::on_leader::perform(
            manager,
            &cluster,
            &operation,
            &step.action,
        ))
        .await
        .map(StepEvent::Done);
    };
    let node = cluster.view.node(node);
    let node = node.ok_or_else(unknown_board)?;
    let mut events = match backend.is_me(node) {
        true => backend.perform(request.clone()).await?,
        false => ask(backend, node, request).await?,
    };
    let board = &node.description.hostname;
    while let Some(Ok(event)) = events.next().await {
        if event.is_last() {
            return Ok(event);
        }
        manager.report_step(&request.operation, request.number, event);
    }
    Err(Error::Unavailable(format!("the connection to {board} was lost")))
}

impl Backend {
    /// The bytes that new volumes may take on another board.
    pub(crate) async fn room_of(&self, node: &Node) -> Result<u64, Error> {
        let request = StepRequest {
            operation: OperationId::generate(&mut rand::rng()),
            number: 0,
            action: Action::Measure(Vec::new()),
            registry_auth: None,
        };
        match ask(self, node, &request)
            .await?
            .fold(None, async |_, event| event.ok())
            .await
        {
            Some(StepEvent::Done(output)) => Ok(output.room),
            _ => Err(Error::Unavailable(format!(
                "{} did not report its free space",
                node.description.hostname
            ))),
        }
    }
}

fn unknown_board() -> Error {
    Error::NotFound("the board is not in the cluster".to_owned())
}

async fn ask(backend: &Backend, node: &Node, request: &StepRequest) -> Result<Stream<StepEvent>, Error> {
    let call = calls::perform_step(request);
    let lines = backend.peers().call(Target::Node(node), call).await?;
    Ok(Box::pin(lines.map(|line| {
        serde_json::from_str(&line?).map_err(|error| error.to_string())
    })))
}
