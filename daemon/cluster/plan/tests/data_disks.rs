//! A service whose volume is on a data disk. The simulated boards fail a test as soon as the service runs without a row that it has written.

use crate::simulated::disks::DATA_DISK;
use crate::simulated::{SimulatedCluster, node_id, spec};
use jiff::SignedDuration;
use model::settings::backup::{REPOSITORY, secret};
use model::{BackupPlace, NodeId, NodeState, TaskState, TrustedWorkers};
use state::Transaction;

/// Three boards. Returns the number of the one that runs `db` and has its disk.
fn cluster(trusted: TrustedWorkers) -> (SimulatedCluster, usize) {
    let mut simulated = SimulatedCluster::new(3, 1);
    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    let labels = cluster.spec.labels.get_or_insert_default();
    labels.insert(
        model::settings::TRUSTED_WORKERS.label.to_owned(),
        trusted.to_string(),
    );
    simulated.commit(Transaction::new().update(cluster));
    simulated.disks.acknowledged.insert("db".to_owned(), 0);
    spec::create(&mut simulated, "db", &["image=ok", "replicas=1", "mount=db"]);
    let home = runs_on(&mut simulated).unwrap();
    simulated.disks.data_disk.insert(home.clone(), true);
    assert_eq!(runs_on(&mut simulated).as_ref(), Some(&home));
    (
        simulated,
        (1..=3).find(|number| node_id(*number) == home).unwrap(),
    )
}

/// The board on which the service runs after a while.
fn runs_on(simulated: &mut SimulatedCluster) -> Option<NodeId> {
    // The simulation skips to the end of a span in which no task is due, whatever boards have reported.
    (0..6).for_each(|_| simulated.pass(SignedDuration::from_secs(10)));
    let mut tasks = simulated.tasks(&simulated.service("db")?.id).into_iter();
    tasks
        .find(|task| task.is_wanted() && simulated.seen(task).state == TaskState::Running)?
        .node_id
}

fn pull(simulated: &mut SimulatedCluster, board: usize) -> u64 {
    simulated.disks.data_disk.insert(node_id(board), false);
    simulated
        .disks
        .rows
        .remove(&(node_id(board), "db".to_owned()))
        .unwrap()
}

fn plug(simulated: &mut SimulatedCluster, board: usize, rows: u64) {
    simulated.disks.data_disk.insert(node_id(board), true);
    simulated
        .disks
        .rows
        .insert((node_id(board), "db".to_owned()), rows);
}

fn copies(simulated: &SimulatedCluster) -> Vec<NodeId> {
    let copies = &simulated.view.local_volume("db").unwrap().copies;
    copies.iter().map(|copy| copy.node.clone()).collect()
}

#[test]
fn a_service_waits_for_its_disk_and_follows_it_to_any_board() {
    for is_forgotten in [false, true] {
        let (mut simulated, home) = cluster(TrustedWorkers::All);
        let mut from = home;
        for to in [home, home % 3 + 1, home] {
            let rows = pull(&mut simulated, from);
            if is_forgotten {
                // A board keeps a volume's name until its task has ended.
                assert_eq!(runs_on(&mut simulated), None);
                simulated.disks.data_disk.clear();
            }
            simulated.new_leader();
            assert_eq!(runs_on(&mut simulated), None);
            let waits = bramble_plan::data_waits(
                &simulated.view,
                &simulated.reports,
                simulated.now,
                &mut simulated.rng,
            );
            assert!(waits[0].message.text.contains(DATA_DISK), "{waits:?}");
            plug(&mut simulated, to, rows);
            assert_eq!(runs_on(&mut simulated), Some(node_id(to)));
            assert_eq!(copies(&simulated), [node_id(to)]);
            from = to;
        }
    }
}

#[test]
fn the_disk_of_a_dead_board_brings_its_service_along() {
    let (mut simulated, home) = cluster(TrustedWorkers::All);
    let other = home % 3 + 1;
    simulated.edit_node(home, |node| {
        node.description.volumes = Some(vec!["db".to_owned()])
    });
    simulated.board_is(home, NodeState::Down);
    let rows = pull(&mut simulated, home);
    plug(&mut simulated, other, rows);
    for state in [NodeState::Down, NodeState::Ready] {
        simulated.board_is(home, state);
        assert_eq!(runs_on(&mut simulated), Some(node_id(other)));
        assert_eq!(copies(&simulated), [node_id(other)]);
    }
}

#[test]
fn a_worker_that_is_not_trusted_attracts_no_service_by_naming_its_disk() {
    let (mut simulated, home) = cluster(TrustedWorkers::None);
    let is_worker = |number: &usize| {
        !simulated
            .view
            .node(&node_id(*number))
            .unwrap()
            .is_trusted_by(simulated.view.cluster().map(|cluster| &**cluster))
    };
    let other = (1..=3).filter(|number| *number != home).find(is_worker).unwrap();
    let rows = pull(&mut simulated, home);
    plug(&mut simulated, other, rows);
    assert_eq!(runs_on(&mut simulated), None);
}

pub(crate) fn set_backups(simulated: &mut SimulatedCluster, location: &str) {
    let labels = [(REPOSITORY.label.to_owned(), location.to_owned())].into();
    let spec = secret(BackupPlace::First, labels, "key", &serde_json::Value::Null);
    let changes = controlapi::backup_places::set(&simulated.view, "s", spec, simulated.now).unwrap();
    simulated.commit(&changes);
}

fn backups(simulated: &mut SimulatedCluster) -> String {
    runs_on(simulated);
    let secret = simulated.view.backup_place(BackupPlace::First).unwrap();
    REPOSITORY.get(&secret.spec).unwrap()
}

#[test]
fn the_place_of_backups_follows_its_disk_and_nothing_else() {
    let on = |board: usize, disk: &str| format!("board-{board}:/board-{board}/disks/{disk}/backups");
    let (mut simulated, home) = cluster(TrustedWorkers::All);
    let other = home % 3 + 1;
    set_backups(&mut simulated, &on(home, DATA_DISK));
    let rows = pull(&mut simulated, home);
    assert_eq!(backups(&mut simulated), on(home, DATA_DISK));
    plug(&mut simulated, other, rows);
    assert_eq!(backups(&mut simulated), on(other, DATA_DISK));

    set_backups(
        &mut simulated,
        &format!("removed:/state/disks/{DATA_DISK}/backups"),
    );
    assert_eq!(backups(&mut simulated), on(other, DATA_DISK));
    for unrelated in [
        on(home, "disk-ffffffff"),
        format!("board-{home}:/mnt/usb/backups"),
        format!("board-{home}:/mnt/usb/disks/{DATA_DISK}/backups"),
        format!("sftp:nas:/disks/{DATA_DISK}/backups"),
    ] {
        set_backups(&mut simulated, &unrelated);
        assert_eq!(backups(&mut simulated), unrelated);
    }
}
