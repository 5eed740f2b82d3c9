use super::metadata::FILE;
use super::uses::USES;
use super::*;
use fsutil::root::Root;
use fsutil::rootfs::RootFs;
use fsutil::subpath::{Subpath, mount_all};

fn names(volumes: &Volumes) -> Vec<String> {
    volumes.list().into_iter().map(|volume| volume.name).collect()
}

fn named(name: &str) -> NewVolume {
    NewVolume {
        name: name.to_owned(),
        ..NewVolume::default()
    }
}

pub(crate) fn used(name: &str, anonymous: bool) -> Use {
    Use {
        name: name.to_owned(),
        target: "/data".to_owned(),
        anonymous,
        no_copy: true,
        ..Use::default()
    }
}

#[test]
fn made_once_found_again_removed() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let mut new = named("db");
    new.labels = Some(Labels::from([("use".to_owned(), "test".to_owned())]));
    let first = volumes.create(new.clone()).unwrap();
    assert_eq!(volumes.create(named("db")).unwrap(), first);
    assert_eq!(first.labels, new.labels);
    assert!(Path::new(&first.mountpoint).is_dir());
    let made_up = volumes.create(NewVolume::default()).unwrap();
    assert!(made_up.is_anonymous() && made_up.name.len() == 64);
    assert_eq!(volumes.names(), ["db"]);
    assert_eq!(
        Volumes::open(dir.path(), Default::default()).list(),
        volumes.list()
    );
    assert_eq!(
        volumes
            .create(named("../db"))
            .unwrap_err()
            .to_string()
            .split(": ")
            .next(),
        Some("create ../db")
    );
    assert_eq!(
        volumes.remove("none", false).unwrap_err().to_string(),
        "get none: no such volume"
    );
    volumes.remove("db", false).unwrap();
    assert!(volumes.remove("db", false).is_err());
    volumes.remove("db", true).unwrap();
    assert_eq!(names(&volumes), [made_up.name]);
}

#[test]
fn a_volume_of_an_older_bramble_is_one_too() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(dir.path().join("volumes/old/_data")).unwrap();
    std::fs::create_dir_all(dir.path().join("volumes/.half-new/_data")).unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    assert_eq!(names(&volumes), ["old"]);
    assert!(!dir.path().join("volumes/.half-new").exists());
}

#[test]
fn a_folder_where_a_replicated_volume_was_mounted_is_no_volume() {
    let dir = tempfile::tempdir().unwrap();
    // The power went meanwhile, and since then other boards have got the copies.
    std::fs::create_dir_all(dir.path().join("volumes/db")).unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    assert!(volumes.list().is_empty() && volumes.with_files().is_empty());
}

#[tokio::test]
async fn what_is_used_stays() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let image = RootFs::default();
    let uses = vec![used("db", false), used("0a", true)];
    volumes.acquire("c1", uses.clone(), image.clone()).await.unwrap();
    volumes
        .acquire("c2", vec![used("db", false)], image)
        .await
        .unwrap();
    std::fs::write(volumes.data("db").join("file"), "12345").unwrap();
    assert_eq!(
        volumes.remove("db", false).unwrap_err().to_string(),
        "remove db: volume is in use - [c1, c2]"
    );
    assert_eq!(volumes.prune(|_| true).unwrap(), (Vec::new(), 0));
    let usage = volumes.usage()[1].usage_data.unwrap();
    assert_eq!((usage.size, usage.ref_count), (5, 2));
    volumes.release("c1", true).unwrap();
    assert_eq!(names(&volumes), ["db"]);
    volumes.release("c1", true).unwrap();
    volumes.release("c2", true).unwrap();
    assert_eq!(volumes.prune(|_| true).unwrap(), (vec!["db".to_owned()], 5));
}

#[test]
#[ignore = "needs root"]
fn files_that_a_container_has_got_meanwhile_are_neither_replaced_nor_moved() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    // Other tests move volumes of other names at the same time.
    let name = "of-a-container";
    volumes.create(named(name)).unwrap();
    let part = volumes.data(name).join("part");
    std::fs::create_dir(&part).unwrap();
    let in_container = Subpath {
        data: volumes.data(name),
        path: "part".to_owned(),
        place: dir.path().join("places/one"),
    };
    let mounted = mount_all(&[in_container]).unwrap();
    let is_replaced = || {
        let folder = volumes.begin_arrival(name, None).unwrap();
        std::fs::create_dir(folder.join("_data")).unwrap();
        volumes.finish_restore(&folder, name, true).is_ok()
    };
    let is_moved = || {
        let leaving = moved::Leaving::of(&volumes, vec![name.to_owned()]);
        leaving.put_aside(moved::Destination::Board).is_ok()
    };
    assert!(!is_replaced() && !is_moved() && part.exists());
    drop(mounted);
    assert!(is_replaced() && !part.exists() && is_moved());
}

#[test]
fn no_volume_goes_while_nobody_can_tell_who_uses_it() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    volumes.create(named("db")).unwrap();
    let container = dir.path().join("containers/c1");
    let refuses = |why: &str| {
        let refused = volumes.remove("db", true).unwrap_err();
        assert!(matches!(refused, VolumeError::MayBeInUse { .. }), "{refused:?}");
        assert!(refused.to_string().contains(why), "{refused}");
        assert!(volumes.prune(|_| true).is_err());
        let shown = volumes.list().remove(0);
        assert!(shown.status.unwrap().in_use);
        assert_eq!(volumes.usage()[0].usage_data.unwrap().ref_count, -1);
    };
    // Reading it fails, as on a card that is about to die.
    std::fs::create_dir_all(container.join(USES)).unwrap();
    refuses("volumes.json");
    std::fs::remove_dir(container.join(USES)).unwrap();
    // Zeros, as a power cut may leave them.
    std::fs::write(container.join(USES), [0; 9]).unwrap();
    refuses("containers/c1/volumes.json is damaged");
    refuses("restart or remove container c1");
    std::fs::remove_file(container.join(USES)).unwrap();
    let task = serde_json::json!({ "Spec": { "ContainerSpec": { "Mounts": [{ "Type": "volume", "Source": "db" }] } } });
    std::fs::write(container.join(TASK_FILE), task.to_string()).unwrap();
    refuses("containers/c1/volumes.json is missing");
    std::fs::remove_dir_all(dir.path().join("containers")).unwrap();
    refuses("containers");
    std::fs::create_dir(dir.path().join("containers")).unwrap();
    volumes.remove("db", false).unwrap();
}

/// The container goes all the same, and takes with it what only it can have used.
#[tokio::test]
async fn a_container_goes_whose_file_on_its_volumes_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let take = |container, name| volumes.acquire(container, vec![used(name, true)], RootFs::default());
    take("c1", "0a").await.unwrap();
    take("c2", "0b").await.unwrap();
    std::fs::write(dir.path().join("containers/c1").join(USES), "[{").unwrap();
    volumes.unmount_remote("c2", |_| true).await.unwrap();
    // The other one may have been given this volume by name.
    volumes.release("c2", true).unwrap();
    assert_eq!(names(&volumes), ["0a", "0b"]);
    volumes.release("c1", true).unwrap();
    assert_eq!(volumes.prune(|_| true).unwrap().0, ["0a", "0b"]);
}

#[tokio::test]
async fn a_volume_whose_options_are_damaged_is_neither_pruned_nor_used() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    volumes.create(named("db")).unwrap();
    std::fs::write(dir.path().join("volumes/db").join(FILE), "").unwrap();
    assert_eq!(volumes.prune(|_| true).unwrap(), (Vec::new(), 0));
    let taken = volumes.acquire("c1", vec![used("db", false)], RootFs::default());
    let refused = taken.await.unwrap_err().to_string();
    assert!(refused.contains("volumes/db/volume.json is damaged"), "{refused}");
    // By name it can be removed.
    volumes.release("c1", true).unwrap();
    volumes.remove("db", false).unwrap();
}

#[tokio::test]
async fn an_anonymous_volume_goes_only_if_that_is_asked_for_and_nobody_else_has_it() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let take = |container, name, anonymous| {
        let used = vec![used(name, anonymous)];
        volumes.acquire(container, used, RootFs::default())
    };
    take("c1", "0a", true).await.unwrap();
    take("c2", "0b", true).await.unwrap();
    // Another container was given it by its name, as Compose does when it makes one anew.
    take("c3", "0a", false).await.unwrap();
    volumes.release("c1", true).unwrap();
    volumes.release("c2", false).unwrap();
    assert_eq!(names(&volumes), ["0a", "0b"]);
    volumes.release("c3", true).unwrap();
    assert_eq!(names(&volumes), ["0a", "0b"]);
    let pruned = volumes.prune(Volume::is_anonymous).unwrap();
    assert_eq!(pruned.0, ["0a", "0b"]);
}

#[tokio::test]
async fn who_waits_for_a_server_holds_up_no_other_volume() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let mut nas = named("nas");
    let options = [("type", "nfs"), ("o", "addr=10.0.0.7"), ("device", ":/srv")];
    nas.options = Some(
        options
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
    );
    volumes.create(nas).unwrap();
    let folder = dir.path().join("containers/c1");
    std::fs::create_dir_all(&folder).unwrap();
    atomicfile::write_json(&folder.join(USES), &[used("nas", false)]).unwrap();

    // As when a mount of it hangs.
    let _server = volumes.mount_lock("nas").lock_owned().await;
    volumes.create(named("other")).unwrap();
    // Other containers of it get an error, and the end of one that used it is not held up.
    tokio::time::pause();
    let taken = volumes.acquire("c2", vec![used("nas", false)], RootFs::default());
    let silent = taken.await.unwrap_err();
    assert!(
        silent
            .to_string()
            .contains("volume nas: its server does not answer"),
        "{silent}"
    );
    volumes.unmount_remote("c1", |_| true).await.unwrap();
}

/// `docker compose restart` ends one container while it starts another. That would write to the board's card instead of the server.
#[tokio::test]
async fn a_container_that_is_started_again_needs_its_volumes_though_its_last_end_is_noted() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    for container in ["c1", "c2"] {
        let taken = volumes.acquire(container, vec![used("nas", false)], RootFs::default());
        taken.await.unwrap();
    }
    assert!(volumes.is_needed("nas", "c2", |_| true));
    volumes.unmount_remote("c1", |_| true).await.unwrap();
    assert!(!volumes.is_needed("nas", "c2", |_| true));
    assert!(volumes.is_needed("nas", "c2", |_| false));
}

/// `docker cp` would write beside the files on a server.
#[tokio::test]
async fn volumes_that_are_not_known_are_not_taken_for_the_boards_own() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let folder = dir.path().join("containers/c1");
    std::fs::create_dir_all(&folder).unwrap();
    assert!(!volumes.mount_remote("c1").await.unwrap());
    std::fs::write(folder.join(USES), "[").unwrap();
    assert!(volumes.mount_remote("c1").await.is_err());

    volumes.create(named("db")).unwrap();
    atomicfile::write_json(&folder.join(USES), &[used("db", false)]).unwrap();
    assert!(!volumes.mount_remote("c1").await.unwrap());
    std::fs::write(dir.path().join("volumes/db/volume.json"), "{").unwrap();
    assert!(volumes.mount_remote("c1").await.is_err());
}

/// Threads that servers hold for ever are not those that other volumes need.
#[tokio::test]
async fn dead_servers_hold_up_no_volume_of_the_board() {
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    let mut held = Vec::new();
    for _ in 0..MOUNTS {
        held.push(
            volumes
                .shared
                .remote_threads
                .acquire(mount::SERVER_TIMEOUT)
                .await
                .unwrap(),
        );
    }
    volumes
        .acquire("c1", vec![used("db", false)], RootFs::default())
        .await
        .unwrap();
}

/// Containers that share a new volume may put links into it while an image's files are copied there.
#[test]
fn an_images_files_never_come_to_lie_outside_the_volume() {
    let dir = tempfile::tempdir().unwrap();
    let at = |path: &str| dir.path().join(path);
    for folder in ["image/srv/sub", "volume", "boards"] {
        std::fs::create_dir_all(at(folder)).unwrap();
    }
    std::fs::write(at("image/srv/sub/file"), "image").unwrap();
    std::os::unix::fs::symlink("../boards", at("volume/sub")).unwrap();
    let copied = fill::copy(&Root::at(&at("image")).unwrap(), "/srv", &at("volume"));
    assert!(!at("boards/file").exists(), "{copied:?}");
}

#[test]
fn a_repeated_fill_completes_its_own_copies_and_replaces_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let at = |path: &str| dir.path().join(path);
    for folder in ["image/srv/themes", "volume/logo"] {
        std::fs::create_dir_all(at(folder)).unwrap();
    }

    let cases = [
        ("missing", None, "the image's text"),
        ("empty", Some(""), "the image's text"),
        ("half", Some("the ima"), "the image's text"),
        ("zeros", Some("\0\0\0"), "the image's text"),
        ("edited", Some("the owner's text"), "the owner's text"),
        (
            "longer",
            Some("the image's text, and more"),
            "the image's text, and more",
        ),
    ];
    for (name, before, _) in cases {
        std::fs::write(at("image/srv").join(name), "the image's text").unwrap();
        if let Some(text) = before {
            std::fs::write(at("volume").join(name), text).unwrap();
        }
    }

    // The owner has a folder where the image has a file, and the other way round.
    for file in ["image/srv/logo", "image/srv/themes/dark", "volume/themes"] {
        std::fs::write(at(file), file).unwrap();
    }

    fill::copy(&Root::at(&at("image")).unwrap(), "/srv", &at("volume")).unwrap();
    for (name, _, after) in cases {
        assert_eq!(
            std::fs::read_to_string(at("volume").join(name)).unwrap(),
            after,
            "{name}"
        );
    }
    assert!(at("volume/logo").is_dir() && at("volume/themes").is_file());
}

#[tokio::test]
async fn only_a_shared_folder_gets_its_subpath_and_its_mount_point() {
    for (label, is_created) in [(model::FOLDER_LABEL, true), ("other", false)] {
        let dir = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(dir.path(), Default::default());
        let [mut outer, mut inner] = ["media", "kids"].map(|name| Use {
            labels: Some([(label.to_owned(), String::new())].into()),
            ..used(name, false)
        });
        (outer.subpath, inner.target) = (Some("video/films".to_owned()), "/data/kids".to_owned());
        volumes
            .acquire("c1", vec![outer, inner], RootFs::default())
            .await
            .unwrap();
        for path in ["video", "video/films/kids"] {
            assert_eq!(volumes.data("media").join(path).is_dir(), is_created);
        }
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn new_parents_of_a_shared_folder_get_the_mounts_owner_or_else_their_parents() {
    use std::os::unix::fs::MetadataExt as _;
    let dir = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(dir.path(), Default::default());
    for (container, path, owner) in [
        ("c1", "media/films", Some((1000, 100))),
        ("c2", "media/music/new", None),
        ("c3", "media/books/new", Some((33, 33))),
    ] {
        let folder = Use {
            labels: Some([(model::FOLDER_LABEL.to_owned(), String::new())].into()),
            subpath: Some(path.to_owned()),
            owner,
            ..used("data", false)
        };
        volumes
            .acquire(container, vec![folder], RootFs::default())
            .await
            .unwrap();
    }
    let owners = ["media", "media/music", "media/books"].map(|path| {
        let found = std::fs::metadata(volumes.data("data").join(path)).unwrap();
        (found.uid(), found.gid())
    });
    assert_eq!(owners, [(1000, 100), (1000, 100), (33, 33)]);
}
