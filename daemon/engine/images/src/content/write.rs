//! Writes into containerd's content store.

use bytes::Bytes;
use containerd::{Client, status_error};
use containerd_client::services::v1::{WriteAction, WriteContentRequest};
use containerd_client::types::Descriptor;
use exec::Error;
use fsutil::PIECE;
use fsutil::compressed::Compression;
use futures::{Stream, StreamExt as _};
use oci_spec::image::MediaType;
use std::collections::HashMap;
use std::fs::File;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

/// The name of a digest's write, by which an interrupted one continues. containerd refuses a second writer.
pub(super) fn reference(digest: &str) -> String {
    format!("bramble-{digest}")
}

/// Content that is to be written.
#[derive(Clone, Debug, Default)]
pub(crate) struct NewContent<'a> {
    pub digest: &'a str,
    pub size: u64,
    /// The offset at which the data starts; earlier bytes are already written.
    pub from: u64,
    pub labels: HashMap<String, String>,
}

impl NewContent<'_> {
    /// A request without data, which only asks for the state of the write.
    fn request(&self) -> Result<WriteContentRequest, Error> {
        Ok(WriteContentRequest {
            r#ref: reference(self.digest),
            total: i64::try_from(self.size).map_err(|_| Error::Fatal("a layer is too large".to_owned()))?,
            expected: self.digest.to_owned(),
            ..WriteContentRequest::default()
        })
    }
}

/// Writes content as a stream. If the stream is interrupted, the part written so far is kept.
///
/// # Errors
/// [`Error::Fatal`] if the digest does not match; other errors if the stream or containerd fails.
pub(crate) async fn write(
    client: &Client,
    content: NewContent<'_>,
    data: impl Stream<Item = Result<Bytes, Error>> + Unpin + Send,
) -> Result<(), Error> {
    let digest = content.digest;
    write_checked(client, content, data)
        .await?
        .then_some(())
        .ok_or_else(|| corrupt(digest))
}

/// The error for content that does not match its digest.
pub(crate) fn corrupt(digest: &str) -> Error {
    Error::Fatal(format!("the data received for {digest} is corrupt"))
}

/// Has containerd begin a write, or keep the one that it has, and opens its file. `None` if only containerd can write the content.
///
/// # Errors
/// If containerd's files can't be opened.
pub(crate) async fn open_to_write(client: &Client, content: &NewContent<'_>) -> Result<Option<File>, Error> {
    let request = futures::stream::iter([content.request()?]);
    let begun = async {
        let mut answers = client.content().write(request).await?.into_inner();
        // containerd has closed the file once its answers end.
        while answers.message().await?.is_some() {}
        Ok::<(), Status>(())
    };
    match begun.await {
        Ok(()) => containerd::ingest::open_to_write(client, &reference(content.digest)).await,
        Err(_) => Ok(None),
    }
}

/// As [`write`], but false if the digest does not match.
pub(crate) async fn write_checked(
    client: &Client,
    content: NewContent<'_>,
    data: impl Stream<Item = Result<Bytes, Error>> + Unpin + Send,
) -> Result<bool, Error> {
    let request = content.request()?;
    let (sent, written) = send(client, request, content.from, content.labels, data).await;
    match written {
        Err(status) if status.code() == Code::AlreadyExists => Ok(true),
        Err(status) if status.code() == Code::FailedPrecondition => Ok(false),
        Err(status) if sent.is_ok() || status.code() != Code::Cancelled => {
            Err(status_error("content")(status))
        }
        _ => match sent {
            // The data is longer than expected.
            Err(Error::Fatal(_)) => Ok(false),
            sent => sent.map(|_| true),
        },
    }
}

/// Writes content whose digest is not known in advance. Returns its digest, its size, and the layer media type detected from its first
/// bytes.
///
/// # Errors
/// If the data or containerd breaks off.
pub(crate) async fn ingest(
    client: &Client,
    data: impl Stream<Item = Result<Bytes, Error>> + Unpin + Send,
) -> Result<Descriptor, Error> {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let request = WriteContentRequest {
        r#ref: format!(
            "bramble-ingest-{}-{number}",
            jiff::Timestamp::now().as_nanosecond()
        ),
        ..WriteContentRequest::default()
    };
    let mut begin = Vec::new();
    let data = data.map(|piece| {
        if let Ok(piece) = &piece {
            begin.extend_from_slice(&piece[..piece.len().min(4usize.saturating_sub(begin.len()))]);
        }
        piece
    });
    let (sent, written) = send(client, request, 0, HashMap::new(), data).await;
    let digest = match written {
        Ok(digest) => digest,
        // The very same is there already: containerd says which.
        Err(status) if status.code() == Code::AlreadyExists => existing(status.message())
            .ok_or_else(|| Error::Fatal(format!("content: {}", status.message())))?,
        Err(status) => return Err(cause(sent, status)),
    };
    Ok(Descriptor {
        media_type: layer_type(&begin).to_string(),
        digest,
        size: sent?,
        ..Descriptor::default()
    })
}

/// The reason why a write failed: containerd's, unless the data broke off first.
fn cause(sent: Result<i64, Error>, status: Status) -> Error {
    match sent {
        Err(error) if status.code() == Code::Cancelled => error,
        _ => status_error("content")(status),
    }
}

/// Sends data to containerd and commits it: the size that was sent, and the digest that containerd says it has.
async fn send(
    client: &Client,
    request: WriteContentRequest,
    from: u64,
    labels: HashMap<String, String>,
    mut data: impl Stream<Item = Result<Bytes, Error>> + Unpin + Send,
) -> (Result<i64, Error>, Result<String, Status>) {
    let (out, requests) = mpsc::channel::<WriteContentRequest>(4);
    let send = async {
        let broken = || Error::Temporary("containerd aborted a write".to_owned());
        let mut offset = i64::try_from(from).unwrap_or(0);
        while let Some(piece) = data.next().await {
            let mut piece = piece?;
            while !piece.is_empty() {
                let part = piece.split_to(piece.len().min(PIECE));
                let length = i64::try_from(part.len()).unwrap_or(i64::MAX);
                let write = WriteContentRequest {
                    action: WriteAction::Write.into(),
                    offset,
                    data: part.to_vec(),
                    ..request.clone()
                };
                out.send(write).await.map_err(|_| broken())?;
                offset += length;
                if !request.expected.is_empty() && offset > request.total {
                    let digest = &request.expected;
                    return Err(Error::Fatal(format!(
                        "{digest} is larger than the size in its manifest"
                    )));
                }
            }
        }
        let commit = WriteContentRequest {
            action: WriteAction::Commit.into(),
            offset,
            labels,
            ..request.clone()
        };
        out.send(commit).await.map_err(|_| broken())?;
        drop(out);
        Ok(offset)
    };
    let receive = async {
        let answers = client.content().write(ReceiverStream::new(requests)).await;
        let (mut answers, mut digest) = (answers?.into_inner(), String::new());
        while let Some(answer) = answers.message().await? {
            digest = answer.digest;
        }
        Ok(digest)
    };
    tokio::join!(send, receive)
}

/// The digest in `content sha256:…: already exists`.
fn existing(message: &str) -> Option<String> {
    let (_, rest) = message.split_once("sha256:")?;
    let hex: String = rest.chars().take_while(char::is_ascii_hexdigit).collect();
    (hex.len() == 64).then(|| format!("sha256:{hex}"))
}

/// The media type of a layer whose archive begins so.
pub(super) fn layer_type(begin: &[u8]) -> MediaType {
    match Compression::of(begin) {
        Compression::Gzip => MediaType::ImageLayerGzip,
        Compression::Zstd => MediaType::ImageLayerZstd,
        Compression::None => MediaType::ImageLayer,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_failure_is_told() {
        let broken = || Err(Error::Temporary("broke off".to_owned()));
        let full = cause(broken(), Status::unknown("write x: no space left on device"));
        assert!(full.to_string().contains("card is full"), "{full}");
        let gone = cause(broken(), Status::cancelled(""));
        assert_eq!(gone.to_string(), "broke off");
    }

    #[test]
    fn existing_content_is_named_in_containerds_answer() {
        let digest = format!("sha256:{}", "a1".repeat(32));
        assert_eq!(
            existing(&format!("content {digest}: already exists")),
            Some(digest)
        );
        assert_eq!(existing("content sha256:12: already exists"), None);
        assert_eq!(existing("lost"), None);
        assert_eq!(layer_type(&[0x1f, 0x8b, 8, 0]), MediaType::ImageLayerGzip);
    }
}
