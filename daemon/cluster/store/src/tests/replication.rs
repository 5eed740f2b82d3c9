//! Transactions on their way to all managers.

use super::cluster::{TestCluster, create_service, impatient, leader, one_leader, wait_for_service};
use crate::metrics;
use crate::{CommitError, Unavailable};
use model::Service;
use state::{Conflict, MAX_TRANSACTION, Transaction};
use std::sync::atomic::Ordering::SeqCst;

#[tokio::test(flavor = "multi_thread")]
async fn all_members_see_a_commit_and_followers_know_the_leader() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    first.commit(create_service("web")).await.unwrap();
    wait_for_service(&second, "web").await;
    wait_for_service(&third, "web").await;
    assert!(first.read().await.unwrap().service(&"web".into()).is_some());
    assert_eq!(
        second.commit(create_service("late")).await,
        Err(CommitError::NotLeader {
            leader: Some("n1".into())
        })
    );
    assert_eq!(
        second.read().await.unwrap_err(),
        Unavailable::NotLeader {
            leader: Some("n1".into())
        }
    );
    assert_eq!(
        first.commit(create_service("web")).await,
        Err(CommitError::Conflict(Conflict::Exists(state::Key::Service(
            "web".into()
        ))))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_nothing_is_acknowledged_and_it_heals() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await.map(impatient);
    cluster.cut.lock().unwrap().extend([2, 3]);
    assert_eq!(
        first.commit(create_service("lost")).await,
        Err(CommitError::NoQuorum)
    );
    assert_eq!(first.read().await.unwrap_err(), Unavailable::NoQuorum);
    cluster.cut.lock().unwrap().clear();
    let all = [&first, &second, &third];
    // Another may lead by the time that it is asked.
    let writing = async {
        while second.view().service(&"healed".into()).is_none() {
            let leads = leader(&all).await;
            let _ = all[leads].commit(create_service("healed")).await;
        }
    };
    tokio::select! {
        () = wait_for_service(&second, "healed") => {}
        () = writing => {}
    }
}

/// One that is alone for a weekend would fill its card with them.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_a_majority_does_not_write_down_each_try() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three_with(dir.path(), one_leader()).await;
    let alone = impatient(first.clone());
    cluster.cut.lock().unwrap().extend([2, 3]);
    let written = || metrics::latest(&first.raft).last_log_index;
    let attempt = async || alone.commit(create_service("tried")).await;
    assert_eq!(attempt().await, Err(CommitError::NoQuorum));
    let before = written();
    for _ in 0..2 {
        assert_eq!(attempt().await, Err(CommitError::NoQuorum));
    }
    assert_eq!(written(), before);
    assert_eq!(first.unanswered_commits().unwrap().commits, 3);

    cluster.cut.lock().unwrap().clear();
    // It took effect after all, and whoever decides next has to know.
    first.settle().await.unwrap();
    assert!(first.view().service(&"tried".into()).is_some());
    assert_eq!(first.unanswered_commits(), None);
}

/// Its client has gone. Whoever decides next would not know of it, and could give a port to two services.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_nobody_waits_for_counts_as_unanswered() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three_with(dir.path(), one_leader()).await;
    cluster.cut.lock().unwrap().extend([2, 3]);
    let mut metrics = first.metrics.clone();
    let before = metrics.borrow().last_log_index;
    tokio::select! {
        committed = first.commit(create_service("left")) => panic!("without a majority: {committed:?}"),
        written = metrics.wait_for(|metrics| metrics.last_log_index > before) => drop(written.unwrap()),
    }
    assert!(first.unanswered_commits().is_some());
    cluster.cut.lock().unwrap().clear();
    first.settle().await.unwrap();
    assert!(first.view().service(&"left".into()).is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_waits_for_managers_that_are_busy_for_a_moment() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three_with(dir.path(), one_leader()).await;
    cluster.unanswered.store(4, SeqCst);
    assert!(first.read().await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn managers_whose_cards_are_slow_commit_all_the_same() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three(dir.path()).await;
    // More than there is between two heartbeats.
    cluster.slow.store(300, SeqCst);
    first.commit(create_service("web")).await.unwrap();
}

/// A transaction as large as one may be.
pub fn create_large(name: &str) -> Transaction {
    let mut service = Service {
        id: name.into(),
        ..Service::default()
    };
    service.spec.name = name.to_owned();
    service.registry_auth = Some(model::Hidden::new("x".repeat(MAX_TRANSACTION - 2_000)));
    let mut transaction = Transaction::new();
    transaction.create(service);
    transaction
}

/// It takes them longer than the answer to a heartbeat may take.
#[tokio::test(flavor = "multi_thread")]
async fn large_entries_get_over_slow_links() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three_with(dir.path(), one_leader()).await;
    cluster.speed.store(800_000, SeqCst);
    first.commit(create_large("large")).await.unwrap();
    wait_for_service(&second, "large").await;
    wait_for_service(&third, "large").await;
}

/// A follower that was away gets what it missed in messages that can be sent, each with as much as fits.
#[tokio::test(flavor = "multi_thread")]
async fn large_entries_reach_a_follower_that_was_away() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, _second, third] = cluster.three_with(dir.path(), one_leader()).await;
    cluster.cut.lock().unwrap().insert(3);
    for number in 0..3 {
        first.commit(create_large(&format!("s{number}"))).await.unwrap();
    }
    cluster.cut.lock().unwrap().clear();
    wait_for_service(&third, "s2").await;
}
