//! Unpacked layers: containerd snapshots, named by their chain IDs.

use crate::extract::{Extracted, extract};
use crate::{archives, mend};
use bytes::Bytes;
use containerd::{CARD_IS_FULL, Client, SNAPSHOTTER, ignore_exists, snapshot, status_error};
use containerd_client::services::v1::snapshots::{CommitSnapshotRequest, PrepareSnapshotRequest};
use containerd_client::services::v1::{ApplyRequest, DiffRequest};
use containerd_client::types::{Descriptor, Mount};
use exec::Error;
use fsutil::threads::{Permit, run_blocking};
use futures::TryStreamExt as _;
use futures::stream::BoxStream;
use oci_spec::image::MediaType;
use registry::digest::digest_of;
use std::collections::HashMap;
use std::io::{ErrorKind, Read};
use std::path::PathBuf;
use tokio::sync::Mutex;
use tokio_util::io::{StreamReader, SyncIoBridge};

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
    let new = || {
        let stamp = jiff::Timestamp::now().as_nanosecond();
        NewLayer {
            client,
            key: format!("unpack-{stamp}-{}", layer.digest),
            parent,
            expected,
        }
    };
    if let Some(file) = containerd::ingest::open_committed(client, &layer.digest).await? {
        match new()
            .unpack(Source::Stream(Box::new(file), archives::thread().await?))
            .await
        {
            Ok(diff) => return Ok(diff),
            Err(error) => tracing::info!(layer = layer.digest, %error, "leaving a layer to containerd"),
        }
    }
    new().unpack(Source::Containerd(layer)).await
}

/// Unpacks a layer while its archive arrives. The caller must keep others from doing the same for this layer.
///
/// # Errors
/// If the archive breaks off, is corrupt, or needs [`unpack`].
pub(crate) async fn unpack_arriving(
    client: &Client,
    (pieces, thread): (Pieces, Permit),
    parent: &str,
    diff: &str,
) -> Result<(), Error> {
    // Each try has the same key, so that the files of cancelled tries don't add up on the card.
    let key = format!("arriving-{}", chain_id(parent, diff));
    snapshot::remove(client, key.clone()).await;
    let new = NewLayer {
        client,
        key,
        parent,
        expected: Some(diff),
    };
    let archive = SyncIoBridge::new(StreamReader::new(pieces.map_err(std::io::Error::other)));
    new.unpack(Source::Stream(Box::new(archive), thread))
        .await
        .map(drop)
}

/// The bytes of an archive.
pub(crate) type Pieces = BoxStream<'static, Result<Bytes, Error>>;

/// An archive, by who is to unpack it.
enum Source<'a> {
    /// [`extract`], on this thread.
    Stream(Box<dyn Read + Send>, Permit),
    /// containerd, from its content store.
    Containerd(&'a Descriptor),
}

/// A layer that is to be unpacked.
struct NewLayer<'a> {
    client: &'a Client,
    /// The name of its snapshot until that is complete.
    key: String,
    parent: &'a str,
    expected: Option<&'a str>,
}

/// The digest of a plain archive whose files are on the card, and the labels for their snapshot.
type Written = (String, HashMap<String, String>);

impl NewLayer<'_> {
    async fn unpack(self, source: Source<'_>) -> Result<String, Error> {
        let prepare = PrepareSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: self.key.clone(),
            parent: self.parent.to_owned(),
            labels: HashMap::new(),
        };
        let prepared = self.client.snapshots().prepare(prepare).await;
        let mounts = prepared.map_err(status_error("unpacking"))?.into_inner().mounts;
        let unpacked = Box::pin(async {
            let written = match source {
                Source::Stream(archive, thread) => self.extract(archive, thread, &mounts).await?,
                Source::Containerd(layer) => self.apply(layer, &mounts).await?,
            };
            self.commit(written, &mounts).await
        });
        let unpacked = unpacked.await;
        // Gone already if it was committed.
        snapshot::remove(self.client, self.key).await;
        unpacked
    }

    async fn extract(
        &self,
        archive: Box<dyn Read + Send>,
        thread: Permit,
        mounts: &[Mount],
    ) -> Result<Written, Error> {
        let folder = written_folder(mounts).map(PathBuf::from);
        let folder = folder.ok_or_else(|| Error::Fatal("a layer has no snapshot folder".to_owned()))?;
        let is_lowest = self.parent.is_empty();
        let extracted = thread.run(move || extract(archive, &folder, is_lowest)).await?;
        let Extracted { diff, description } = extracted.map_err(|error| not_written(&error))?;
        Ok((diff, archives::keep_description(self.client, description).await?))
    }

    async fn apply(&self, layer: &Descriptor, mounts: &[Mount]) -> Result<Written, Error> {
        let apply = ApplyRequest {
            diff: Some(layer.clone()),
            mounts: mounts.to_vec(),
            payloads: HashMap::new(),
            sync_fs: false,
        };
        let mut service = self.client.diff();
        let (applied, labels) = tokio::join!(
            service.apply(apply),
            archives::describe(self.client, &layer.digest)
        );
        let applied = applied.map_err(status_error("unpacking"))?.into_inner().applied;
        let written = (applied.unwrap_or_default().digest, labels?);
        sync(mounts).await.map(|()| written)
    }

    async fn commit(&self, (diff, labels): Written, mounts: &[Mount]) -> Result<String, Error> {
        if self.expected.is_some_and(|expected| expected != diff) {
            return Err(Error::Fatal(format!(
                "wrong diff id calculated on extraction \"{diff}\": the layer is corrupt"
            )));
        }
        let name = chain_id(self.parent, &diff);
        let commit = CommitSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            name: name.clone(),
            key: self.key.clone(),
            labels: labels.clone(),
        };
        let committed =
            ignore_exists(self.client.snapshots().commit(commit).await).map_err(status_error("unpacking"))?;
        // The layer was here before, or a concurrent unpack won, under its own lease.
        if committed.is_none() && snapshot::hold(self.client, &name).await? {
            Box::pin(self.mend(&name, mounts, labels)).await?;
        }
        Ok(diff)
    }

    /// Replaces the damaged files of the layer that is here already with those that were just unpacked.
    async fn mend(&self, name: &str, mounts: &[Mount], labels: HashMap<String, String>) -> Result<(), Error> {
        let Some(fresh) = written_folder(mounts).map(PathBuf::from) else {
            return Ok(());
        };
        let replaced = archives::with_folder(self.client, name, async |old| {
            let thread = archives::thread().await?;
            let replaced = thread.run(move || mend::replace_damaged(&fresh, &old)).await?;
            replaced.map_err(|error| not_written(&error))
        });
        if let Some(first) = replaced.await? {
            let what = format!(
                "/{} in the image layer {name:.19} was damaged, and was replaced",
                first.display()
            );
            self.client.record_repair(what).await;
        }

        // The archive may have been described or kept differently this time.
        let before = snapshot::labels(self.client, name).await?;
        if labels
            .iter()
            .any(|(label, value)| before.get(label) != Some(value))
        {
            snapshot::label(self.client, name, labels).await?;
        }
        Ok(())
    }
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
pub(crate) fn not_written(error: &std::io::Error) -> Error {
    match error.kind() {
        ErrorKind::StorageFull => Error::Fatal(format!("storing a layer: {CARD_IS_FULL}")),
        _ => Error::Temporary(format!("storing a layer: {error}")),
    }
}

/// The folder of the board where the files of a mounted snapshot are written.
pub(crate) fn written_folder(mounts: &[Mount]) -> Option<&str> {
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
