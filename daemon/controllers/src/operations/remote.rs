//! Has another board perform a step.

use crate::ClusterAccess;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{Action, StepEvent, StepRequest};
use model::{Node, OperationId};
use server::Error;
use server::peers::{Target, calls};

/// Sends the step, and returns its events. They end early if the connection is lost.
pub(super) async fn perform(
    cluster: &ClusterAccess,
    node: &Node,
    request: &StepRequest,
) -> Result<BoxStream<'static, Result<StepEvent, Error>>, Error> {
    // A repository comes with the key of all backups.
    if request.repository.is_some() && !node.is_trusted() {
        return Err(Error::Forbidden(node.backup_refusal()));
    }

    let call = calls::perform_step(request);
    let lines = cluster.peers().call(Target::Node(node), call).await?;
    let lines = tokio_stream::StreamExt::map_while(lines, Result::ok);
    Ok(lines.map(|line| read_event(&line)).boxed())
}

fn read_event(line: &str) -> Result<StepEvent, Error> {
    serde_json::from_str(line)
        .map_err(|error| Error::Internal(format!("reading a board's report on a step: {error}")))
}

/// The bytes that new volumes may take on another board.
pub(crate) async fn room_of(cluster: &ClusterAccess, node: &Node) -> Result<u64, Error> {
    let id = OperationId::generate(&mut rand::rng());
    let request = StepRequest::new(id, 0, Action::Measure(Vec::new()));
    let events = Box::pin(perform(cluster, node, &request)).await?;

    match events.fold(None, async |_, event| event.ok()).await {
        Some(StepEvent::Done(output)) => Ok(output.room),
        _ => Err(Error::Unavailable(format!(
            "{} did not report its free space",
            node.description.hostname
        ))),
    }
}
