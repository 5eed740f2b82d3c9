//! Tasks in networks of the cluster.

use super::*;
use model::network_map::{NetworkMap, Overlay};

fn net() -> model::Network {
    let mut network = model::Network {
        id: "net".into(),
        ..model::Network::default()
    };
    network.spec.name = "onet".into();
    network
}

fn network_map(number: u64) -> Arc<NetworkMap> {
    Arc::new(NetworkMap {
        number,
        networks: vec![Overlay {
            id: "net".into(),
            ..Overlay::default()
        }],
        ..NetworkMap::default()
    })
}

fn in_net(id: &str) -> Task {
    let mut task = task(id, TaskState::Running);
    task.networks_attachments = Some(vec![model::NetworkAttachment {
        network: net(),
        addresses: Some(vec!["10.0.1.7/24".into()]),
    }]);
    task
}

/// Waits until a task's status has an error.
async fn error_of(worker: &Worker, id: &str) -> String {
    let mut changes = worker.changes();
    loop {
        let mut statuses = worker.statuses().into_iter();
        let status = statuses.find(|(known, _)| known.as_str() == id);
        if let Some(error) = status.and_then(|(_, status)| status.err) {
            return error;
        }
        changes.changed().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_waits_for_its_networks_and_says_so() {
    let (_dir, fake, worker) = open_new().await;
    worker.receive_networks(network_map(13)).await;
    worker.assign(vec![in_net("t")], vec![], true).await;
    assert_eq!(
        error_of(&worker, "t").await,
        "network onet is not set up on this board yet: no luck"
    );
    assert_eq!(fake.did("prepare t"), 0);
    assert!(fake.did("apply 13") > 1, "it is tried again");
    worker.receive_networks(network_map(14)).await;
    comes_to(&worker, "t", TaskState::Running).await;
    assert_eq!(worker.statuses()[0].1.err, None);
}

#[tokio::test(start_paused = true)]
async fn a_network_that_can_not_be_applied_holds_up_only_its_own_tasks() {
    let (_dir, fake, worker) = open_new().await;
    let mut other = (*network_map(17)).clone();
    other.networks.push(Overlay {
        id: "other".into(),
        ..other.networks[0].clone()
    });
    worker.receive_networks(Arc::new(other)).await;
    let mut in_other = in_net("o");
    for held in in_other.networks_attachments.iter_mut().flatten() {
        held.network.id = "other".into();
    }
    worker.assign(vec![in_net("t"), in_other], vec![], true).await;
    comes_to(&worker, "o", TaskState::Running).await;
    assert_eq!(
        error_of(&worker, "t").await,
        "network onet is not set up on this board yet: no such kernel"
    );
    assert_eq!(fake.did("prepare t"), 0);
    worker.receive_networks(network_map(18)).await;
    comes_to(&worker, "t", TaskState::Running).await;
}

#[tokio::test]
async fn after_a_power_cut_networks_are_there_before_tasks_and_without_managers() {
    let (dir, _, worker) = open_new().await;
    worker.receive_networks(network_map(7)).await;
    worker.assign(vec![in_net("t")], vec![], true).await;
    comes_to(&worker, "t", TaskState::Running).await;
    close(worker).await;

    let again = Fake::default();
    let worker = open(dir.path(), "2", &again).await;
    comes_to(&worker, "t", TaskState::Running).await;
    again.does("start t", 1).await;
    let done = again.done.borrow().clone();
    let at = |what: &str| done.iter().position(|done| done == what);
    assert!(
        at("apply 7") < at("start t") && at("apply 7").is_some(),
        "{done:?}"
    );
}

/// No task may change on this board for weeks.
#[tokio::test(start_paused = true)]
async fn networks_are_saved_again_once_the_card_is_well() {
    let (dir, _, worker) = open_new().await;
    let (file, aside) = (dir.path().join("tasks.redb"), dir.path().join("aside"));
    std::fs::rename(&file, &aside).unwrap();
    std::fs::create_dir(&file).unwrap();
    // It is closed from now on, as after a write that failed.
    worker.state.storage.mend(&[], true, None).unwrap_err();
    assert!(worker.state.keep_network_map(network_map(7)).await.is_err());
    let mut fault = worker.fault();
    assert!(fault.borrow_and_update().is_some());
    std::fs::remove_dir(&file).unwrap();
    std::fs::rename(&aside, &file).unwrap();
    fault.wait_for(Option::is_none).await.unwrap();
    worker.state.keep_network_map(network_map(7)).await.unwrap();
}

#[tokio::test]
async fn a_board_leaves_its_networks_whether_its_tasks_end_or_not() {
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        leftovers: vec!["t".into()],
        stubborn: true,
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    run(&worker, "t").await;
    worker.receive_networks(network_map(7)).await;
    fake.done.send_replace(Vec::new());
    tokio::time::timeout(Duration::from_secs(30), worker.leave(Duration::from_millis(100)))
        .await
        .expect("it does not wait for ever");
    let done = fake.done.borrow().clone();
    assert_eq!(done.last().map(String::as_str), Some("apply 0"), "{done:?}");
    assert!(done.contains(&"sweep t".to_owned()), "{done:?}");
    drop(worker);
    let next = Fake::default();
    let worker = open(dir.path(), "1", &next).await;
    assert!(worker.tasks().is_empty());
    let received = worker.state.networks.target().borrow().received().cloned();
    assert_eq!(received.unwrap_or_default().networks, []);
}

#[tokio::test]
async fn closing_during_a_write_leaves_the_newest_networks_on_the_card() {
    let (dir, fake, worker) = open_new().await;
    worker.receive_networks(Arc::default()).await;
    close(worker).await;

    let worker = open(dir.path(), "1", &fake).await;
    worker.state.networks.receive(network_map(7));
    // The writer begins with that map.
    tokio::task::yield_now().await;
    // The map that the card had before that write.
    worker.state.networks.receive(Arc::default());
    worker.close().await;
    assert_eq!(worker.state.storage.network_map().unwrap().unwrap().networks, []);
}
