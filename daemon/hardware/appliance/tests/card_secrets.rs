//! Secrets that are taken off a card can't be read from its free clusters.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use appliance::card_file::{change, remove, take_off};
use card::CardSecret;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

const SECRET: &str = "hunter22";

/// Leaves the secret in a folder in each way that a board knows, and has the board take it off.
fn write_and_take_off(folder: &Path, written: impl FnOnce(&[PathBuf])) {
    let names = [
        "bramble.toml",
        "bramble.new",
        "bramble.toml.txt",
        "bramble.toml~",
        "bramble.ne1",
        "rpi-preseed.toml",
    ];
    let paths = names.map(|name| folder.join(name));
    let text = format!(
        "cluster = 'home'\n{}join-key = '{SECRET}'\n",
        "# padding\n".repeat(1000)
    );
    for (index, path) in paths.iter().enumerate() {
        // The last two differ from the card.
        let end = if index < 4 { "" } else { "# half" };
        fs::write(path, format!("{text}{end}")).unwrap();
        File::open(path).unwrap().sync_all().unwrap();
    }
    written(&paths);
    assert!(take_off(&paths[0], CardSecret::JoinKey, SECRET, "gone").unwrap());
    remove(&paths[5]).unwrap();
    for kept in [&paths[0], &paths[2]] {
        assert!(fs::read_to_string(kept).unwrap().ends_with("# join-key: gone\n"));
    }
}

fn has_secret(bytes: &[u8]) -> bool {
    bytes.windows(SECRET.len()).any(|part| part == SECRET.as_bytes())
}

#[test]
fn files_that_had_a_secret_are_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let mut held = Vec::new();
    write_and_take_off(dir.path(), |paths| {
        held.extend(paths.iter().map(|path| (path.clone(), File::open(path).unwrap())));
    });
    for (path, mut file) in held {
        let mut left = Vec::new();
        file.read_to_end(&mut left).unwrap();
        assert!(!has_secret(&left), "{}", path.display());
    }
}

#[test]
fn a_file_that_has_another_name_is_not_erased() {
    let dir = tempfile::tempdir().unwrap();
    let (path, own) = (dir.path().join("bramble.toml"), dir.path().join("own.toml"));
    fs::write(&own, "card").unwrap();
    std::os::unix::fs::symlink(&own, &path).unwrap();
    assert!(change(&path, |_| Some("next".to_owned())).unwrap());
    assert_eq!(fs::read(&own).unwrap(), b"card");
}

#[test]
#[ignore = "needs root"]
fn a_raw_fat_image_lacks_a_secret_that_was_taken_off() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let (image, folder) = (dir.path().join("card.img"), dir.path().join("boot"));
    fs::create_dir(&folder)?;
    let run = |script: &str| {
        let mut shell = std::process::Command::new("sh");
        let ran = shell.args(["-c", script]).args([&image, &folder]).output();
        ran.is_ok_and(|ran| ran.status.success())
    };
    if !run(r#"mkfs.vfat -C "$0" 1024 && mount -t vfat -o loop "$0" "$1""#) {
        verdict::skip("this machine can't mount FAT");
        return Ok(());
    }
    let taken = std::panic::catch_unwind(|| {
        write_and_take_off(&folder, |_| assert!(has_secret(&fs::read(&image).unwrap())));
    });
    assert!(run(r#"umount "$1""#) && taken.is_ok());
    assert!(!has_secret(&fs::read(&image)?));
    Ok(())
}
