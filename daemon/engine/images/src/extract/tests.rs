//! Layers beside containerd's own unpacking of the same archives.

use super::*;
use crate::{content, layers};
use containerd::testing::Containerd;
use containerd::{SNAPSHOTTER, lease};
use containerd_client::services::v1::ApplyRequest;
use containerd_client::services::v1::snapshots::PrepareSnapshotRequest;
use registry::digest::digest_of;
use std::os::unix::fs::MetadataExt as _;
use tar::EntryType::{Char, Directory, Fifo, Link, Regular, Symlink};

/// The path, type and mode of an entry; its content or the target of its link; its PAX records.
type Row<'a> = (&'a str, tar::EntryType, u32, &'a str, &'a [(&'a str, &'a [u8])]);

/// cap_net_raw=ep
const CAPABILITY: [u8; 20] = [1, 0, 0, 2, 0, 32, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

fn archive(rows: &[Row<'_>]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for &(path, kind, mode, text, records) in rows {
        let mut header = tar::Header::new_ustar();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(33);
        header.set_gid(44);
        header.set_mtime(1_000_000_000);
        header.set_device_major(1).unwrap();
        header.set_device_minor(3).unwrap();
        header.set_size(if kind == Regular { text.len() as u64 } else { 0 });
        archive.append_pax_extensions(records.iter().copied()).unwrap();
        match kind {
            Link | Symlink => archive.append_link(&mut header, path, text).unwrap(),
            _ => archive.append_data(&mut header, path, text.as_bytes()).unwrap(),
        }
    }
    archive.into_inner().unwrap()
}

/// All that a container could tell of the entries below a folder.
fn listing(folder: &Path) -> Vec<String> {
    let mut lines = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let (entry, mut buffer) = (entry.unwrap(), [0; 64]);
        let (path, name, meta) = (entry.path(), entry.file_name(), entry.metadata().unwrap());
        let attributes = ["trusted.overlay.opaque", "security.capability", "user.note"].map(|key| {
            let length = rustix::fs::lgetxattr(&path, key, &mut buffer).ok()?;
            Some(buffer[..length].to_vec())
        });
        let content = meta.is_file().then(|| digest_of(&std::fs::read(&path).unwrap()));
        // Whiteouts, and folders without an entry, have the time of their creation.
        let time = Some((meta.mtime(), meta.mtime_nsec())).filter(|(seconds, _)| *seconds < 1_100_000_000);
        let facts = (meta.mode(), meta.uid(), meta.gid(), meta.nlink(), meta.rdev());
        let link = std::fs::read_link(&path).ok();
        lines.push(format!(
            "{name:?} {facts:?} {time:?} {content:?} {link:?} {attributes:?}"
        ));
        if meta.is_dir() {
            lines.extend(listing(&path).iter().map(|line| format!("{name:?}/{line}")));
        }
    }
    lines.sort();
    lines
}

/// Unpacks a layer as a pull does, and has containerd do the same. Returns its chain ID.
async fn unpack_both_ways(engine: &Containerd, parent: &str, archive: Vec<u8>) -> String {
    lease::create(&engine.client, "test").await.unwrap();
    let (client, diff) = (engine.client.with_lease("test"), digest_of(&archive));
    let layer = content::ingest(&client, futures::stream::iter([Ok(archive.into())]))
        .await
        .unwrap();
    layers::unpack(&client, &layer, parent, Some(&diff))
        .await
        .unwrap();
    let chain = layers::chain_id(parent, &diff);
    let ours = crate::archives::with_folders(&client, &chain, async |folders| Ok(listing(&folders[0])));

    let prepare = PrepareSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: format!("beside-{diff}"),
        parent: parent.to_owned(),
        ..PrepareSnapshotRequest::default()
    };
    let mounts = client
        .snapshots()
        .prepare(prepare)
        .await
        .unwrap()
        .into_inner()
        .mounts;
    let folder = layers::written_folder(&mounts).unwrap().to_owned();
    let apply = ApplyRequest {
        diff: Some(layer),
        mounts,
        ..ApplyRequest::default()
    };
    client.diff().apply(apply).await.unwrap();
    assert_eq!(ours.await.unwrap(), listing(folder.as_ref()));
    chain
}

fn is_extracted(archive: &[u8], is_lowest: bool) -> bool {
    extract(archive, tempfile::tempdir().unwrap().path(), is_lowest).is_ok()
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn layers_have_the_files_that_containerd_would_write() {
    let engine = Containerd::start().await.unwrap();
    let (large, long) = ("0123456789".repeat(PIECE / 3), "n".repeat(150));
    let lowest = archive(&[
        ("./", Directory, 0o700, "", &[]),
        (
            "usr/bin/ping",
            Regular,
            0o4755,
            "ping",
            &[(capabilities::RECORD, &CAPABILITY)],
        ),
        (
            "usr/bin/same",
            Link,
            0o4755,
            "usr/bin/ping",
            &[(capabilities::RECORD, &CAPABILITY)],
        ),
        ("bin", Symlink, 0o777, "/usr/bin", &[]),
        (
            "bin/large",
            Regular,
            0o644,
            &large,
            &[("mtime", b"1000000000.25")],
        ),
        ("tmp/", Directory, 0o3777, "", &[]),
        ("tmp/empty", Regular, 0o600, "", &[]),
        (
            "tmp/short",
            Regular,
            0o600,
            "long",
            &[("path", long.as_bytes()), ("uid", b"3000000")],
        ),
        ("tmp/pipe", Fifo, 0o640, "", &[]),
        ("null", Char, 0o666, "", &[]),
    ]);
    let upper = archive(&[
        (".wh.null", Regular, 0, "", &[]),
        ("tmp/", Directory, 0o755, "", &[]),
        ("tmp/.wh..wh..opq", Regular, 0, "", &[]),
        ("tmp/new", Regular, 0o644, "new", &[]),
    ]);
    assert!(is_extracted(&lowest, true) && is_extracted(&upper, false));
    let lowest = unpack_both_ways(&engine, "", lowest).await;
    unpack_both_ways(&engine, &lowest, upper).await;

    // cap_dac_override,cap_fowner=ep has the byte of a line feed.
    let line_feed = [1, 0, 0, 2, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let unusual: [&[Row<'_>]; 4] = [
        &[("tmp/orphan", Regular, 0o644, "its folder is below", &[])],
        &[("noted", Regular, 0o644, "a", &[("SCHILY.xattr.user.note", b"b")])],
        &[("able", Regular, 0o755, "a", &[(capabilities::RECORD, &line_feed)])],
        &[
            ("twice", Regular, 0o644, "first", &[]),
            ("twice", Regular, 0o600, "last", &[]),
        ],
    ];
    for rows in unusual {
        assert!(!is_extracted(&archive(rows), false), "{}", rows[0].0);
        unpack_both_ways(&engine, &lowest, archive(rows)).await;
    }
}

#[test]
#[ignore = "needs root"]
fn an_archive_that_breaks_off_is_no_layer() {
    let whole = archive(&[("file", Regular, 0o644, &"a".repeat(3 * PIECE), &[])]);
    let packed = zstd::encode_all(&whole[..], 1).unwrap();
    assert!(is_extracted(&packed, true));
    assert!(!is_extracted(&whole[..PIECE], true));
    assert!(!is_extracted(&packed[..packed.len() - 1], true));
}
