//! The files of an archive, in containerd's content store.

use crate::content;
use bytes::Bytes;
use containerd::Client;
use containerd_client::types::Descriptor;
use exec::Error;
use fsutil::compressed::decompressed;
use fsutil::tar_limit::limit_headers;
use fsutil::threads::Permit;
use std::collections::HashMap;
use std::io::Read;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The maximum number of files in an archive.
const MAX_FILES: usize = 4096;
/// Largest file that is read into memory, in bytes: JSON.
const MAX_JSON: i64 = 4 << 20;
const CHUNK_SIZE: usize = 256 << 10;

/// The files of an archive, by their paths.
pub(super) struct Files(HashMap<String, Descriptor>);

/// A message of the thread that reads.
enum Entry {
    /// A file begins; its content follows on the channel.
    File(String, mpsc::Receiver<Result<Bytes, Error>>),
    /// Another path of a file.
    Link(String, String),
    /// The archive can't be read.
    Broken(String),
}

impl Files {
    /// Reads an archive in a thread of its own and writes its files into the content store.
    pub async fn ingest(
        client: &Client,
        permit: Permit,
        archive: impl Read + Send + 'static,
    ) -> Result<Self, Error> {
        let (out, mut entries) = mpsc::channel(1);
        let reading = permit.spawn(move || read(archive, &out))?;
        let (mut files, mut links) = (HashMap::new(), Vec::new());
        while let Some(entry) = entries.recv().await {
            match entry {
                Entry::File(path, data) => {
                    let file = content::ingest(client, ReceiverStream::new(data)).await?;
                    files.insert(path, file);
                }
                Entry::Link(path, target) => links.push((path, target)),
                Entry::Broken(text) => {
                    return Err(Error::Fatal(format!("the archive can't be read: {text}")));
                }
            }
            if files.len() + links.len() > MAX_FILES {
                return Err(Error::Fatal(format!(
                    "more than {MAX_FILES} files in the archive"
                )));
            }
        }
        let _ = reading.await;
        for (path, target) in links {
            if let Some(file) = files.get(&target).cloned() {
                files.insert(path, file);
            }
        }
        Ok(Self(files))
    }

    /// True if the archive has this file.
    pub fn has(&self, path: &str) -> bool {
        self.0.contains_key(path)
    }

    /// A file's content in the store.
    pub fn get(&self, path: &str) -> Result<&Descriptor, Error> {
        let path = normal(path);
        let missing = || Error::Fatal(format!("{path} is missing from the archive"));
        self.0.get(&path).ok_or_else(missing)
    }

    /// Reads a small file.
    pub async fn read(&self, client: &Client, path: &str) -> Result<Vec<u8>, Error> {
        let file = self.get(path)?;
        if file.size > MAX_JSON {
            return Err(Error::Fatal(format!(
                "{path} exceeds the size limit for image metadata"
            )));
        }
        content::read(client, &file.digest).await
    }
}

/// Normalizes a path.
fn normal(path: &str) -> String {
    let parts = path.split('/').filter(|part| !part.is_empty() && *part != ".");
    parts.collect::<Vec<_>>().join("/")
}

fn read(archive: impl Read, out: &mpsc::Sender<Entry>) {
    if let Err(error) = walk(archive, out) {
        let _ = out.blocking_send(Entry::Broken(error.to_string()));
    }
}

fn walk(archive: impl Read, out: &mpsc::Sender<Entry>) -> std::io::Result<()> {
    let (whole, limit) = limit_headers(decompressed(archive)?);
    let mut archive = tar::Archive::new(whole);
    for entry in archive.entries()? {
        let mut entry = entry?;
        limit.add_entry(entry.size());
        let path = normal(&entry.path()?.to_string_lossy());
        let kind = entry.header().entry_type();
        let is_read = match kind {
            tar::EntryType::Regular | tar::EntryType::Continuous => {
                let (data, content) = mpsc::channel(2);
                let is_wanted = out.blocking_send(Entry::File(path, content)).is_ok();
                if is_wanted {
                    copy(&mut entry, &data)?;
                }
                is_wanted
            }
            tar::EntryType::Link | tar::EntryType::Symlink => {
                let target = entry.link_name()?.unwrap_or_default();
                let target = target.to_string_lossy();
                let target = match kind {
                    tar::EntryType::Symlink => resolve(&path, &target),
                    _ => normal(&target),
                };
                out.blocking_send(Entry::Link(path, target)).is_ok()
            }
            _ => true,
        };
        if !is_read {
            break;
        }
    }
    Ok(())
}

/// Sends a file's content, until it ends or the receiver is dropped.
fn copy(file: &mut impl Read, out: &mpsc::Sender<Result<Bytes, Error>>) -> std::io::Result<()> {
    loop {
        let mut piece = vec![0; CHUNK_SIZE];
        let count = match file.read(&mut piece) {
            Ok(count) => count,
            Err(error) => {
                let _ = out.blocking_send(Err(Error::Fatal(error.to_string())));
                return Err(error);
            }
        };
        piece.truncate(count);
        if count == 0 || out.blocking_send(Ok(piece.into())).is_err() {
            return Ok(());
        }
    }
}

/// The target of a symbolic link, seen from the root of the archive.
fn resolve(path: &str, target: &str) -> String {
    let mut parts: Vec<&str> = path.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_followed_within_the_archive() {
        assert_eq!(resolve("a/layer.tar", "../b/layer.tar"), "b/layer.tar");
        assert_eq!(resolve("a/layer.tar", "../../../etc/passwd"), "etc/passwd");
        assert_eq!(normal("./a//b"), "a/b");
    }

    #[test]
    fn an_error_is_sent_for_what_is_no_archive() {
        let (out, mut entries) = mpsc::channel(4);
        read(&b"no archive"[..], &out);
        drop(out);
        let mut broken = false;
        while let Ok(entry) = entries.try_recv() {
            broken |= matches!(entry, Entry::Broken(_));
        }
        assert!(broken);
    }
}
