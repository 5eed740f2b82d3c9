//! The archives of layers that are stored unpacked: described when they are unpacked, and reassembled on demand.

use crate::content;
use crate::tar_split;
use bytes::Bytes;
use containerd::{Client, SNAPSHOTTER, ignore_not_found, snapshot, status_error};
use containerd_client::services::v1::snapshots::StatSnapshotRequest;
use containerd_client::types::{Descriptor, Mount};
use exec::Error;
use fsutil::root::Root;
use fsutil::threads::{Permit, ThreadPool, run_blocking};
use futures::{Stream, TryStreamExt as _};
use registry::digest::digest_of;
use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// A label on a layer's snapshot with the digest of its archive's description, so that containerd keeps both together.
const LABEL: &str = "containerd.io/gc.ref.content.tar-split";

/// The same for a layer whose archive is not reproducible: the archive itself, kept for other boards.
const KEPT_LABEL: &str = "containerd.io/gc.ref.content.archive";

/// The timeout for waiting behind other layers: reading each takes minutes on a slow card.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// A dedicated pool: a board that gets forty images at once would otherwise have no threads left for file I/O.
static THREADS: LazyLock<ThreadPool> = LazyLock::new(|| ThreadPool::new("layer extractions", 4));

/// Waits for a thread that may read a layer's archive from the content store.
///
/// # Errors
/// If other layers keep all threads for an hour.
pub(crate) async fn thread() -> Result<Permit, Error> {
    THREADS.acquire(TIMEOUT).await
}

/// Stores the description of a layer's archive: labels for its snapshot.
///
/// # Errors
/// If containerd can't be asked.
pub(crate) async fn keep_description(
    client: &Client,
    description: Vec<u8>,
) -> Result<HashMap<String, String>, Error> {
    let digest = digest_of(&description);
    content::put(client, description, HashMap::new()).await?;
    Ok(HashMap::from([(LABEL.to_owned(), digest)]))
}

/// Describes the archive of a layer, which is in the content store: labels for its snapshot.
///
/// # Errors
/// If the archive can't be read now, or its description can't be stored. That says nothing about whether it is reproducible.
pub(crate) async fn describe(client: &Client, layer: &str) -> Result<HashMap<String, String>, Error> {
    let thread = thread().await?;
    let pieces = content::stream(client, layer).await?;
    match read_description(pieces, thread).await? {
        Ok(description) => keep_description(client, description).await,
        Err(error) => {
            tracing::info!(layer, %error, "the layer's archive is not reproducible, keeping the original");
            Ok(HashMap::from([(KEPT_LABEL.to_owned(), layer.to_owned())]))
        }
    }
}

/// Reads an archive as a stream. Returns its description, or the reason why it is not reproducible.
///
/// # Errors
/// If the stream is interrupted; a retry may succeed.
async fn read_description(
    pieces: impl Stream<Item = Result<Bytes, Error>> + Send + Unpin + 'static,
    thread: Permit,
) -> Result<io::Result<Vec<u8>>, Error> {
    let failure = Arc::new(OnceLock::new());
    let noted = failure.clone();
    let pieces = pieces.map_err(move |error: Error| {
        // The archive's reader may convert this error into another.
        let _ = noted.set(error.clone());
        io::Error::other(error)
    });
    let archive = SyncIoBridge::new(StreamReader::new(pieces));
    let description = thread.run(move || tar_split::describe(archive)).await?;
    match failure.get() {
        Some(error) => Err(error.clone()),
        None => Ok(description),
    }
}

/// True if the archive of an unpacked layer can be made again.
///
/// # Errors
/// If containerd can't be asked.
pub(crate) async fn is_described(client: &Client, chain: &str) -> Result<bool, Error> {
    match label(client, chain, LABEL).await? {
        Some(description) => content::has(client, &description).await,
        None => Ok(false),
    }
}

/// The description of an unpacked layer's archive; none if that can't be made again.
///
/// # Errors
/// If containerd can't be asked.
pub(crate) async fn description(client: &Client, chain: &str) -> Result<Option<Vec<u8>>, Error> {
    let Some(description) = label(client, chain, LABEL).await? else {
        return Ok(None);
    };
    content::read_if_whole(client, &description).await
}

/// The archive of an unpacked layer, in the content store, if it was kept because it can't be made again.
///
/// # Errors
/// If containerd can't be asked.
pub(crate) async fn kept(client: &Client, chain: &str) -> Result<Option<Descriptor>, Error> {
    match label(client, chain, KEPT_LABEL).await? {
        Some(archive) => content::layer(client, archive).await,
        None => Ok(None),
    }
}

/// The digest of the archive that was kept for an unpacked layer, whatever state that is in.
///
/// # Errors
/// If containerd can't be asked.
pub(crate) async fn kept_digest(client: &Client, chain: &str) -> Result<Option<String>, Error> {
    label(client, chain, KEPT_LABEL).await
}

/// The digest that a label of an unpacked layer has.
async fn label(client: &Client, chain: &str, name: &str) -> Result<Option<String>, Error> {
    let request = StatSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: chain.to_owned(),
    };
    let found = ignore_not_found(client.snapshots().stat(request).await).map_err(status_error("a layer"))?;
    let mut info = found
        .and_then(|answer| answer.into_inner().info)
        .unwrap_or_default();
    Ok(info.labels.remove(name))
}

/// The archive of an unpacked layer as it was, in the content store; none if it can't be made again.
///
/// # Errors
/// If containerd can't be asked.
pub(crate) async fn restore(client: &Client, chain: &str, diff: &str) -> Result<Option<Descriptor>, Error> {
    let Some(description) = description(client, chain).await? else {
        return Ok(None);
    };
    let archive = with_folder(client, chain, async |folder| {
        let (out, pieces) = mpsc::channel(4);
        let assembling = run_blocking(move || assemble(&description, &folder, 0, &out));
        let archive = content::ingest(client, ReceiverStream::new(pieces));
        let (assembled, archive) = tokio::join!(assembling, archive);
        assembled?;
        archive
    });
    match archive.await {
        Ok(layer) => Ok(Some(layer).filter(|layer| layer.digest == diff)),
        Err(error) => {
            tracing::info!(layer = chain, %error, "repacking the layer");
            Ok(None)
        }
    }
}

/// Runs `work` on a thread, with the folder that has the files of this layer alone.
///
/// # Errors
/// If the layer is gone, or containerd can't be asked.
pub(crate) async fn read_files(
    client: &Client,
    chain: &str,
    permit: Permit,
    work: impl FnOnce(&Path) + Send + 'static,
) -> Result<(), Error> {
    with_folder(client, chain, async |folder| {
        permit.run(move || work(&folder)).await
    })
    .await
}

/// Does some work with the folder that has the files of one layer alone.
pub(crate) async fn with_folder<T>(
    client: &Client,
    chain: &str,
    work: impl AsyncFnOnce(PathBuf) -> Result<T, Error>,
) -> Result<T, Error> {
    with_folders(client, chain, async |folders| match folders.into_iter().next() {
        Some(folder) => work(folder).await,
        None => Err(Error::Fatal("a layer has no snapshot folder".to_owned())),
    })
    .await
}

/// Does some work with the folders of a layer and of all layers below it, topmost first.
///
/// # Errors
/// Those of the work; others if the layer is gone, or containerd can't be asked.
pub(crate) async fn with_folders<T>(
    client: &Client,
    chain: &str,
    work: impl AsyncFnOnce(Vec<PathBuf>) -> Result<T, Error>,
) -> Result<T, Error> {
    let key = format!("restore-{}-{chain}", jiff::Timestamp::now().as_nanosecond());
    let mounts = snapshot::view(client, &key, chain).await?;
    let done = work(folders(&mounts)).await;
    snapshot::remove(client, key).await;
    done
}

/// Reassembles an archive from an offset, until it is complete or the receiver is dropped. An error is sent as the last chunk.
pub(crate) fn assemble(
    description: &[u8],
    folder: &Path,
    from: u64,
    out: &mpsc::Sender<Result<Bytes, Error>>,
) {
    let done = Root::at(folder).and_then(|files| {
        tar_split::assemble(description, &files, from, |piece| {
            out.blocking_send(Ok(piece)).is_ok()
        })
    });
    if let Err(error) = done {
        let _ = out.blocking_send(Err(Error::Temporary(format!("a layer's files: {error}"))));
    }
}

/// The folders of a view's layers on the board, topmost first.
fn folders(mounts: &[Mount]) -> Vec<PathBuf> {
    let Some(mount) = mounts.first() else {
        return Vec::new();
    };
    let lower = mount
        .options
        .iter()
        .find_map(|option| option.strip_prefix("lowerdir="));
    let all = lower.map_or_else(|| vec![mount.source.as_str()], |all| all.split(':').collect());
    let absolute = all.into_iter().take_while(|folder| folder.starts_with('/'));
    absolute.map(PathBuf::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fetch::tests::appended_archive;

    #[test]
    fn the_topmost_layer_comes_first() {
        let own_folder = |mounts: &[Mount]| folders(mounts).into_iter().next();
        let mount = |source: &str, options: &[&str]| Mount {
            source: source.to_owned(),
            options: options.iter().map(|option| (*option).to_owned()).collect(),
            ..Mount::default()
        };
        assert_eq!(
            own_folder(&[mount("/s/1/fs", &["ro", "rbind"])]),
            Some("/s/1/fs".into())
        );
        let several = mount("overlay", &["index=off", "lowerdir=/s/2/fs:/s/1/fs"]);
        assert_eq!(own_folder(&[several]), Some("/s/2/fs".into()));
        assert_eq!(own_folder(&[mount("overlay", &[])]), None);
    }

    /// Only what the archive itself is like holds for good.
    #[tokio::test]
    async fn an_archive_that_breaks_off_may_still_be_one_that_can_be_made_again() {
        let archive = Bytes::from(appended_archive());
        let read = async |pieces: Vec<Result<Bytes, Error>>| {
            let thread = THREADS.acquire(TIMEOUT).await.unwrap();
            read_description(futures::stream::iter(pieces), thread).await
        };
        assert!(matches!(read(vec![Ok(archive.clone())]).await, Ok(Err(_))));
        let broken = Error::Temporary("containerd does not answer".to_owned());
        let begin = archive.slice(..archive.len() / 2);
        let refused = read(vec![Ok(begin), Err(broken.clone())]).await;
        assert_eq!(refused.unwrap_err(), broken);
    }
}
