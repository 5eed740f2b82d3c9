//! A selection as a zip archive, which phones and desktops open without another program. It is written while it is downloaded, and is not
//! compressed: photos and videos are compressed already. Its files are in Deflate's uncompressed blocks, which mark their own end: Java and
//! Android refuse a plainly stored file whose size follows it.

use super::selection::Selection;
use axum::body::Body;
use bytes::Bytes;
use client::ApiClient;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use futures::StreamExt as _;
use management::api;
use model::errdefs::Error;
use model::{FileKind, Timestamp, file_name_bytes, file_path};
use parking_lot::Mutex;
use rawzip::time::UtcDateTime;
use rawzip::{CompressionMethod, DataDescriptorOutput, ZipArchiveWriter};
use std::io::{self, Write};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use workflows::files::Place;

/// A browser stops reading while it asks where to save the file.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
/// A board reads a file of this size at once. The pieces of a larger file could be of different versions, under a valid checksum.
const SINGLE_READ: u64 = 512 << 10;
/// The modes of entries. Without modes, `unzip` takes names for those of MS-DOS.
const FILE_MODE: u32 = 0o100_644;
const FOLDER_MODE: u32 = 0o040_755;

/// Limits the archives in progress, each of which has its directory in memory. Further downloads wait.
static SLOTS: Semaphore = Semaphore::const_new(2);

/// Collects the library's output between two awaits.
struct Outbox {
    written: Mutex<Vec<u8>>,
    browser: mpsc::Sender<Result<Bytes, Error>>,
}

impl Write for &Outbox {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.written.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Outbox {
    async fn send(&self) -> Result<(), Error> {
        let piece = Bytes::from(std::mem::take(&mut *self.written.lock()));
        let sent = self.browser.send_timeout(Ok(piece), STALL_TIMEOUT).await;
        sent.map_err(|_| Error::Unavailable("the browser stopped receiving".to_owned()))
    }
}

/// The archive. An error breaks the body off, so that the browser reports a failed download.
pub(crate) fn body(engine: ApiClient, selection: Selection) -> Body {
    let (browser, pieces) = mpsc::channel(1);
    tokio::spawn(async move {
        let outbox = Outbox {
            written: Mutex::default(),
            browser,
        };
        let written = tokio::select! {
            written = Box::pin(write(&engine, &selection, &outbox)) => written,
            () = outbox.browser.closed() => Ok(()),
        };
        if let Err(error) = written {
            tracing::warn!(%error, "the download of a folder failed");
            let _ = outbox.browser.send(Err(error)).await;
        }
    });
    Body::from_stream(ReceiverStream::new(pieces))
}

async fn write(engine: &ApiClient, selection: &Selection, outbox: &Outbox) -> Result<(), Error> {
    let _slot = SLOTS.acquire().await.map_err(Error::internal)?;
    let (place, mut archive) = (&selection.place, ZipArchiveWriter::new(outbox));
    for (path, facts) in selection.tree(engine).await? {
        let (name, time) = (
            portable(&path),
            UtcDateTime::from_unix(facts.modified.as_second()),
        );
        if facts.kind == FileKind::Folder {
            let folder = archive.new_dir(format!("{name}/")).unix_permissions(FOLDER_MODE);
            folder.last_modified(time).create().map_err(Error::internal)?;
        } else if facts.kind == FileKind::File {
            let path = file_path(&selection.folder, &path);
            let before = match facts.size > SINGLE_READ {
                true => Some(size_and_time(engine, place, &path).await?),
                false => None,
            };
            let call = api::read_file(&place.node, &place.volume, &path, None, None);
            let mut pieces = engine.answer(call).await?.into_body().into_data_stream();
            let file = archive.new_file(name).unix_permissions(FILE_MODE);
            let file = file.compression_method(CompressionMethod::DEFLATE);
            let (file, _) = file.last_modified(time).start().map_err(Error::internal)?;
            let mut file = DeflateEncoder::new(file, Compression::none());

            // Unlike the library's own checksum, this one uses the processor's instructions.
            let (mut checksum, mut size) = (crc32fast::Hasher::new(), 0);
            while let Some(piece) = pieces.next().await {
                let piece = piece.map_err(Error::internal)?;
                checksum.update(&piece);
                size += piece.len() as u64;
                file.write_all(&piece)?;
                outbox.send().await?;
            }
            if let Some(before) = before
                && (size != before.0 || size_and_time(engine, place, &path).await? != before)
            {
                return Err(Error::Conflict(format!("{path} changed during its download")));
            }
            file.finish()?
                .finish(DataDescriptorOutput::new(checksum.finalize(), size))
                .map_err(Error::internal)?;
        }
    }
    archive.finish().map_err(Error::internal)?;
    outbox.send().await
}

async fn size_and_time(engine: &ApiClient, place: &Place, path: &str) -> Result<(u64, Timestamp), Error> {
    let call = api::list_files(&place.node, &place.volume, path, None, None, true);
    let entry = Box::pin(engine.call(call)).await?.entry;
    Ok((entry.size, entry.modified))
}

/// A path with `%XX` for each character that Windows forbids, and for each byte that is not UTF-8.
pub(super) fn portable(path: &str) -> String {
    let mut text = String::new();
    for chunk in file_name_bytes(path).utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter.is_ascii_control() || "\\:*?\"<>|".contains(letter) {
                true => text.push_str(percent_encoding::percent_encode_byte(letter as u8)),
                false => text.push(letter),
            }
        }
        text.extend(
            chunk
                .invalid()
                .iter()
                .copied()
                .map(percent_encoding::percent_encode_byte),
        );
    }
    text
}
