//! Figures of containers.

use super::mock_backend::{MockBackend, streamed};
use crate::backend::Stream;
use crate::{answer, router};
use bytes::Bytes;
use futures::StreamExt as _;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// `docker stats c1234`
async fn follow(mock_backend: &Arc<MockBackend>) -> Stream<Bytes> {
    let request = http::Request::builder()
        .uri("/containers/c1234/stats")
        .header("bramble-role", "view")
        .body(Bytes::new())
        .unwrap();
    let answer = answer(&router(mock_backend.clone()), streamed(request)).await;
    answer.into_body()
}

#[tokio::test(start_paused = true)]
async fn following_stats_lists_the_containers_once() {
    let mock_backend = Arc::new(MockBackend::default());
    let lines: Vec<_> = follow(&mock_backend).await.take(5).collect().await;
    assert!(lines.len() == 5 && lines.iter().all(Result::is_ok), "{lines:?}");
    assert_eq!(mock_backend.runtime.listed.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_containers_network_is_followed() {
    let mock_backend = Arc::new(MockBackend::default());
    let mut lines = follow(&mock_backend).await;
    for _ in 0..3 {
        let line = lines.by_ref().skip(2).next().await.unwrap().unwrap();
        assert!(String::from_utf8_lossy(&line).contains("eth0"), "{line:?}");
        mock_backend.runtime.restarts.fetch_add(1, Ordering::Relaxed);
    }
}
