//! Container creation across failovers.

use super::asked;
use super::mock_backend::MockBackend;
use crate::peers::{IdempotencyKey, calls};
use crate::{Error, Place};
use model::ServiceId;
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt as _;

const PATH: &str = "/containers/create?name=c3";

/// A follower whose first `failures` leaders fail after they have received the request.
fn follower(failures: usize) -> Arc<MockBackend> {
    Arc::new(MockBackend {
        place: Some(Place::Elsewhere).into(),
        unanswered: vec![false; failures].into(),
        ..MockBackend::default()
    })
}

/// For each attempt, the service ids that the leader derives from its key.
fn attempts(follower: &MockBackend) -> Vec<Vec<ServiceId>> {
    let sent = follower.sent.borrow();
    let attempts = sent
        .iter()
        .filter(|request| request.uri() == calls::CREATE_CONTAINER);
    attempts
        .map(|request| IdempotencyKey::of(request.headers()).attempt_ids())
        .collect()
}

/// Waits for the request that discards abandoned attempts.
async fn discarded(follower: &MockBackend) -> Vec<ServiceId> {
    let is_discard = |request: &http::Request<_>| request.uri() == calls::DISCARD_CONTAINERS;
    let mut sent = follower.sent.subscribe();
    let sent = sent.wait_for(|sent| sent.last().is_some_and(is_discard));
    let sent = tokio::time::timeout(Duration::from_secs(3600), sent)
        .await
        .unwrap()
        .unwrap();
    serde_json::from_slice(sent.last().unwrap().body()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_retry_creates_the_container_and_discards_the_first_attempt() {
    let follower = follower(1);
    *follower.taken_for_leader.lock().unwrap() = Some(Arc::default());
    let request = http::Request::post(PATH).extension(crate::roles::Client::local());
    let request = request
        .body(axum::body::Body::from(r#"{"Image":"nginx:1.10"}"#))
        .unwrap();
    let answer = crate::router(follower.clone()).oneshot(request).await.unwrap();
    assert_eq!(answer.status(), 201);
    let attempts = attempts(&follower);
    let [first, second] = attempts.as_slice() else {
        panic!("{attempts:?}")
    };
    assert_eq!((first.len(), second.len()), (1, 2));
    assert_eq!(first[0], second[0]);
    assert_eq!(discarded(&follower).await, *first);
}

#[tokio::test(start_paused = true)]
async fn all_attempts_are_discarded_if_every_leader_fails() {
    let follower = follower(5);
    assert_eq!(asked(follower.clone(), "POST", PATH).await.0, 503);
    let (discarded, attempts) = (discarded(&follower).await, attempts(&follower));
    assert_eq!((attempts.len(), attempts.last()), (5, Some(&discarded)));
}

#[tokio::test(start_paused = true)]
async fn a_creation_that_its_client_abandons_is_discarded_after_an_outage() {
    let follower = follower(0);
    follower
        .leader_hangs
        .store(true, std::sync::atomic::Ordering::Relaxed);
    let mut sent = follower.sent.subscribe();
    tokio::select! {
        answer = asked(follower.clone(), "POST", PATH) => panic!("{answer:?}"),
        sent = sent.wait_for(|sent| !sent.is_empty()) => drop(sent.unwrap()),
    }
    *follower.place.lock().unwrap() = Some(Place::Nobody(Error::Unavailable("no leader".into())));
    tokio::time::sleep(Duration::from_secs(300)).await;
    *follower.place.lock().unwrap() = Some(Place::Elsewhere);
    assert_eq!(discarded(&follower).await, attempts(&follower)[0]);
}
