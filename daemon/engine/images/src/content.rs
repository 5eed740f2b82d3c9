//! containerd's content store: manifests, configs, and archives of layers until they are unpacked.

mod write;

pub(crate) use write::{NewContent, corrupt, ingest, open_to_write, write, write_checked};

use bytes::Bytes;
use containerd::{Client, ignore_not_found, status_error};
use containerd_client::services::v1::{
    AbortRequest, Info, InfoRequest, ReadContentRequest, StatusRequest, UpdateRequest,
};
use containerd_client::types::Descriptor;
use exec::Error;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use prost_types::FieldMask;
use registry::digest::digest_of;
use std::collections::HashMap;
use std::fmt::Display;

/// containerd's descriptor of content, without annotations.
pub(crate) fn descriptor(media_type: impl Display, digest: String, size: u64) -> Descriptor {
    Descriptor {
        media_type: media_type.to_string(),
        digest,
        size: i64::try_from(size).unwrap_or(i64::MAX),
        ..Descriptor::default()
    }
}

/// True if the content is there, whole.
pub(crate) async fn has(client: &Client, digest: &str) -> Result<bool, Error> {
    Ok(size(client, digest).await?.is_some())
}

/// The size of content that is there, whole, in bytes.
pub(crate) async fn size(client: &Client, digest: &str) -> Result<Option<u64>, Error> {
    let info = info(client, digest).await?;
    Ok(info.map(|info| u64::try_from(info.size).unwrap_or(0)))
}

/// The labels of content; none if it is not there.
pub(crate) async fn labels(client: &Client, digest: &str) -> Result<HashMap<String, String>, Error> {
    let info = info(client, digest).await?;
    Ok(info.unwrap_or_default().labels)
}

async fn info(client: &Client, digest: &str) -> Result<Option<Info>, Error> {
    let request = InfoRequest {
        digest: digest.to_owned(),
    };
    let info = ignore_not_found(client.content().info(request).await).map_err(status_error("content"))?;
    Ok(info.map(|answer| answer.into_inner().info.unwrap_or_default()))
}

/// Has the client's lease hold the content; false if it is not there. What only another lease held would be gone with that.
pub(crate) async fn hold(client: &Client, digest: &str) -> Result<bool, Error> {
    if !has(client, digest).await? {
        return Ok(false);
    }
    client.hold("content", digest).await?;
    // It may have been collected just before.
    has(client, digest).await
}

/// Reads content piece by piece.
pub(crate) async fn stream(
    client: &Client,
    digest: &str,
) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
    stream_from(client, digest, 0).await
}

/// Reads content piece by piece from a byte on.
pub(crate) async fn stream_from(
    client: &Client,
    digest: &str,
    from: u64,
) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
    let request = ReadContentRequest {
        digest: digest.to_owned(),
        offset: i64::try_from(from).unwrap_or(i64::MAX),
        size: 0,
    };
    let pieces = client.content().read(request).await;
    let pieces = pieces.map_err(status_error("content"))?.into_inner();
    let pieces = pieces.map(|piece| match piece {
        Ok(piece) => Ok(Bytes::from(piece.data)),
        Err(status) => Err(status_error("content")(status)),
    });
    Ok(pieces.boxed())
}

/// Reads a small piece of content. If that is damaged, it counts as missing from then on, and [`put`] writes it again.
pub(crate) async fn read(client: &Client, digest: &str) -> Result<Vec<u8>, Error> {
    match read_unchecked(client, digest).await {
        Ok(bytes) if digest.starts_with("sha256:") && digest_of(&bytes) != digest => {}
        Err(Error::Fatal(text)) if text.contains("input/output error") => {}
        read => return read,
    }

    containerd::ingest::delete_committed(client, digest).await?;
    let what = format!("the part {digest:.19} of an image was damaged, and was deleted to be fetched again");
    client.record_repair(what).await;
    Err(Error::NotFound(format!("content {digest} was damaged")))
}

/// The same; none if the content is missing or damaged.
pub(crate) async fn read_if_whole(client: &Client, digest: &str) -> Result<Option<Vec<u8>>, Error> {
    match read(client, digest).await {
        Err(Error::NotFound(_)) => Ok(None),
        read => read.map(Some),
    }
}

async fn read_unchecked(client: &Client, digest: &str) -> Result<Vec<u8>, Error> {
    let mut pieces = stream(client, digest).await?;
    let mut bytes = Vec::new();
    while let Some(piece) = pieces.next().await {
        bytes.extend_from_slice(&piece?);
    }
    Ok(bytes)
}

/// The archive of a layer that is there, whole, with the media type that its first bytes tell; none if it is not there.
pub(crate) async fn layer(client: &Client, digest: String) -> Result<Option<Descriptor>, Error> {
    let Some(size) = size(client, &digest).await? else {
        return Ok(None);
    };
    let begin = stream(client, &digest).await?.next().await.transpose()?;
    let media_type = write::layer_type(&begin.unwrap_or_default());
    Ok(Some(descriptor(media_type, digest, size)))
}

/// The bytes that are there of content whose write was interrupted.
pub(crate) async fn partial_size(client: &Client, digest: &str) -> Result<u64, Error> {
    let request = StatusRequest {
        r#ref: write::reference(digest),
    };
    let status = ignore_not_found(client.content().status(request).await).map_err(status_error("content"))?;
    let offset = status
        .and_then(|answer| answer.into_inner().status)
        .map(|status| status.offset);
    Ok(offset.and_then(|offset| u64::try_from(offset).ok()).unwrap_or(0))
}

/// Opens what is there of content that is still being written; none if it is not.
pub(crate) async fn open_partial(client: &Client, digest: &str) -> Result<Option<std::fs::File>, Error> {
    containerd::ingest::open(client, &write::reference(digest)).await
}

/// Forgets what is there of content whose write was interrupted.
pub(crate) async fn discard(client: &Client, digest: &str) -> Result<(), Error> {
    let request = AbortRequest {
        r#ref: write::reference(digest),
    };
    ignore_not_found(client.content().abort(request).await).map_err(status_error("content"))?;
    Ok(())
}

/// Writes a small piece of content, unless it is there, and labels it: by `containerd.io/gc.ref.…` it keeps what belongs to it.
pub(crate) async fn put(
    client: &Client,
    bytes: Vec<u8>,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    // containerd refuses a second writer of a digest, and pulls by a tag and by a digest write the same index, manifest and config.
    static WRITERS: [tokio::sync::Mutex<()>; 16] = [const { tokio::sync::Mutex::const_new(()) }; 16];
    let digest = digest_of(&bytes);
    let _turn = WRITERS[digest.bytes().map(usize::from).sum::<usize>() % WRITERS.len()]
        .lock()
        .await;
    if !hold(client, &digest).await? {
        let content = NewContent {
            digest: &digest,
            size: bytes.len() as u64,
            from: 0,
            labels,
        };
        let data = futures::stream::iter([Ok(Bytes::from(bytes))]);
        return write(client, content, data).await;
    }
    if read_if_whole(client, &digest).await?.is_none() {
        containerd::ingest::replace_committed(client, &digest, bytes).await?;
    }
    if labels.is_empty() {
        return Ok(());
    }
    // It may have come as a file of an archive: then nothing keeps what belongs to it yet.
    label(client, digest, labels).await
}

/// Adds labels to content that is there.
pub(crate) async fn label(
    client: &Client,
    digest: String,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    let request = UpdateRequest {
        update_mask: Some(FieldMask {
            paths: labels.keys().map(|label| format!("labels.{label}")).collect(),
        }),
        info: Some(Info {
            digest,
            labels,
            ..Info::default()
        }),
    };
    let updated = client.content().update(request).await;
    updated.map(drop).map_err(status_error("content"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use containerd::lease;
    use containerd::testing::Containerd;
    use std::time::Duration;

    /// As while images are unpacked or saved: containerd would seem to hang.
    #[tokio::test]
    #[ignore = "needs root and containerd"]
    async fn content_that_waits_for_its_readers_holds_up_no_other_answer() {
        let engine = Containerd::start().await.unwrap();
        let whole = lease::with(&engine.client, async |client| {
            let large = vec![0_u8; 8 << 20];
            let digest = digest_of(&large);
            put(client, large, HashMap::new()).await?;
            let mut waiting = Vec::new();
            for _ in 0..7 {
                waiting.push(stream(client, &digest).await?);
            }
            read(client, &digest).await
        });
        let whole = tokio::time::timeout(Duration::from_secs(60), whole).await;
        let whole = whole.expect("it waits for no other reader").unwrap();
        assert_eq!(whole.len(), 8 << 20);
    }

    #[tokio::test]
    #[ignore = "needs root and containerd"]
    async fn concurrent_writers_of_the_same_content_all_succeed_and_label_it() {
        let engine = Containerd::start().await.unwrap();
        let found = lease::with(&engine.client, async |client| {
            let bytes = vec![7_u8; 1 << 20];
            let write = |number: u8| {
                put(
                    client,
                    bytes.clone(),
                    [(format!("writer-{number}"), "yes".to_owned())].into(),
                )
            };
            futures::future::try_join_all((0..8).map(write)).await?;
            labels(client, &digest_of(&bytes)).await
        });
        assert_eq!(found.await.unwrap().len(), 8);
    }
}
