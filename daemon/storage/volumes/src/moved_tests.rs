use super::*;
use crate::NewVolume;
use exec::VolumeMount;
use std::cell::Cell;
use std::future::ready;
use tokio::sync::watch;

fn db(state: &Path) -> Volumes {
    let volumes = Volumes::open(state, Default::default());
    let new = NewVolume {
        name: "db".to_owned(),
        ..NewVolume::default()
    };
    volumes.create(new).unwrap();
    std::fs::write(volumes.data("db").join("file"), "kept").unwrap();
    volumes
}

#[test]
fn old_files_stay_for_a_while_once_they_are_elsewhere() {
    let state = tempfile::tempdir().unwrap();
    let (volumes, names) = (db(state.path()), ["db".to_owned()]);
    let kept = state.path().join("moved-volumes/db/_data/file");
    let leaving = Leaving::of(&volumes, names.to_vec());
    leaving.put_aside(Destination::Board).unwrap();
    volumes.discard_moved(Duration::ZERO).unwrap();
    assert!(kept.exists());
    // The power goes: nobody has said that the files are elsewhere.
    let volumes = Volumes::open(state.path(), Default::default());
    assert_eq!(volumes.list().len(), 1);

    let leaving = Leaving::of(&volumes, names.to_vec());
    leaving.put_aside(Destination::Board).unwrap();
    leaving.confirm().unwrap();
    let volumes = Volumes::open(state.path(), Default::default());
    stay_for_a_while(&volumes, &kept);
}

/// The volume is elsewhere, and its old files are discarded once they are old enough.
fn stay_for_a_while(volumes: &Volumes, files: &Path) {
    assert_eq!(volumes.list(), []);
    volumes.discard_moved(Duration::from_secs(60)).unwrap();
    assert!(files.exists());
    volumes.discard_moved(Duration::ZERO).unwrap();
    assert!(!files.exists());
}

#[tokio::test(start_paused = true)]
async fn after_a_power_cut_old_files_wait_for_a_manager_s_word_however_long_that_takes() {
    let db_alone = || BTreeSet::from(["db".to_owned()]);
    // The replicated volume has the name here, on other boards only, or not at all.
    for (here, elsewhere) in [(true, db_alone()), (false, db_alone()), (false, BTreeSet::new())] {
        let state = tempfile::tempdir().unwrap();
        let leaving = Leaving::of(&db(state.path()), vec!["db".to_owned()]);
        leaving.put_aside(Destination::Replicated).unwrap();
        let (mounts, replicated) = watch::channel(VolumeMounts::default());
        let volumes = Volumes::open_beside(state.path(), Default::default(), replicated);
        tokio::time::sleep(Duration::from_secs(24 * 3600)).await;
        let refused = volumes.check_not_held("db").unwrap_err().to_string();
        assert!(refused.contains("no manager has confirmed yet"), "{refused}");
        assert_eq!(volumes.undecided(), [refused]);
        assert!(volumes.check_not_held("web").is_ok());
        assert_eq!(volumes.list(), []);
        if here {
            let waiting = VolumeMount::Waiting("it is being opened".to_owned());
            mounts.send_replace(VolumeMounts::from_iter([("db".to_owned(), waiting)]));
        }
        // The leader does not answer the first question.
        let was_asked = Cell::new(false);
        let ask = || ready(was_asked.replace(true).then(|| elsewhere.clone()));
        volumes.release_held(ask).await;
        assert!(volumes.check_not_held("db").is_ok() && volumes.undecided().is_empty());
        assert_eq!(volumes.list().len(), usize::from(elsewhere.is_empty()));
    }
}

#[tokio::test(start_paused = true)]
async fn the_name_of_a_volume_is_held_until_its_files_are_back() {
    let state = tempfile::tempdir().unwrap();
    let leaving = Leaving::of(&db(state.path()), vec!["db".to_owned()]);
    leaving.put_aside(Destination::Replicated).unwrap();
    let volumes = Volumes::open(state.path(), Default::default());
    let folder = volumes.folder("");
    std::fs::remove_dir_all(&folder).unwrap();
    let repaired = async {
        tokio::time::sleep(Duration::from_secs(3600)).await;
        assert!(volumes.check_not_held("db").is_err());
        std::fs::create_dir(&folder).unwrap();
    };
    tokio::join!(volumes.release_held(|| ready(Some(BTreeSet::new()))), repaired);
    assert!(volumes.data("db").join("file").exists());
    assert!(volumes.check_not_held("db").is_ok());
}

/// Volumes of a board that has lost the list of its replicated ones.
fn without_list(state: &Path) -> Volumes {
    let mounts = VolumeMounts {
        is_partial: true,
        ..VolumeMounts::default()
    };
    Volumes::open_beside(state, Default::default(), watch::channel(mounts).1)
}

#[tokio::test]
async fn while_the_list_of_replicated_volumes_is_lost_no_other_volume_takes_their_names() {
    let state = tempfile::tempdir().unwrap();
    // One was mounted there when the power went.
    std::fs::create_dir(db(state.path()).folder("shop")).unwrap();
    let volumes = without_list(state.path());
    let create = |name: &str| {
        let new = NewVolume {
            name: name.to_owned(),
            ..NewVolume::default()
        };
        volumes.create(new).is_ok()
    };
    assert!(create("db") && create(""));
    assert!(!create("shop") && !create("web"));
    volumes.release_held(|| ready(None)).await;
    assert!(create("web"));
}

/// Somebody may have made a replicated volume of this name while the files were on their way to another board.
#[tokio::test]
async fn while_the_list_of_replicated_volumes_is_lost_no_files_are_put_back() {
    let state = tempfile::tempdir().unwrap();
    let leaving = Leaving::of(&db(state.path()), vec!["db".to_owned()]);
    leaving.put_aside(Destination::Board).unwrap();
    let volumes = without_list(state.path());
    assert_eq!(volumes.list(), []);
    assert!(volumes.check_not_held("db").is_err());
    volumes.release_held(|| ready(Some(BTreeSet::new()))).await;
    assert_eq!(volumes.list().len(), 1);
}

#[test]
fn files_that_a_person_took_back_are_not_elsewhere() {
    let (state, names) = (tempfile::tempdir().unwrap(), ["db".to_owned()]);
    let volumes = db(state.path());
    let leaving = Leaving::of(&volumes, names.to_vec());
    leaving.put_aside(Destination::Board).unwrap();
    leaving.confirm().unwrap();
    std::fs::rename(state.path().join("moved-volumes/db"), volumes.folder("db")).unwrap();
    // The power goes in the middle of the next move.
    let leaving = Leaving::of(&volumes, names.to_vec());
    leaving.put_aside(Destination::Board).unwrap();
    let volumes = Volumes::open(state.path(), Default::default());
    assert!(volumes.data("db").join("file").exists());
}

#[test]
fn old_files_do_not_come_back_after_the_replicated_volume_that_got_them() {
    let (state, names) = (tempfile::tempdir().unwrap(), ["db".to_owned()]);
    let kept = state.path().join("moved-volumes/db/_data/file");
    let (mounts, replicated) = watch::channel(VolumeMounts::default());
    let open = || Volumes::open_beside(state.path(), Default::default(), replicated.clone());
    let put_aside = |to| {
        mounts.send_replace(VolumeMounts::default());
        drop(db(state.path()));
        let leaving = Leaving::of(&open(), names.to_vec());
        leaving.put_aside(to).unwrap();
        let waiting = VolumeMount::Waiting("it is being opened".to_owned());
        mounts.send_replace(VolumeMounts::from_iter([("db".to_owned(), waiting)]));
        leaving
    };
    let check_old = || {
        // The replicated volume was removed, and the board starts anew.
        stay_for_a_while(&Volumes::open(state.path(), Default::default()), &kept);
    };
    // The power goes before anybody has said that all is done.
    drop(put_aside(Destination::Replicated));
    open();
    check_old();
    // Whoever replicated the volume is gone.
    put_aside(Destination::Replicated).put_back().unwrap();
    check_old();

    // Somebody made the replicated one while this one was going to another board, which did not get it.
    put_aside(Destination::Board).put_back().unwrap();
    let volumes = open();
    volumes.discard_moved(Duration::ZERO).unwrap();
    assert!(kept.exists());
    assert_eq!(Volumes::open(state.path(), Default::default()).list().len(), 1);
}
