//! Copies a volume or folder of a Docker Engine into a volume of the cluster, in passes.
//!
//! A pass lists both sides, deletes what the source lacks, and sends the changed entries as tar archives. Equal sizes and modification times
//! don't prove equal content, so a file also has to be in the journal: the versions of files that earlier passes have copied.

mod changes;
mod journal;
mod listing;
mod reader;
mod shell;

pub use listing::Size;
pub use reader::{READER_LABEL, Reader, Source};

use crate::files::Place;
use anyhow::{Context as _, Result, bail, ensure};
use axum::body::Body;
use changes::{Batch, Comparison};
use client::{ApiClient, Upload};
use futures::{SinkExt as _, StreamExt as _};
use journal::Journal;
use listing::Entry;
use management::api;
use model::errdefs::Error;
use model::{FileChange, FileEntry, FileKind};
use std::path::Path;
use std::time::Duration;

/// Seconds before each retry of a live pass that has lost its connection.
const RETRY_DELAYS: [u64; 5] = [1, 2, 4, 8, 15];
/// Time limit of a request to the board, in addition to the time for its bytes.
const BOARD_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// A transfer of fewer bytes per second counts as a lost connection.
const SLOWEST_RATE: u64 = 50_000;
const REMOVALS_PER_REQUEST: usize = 200;

/// The state of the source during a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pass {
    /// Programs may write to the source. Files that change meanwhile are left for the next pass.
    Live,
    /// Nothing writes to the source. The pass fails unless the volume equals the source afterwards.
    Last,
}

/// How far a pass has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The bytes sent so far.
    pub bytes: u64,
    /// The size of all files that the pass has to send.
    pub total: u64,
}

/// The result of a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copied {
    /// The size of the files that were sent.
    pub bytes: u64,
    /// False if the source, and so the volume, is empty.
    pub has_files: bool,
}

/// The copy of one source into one volume.
pub struct Copier<'a> {
    /// The container that has the source mounted.
    pub reader: &'a Reader,
    /// The volume or folder to copy.
    pub source: &'a Source,
    /// The cluster's API.
    pub cluster: &'a ApiClient,
    /// The volume to fill. Entries that the source lacks are deleted from it.
    pub target: &'a Place,
    /// A local folder for the journal. With the same folder, a later process resumes the copy.
    pub journals: &'a Path,
}

impl Copier<'_> {
    /// Brings the volume up to date. A pass may be dropped at any point.
    ///
    /// # Errors
    /// If the source can't be read, the volume can't be written, or a connection stays lost.
    pub async fn pass(&self, pass: Pass, progress: &dyn Fn(Progress)) -> Result<Copied> {
        // The app is down during the last pass, so the caller must learn of a failure at once.
        let mut delays = RETRY_DELAYS.into_iter().filter(|_| pass == Pass::Live);
        loop {
            let error = match Box::pin(self.attempt(pass, progress)).await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };
            let Some(delay) = delays.next().filter(|_| client::status(&error) == Some(503)) else {
                return Err(error.context(format!("copying {} to {}", self.source, self.target.volume)));
            };
            tokio::time::sleep(Duration::from_secs(delay)).await;
        }
    }

    async fn attempt(&self, pass: Pass, progress: &dyn Fn(Progress)) -> Result<Copied> {
        let entries = self.reader.list(self.source).await?;
        let journal = Journal::new(self.journals, self.source, self.target);
        let changes = self.compare(&entries).await?.changes(&journal.read().await?);
        journal.replace(&changes.kept).await?;
        for paths in changes.removals.chunks(REMOVALS_PER_REQUEST) {
            let change = FileChange::RemoveAll(paths.to_vec());
            let call = api::change_files(&self.target.node, &self.target.volume, None, &change);
            in_time(BOARD_TIMEOUT, self.cluster.call(call)).await??;
        }
        if pass == Pass::Live {
            self.reader.settle(self.source).await?;
        }
        let mut batches = changes.batches;
        let total = batches.iter().map(Batch::bytes).fold(0, u64::saturating_add);
        let mut done: u64 = 0;
        while let Some(batch) = batches.pop_front() {
            let size = batch.bytes();
            let report = move |sent: u64| {
                let bytes = done.saturating_add(sent.min(size));
                progress(Progress { bytes, total });
            };
            match (self.send(&batch, &report).await, pass) {
                (Ok(()), Pass::Live) => journal.append(&batch.versions()).await?,
                // Without settling, a write in this very second would leave the version unchanged.
                (Ok(()), Pass::Last) => {}
                (Err(error), Pass::Live) if shell::is_file_shrunk(&error) => {
                    // tar doesn't name the file.
                    if let Some((first, second)) = batch.halves() {
                        batches.push_front(second);
                        batches.push_front(first);
                        continue;
                    }
                }
                (Err(error), _) => return Err(error),
            }
            done = done.saturating_add(size);
        }
        if pass == Pass::Last
            && let Some(path) = self.compare(&entries).await?.first_difference()
        {
            bail!("{path:?} differs after the copy: stop other programs that write there, and try again");
        }

        let is_copied = |entry: &Entry| !entry.path.is_empty() && entry.kind() != FileKind::Other;
        Ok(Copied {
            bytes: total,
            has_files: entries.iter().any(is_copied),
        })
    }

    /// A file of the source that the volume's folder `subpath` lacks, or has in an older version. Changes nothing.
    ///
    /// # Errors
    /// If either side can't be listed.
    pub async fn first_lacking(&self, subpath: &str) -> Result<Option<String>> {
        let mut entries = self.reader.list(self.source).await?;
        entries.retain(|entry| entry.kind() == FileKind::File);

        let mut is_present = vec![false; entries.len()];
        let on_line = |line: &[u8]| {
            if let Ok(copy) = serde_json::from_slice::<FileEntry>(line)
                && let Ok(at) = entries.binary_search_by(|entry| str::cmp(&entry.path, &copy.name))
            {
                let (entry, time) = (&entries[at], copy.modified.as_second());
                is_present[at] = time > entry.modified || (time, copy.size) == (entry.modified, entry.size);
            }
        };
        let call = api::walk_files(&self.target.node, &self.target.volume, &format!("/{subpath}"));
        match in_time(
            BOARD_TIMEOUT,
            self.cluster.upload(call, Upload::default(), on_line),
        )
        .await?
        {
            Err(error) if !client::is_missing(&error) => return Err(error.into()),
            _ => {}
        }

        let lacking = is_present.iter().position(|is_present| !is_present);
        Ok(lacking.map(|at| entries[at].path.to_string()))
    }

    async fn compare<'e>(&self, entries: &'e [Entry]) -> Result<Comparison<'e>> {
        let (mut comparison, mut parsed) = (Comparison::new(entries), Ok(()));
        let on_line = |line: &[u8]| match serde_json::from_slice::<FileEntry>(line) {
            Ok(copy) => comparison.add(copy),
            Err(error) => parsed = Err(error),
        };
        let call = api::walk_files(&self.target.node, &self.target.volume, "/");
        in_time(
            BOARD_TIMEOUT,
            self.cluster.upload(call, Upload::default(), on_line),
        )
        .await??;
        parsed.context("parsing the volume's list of files")?;
        Ok(comparison)
    }

    async fn send(&self, batch: &Batch<'_>, report: &dyn Fn(u64)) -> Result<()> {
        let paths: Vec<&str> = batch.entries().map(|entry| &*entry.path).collect();
        let mut archive = self.reader.run(self.source, shell::PACK, &paths).await?;
        // Through a channel, the source's errors reach the user as they are, and not as a broken upload.
        let (mut sender, receiver) = futures::channel::mpsc::channel::<bytes::Bytes>(8);
        let read = async move {
            let mut sent = 0;
            while let Some(piece) = archive.next().await? {
                sent += piece.len() as u64;
                report(sent);
                // If the board has stopped reading, its response says why.
                let _ = sender.send(piece).await;
            }
            anyhow::Ok(())
        };
        let write = async move {
            let body = Body::from_stream(receiver.map(std::io::Result::Ok));
            let call = api::unpack_files(&self.target.node, &self.target.volume, "/", true, true);
            let unpacked = self.cluster.put(call, Upload::stream(body)).await?;
            ensure!(
                unpacked.left_out == 0,
                "the board left out files: {}",
                unpacked.reasons.join("; ")
            );
            anyhow::Ok(())
        };
        let limit = BOARD_TIMEOUT + Duration::from_secs(batch.bytes() / SLOWEST_RATE);
        in_time(limit, Box::pin(futures::future::try_join(read, write))).await??;
        Ok(())
    }
}

/// Treats a peer that stays silent as a lost connection.
async fn in_time<T>(limit: Duration, work: impl Future<Output = T>) -> Result<T, Error> {
    let done = tokio::time::timeout(limit, work).await;
    done.map_err(|_| Error::Unavailable(format!("no answer within {} seconds", limit.as_secs())))
}
