//! Passes the proxy's reports on: guesses to the board's history, and sign-outs to the cluster, which tells the other boards.

use crate::Backend;
use client::ApiClient;
use model::settings::ROUTES_SIGNED_OUT;
use model::sign_in::SignedOut;
use model::{Backoff, ClusterSpec, HistoryEntry, Severity, Timestamp};
use proxy::Reports;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

/// While the cluster has no leader.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));

/// Follows the reports until `shutdown`.
pub async fn follow(
    reports: Reports,
    backend: Arc<Backend>,
    api_client: ApiClient,
    shutdown: CancellationToken,
) {
    tokio::select! {
        () = record_guesses(reports.guesses, &backend) => {}
        () = store_sign_outs(reports.signed_out, &api_client) => {}
        () = shutdown.cancelled() => {}
    }
}

async fn record_guesses(mut guesses: mpsc::Receiver<String>, backend: &Arc<Backend>) {
    while let Some(message) = guesses.recv().await {
        let board = &backend.node.config.hostname;
        // A kind of its own: the history limits each kind, and the internet must not crowd out the page's entries.
        let entry = HistoryEntry::event(Timestamp::now(), "board", board, "failed-sign-in", message);
        backend.history.add(HistoryEntry {
            severity: Some(Severity::Warning),
            ..entry
        });
    }
}

async fn store_sign_outs(mut reported: watch::Receiver<SignedOut>, api_client: &ApiClient) {
    while reported.changed().await.is_ok() {
        let own = reported.borrow_and_update().clone();
        let merge = |spec: &mut ClusterSpec| {
            let mut all = ROUTES_SIGNED_OUT.get(&*spec).unwrap_or_default();
            all.merge(&own);
            ROUTES_SIGNED_OUT.set(spec, Some(all));
        };
        let mut backoff = BACKOFF;
        while let Err(error) = Box::pin(api_client.change("/swarm", merge)).await {
            tracing::debug!(%error, "storing a sign-out failed, retrying");
            tokio::time::sleep(backoff.advance()).await;
        }
    }
}
