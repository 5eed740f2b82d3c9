//! Unpacked layers: containerd snapshots, named by their chain IDs.

use crate::archives;
use containerd::{CARD_IS_FULL, Client, SNAPSHOTTER, ignore_exists, snapshot, status_error};
use containerd_client::services::v1::snapshots::{CommitSnapshotRequest, PrepareSnapshotRequest};
use containerd_client::services::v1::{ApplyRequest, DiffRequest};
use containerd_client::types::{Descriptor, Mount};
use exec::Error;
use fsutil::threads::run_blocking;
use oci_spec::image::MediaType;
use registry::digest::digest_of;
use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use tokio::sync::Mutex;

/// The name of a layer on top of another (OCI image-spec, "layer chain id").
pub(crate) fn chain_id(parent: &str, diff: &str) -> String {
    if parent.is_empty() {
        diff.to_owned()
    } else {
        digest_of(format!("{parent} {diff}").as_bytes())
    }
}

/// The names of an image's layers, lowest first.
pub(crate) fn chain_ids(diff_ids: &[String]) -> Vec<String> {
    let mut chain = Vec::<String>::new();
    for diff in diff_ids {
        chain.push(chain_id(chain.last().map_or("", String::as_str), diff));
    }
    chain
}

/// The name of an image's topmost layer, which stands for all; empty if it has none.
pub(crate) fn top_of(diff_ids: &[String]) -> String {
    chain_ids(diff_ids).pop().unwrap_or_default()
}

/// Unpacks a layer on top of another; the digest of its archive, unpacked.
///
/// # Errors
/// [`Error::Fatal`] if that is not the `expected` one.
pub(crate) async fn unpack(
    client: &Client,
    layer: &Descriptor,
    parent: &str,
    expected: Option<&str>,
) -> Result<String, Error> {
    let stamp = jiff::Timestamp::now().as_nanosecond();
    let key = format!("unpack-{stamp}-{}", layer.digest);
    let prepare = PrepareSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: key.clone(),
        parent: parent.to_owned(),
        labels: HashMap::new(),
    };
    let prepared = client.snapshots().prepare(prepare).await;
    let mounts = prepared.map_err(status_error("unpacking"))?.into_inner().mounts;
    let unpacked = unpack_into(client, layer, &key, mounts, parent, expected).await;
    // Gone already if it was committed.
    snapshot::remove(client, key).await;
    unpacked
}

async fn unpack_into(
    client: &Client,
    layer: &Descriptor,
    key: &str,
    mounts: Vec<Mount>,
    parent: &str,
    expected: Option<&str>,
) -> Result<String, Error> {
    let apply = ApplyRequest {
        diff: Some(layer.clone()),
        mounts: mounts.clone(),
        payloads: HashMap::new(),
        sync_fs: false,
    };
    let mut service = client.diff();
    let (applied, labels) = tokio::join!(service.apply(apply), archives::describe(client, &layer.digest));
    let applied = applied.map_err(status_error("unpacking"))?.into_inner().applied;
    let diff = applied.unwrap_or_default().digest;
    if expected.is_some_and(|expected| expected != diff) {
        return Err(Error::Fatal(format!(
            "wrong diff id calculated on extraction \"{diff}\": the layer is corrupt"
        )));
    }
    let labels = labels?;
    sync(&mounts).await?;
    let name = chain_id(parent, &diff);
    let commit = CommitSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        name: name.clone(),
        key: key.to_owned(),
        labels,
    };
    let committed =
        ignore_exists(client.snapshots().commit(commit).await).map_err(status_error("unpacking"))?;
    if committed.is_none() {
        // A concurrent unpack won, under its own lease.
        snapshot::hold(client, &name).await?;
    }
    Ok(diff)
}

/// Syncs a layer's files to the card. containerd's record is durable immediately, so after a power cut it would refer to empty files
/// that are never unpacked again. (containerd 2 syncs when asked by `sync_fs`; 1.7 ignores that.)
async fn sync(mounts: &[Mount]) -> Result<(), Error> {
    /// Sync one layer at a time: they share the card, so concurrency only slows each one down.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());
    let Some(folder) = written_folder(mounts).map(PathBuf::from) else {
        return Ok(());
    };
    let _one = ONE_AT_A_TIME.lock().await;
    let synced = run_blocking(move || {
        let folder = std::fs::File::open(folder)?;
        nix::unistd::syncfs(&folder).map_err(std::io::Error::from)
    });
    synced.await?.map_err(|error| not_written(&error))
}

/// The error of a layer whose files can't be written to the card.
fn not_written(error: &std::io::Error) -> Error {
    match error.kind() {
        ErrorKind::StorageFull => Error::Fatal(format!("unpacking: {CARD_IS_FULL}")),
        _ => Error::Temporary(format!("unpacking: {error}")),
    }
}

/// The folder of the board where the files of a mounted snapshot are written.
fn written_folder(mounts: &[Mount]) -> Option<&str> {
    let mount = mounts.first()?;
    let upper = mount
        .options
        .iter()
        .find_map(|option| option.strip_prefix("upperdir="));
    Some(upper.unwrap_or(&mount.source))
}

/// Packs the differences of mounted files to a layer into an archive in the content store.
pub(crate) async fn pack_changes(
    client: &Client,
    below: &str,
    changed: Vec<Mount>,
) -> Result<Descriptor, Error> {
    let stamp = jiff::Timestamp::now().as_nanosecond();
    let key = format!("save-below-{stamp}");
    let pack = async {
        let request = DiffRequest {
            left: match below {
                "" => Vec::new(),
                below => snapshot::view(client, &key, below).await?,
            },
            right: changed,
            media_type: MediaType::ImageLayer.to_string(),
            r#ref: format!("bramble-save-{stamp}"),
            labels: HashMap::new(),
            source_date_epoch: None,
        };
        let packed = client.diff().diff(request).await;
        let packed = packed.map_err(status_error("packing a layer"))?.into_inner().diff;
        packed.ok_or_else(|| Error::Fatal("containerd returned no layer".to_owned()))
    };
    let packed = pack.await;
    snapshot::remove(client, key).await;
    packed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_id_stands_for_a_layer_and_all_below() {
        let ids = ["sha256:a".to_owned(), "sha256:b".to_owned()];
        let chain = chain_ids(&ids);
        assert_eq!(chain[0], "sha256:a");
        assert_eq!(chain[1], digest_of(b"sha256:a sha256:b"));
        assert_eq!(top_of(&ids), chain[1]);
        assert_eq!(top_of(&[]), "");
    }

    /// The same image would be fetched again and again.
    #[test]
    fn a_full_card_does_not_pass_by_itself() {
        let error = |errno: nix::errno::Errno| not_written(&errno.into());
        assert!(!error(nix::errno::Errno::ENOSPC).is_temporary());
        assert!(error(nix::errno::Errno::EIO).is_temporary());
    }
}
