use super::*;

fn task(id: &str) -> Task {
    Task {
        id: id.into(),
        ..Task::default()
    }
}

#[test]
fn a_file_that_was_closed_by_an_error_is_opened_again_and_written_anew() {
    let dir = tempfile::tempdir().unwrap();
    let storage = Storage::open(dir.path(), "1").unwrap();
    storage.write(&[TaskChange::Put(Box::new(task("gone")))]).unwrap();
    let full = || StorageError::Disk(DiskFault::Full);
    assert!(storage.with(|_| Err::<(), _>(full())).is_err());
    let write = || storage.write(&[TaskChange::Put(Box::new(task("a")))]);
    assert!(write().is_err());
    storage.mend(&[task("b")], true, None).unwrap();
    write().unwrap();
    let ids: Vec<_> = storage
        .tasks()
        .unwrap()
        .0
        .into_iter()
        .map(|task| task.id)
        .collect();
    assert_eq!(ids, ["a".into(), "b".into()]);
}

#[test]
fn a_file_that_a_failing_disk_has_damaged_is_made_anew() {
    let dir = tempfile::tempdir().unwrap();
    let storage = Storage::open(dir.path(), "1").unwrap();
    storage.new_boot().unwrap();
    assert!(storage.with(|_| Err::<(), _>(failing("no answer"))).is_err());
    std::fs::write(dir.path().join("tasks.redb"), [0x5a; 9000]).unwrap();
    let networks = NetworkMap {
        number: 7,
        ..NetworkMap::default()
    };
    storage.mend(&[task("a")], true, Some(&networks)).unwrap();
    assert_eq!(storage.tasks().unwrap(), (vec![task("a")], true));
    assert_eq!(storage.network_map().unwrap(), Some(networks));
    drop(storage);
    // A power cut is recognized by another boot than the last one.
    let storage = Storage::open(dir.path(), "2").unwrap();
    assert!(storage.new_boot().unwrap());
}

/// Containers that are not in it would be removed, with all that was written in them.
#[test]
fn a_new_file_lacks_tasks_until_the_leader_has_sent_all_however_often_the_power_goes() {
    let dir = tempfile::tempdir().unwrap();
    let open = || Storage::open(dir.path(), "1").unwrap();
    for _ in 0..2 {
        assert_eq!(open().tasks().unwrap(), (Vec::new(), false));
    }
    open().write(&[TaskChange::Complete]).unwrap();
    assert_eq!(open().tasks().unwrap(), (Vec::new(), true));
}

#[test]
fn only_a_damaged_file_is_set_aside() {
    let dir = tempfile::tempdir().unwrap();
    let aside = dir.path().join("tasks.redb.broken");
    std::fs::write(dir.path().join("tasks.redb"), [0x5a; 9000]).unwrap();
    let storage = Storage::open(dir.path(), "1").unwrap();
    assert!(aside.exists() && storage.was_damaged);
    assert_eq!(storage.tasks().unwrap(), (Vec::new(), false));
    drop(storage);
    std::fs::remove_file(&aside).unwrap();
    // Another daemon has it open.
    let storage = Storage::open(dir.path(), "1").unwrap();
    assert!(matches!(
        Storage::open(dir.path(), "1"),
        Err(StorageError::Disk(_))
    ));
    assert!(!aside.exists());
    drop(storage);
}

fn put_task(storage: &Storage, task: Task) {
    storage.write(&[TaskChange::Put(Box::new(task))]).unwrap();
}

/// A file with a complete list, and so with a journal from the next write on.
fn complete(dir: &Path) -> Storage {
    let storage = Storage::open(dir, "1").unwrap();
    storage.write(&[TaskChange::Complete]).unwrap();
    storage
}

/// The IDs that a release without journals finds, and whether it takes them for all.
fn for_earlier_release(dir: &Path) -> (Vec<String>, bool) {
    let path = dir.join("tasks.redb");
    let storage = Storage {
        was_damaged: false,
        files: Arc::new(Mutex::new(Some(Files::without_journal(
            open(&path).unwrap(),
            &path,
        )))),
        boot: "1".into(),
        path,
    };
    let (tasks, all) = storage.tasks().unwrap();
    (tasks.iter().map(|task| task.id.to_string()).collect(), all)
}

fn networks(count: u32) -> Arc<NetworkMap> {
    let network = |vni| model::network_map::Overlay {
        id: format!("{vni:04}").into(),
        vni,
        ..Default::default()
    };
    Arc::new(NetworkMap {
        networks: (0..count).map(network).collect(),
        ..NetworkMap::default()
    })
}

#[test]
fn a_change_writes_its_own_size_and_survives_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let storage = complete(dir.path());
    storage.keep_network_map(networks(200)).unwrap();
    put_task(&storage, task("a"));
    let read = |name: &str| std::fs::read(dir.path().join(name)).unwrap();
    let (database, journal) = (read("tasks.redb"), read("tasks.journal").len());
    put_task(&storage, task("b"));
    storage.write(&[TaskChange::Gone("a".into())]).unwrap();
    storage.keep_network_map(networks(201)).unwrap();
    assert!(read("tasks.redb") == database);
    assert_eq!(
        read("tasks.journal").len() - journal,
        3 * atomicfile::journal::BLOCK
    );
    drop(storage);
    // From the journal, and then from the database.
    for _ in 0..2 {
        let storage = Storage::open(dir.path(), "1").unwrap();
        assert_eq!(storage.tasks().unwrap(), (vec![task("b")], true));
        assert_eq!(storage.network_map().unwrap().as_ref(), Some(&*networks(201)));
        storage.checkpoint().unwrap();
    }
    assert_eq!(for_earlier_release(dir.path()), (vec!["b".to_owned()], true));
}

#[test]
fn a_full_journal_goes_into_the_database() {
    let dir = tempfile::tempdir().unwrap();
    let storage = complete(dir.path());
    let large = |number: usize| {
        let mut task = task(&format!("{number:02}"));
        task.origin.service_name = "n".repeat(300_000);
        task
    };
    (0..9).for_each(|number| put_task(&storage, large(number)));
    drop(storage);
    assert!(dir.path().join("tasks.journal").metadata().unwrap().len() <= 1 << 20);
    let found = Storage::open(dir.path(), "1").unwrap().tasks().unwrap();
    assert!(found == ((0..9).map(large).collect(), true));
}

#[test]
fn after_a_crash_an_earlier_release_has_the_containers_and_its_own_list_counts() {
    let dir = tempfile::tempdir().unwrap();
    let storage = complete(dir.path());
    put_task(&storage, task("service"));
    let mut container = task("container");
    container.origin.standalone = Some(model::Standalone::default());
    put_task(&storage, container.clone());
    drop(storage);
    assert_eq!(
        for_earlier_release(dir.path()),
        (vec!["container".to_owned()], false)
    );

    let database = open(&dir.path().join("tasks.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    note_complete(&transaction, true).unwrap();
    transaction.commit().unwrap();
    drop(database);
    let storage = Storage::open(dir.path(), "1").unwrap();
    assert_eq!(storage.tasks().unwrap(), (vec![container], true));
}

#[test]
fn a_lost_journal_leaves_the_list_incomplete() {
    let dir = tempfile::tempdir().unwrap();
    put_task(&complete(dir.path()), task("a"));
    std::fs::remove_file(dir.path().join("tasks.journal")).unwrap();
    for _ in 0..2 {
        let storage = Storage::open(dir.path(), "1").unwrap();
        assert_eq!(storage.tasks().unwrap(), (Vec::new(), false));
    }
}
