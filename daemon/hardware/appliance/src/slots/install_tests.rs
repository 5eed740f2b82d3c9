use super::*;
use crate::slots::testing::{empty_board, put};
use std::fs;

const INFO: &str = "echo '{\"compatible\":\"bramble-arm64\",\"version\":\"2\"}'";

/// A board with an image, that runs slot A.
fn board(rauc: &str) -> (tempfile::TempDir, Paths) {
    let (dir, paths) = empty_board();
    put(paths.release(), b"VERSION=1\nCOMPATIBLE=bramble-arm64\n");
    put(paths.autoboot(), crate::slots::autoboot::render(Slot::A));
    put(paths.chosen_partition(), [0, 0, 0, 2]);
    put(paths.boot_id(), b"one\n");
    put(paths.firmware_port(), b"");
    crate::slots::testing::script(&paths.rauc(), rauc);
    crate::slots::testing::script(&paths.systemctl(), "[ $1 = reboot ] || echo stopping");
    (dir, paths)
}

fn pieces(text: &'static str) -> impl Stream<Item = Result<Bytes, String>> + Unpin {
    futures::stream::iter([Ok(Bytes::from_static(text.as_bytes()))])
}

/// The reason why no bundle is taken now.
async fn refused(installer: &Installer) -> String {
    let refused = installer.receive(None, pieces("x")).await;
    refused.unwrap_err().to_string()
}

/// The error of installing a bundle that was received.
async fn failed_installation(paths: &Paths) -> String {
    let installer = Installer::new(paths.clone());
    let received = installer.receive(None, pieces("x")).await.unwrap();
    received.install(true, |_| {}).await.unwrap_err().to_string()
}

#[tokio::test]
async fn a_bundle_is_checked_written_and_tried() {
    let script = format!("case $1 in info) {INFO};; install) cat $2 >&2; echo ' 50% Copying';; esac");
    let (_dir, paths) = board(&script);
    let installer = Installer::new(paths.clone());
    let received = installer.receive(Some(6), pieces("bundle")).await.unwrap();
    let again = refused(&installer).await;
    assert!(again.contains("under way"), "{again}");
    let mut heard = Vec::new();
    received
        .install(true, |progress| heard.push(progress))
        .await
        .unwrap();
    let restarting = Progress::Restarting {
        slot: Slot::B,
        version: Some("2".into()),
    };
    assert_eq!(
        (heard.first(), heard.last()),
        (Some(&Progress::Checking), Some(&restarting))
    );
    assert_eq!(heard.len(), 3);
    assert!(!paths.bundle().exists());
    assert_eq!(fs::read(paths.firmware_port()).unwrap(), b"tryboot\n");
    let after = facts(&paths).unwrap();
    assert_eq!((after.outcome, after.usual), (TrialState::Restarting, Slot::A));
    assert_eq!(after.states.1, State::Bad);
    let early = refused(&installer).await;
    assert!(early.contains("about to restart"), "{early}");

    crate::slots::testing::script(&paths.systemctl(), "echo running");
    let again = installer.receive(None, pieces("x")).await;
    assert!(again.is_ok(), "the restart never began");
}

#[tokio::test]
async fn impossible_updates_are_refused_before_anything_is_written() {
    let other = "echo '{\"compatible\":\"other\",\"version\":\"2\"}'";
    let (_dir, paths) = board(other);
    let error = failed_installation(&paths).await;
    assert_eq!(error, "the bundle is for other, and this board is bramble-arm64");
    assert_eq!(facts(&paths).unwrap().outcome, TrialState::Nothing);

    let mounts = "22 21 254:0 / / ro - erofs /dev/mapper/root ro\n";
    let twin = paths.block_device("254:0").join("slaves/vda6/partition");
    put(paths.mounts(), mounts);
    put(twin, "6\n");
    let error = refused(&Installer::new(paths.clone())).await;
    assert!(error.contains("slot B's root"), "{error}");
    fs::remove_file(paths.mounts()).unwrap();

    fs::write(paths.chosen_partition(), [0, 0, 0, 3]).unwrap();
    fs::write(paths.chosen_tryboot(), [0, 0, 0, 1]).unwrap();
    let error = refused(&Installer::new(paths.clone())).await;
    assert!(error.contains("on trial"), "{error}");
    fs::remove_file(paths.chosen_tryboot()).unwrap();
    fs::remove_file(paths.firmware_port()).unwrap();
    let error = refused(&Installer::new(paths.clone())).await;
    assert!(error.contains("kernel"), "{error}");
    fs::remove_file(paths.release()).unwrap();
    let error = refused(&Installer::new(paths.clone())).await;
    assert!(error.contains("Bramble's image"), "{error}");
    assert!(!paths.bundle().exists());
}

#[tokio::test]
async fn a_failed_installation_leaves_no_try() {
    let script = format!("case $1 in info) {INFO};; install) echo 'LastError: no slot'; exit 1;; esac");
    let (_dir, paths) = board(&script);
    let error = failed_installation(&paths).await;
    assert!(error.contains("rauc install: no slot"), "{error}");
    assert_eq!(facts(&paths).unwrap().outcome, TrialState::Nothing);
    assert!(fs::read(paths.firmware_port()).unwrap().is_empty());
}

#[tokio::test]
async fn a_bundle_at_a_url_is_never_on_the_card() {
    let script = format!(
        "cd \"$(dirname \"$0\")\"; case $1 in info) [ $3 = http://a/b ] && {INFO};; install) {{ echo \"$2\"; ls ../../data/update; }} > said;; esac"
    );
    let (_dir, paths) = board(&script);
    fs::create_dir_all(paths.update()).unwrap();
    let installer = Installer::new(paths.clone());
    let bundle = installer.look("http://a/b").await.unwrap();
    assert_eq!(bundle.version.as_deref(), Some("2"));
    // What is there is another version by now.
    let changed = installer.stream("http://a/b", Some("1".into())).await.unwrap();
    let error = changed.install(true, |_| {}).await.unwrap_err().to_string();
    assert_eq!(error, "expected version 1, but the bundle now has version 2");
    assert_eq!(facts(&paths).unwrap().outcome, TrialState::Nothing);

    let wanted = installer.stream("http://a/b", Some("2".into())).await.unwrap();
    let second = installer.stream("http://a/b", None).await;
    assert!(second.is_err(), "one at a time");
    wanted.install(true, |_| {}).await.unwrap();
    let said = fs::read_to_string(paths.rauc().with_file_name("said")).unwrap();
    assert_eq!(said, "http://a/b\n");
    assert_eq!(facts(&paths).unwrap().outcome, TrialState::Restarting);
}

#[tokio::test]
async fn wrong_files_at_a_url_are_refused_with_an_explanation() {
    let other = "echo '{\"compatible\":\"other\",\"version\":\"2\"}'";
    let (_dir, paths) = board(other);
    let installer = Installer::new(paths.clone());
    for (url, says) in [
        ("/etc/shadow", "write http://"),
        ("http://a/b", "the bundle is for other"),
    ] {
        let error = installer.look(url).await.unwrap_err();
        assert!(
            matches!(&error, Error::Bundle(text) if text.contains(says)),
            "{error}"
        );
    }
    assert!(installer.stream("/etc/shadow", None).await.is_err());
    fs::remove_file(paths.release()).unwrap();
    let error = installer.look("http://a/b").await.unwrap_err().to_string();
    assert!(error.contains("Bramble's image"), "{error}");
}
