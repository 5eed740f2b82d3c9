//! A store whose disk is closed, damaged or broken.

use super::cluster::{
    TIMEOUT, TestCluster, TestSeal, TestTransport, create_service, leader, wait_for_service,
};
use crate::disk::Disk;
use crate::request::Request;
use crate::types::Entry;
use crate::types::log_id;
use crate::{Member, OpenError, Options, RaftStatus, Store, Timing, exists};
use model::NodeId;
use openraft::EntryPayload;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use verdict::InTime as _;

#[tokio::test(flavor = "multi_thread")]
async fn a_store_comes_back_from_disk_and_the_disk_tells_nothing() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let first = cluster.open(dir.path(), 1).await;
    first
        .initialize(create_service("plainly-written-secret"))
        .await
        .unwrap();
    first.commit(create_service("web")).await.unwrap();
    first.close().await;
    drop(first);
    cluster.stores.lock().unwrap().clear();
    let read = |file| std::fs::read(dir.path().join("1").join(file)).unwrap();
    let bytes = [read("raft.redb"), read(crate::disk::JOURNAL_FILE)].concat();
    let secret = b"plainly-written-secret";
    assert!(!bytes.windows(secret.len()).any(|window| window == secret));
    let again = cluster.reopen(dir.path(), 1).await;
    wait_for_service(&again, "web").await;
    leader(&[&again]).await;
    again.commit(create_service("after")).await.unwrap();
}

/// A damaged file is another error than one that can't be read: the manager must not go on with the first, nor without the second.
#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_file_is_called_damaged() {
    async fn open_after(damage: fn(&mut Vec<u8>)) -> Result<Store, OpenError> {
        let dir = tempfile::tempdir().unwrap();
        assert!(!exists(dir.path()).unwrap());
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        disk.set_vote(&openraft::Vote::new(0, 0)).unwrap();
        drop(disk);
        assert!(exists(dir.path()).unwrap());
        let path = dir.path().join("raft.redb");
        let mut bytes = std::fs::read(&path).unwrap();
        damage(&mut bytes);
        std::fs::write(&path, bytes).unwrap();
        let transport = Arc::new(TestTransport {
            from: 1,
            cluster: TestCluster::default(),
        });
        let me = Member {
            id: 1,
            node: NodeId::from("n1"),
            address: "10.0.0.1:1".to_owned(),
        };
        Store::open(Options::new(
            dir.path().to_owned(),
            Arc::new(TestSeal),
            me,
            transport,
        ))
        .await
    }

    assert!(open_after(|_| ()).await.is_ok());
    let damages: [fn(&mut Vec<u8>); 3] = [
        |bytes| bytes.truncate(bytes.len() / 2),
        |bytes| bytes.fill(0x5a),
        |bytes| bytes.iter_mut().skip(4096).for_each(|byte| *byte = !*byte),
    ];
    for (number, damage) in damages.into_iter().enumerate() {
        let opened = open_after(damage).await.map(drop);
        assert!(
            matches!(opened, Err(OpenError::Corrupt(_))),
            "{number}: {opened:?}"
        );
    }
}

/// A release ends with its first panic, and with it a board's daemon: at each start, if a damaged file makes it so.
#[test]
fn no_damage_makes_the_daemon_end() {
    type Damage<'a> = &'a dyn Fn(&mut Vec<u8>);
    const PAGE: usize = 4096;
    let dir = tempfile::tempdir().unwrap();
    // Without a journal, so that the database has all entries.
    let open = |path: &Path| Disk::open(path, Arc::new(TestSeal), Arc::new(|_| false));
    let disk = open(dir.path()).unwrap();
    for begin in (0..400).step_by(20) {
        let entry = |index: u64| Entry {
            log_id: log_id(1, 1, index),
            payload: EntryPayload::Normal(Request::new(create_service(&index.to_string())).unwrap()),
        };
        let entries: Vec<Entry> = (begin..begin + 20).map(entry).collect();
        disk.append(&entries, None).unwrap();
    }
    drop(disk);
    let bytes = std::fs::read(dir.path().join("raft.redb")).unwrap();
    let pages = bytes.len() / PAGE;
    let written = |page: &usize| bytes[page * PAGE..][..PAGE].iter().any(|byte| *byte != 0);
    let mut found = Vec::new();
    for page in (0..pages).filter(written) {
        let damages: [Damage<'_>; 4] = [
            &|bytes| bytes[page * PAGE..][..PAGE].fill(0),
            &|bytes| bytes[page * PAGE..][..PAGE].fill(0xff),
            &|bytes| bytes[page * PAGE + 16..][..16].fill(0x5a),
            &|bytes| bytes.truncate(page * PAGE),
        ];
        for (number, damage) in damages.iter().enumerate() {
            let mut damaged = bytes.clone();
            damage(&mut damaged);
            let dir = tempfile::tempdir().unwrap();
            std::fs::write(dir.path().join("raft.redb"), damaged).unwrap();
            let opened = std::panic::catch_unwind(|| match open(dir.path()) {
                Ok(disk) => disk.read_entries(drop).map_err(|error| error.to_string()),
                Err(error) => Err(error.to_string()),
            });
            if opened.is_err() {
                found.push((page, number));
            }
        }
    }
    assert_eq!(found, [], "of {pages} pages");
}

/// A store whose disk failed says so, is no sign of life for others, and comes back when it is opened again.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_disk_ends_the_store_until_it_is_opened_again() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let [first, second, third] = cluster.three(dir.path()).await;
    cluster.broken.lock().unwrap().insert(2);
    first.commit(create_service("meanwhile")).await.unwrap();
    let gone = |status: &RaftStatus| {
        status
            .members
            .iter()
            .any(|member| member.id == 2 && !member.reachable)
    };
    let mut status = first.status();
    timeout(TIMEOUT, status.wait_for(gone)).await.in_time().unwrap();
    wait_for_service(&third, "meanwhile").await;
    timeout(TIMEOUT, second.failed()).await.in_time();
    second.close().await;
    cluster.broken.lock().unwrap().clear();
    cluster.stores.lock().unwrap().remove(&2);
    drop(second);
    let again = cluster.reopen(dir.path(), 2).await;
    cluster.stores.lock().unwrap().insert(2, again.clone());
    wait_for_service(&again, "meanwhile").await;
    timeout(TIMEOUT, status.wait_for(|status| !gone(status)))
        .await
        .in_time()
        .unwrap();
}

#[test]
fn a_file_without_a_byte_is_no_store() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("raft.redb"), "").unwrap();
    assert!(!exists(dir.path()).unwrap());
}

/// A large store on a slow card takes longer to open than anybody has patience for one that is being closed.
#[tokio::test]
async fn an_opening_takes_as_long_as_it_takes() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let options = cluster.options(dir.path(), 1, Timing::default());
    let store = Store::open_once_closed(options.clone(), Duration::ZERO)
        .await
        .unwrap();
    let again = Store::open_once_closed(options, Duration::ZERO).await;
    assert!(matches!(again, Err(OpenError::Busy)));
    store.close().await;
}
