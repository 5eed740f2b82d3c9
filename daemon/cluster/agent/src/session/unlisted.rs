//! Offers the leader the standalone containers that it doesn't list. It adopts them, like those of a board that joins, and lists them again.

use crate::worker::Worker;
use model::{Task, TaskId};
use rpc::proto::AdoptCall;
use rpc::proto::sessions_client::SessionsClient;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::slice;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// Before they are offered again: what was in their way may be gone.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Offers them for as long as the session lasts: all at once, so that each gets its addresses back, and one by one if the leader refuses that.
pub(super) async fn offer(worker: &Worker, mut client: SessionsClient<Channel>) -> Infallible {
    let mut unlisted = worker.unlisted();
    loop {
        let tasks = worker.unlisted_tasks();
        if !tasks.is_empty() && adopt(&mut client, &tasks).await.is_err() {
            for task in &tasks {
                // One that was listed meanwhile may have been removed since.
                if !unlisted.borrow().contains_key(&task.id) {
                    continue;
                }
                let refused = adopt(&mut client, slice::from_ref(task)).await.err();
                let refused = refused.filter(|status| status.code() != Code::Unavailable);
                let why = refused.map(|status| format!("{}: {}", task.name(), status.message()));
                worker.explain_unlisted(&task.id, why);
            }
        }
        let offered: BTreeSet<TaskId> = tasks.into_iter().map(|task| task.id).collect();
        let others = unlisted.wait_for(|now| now.keys().any(|id| !offered.contains(id)));
        let _ = tokio::time::timeout(RETRY_INTERVAL, others).await;
    }
}

async fn adopt(client: &mut SessionsClient<Channel>, tasks: &[Task]) -> Result<(), Status> {
    let call = |task: &Task| AdoptCall {
        task: rpc::encode(task),
        ..AdoptCall::default()
    };
    let calls: Vec<AdoptCall> = tasks.iter().map(call).collect();
    client.adopt(tokio_stream::iter(calls)).await.map(drop)
}
