//! A manager that goes on without the others.

use super::cluster::{TIMEOUT, TestCluster, TestSeal, create_service, leader, wait_for_service};
use crate::{Member, OpenError, force_new_cluster};
use std::sync::Arc;
use tokio::time::timeout;
use verdict::InTime as _;

#[tokio::test(flavor = "multi_thread")]
async fn one_goes_on_alone_with_all_that_it_has_and_those_of_before_cannot_stop_it() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    first.commit(create_service("kept")).await.unwrap();
    wait_for_service(&third, "kept").await;
    cluster.cut.lock().unwrap().extend([1, 2]);
    third.close().await;
    cluster.stores.lock().unwrap().remove(&3);
    drop(third);
    let place = dir.path().join("3");
    let change = || {
        force_new_cluster(&place, Arc::new(TestSeal), |view| {
            assert!(view.service(&"kept".into()).is_some());
            let me = Member {
                id: 4,
                node: "n3".into(),
                address: "10.0.0.3:1".to_owned(),
            };
            Some((me, create_service("alone")))
        })
    };
    let member = timeout(TIMEOUT, async {
        loop {
            match change() {
                Err(OpenError::Busy) => tokio::task::yield_now().await,
                outcome => return outcome,
            }
        }
    });
    assert_eq!(member.await.unwrap().unwrap().id, 4);
    std::fs::rename(&place, dir.path().join("4")).unwrap();
    let alone = cluster.open(dir.path(), 4).await;
    let mut status = alone.status();
    timeout(TIMEOUT, status.wait_for(|status| status.is_leader))
        .await
        .in_time()
        .unwrap();
    let view = alone.read().await.unwrap();
    for name in ["kept", "alone"] {
        assert!(view.service(&name.into()).is_some(), "{name}");
    }
    // Those of before are back, and may have another leader: what they say is for number 3.
    cluster.cut.lock().unwrap().clear();
    let other = leader(&[&first, &second]).await;
    [&first, &second][other]
        .commit(create_service("theirs"))
        .await
        .unwrap();
    alone.commit(create_service("ours")).await.unwrap();
    assert!(alone.view().service(&"theirs".into()).is_none());
    let members: Vec<u64> = alone
        .status()
        .borrow()
        .members
        .iter()
        .map(|member| member.id)
        .collect();
    assert_eq!(members, [4]);
}

#[tokio::test]
async fn an_empty_store_can_not_start_a_new_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let outcome = force_new_cluster(dir.path(), Arc::new(TestSeal), |_| panic!("there is no view"));
    assert!(matches!(outcome, Err(OpenError::Corrupt(_))), "{outcome:?}");
}
