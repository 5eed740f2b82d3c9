//! Shares among a board's volumes. The mounts of real servers are tested in `tests/vm`.

use super::server::refusal;
use crate::{NewVolume, VolumeError, Volumes};
use model::{Contents, Labels, Share, ShareFaultKind, ShareSource, Timestamp};
use nix::errno::Errno;
use std::sync::Arc;

fn options(kind: &str) -> Labels {
    let all = [
        ("type", kind),
        ("device", "//nas/films"),
        ("o", "username=me,password=sesame"),
    ];
    all.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

fn films() -> Share {
    let source = ShareSource::of_options(&options("cifs")).unwrap();
    Share::new("films", source, Labels::new(), Timestamp::now())
}

fn board() -> (tempfile::TempDir, Volumes) {
    let state = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(state.path(), Arc::default());
    (state, volumes)
}

fn create(volumes: &Volumes, options: Option<Labels>) -> Result<model::Volume, VolumeError> {
    volumes.create(NewVolume {
        name: "films".to_owned(),
        labels: None,
        options,
    })
}

fn saved(volumes: &Volumes) -> String {
    std::fs::read_to_string(volumes.folder("films").join("volume.json")).unwrap()
}

#[test]
fn a_share_is_listed_without_a_folder_and_never_becomes_a_plain_volume() {
    let (_state, volumes) = board();
    volumes.set_shares(vec![films()]);
    assert!(!volumes.update_share_copies());

    assert!(volumes.list()[0].status.as_ref().unwrap().is_share);
    assert_eq!(volumes.inventory().volumes["films"].contents, Contents::Remote);
    assert!(volumes.names().is_empty() && !volumes.folder("films").exists());

    assert_eq!(
        create(&volumes, None).unwrap().options.unwrap()["device"],
        "//nas/films"
    );
    assert!(!saved(&volumes).contains("sesame"));
    assert_eq!(volumes.prune(|_| true).unwrap().0, Vec::<String>::new());
}

#[test]
fn a_volume_of_an_earlier_release_is_offered_and_loses_its_password_to_the_share() {
    let (_state, volumes) = board();
    create(&volumes, Some(options("cifs"))).unwrap();
    assert_eq!(volumes.inventory().unshared["films"].0, films().source);

    volumes.set_shares(vec![films()]);
    volumes.update_share_copies();
    assert!(volumes.inventory().unshared.is_empty() && !saved(&volumes).contains("sesame"));

    // The removal must not make the board offer the volume again.
    volumes.set_shares(Vec::new());
    assert!(volumes.inventory().unshared.is_empty());
    volumes.update_share_copies();
    assert!(volumes.list().is_empty());
}

#[test]
fn an_empty_twin_gives_way_and_a_twin_with_files_is_kept_from_programs() {
    let (_state, volumes) = board();
    create(&volumes, None).unwrap();
    std::fs::write(volumes.data("films").join("photo"), "mine").unwrap();
    volumes.set_shares(vec![films()]);
    volumes.update_share_copies();

    assert_eq!(volumes.inventory().volumes["films"].contents, Contents::Files);
    assert!(
        create(&volumes, None)
            .unwrap_err()
            .to_string()
            .contains("other files")
    );

    std::fs::remove_file(volumes.data("films").join("photo")).unwrap();
    assert!(create(&volumes, None).unwrap().options.is_some());
}

#[test]
fn an_errno_means_what_its_protocol_means_by_it() {
    for (kind, errno, meaning, words) in [
        ("nfs", Errno::ENOENT, ShareFaultKind::Path, "path"),
        ("nfs", Errno::EPROTONOSUPPORT, ShareFaultKind::Version, "version"),
        ("cifs", Errno::EACCES, ShareFaultKind::Access, "password is wrong"),
        (
            "cifs",
            Errno::ETIMEDOUT,
            ShareFaultKind::Away,
            "nas does not answer",
        ),
        ("cifs", Errno::EINVAL, ShareFaultKind::Other, "username=me"),
    ] {
        let fault = refusal(&ShareSource::of_options(&options(kind)).unwrap(), errno);
        assert_eq!(fault.kind, meaning);
        assert!(
            fault.text.contains(words) && !fault.text.contains("sesame"),
            "{}",
            fault.text
        );
    }
}
