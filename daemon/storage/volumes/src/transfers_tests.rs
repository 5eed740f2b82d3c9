use super::*;
use crate::NewVolume;
use model::{ContainerSpec, Contents, Mount};

fn id() -> OperationId {
    "a".repeat(25).into()
}

/// The volumes of a daemon that starts, as after a power cut.
fn start(state: &Path) -> Volumes {
    Volumes::open(state, Default::default())
}

fn create(volumes: &Volumes) -> Result<Volume, VolumeError> {
    volumes.create(NewVolume {
        name: "db".to_owned(),
        ..NewVolume::default()
    })
}

fn leaving(state: &Path) -> Journal {
    let volumes = start(state);
    create(&volumes).unwrap();
    std::fs::write(volumes.data("db").join("rows"), "old").unwrap();
    let journal = Journal {
        volumes: vec!["db".to_owned()],
        side: Side::Leaving {
            is_replicated: false,
            stopped: vec!["web".into()],
        },
    };
    volumes.begin_leaving(&id(), journal).unwrap()
}

fn install(volumes: &Volumes) -> Result<(), VolumeError> {
    let folder = volumes.begin_arrival("db", None).unwrap();
    std::fs::create_dir(folder.join("_data")).unwrap();
    std::fs::write(folder.join("_data/rows"), "new").unwrap();
    volumes.install(&id(), &[("db".to_owned(), folder)], "pi-2")
}

fn rows(folder: &Path) -> String {
    std::fs::read_to_string(folder.join("_data/rows")).unwrap()
}

#[test]
fn leaving_volume_stays_held_and_reported_through_power_cuts() {
    let state = tempfile::tempdir().unwrap();
    let journal = leaving(state.path());
    for _ in 0..2 {
        start(state.path()).set_aside(&journal).unwrap();
    }
    let volumes = start(state.path());
    let refused = create(&volumes).unwrap_err().to_string();
    assert_eq!(refused, "waiting for volume db, which is being moved");
    assert_eq!(volumes.inventory().volumes["db"].contents, Contents::Files);
    assert_eq!(rows(&volumes.source_folder("db").unwrap()), "old");
    volumes.discard_moved(std::time::Duration::ZERO).unwrap();
    volumes.settle(&id(), false).unwrap();
    assert_eq!(rows(&start(state.path()).folder("db")), "old");
    assert!(start(state.path()).journals().is_empty());
}

#[test]
fn retry_of_stop_remembers_which_containers_ran() {
    let state = tempfile::tempdir().unwrap();
    let first = leaving(state.path());
    let retry = Journal {
        side: Side::Arriving { is_complete: false },
        ..first.clone()
    };
    let volumes = start(state.path());
    assert_eq!(volumes.begin_leaving(&id(), retry), Ok(first.clone()));
    assert!(volumes.begin_leaving(&"b".repeat(25).into(), first).is_err());
    assert!(volumes.remove("db", true).is_err());
}

#[test]
fn committed_move_frees_the_name_and_keeps_the_old_files() {
    let state = tempfile::tempdir().unwrap();
    let journal = leaving(state.path());
    start(state.path()).set_aside(&journal).unwrap();
    start(state.path()).settle(&id(), true).unwrap();
    let inventory = start(state.path()).inventory();
    assert!(inventory.is_complete && inventory.volumes.is_empty());
    assert_eq!(rows(&state.path().join("moved-volumes/db")), "old");
}

#[test]
fn arrived_volume_is_neither_used_nor_pruned_before_it_is_settled() {
    for committed in [true, false] {
        let state = tempfile::tempdir().unwrap();
        install(&start(state.path())).unwrap();
        let volumes = start(state.path());
        assert!(create(&volumes).is_err());
        assert_eq!(volumes.prune(|_| true).unwrap(), (Vec::new(), 0));
        volumes.settle(&id(), committed).unwrap();
        assert_eq!(volumes.names().len(), usize::from(committed));
        let kept = if committed {
            "volumes/db"
        } else {
            "moved-volumes/db"
        };
        assert_eq!(rows(&state.path().join(kept)), "new");
    }
}

#[test]
fn arriving_volume_replaces_no_files() {
    let state = tempfile::tempdir().unwrap();
    let volumes = start(state.path());
    create(&volumes).unwrap();
    std::fs::write(volumes.data("db").join("rows"), "old").unwrap();
    assert!(install(&volumes).is_err());
    volumes.settle(&id(), false).unwrap();
    assert_eq!(rows(&volumes.folder("db")), "old");
}

#[test]
fn inventory_of_unreadable_folder_is_incomplete() {
    let state = tempfile::tempdir().unwrap();
    let volumes = start(state.path());
    let disk = volumes.inventory().disk;
    assert_eq!(start(state.path()).inventory().disk, disk);
    assert_ne!(start(tempfile::tempdir().unwrap().path()).inventory().disk, disk);
    std::fs::remove_dir(state.path().join("volumes")).unwrap();
    assert!(!volumes.inventory().is_complete);
}

#[tokio::test]
async fn new_task_waits_until_the_transfer_is_settled() {
    let state = tempfile::tempdir().unwrap();
    leaving(state.path());
    let volumes = start(state.path());
    let mount = Mount {
        source: Some("db".to_owned()),
        ..Mount::default()
    };
    let container = ContainerSpec {
        mounts: Some(vec![mount]),
        ..ContainerSpec::default()
    };
    let waiting = volumes.wait_while_held(&container);
    tokio::pin!(waiting);
    tokio::select! {
        biased;
        () = &mut waiting => panic!("the task did not wait"),
        () = std::future::ready(()) => {}
    }
    assert!(volumes.progress(&container).is_some());
    volumes.settle(&id(), false).unwrap();
    waiting.await;
    assert_eq!(volumes.progress(&container), None);
}
