//! Managers that join, move and leave.

use super::cluster::{TIMEOUT, TestCluster, create_service, leader, one_leader, peer, wait_for_service};
use crate::metrics;
use crate::{CommitError, MembershipError, RaftStatus};
use openraft::{EntryPayload, Membership};
use state::MAX_TRANSACTION;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::SeqCst;
use tokio::time::timeout;
use verdict::InTime as _;

#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_handed_over_and_a_member_goes() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    first.transfer_leadership().await.unwrap();
    let others = [&second, &third];
    let next = others[leader(&others).await];
    next.remove(1).await.unwrap();
    next.remove(1).await.unwrap();
    let members = next.status().borrow().members.clone();
    assert!(members.iter().all(|member| member.id != 1), "{members:?}");
    next.commit(create_service("without")).await.unwrap();
}

/// Nothing is committed while a leader hands over.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_does_not_fall_silent_for_nobody() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let first = cluster.found(dir.path(), one_leader()).await;
    let silent = first.transferring.subscribe();
    assert!(matches!(
        first.transfer_leadership().await,
        Err(MembershipError::Failed(_))
    ));
    assert!(!silent.has_changed().unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_what_would_lose_the_quorum_is_refused() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three(dir.path()).await;
    first.remove(3).await.unwrap();
    cluster.cut.lock().unwrap().insert(2);
    let mut status = first.status();
    let silent = status.wait_for(|status| status.members.iter().any(|member| !member.reachable));
    timeout(TIMEOUT, silent).await.in_time().expect("open");
    assert!(matches!(
        first.remove(1).await,
        Err(MembershipError::WouldLoseQuorum(_))
    ));
}

/// A leader of release 0.4.0 changes members by two entries. A leader that falls between them, or does not wait for the first, leaves a quorum that needs
/// more than half of the managers before and after the change.
#[tokio::test(flavor = "multi_thread")]
async fn a_vote_counts_once_its_change_is_complete_and_one_left_half_way_is_completed() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let first = cluster.found(dir.path(), one_leader()).await;
    for id in [2, 3] {
        cluster.open_with(dir.path(), id, one_leader()).await;
        first.add_learner(peer(id)).await.unwrap();
    }
    first.promote(2).await.unwrap();
    let places = [1, 2, 3].map(|id| (id, peer(id).place()));
    let joint = Membership::new(vec![[1, 2].into(), [1, 2, 3].into()], BTreeMap::from(places));
    let half_way = first
        .raft
        .append_membership(joint.unwrap(), EntryPayload::Blank, []);
    half_way.await.unwrap();

    let mut status = first.status();
    let votes = |id| {
        move |status: &RaftStatus| {
            status
                .members
                .iter()
                .any(|member| member.id == id && member.voter)
        }
    };
    let second = timeout(TIMEOUT, status.wait_for(votes(2))).await;
    drop(second.in_time().unwrap());
    assert!(!votes(3)(&status.borrow()));
    first.promote(3).await.unwrap();
    timeout(TIMEOUT, status.wait_for(votes(3)))
        .await
        .in_time()
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_changes_and_too_much_is_refused() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let first = cluster.open(dir.path(), 1).await;
    first.initialize(create_service("first")).await.unwrap();
    first.set_address(1, "10.9.9.9:1".to_owned()).await.unwrap();
    let mut status = first.status();
    let moved = status.wait_for(|status| status.members.iter().any(|member| member.address == "10.9.9.9:1"));
    timeout(TIMEOUT, moved).await.in_time().expect("open");
    let large = create_service(&"x".repeat(MAX_TRANSACTION));
    assert!(matches!(first.commit(large).await, Err(CommitError::TooLarge(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_has_each_commit_and_delays_none_once_it_is_silent() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let id = crate::STANDBY_IDS.start;
    let first = cluster.found(dir.path(), one_leader()).await;
    let standby = cluster.open_with(dir.path(), id, one_leader()).await;
    first.add_learner(peer(id)).await.unwrap();
    let mut status = first.status();
    let is_ready = |status: &RaftStatus| status.standbys.iter().any(|one| one.reachable && one.caught_up);
    timeout(TIMEOUT, status.wait_for(is_ready))
        .await
        .in_time()
        .expect("open");
    assert_eq!(first.status().borrow().members.len(), 1);

    cluster.slow.store(50, SeqCst);
    let index = first.commit(create_service("both")).await.unwrap().version.index;
    let matching = metrics::latest(&first.raft).replication.as_ref().unwrap()[&id];
    let has_timed_out = first.missed_by_standby.load(SeqCst) == index;
    assert!(matching.unwrap().index >= index || has_timed_out);

    wait_for_service(&standby, "both").await;
    cluster.cut.lock().unwrap().insert(id);
    cluster.stores.lock().unwrap().remove(&id);
    standby.close().await;
    drop(standby);
    let reopened = cluster.reopen(dir.path(), id).await;
    assert_eq!(
        reopened.view().index(),
        index,
        "no leader tells it of the last commit"
    );

    first.commit(create_service("alone")).await.unwrap();
    let missed = first.missed_by_standby.load(SeqCst);
    first.commit(create_service("at once")).await.unwrap();
    assert_eq!(first.missed_by_standby.load(SeqCst), missed);
    first.remove(id).await.unwrap();
    let gone = status.wait_for(|status| status.standbys.is_empty());
    timeout(TIMEOUT, gone).await.in_time().expect("open");
}
