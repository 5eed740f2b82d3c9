//! Containers whose leader goes away before they are ready.

use super::asked;
use super::mock_backend::{Creation, MockBackend};
use crate::Place;
use crate::backend::Unanswered;
use containers::CreatedContainer;
use std::sync::Arc;

const PATH: &str = "/containers/create?name=c3";

/// A board whose leaders answer so, the last one first.
fn follower(creations: Vec<Option<Creation>>) -> Arc<MockBackend> {
    let mock_backend = MockBackend::default();
    *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
    *mock_backend.creations.lock().unwrap() = creations;
    Arc::new(mock_backend)
}

fn went_away() -> Option<Creation> {
    Some(Err(Unanswered::outcome_unknown()))
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_is_told_what_the_one_before_may_have_begun() {
    let created = CreatedContainer {
        id: "made".into(),
        ..CreatedContainer::default()
    };
    let mock_backend = follower(vec![Some(Ok(Ok(created))), went_away()]);
    let (status, said) = asked(mock_backend.clone(), "POST", PATH).await;
    assert_eq!((status, said.contains("\"made\"")), (201, true), "{said}");
    let begun = mock_backend.begun.borrow().clone();
    let [first, second] = begun.as_slice() else {
        panic!("{begun:?}")
    };
    assert_eq!((first.len(), second.len()), (1, 2));
    assert_eq!(first[0], second[0]);
    // The first leader may have gone on, and only this board not have reached it.
    let mut discarded = mock_backend.discarded.subscribe();
    let discarded = discarded.wait_for(|discarded| !discarded.is_empty()).await;
    assert_eq!(*discarded.unwrap(), *first);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_left_of_a_creation_that_no_leader_outlives() {
    let mock_backend = follower((0..100).map(|_| went_away()).collect());
    let mut discarded = mock_backend.discarded.subscribe();
    assert_eq!(asked(mock_backend.clone(), "POST", PATH).await.0, 503);
    let discarded = discarded.wait_for(|discarded| !discarded.is_empty()).await;
    let begun = mock_backend.begun.borrow().clone();
    assert_eq!(Some(&*discarded.unwrap()), begun.last());
    assert_eq!(begun.len(), 5);
}

#[tokio::test]
async fn nothing_is_left_of_a_creation_that_its_client_gave_up() {
    let mock_backend = follower(vec![None]);
    let (mut begun, mut discarded) = (mock_backend.begun.subscribe(), mock_backend.discarded.subscribe());
    tokio::select! {
        answer = asked(mock_backend.clone(), "POST", PATH) => panic!("{answer:?}"),
        begun = begun.wait_for(|begun| !begun.is_empty()) => drop(begun.unwrap()),
    }
    let discarded = discarded.wait_for(|discarded| !discarded.is_empty()).await;
    assert_eq!(discarded.unwrap().len(), 1);
}
