//! Leaders that come and go.

use super::cluster::{
    TIMEOUT, TestCluster, TestTransport, create_service, impatient, leader, one_leader, peer,
    wait_for_service,
};
use crate::elections::{is_led, vote};
use crate::metrics;
use crate::types::{LogId, Vote};
use crate::{CommitError, Timing, Transport};
use model::NodeId;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;
use tokio::time::timeout;
use verdict::InTime as _;

#[tokio::test(flavor = "multi_thread")]
async fn another_leads_when_the_leader_is_gone() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    first.commit(create_service("before")).await.unwrap();
    cluster.cut.lock().unwrap().insert(1);
    let others = [&second, &third];
    let next = others[leader(&others).await];
    assert_eq!(next.last_followed(), Some("n1".into()));
    assert!(next.read().await.unwrap().service(&"before".into()).is_some());
    next.commit(create_service("after")).await.unwrap();
}

/// No timer runs out in this test, and each lease outlasts it.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_daemon_has_ended_is_replaced_without_a_timeout() {
    for behind in [2, 3] {
        let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
        let [first, second, third] = cluster.three_with(dir.path(), one_leader()).await;
        first.commit(create_service("known")).await.unwrap();
        for store in [&second, &third] {
            wait_for_service(store, "known").await;
        }
        cluster.cut.lock().unwrap().insert(behind);
        first.commit(create_service("last")).await.unwrap();
        *cluster.cut.lock().unwrap() = [1].into();

        cluster.refused.lock().unwrap().extend([(2, 1), (3, 1)]);
        let others = [&second, &third];
        let doubting = async {
            loop {
                others.iter().for_each(|store| store.doubt_leader());
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        let next = tokio::select! {
            next = leader(&others) => others[next],
            never = doubting => never,
        };
        assert_ne!(next.me().id, behind);
        assert!(next.read().await.unwrap().service(&"last".into()).is_some());
    }
}

/// As for a candidate behind a firewall that rejects its connections to the leader.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_grants_no_vote_until_it_has_found_its_leader_closed_itself() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, _third] = cluster.three_with(dir.path(), one_leader()).await;
    cluster.cut.lock().unwrap().insert(1);
    let known = metrics::latest(&first.raft);
    // The metrics may lag behind the follower's log.
    let longer_log = known.last_applied.map(|id| LogId {
        index: id.index + 100,
        ..id
    });
    let request = VoteRequest::new(Vote::new(known.current_term + 1, 3), longer_log);
    let is_granted = async || vote(&second, request.clone()).await.unwrap().vote_granted;
    assert!(!is_granted().await);

    cluster.refused.lock().unwrap().insert((2, 1));
    let granted = async {
        while !is_granted().await {
            second.doubt_leader();
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, granted).await.in_time();
}

/// Their cards take a second and a half for a vote.
#[tokio::test(flavor = "multi_thread")]
async fn managers_that_answer_late_elect_a_leader() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [_first, second, third] = cluster.three(dir.path()).await;
    cluster.slow.store(1_500, SeqCst);
    cluster.cut.lock().unwrap().insert(1);
    leader(&[&second, &third]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn asking_for_the_leader_waits_for_the_end_of_an_election() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    let late = cluster.open(dir.path(), 4).await;
    let (asked, joined) = futures::join!(late.wait_for_leader(), first.add_learner(peer(4)));
    joined.unwrap();
    assert_eq!(asked, Some("n1".into()));

    for store in [&first, &second] {
        store.close().await;
    }
    let mut status = third.status();
    let alone = status.wait_for(|status| status.leader.is_none());
    timeout(TIMEOUT, alone).await.in_time().expect("open");
    assert_eq!(
        timeout(TIMEOUT, impatient(third).wait_for_leader()).await,
        Ok(None),
        "nobody can lead"
    );
}

/// A leader hears no other leader, for as long as it leads.
#[tokio::test(flavor = "multi_thread")]
async fn a_deposed_leader_waits_for_its_successor() {
    assert_eq!(leader_after_an_election_at(1).await, Some("n2".into()));
}

/// A follower waits for a slow leader before an election begins.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_waits_from_the_start_of_the_election() {
    assert_eq!(leader_after_an_election_at(3).await, Some("n2".into()));
}

/// Asks a manager that has long heard no leader for the leader, while the second manager is being elected.
async fn leader_after_an_election_at(id: u64) -> Option<NodeId> {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let stores = cluster.three_with(dir.path(), one_leader()).await;
    stores[0].commit(create_service("last")).await.unwrap();
    for store in &stores {
        wait_for_service(store, "last").await;
    }
    let manager = stores.iter().find(|store| store.me().id == id).unwrap();

    // The manager learns of the election, and then hears nothing.
    cluster.cut.lock().unwrap().insert(id);
    manager.leader_contact.age(2 * TIMEOUT);
    let known = metrics::latest(&manager.raft);
    let longer_log = known.last_applied.map(|id| LogId {
        index: id.index + 100,
        ..id
    });
    let request = VoteRequest {
        leadership_transfer_from: Some(known.vote),
        ..VoteRequest::new(Vote::new(known.current_term + 1, 2), longer_log)
    };
    assert!(manager.raft.vote(request).await.unwrap().vote_granted);
    let mut status = manager.status();
    let leaderless = status.wait_for(|status| status.leader.is_none());
    timeout(TIMEOUT, leaderless).await.in_time().expect("open");

    let heartbeat = AppendEntriesRequest {
        vote: Vote::new_committed(known.current_term + 1, 2),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    };
    let (asked, heard) = futures::join!(manager.wait_for_leader(), manager.raft.append_entries(heartbeat));
    heard.unwrap().unwrap();
    asked
}

/// It would write to its card each time.
#[tokio::test(flavor = "multi_thread")]
async fn a_manager_that_is_alone_stands_only_once_until_others_are_there() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    cluster.stores.lock().unwrap().retain(|id, _| *id == 3);
    futures::join!(first.close(), second.close());
    drop((first, second));
    let mut status = third.status();
    let alone = status.wait_for(|status| status.leader.is_none());
    let term = timeout(TIMEOUT, alone).await.in_time().expect("open").term;
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(third.status().borrow().term, term);

    let second = cluster.reopen(dir.path(), 2).await;
    cluster.stores.lock().unwrap().insert(2, second.clone());
    leader(&[&second, &third]).await;
}

/// A card may pause for seconds, and all that is written waits for it.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_card_pauses_goes_on_leading() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let timing = Timing {
        election: (Duration::from_secs(1), Duration::from_millis(1500)),
        ..Timing::default()
    };
    let [first, second, _third] = cluster.three_with(dir.path(), timing).await;
    let term = first.status().borrow().term;
    cluster.stalled.lock().unwrap().insert(1);
    let writer = first.clone();
    let writing = tokio::spawn(async move { writer.commit(create_service("web")).await });
    // The others wait for their leader for three.
    tokio::time::sleep(Duration::from_secs(4)).await;
    cluster.stalled.lock().unwrap().clear();
    wait_for_service(&second, "web").await;
    assert_eq!(second.status().borrow().term, term);
    drop(writing.await.unwrap());
}

/// Nodes would stay with it, and be down for the next leader.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_card_hangs_does_not_count_as_leading() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three_with(dir.path(), one_leader()).await;
    cluster.stalled.lock().unwrap().insert(1);
    let writer = first.clone();
    let writing = tokio::spawn(async move { writer.commit(create_service("web")).await });
    let mut status = first.status();
    let over = status.wait_for(|status| !status.is_leader && status.leader.is_none());
    timeout(TIMEOUT, over).await.in_time().expect("open");
    // Nobody else was elected here.
    cluster.stalled.lock().unwrap().clear();
    leader(&[&first]).await;
    writing.await.unwrap().unwrap();
}

/// Every commit and read tells the others that their leader is there.
#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_handed_over_however_busy_the_leader_is() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    let writer = first.clone();
    let busy = tokio::spawn(async move {
        for number in 0..u64::MAX {
            let _ = writer.commit(create_service(&format!("s{number}"))).await;
            let _ = writer.read().await;
        }
    });
    first.transfer_leadership().await.unwrap();
    busy.abort();
    leader(&[&second, &third]).await;
}

/// A cable or a switch that loses long packets: heartbeats arrive, and entries don't.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_entries_get_lost_can_hand_over() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    cluster.longest.store(10_000, SeqCst);
    let stuck = impatient(first.clone());
    let long = create_service(&"x".repeat(20_000));
    assert_eq!(stuck.commit(long).await, Err(CommitError::NoQuorum));
    let handed_over = async {
        // Between two tries to send it, the others may count as out of reach for a moment.
        while let Err(error) = first.transfer_leadership().await {
            println!("{error}");
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, handed_over).await.in_time();
    leader(&[&second, &third]).await;
}

/// It leads once its own first entry is committed. All others before that would take seconds over Wi-Fi, or on busy boards.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_does_not_send_what_the_others_have() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    let name = |number| format!("{number}{}", "x".repeat(20_000));
    for number in 0..40 {
        first.commit(create_service(&name(number))).await.unwrap();
    }
    for store in [&second, &third] {
        wait_for_service(store, &name(39)).await;
    }
    // Two of them get lost.
    cluster.longest.store(60_000, SeqCst);
    cluster.cut.lock().unwrap().insert(1);
    leader(&[&second, &third]).await;
}

/// A firewall drops the leader's messages.
#[tokio::test(flavor = "multi_thread")]
async fn a_manager_finds_out_that_others_have_a_leader_which_it_does_not_hear() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, ..] = cluster.three_with(dir.path(), one_leader()).await;
    let transport: Arc<dyn Transport> = Arc::new(TestTransport {
        from: 3,
        cluster: cluster.clone(),
    });
    let mut known = metrics::latest(&first.raft);
    known.id = 3;
    assert!(is_led(&transport, &known).await);
    // The second one still follows it, and does not lead.
    cluster.cut.lock().unwrap().insert(1);
    assert!(!is_led(&transport, &known).await);
}

/// A leader gives orders by its view: one that lags would tell boards what has long changed.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_has_all_acknowledged_entries() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let store = cluster.open(dir.path(), 1).await;
    store.initialize(create_service("first")).await.unwrap();
    for number in 0..300 {
        store.commit(create_service(&format!("s{number}"))).await.unwrap();
    }
    store.close().await;
    drop(store);
    cluster.stores.lock().unwrap().clear();
    let again = cluster.reopen(dir.path(), 1).await;
    let mut status = again.status();
    timeout(TIMEOUT, status.wait_for(|status| status.is_leader))
        .await
        .in_time()
        .unwrap();
    assert!(again.view().service(&"s299".into()).is_some());
}

fn copy_store(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir_all(to).unwrap();
    for file in ["raft.redb", crate::disk::JOURNAL_FILE] {
        std::fs::copy(from.join(file), to.join(file)).unwrap();
    }
}

/// Its card was restored from an image while all were off: it knows the term in which it led, and less than the others wrote in it.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_was_set_back_gets_what_it_lacks() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let stores = cluster.three_with(dir.path(), one_leader()).await;
    let image = dir.path().join("image");
    copy_store(&dir.path().join("1"), &image.join("1"));
    stores[0].commit(create_service("after")).await.unwrap();
    for store in &stores {
        wait_for_service(store, "after").await;
    }
    cluster.stores.lock().unwrap().clear();
    for store in stores {
        store.close().await;
    }

    let first = cluster.reopen(&image, 1).await;
    cluster.stores.lock().unwrap().insert(1, first.clone());
    for id in [2, 3] {
        let store = cluster.reopen(dir.path(), id).await;
        cluster.stores.lock().unwrap().insert(id, store);
    }
    wait_for_service(&first, "after").await;
}

/// Its card was restored, or lost entries with its power that it had acknowledged: the others lead on meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_was_set_back_gets_what_it_lacks() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three_with(dir.path(), one_leader()).await;
    first.commit(create_service("before")).await.unwrap();
    wait_for_service(&second, "before").await;
    let image = dir.path().join("image");
    copy_store(&dir.path().join("2"), &image.join("2"));
    first.commit(create_service("after")).await.unwrap();
    wait_for_service(&second, "after").await;
    second.close().await;

    let again = cluster.open_with(&image, 2, one_leader()).await;
    wait_for_service(&again, "after").await;
    first.commit(create_service("later")).await.unwrap();
    wait_for_service(&again, "later").await;
    wait_for_service(&third, "later").await;
}
