//! Standalone containers that are created while a leader is replaced, or when one was elected a moment ago.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use super::in_process::LocalTransport;
use super::two_managers::{self, NO_ELECTION, start};
use super::unanswered_plan::{beat, container, founding, tasks};
use controlapi::Request;
use controlapi::secrets_configs::Edit;
use controlapi::services::ServiceRequest;
use model::errdefs::{Error, Reason};
use model::{Hidden, SecretSpec, ServiceId, TaskState};
use state::{Transaction, View};
use std::time::Duration;
use store::Store;
use tokio::task::yield_now;

/// For an election to be over soon, and not to come by itself on a busy machine.
const ELECTION: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(1500));

#[tokio::test(flavor = "multi_thread")]
async fn the_next_leader_can_discard_what_the_last_one_began() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = two_managers::found(&stores, dir.path(), founding(), ELECTION).await;
    let (before, after) = (start(first.clone(), "n1"), start(second.clone(), "n2"));
    let id = ServiceId::from("chosen");
    let asked = ServiceRequest {
        id: Some(id.clone()),
        ..container("db")
    };
    let replaced = async {
        let replacing = async {
            tasks(&second, &id).await;
            while first.transfer_leadership().await.is_err() {
                yield_now().await;
            }
        };
        let (created, ()) = tokio::join!(before.create_container(asked), replacing);
        assert!(matches!(created, Err(Error::Unavailable(_))), "{created:?}");
        let mut status = second.status();
        let leads = status.wait_for(|status| status.is_leader).await.is_ok();
        assert!(leads && second.view().service(&id).is_some());
        let (mut views, ids) = (second.watch(), ["never begun".into(), id.clone()]);
        tokio::select! {
            discarded = after.discard_containers(&ids) => discarded.is_ok(),
            // There is no board that would end its task.
            gone = views.wait_for(|view| view.service(&id).is_none()) => gone.is_ok(),
        }
    };
    tokio::select! {
        never = beat(&before) => match never {},
        never = beat(&after) => match never {},
        is_gone = replaced => assert!(is_gone),
    }
    before.close().await;
    after.close().await;
}

/// A leader that hung, or whose cable was pulled, passes its request on to the next one when that has long answered another try.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_try_does_not_bring_back_what_was_removed() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = two_managers::found(&stores, dir.path(), founding(), NO_ELECTION).await;
    let manager = start(first.clone(), "n1");
    let create = async |id: &str| {
        let spec = SecretSpec {
            name: "password".to_owned(),
            data: Some(Hidden::new("c2VjcmV0".to_owned())),
            ..SecretSpec::default()
        };
        manager
            .submit(Request::Secret(id.to_owned(), Edit::Create(spec)))
            .await
    };
    let asked = async {
        let made = [create("first").await, create("first").await];
        assert!(made.iter().all(Result::is_ok), "{made:?}");
        manager
            .submit(Request::Secret("first".to_owned(), Edit::Remove))
            .await
            .unwrap();
        let late = create("first").await;
        assert!(
            matches!(late, Err(Error::Because(Reason::AlreadyExists, _))),
            "{late:?}"
        );
        create("second").await.unwrap();

        manager.discard_containers(&["given up".into()]).await.unwrap();
        let asked = ServiceRequest {
            id: Some("given up".into()),
            ..container("db")
        };
        let late = manager.create_container(asked).await;
        assert!(
            matches!(late, Err(Error::Because(Reason::AlreadyExists, _))),
            "{late:?}"
        );
    };
    tokio::select! {
        never = beat(&manager) => match never {},
        () = asked => {}
    }
    second.close().await;
    manager.close().await;
}

/// Marks a container's task as ready once it has a board.
async fn make_ready(store: &Store) {
    let view = store.view();
    let placed = view.tasks().find(|task| task.status.state == TaskState::Assigned);
    let Some(mut task) = placed.map(|task| (**task).clone()) else {
        return;
    };
    task.status.state = TaskState::Ready;
    let mut ready = Transaction::new();
    ready.update(task);
    // Again if the plan was faster.
    let _ = store.commit(ready).await;
}

/// The plan that found no board for it was made before that.
#[tokio::test(flavor = "multi_thread")]
async fn a_container_waits_for_boards_that_have_just_reported() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = two_managers::found(&stores, dir.path(), founding(), NO_ELECTION).await;
    let manager = start(first.clone(), "n1");
    let creator = manager.clone();
    let created = tokio::spawn(async move { creator.create_container(container("db")).await });
    let mut views = first.watch();
    let is_refused = |view: &View| view.tasks().any(|task| task.status.err.is_some());
    assert!(views.wait_for(is_refused).await.is_ok());
    let claim = manager.inner.claims.lock().await;
    let placed = async {
        // The boards have reported, and nothing can be planned.
        for _ in 0..1000 {
            yield_now().await;
        }
        drop(claim);
        while !created.is_finished() {
            make_ready(&first).await;
            yield_now().await;
        }
        created.await.unwrap()
    };
    tokio::select! {
        never = beat(&manager) => match never {},
        created = placed => assert!(created.is_ok(), "{created:?}"),
    }
    second.close().await;
    manager.close().await;
}
