//! An update that the managers perform: the client only brings the bundle, and watches.

use super::boards::boards_of;
use super::rollout::{CHECK_INTERVAL, Follower, Rollout};
use super::source::Source;
use anyhow::{Context as _, bail};
use client::ApiClient;
use client::operations::{NotDone, Polled, Watch, retry};
use management::api;
use management::rollout::ClusterNode;
use management::{BundlePlaces, Operation, OperationSpec, OperationState, UpdateSystem};
use model::{Node, NodeId, OperationId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The operation that is installing this version.
///
/// # Errors
/// If another version is being installed.
pub(super) async fn running(api_client: &ApiClient, version: &str) -> anyhow::Result<Option<OperationId>> {
    let all = api_client.call(api::operations()).await?;
    for Operation { id, spec, title, .. } in all.into_iter().filter(|one| !one.status.state.has_ended()) {
        match spec {
            OperationSpec::UpdateSystem(spec) if spec.bundle.version == version => return Ok(Some(id)),
            OperationSpec::UpdateSystem(_) => {
                bail!("\"{title}\" is under way: wait for it, or run bramble operation cancel {id}")
            }
            _ => {}
        }
    }
    Ok(None)
}

pub(super) async fn start(
    api_client: &ApiClient,
    rollout: &Rollout,
    follower: &mut dyn Follower,
) -> anyhow::Result<OperationId> {
    let mut bundle = BundlePlaces {
        version: rollout.manifest.version.clone(),
        ..BundlePlaces::default()
    };
    match &rollout.source {
        Source::Url(url) | Source::OnTheWay(url) => bundle.url = Some(url.clone()),
        Source::File(_) => bundle.holders.push(
            upload(api_client, rollout, follower)
                .await
                .context("the update was not started")?,
        ),
    }
    let (id, minutes) = (OperationId::generate(&mut rand::rng()), rollout.minutes);
    let spec = OperationSpec::UpdateSystem(UpdateSystem {
        bundle,
        minutes,
        to_latest: matches!(rollout.source, Source::OnTheWay(_)),
    });
    let started = retry(
        || api_client.call(api::start_operation(id.as_str(), &spec)),
        |error| follower.note(&format!("waiting for the cluster: {error}")),
    )
    .await;
    started.context("the update was not started").map(|_| id)
}

/// Sends the bundle to one board, which verifies it, and returns that board.
async fn upload(
    api_client: &ApiClient,
    rollout: &Rollout,
    follower: &mut dyn Follower,
) -> anyhow::Result<NodeId> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let boards = nodes
        .iter()
        .map(ClusterNode::of)
        .filter(|board| board.version.is_some() && board.ready && !board.trial);
    let board = boards.max_by_key(|board| (board.is_due(&rollout.manifest.version), board.leader));
    let board = board.context("no board can take the bundle now")?;
    let sent = Arc::new(AtomicU64::new(0));
    let count = sent.clone();
    let upload = rollout
        .source
        .upload(move |percent| count.store(percent, Ordering::Relaxed))
        .await?;
    let reporting = async {
        loop {
            follower.note(&format!(
                "sending the bundle to {}: {} %",
                board.name,
                sent.load(Ordering::Relaxed) / 10 * 10
            ));
            sleep(CHECK_INTERVAL).await;
        }
    };
    let sending = timeout(
        Duration::from_secs(rollout.minutes.saturating_mul(60)),
        api_client.upload(api::keep_bundle(&board.id), upload, |_| {}),
    );
    let ended = tokio::select! {
        ended = sending => ended,
        never = reporting => match never {},
    };
    ended
        .context("timed out")
        .and_then(|ended| Ok(ended?))
        .with_context(|| board.name.clone())?;
    Ok(board.id.as_str().into())
}

/// Shows an update until it ends. The cluster may be silent for `patience`, as the board that answers restarts too.
pub(super) async fn follow(
    api_client: &ApiClient,
    id: &OperationId,
    patience: Duration,
    follower: &mut dyn Follower,
) -> anyhow::Result<()> {
    let mut watch = Watch::new(api_client, id.as_str()).with_patience(patience);
    loop {
        match watch.poll().await? {
            Polled::Current(operation) => {
                if let Ok(nodes) = api_client.get::<Vec<Node>>("/nodes").await {
                    let (boards, note) = boards_of(&operation, &nodes).unwrap_or_default();
                    follower.boards(&boards);
                    note.inspect(|note| follower.note(note));
                }
                match operation.status.reported_state() {
                    OperationState::Done => return Ok(()),
                    state if state.has_ended() => {
                        let error = operation.status.error.as_deref();
                        let message = error.unwrap_or("the update was cancelled").to_owned();
                        return Err(NotDone { state, message }.into());
                    }
                    _ => {}
                }
            }
            Polled::Outage(error) => follower.note(&format!("waiting for the cluster: {error}")),
        }
        sleep(CHECK_INTERVAL).await;
    }
}
