//! The watch against the real kernel: inotify on tmpfs, and fanotify on ext4.

use super::*;
use crate::loop_disk::LoopDisk;
use std::process::Command;

/// Each changes `old/file` through a name that is gone afterwards.
const SHORT_LIVED_LINKS: [&str; 4] = [
    "ln old/file link; echo new >link; rm link",
    "ln old/file link; exec 3>>link; rm link; echo new >&3",
    "ln old/file link; echo new >link; echo other >other; mv other link",
    "mkdir new; ln old/file new/link; echo new >new/link; rm new/link",
];

/// What a script changes in a new volume below `parent`. Every file that the watch checks counts as written.
fn changes(parent: &Path, script: &str) -> Selection {
    let root = tempfile::tempdir_in(parent).unwrap();
    let data = root.path().join("data");
    std::fs::create_dir_all(data.join("old")).unwrap();
    std::fs::write(data.join("old/file"), "old").unwrap();
    let watch = Watch::new(root.path(), &["data".to_owned()], &model::Exclusions::default());
    let [.., old] = ["", "data", "data/old"].map(|folder| watch.add_folder(Path::new(folder)).unwrap());
    watch.add_file(data.join("old/file").metadata().unwrap().ino(), old);
    assert!(
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(&data)
            .status()
            .unwrap()
            .success()
    );
    match watch.take(&HashSet::new(), Timestamp::UNIX_EPOCH) {
        Changes::Known(selection) => selection,
        Changes::Unknown => panic!("events were lost: {script}"),
    }
}

fn selects(parent: &Path, script: &str, path: &str) -> bool {
    let selection = changes(parent, script);
    let found = Path::new(path)
        .iter()
        .try_fold(&selection, |above, name| above.entries.get(name));
    found.is_some()
}

#[test]
fn inotify_finds_a_write_through_a_short_lived_link() {
    for script in SHORT_LIVED_LINKS {
        assert!(
            selects(Path::new("/dev/shm"), script, "data/old/file"),
            "{script}"
        );
    }
}

#[test]
#[ignore = "needs root"]
fn fanotify_tells_a_short_lived_link_from_a_temporary_file() {
    let disk = LoopDisk::new("data=ordered");
    for script in SHORT_LIVED_LINKS {
        assert!(selects(&disk.path(), script, "data/old/file"), "{script}");
    }
    assert!(!selects(
        &disk.path(),
        "echo new >journal; rm journal",
        "data/old"
    ));
    assert!(selects(&disk.path(), "chmod 700 old", "data/old"));
}
