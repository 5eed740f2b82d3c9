//! Reads the blobs of a restore in batches, ahead of their use.

use super::steps::{Blob, Step};
use crate::blobs::{BATCH_BYTES, Blobs, batches};
use crate::error::Error;
use bytes::Bytes;
use pariter::IteratorExt as _;
use rustic_core::DataId;
use std::path::Path;

/// The batches that are read at a time. They outnumber the job's processors, as each batch also waits for the repository.
const READERS: usize = 4;
/// The steps in a batch.
const MAX_STEPS: u32 = 2048;
/// The files of the board that a batch keeps open.
const MAX_OPEN_FILES: u32 = 64;

/// Steps with their blobs. A step has `None` if it needs no blob, or if its blob is lost.
#[derive(Default)]
pub(super) struct Batch {
    pub steps: Vec<(Step, Option<Bytes>)>,
    /// The bytes that came from the repository.
    pub fetched: u64,
    /// The bytes that files of the board had.
    pub unchanged: u64,
}

impl Batch {
    /// Asks `find` for each lost blob, with the path of its file.
    pub fn fill_gaps(&mut self, find: impl Fn(&Path, DataId) -> Option<Bytes>) {
        for (step, data) in self.steps.iter_mut().filter(|(_, data)| data.is_none()) {
            if let Step::Part {
                path,
                blob: Some(blob),
                ..
            } = step
            {
                *data = find(path, blob.id());
                self.fetched += data.as_ref().map_or(0, |data| data.len() as u64);
            }
        }
    }
}

/// Passes the steps to `take` in their order.
pub(super) fn steps(
    blobs: Blobs<'_>,
    steps: impl Iterator<Item = Result<Step, Error>>,
    take: impl FnMut(Batch) -> Result<(), Error>,
) -> Result<(), Error> {
    // Nothing is staged after an error.
    let (mut steps, mut has_failed) = (steps, false);
    let steps = std::iter::from_fn(|| match has_failed {
        true => None,
        false => steps.next().inspect(|step| has_failed = step.is_err()),
    });
    let size = |step: &Result<Step, Error>| step.as_ref().map_or(0, |step| share_of_batch(blobs, step));
    read_ahead(batches(steps, size), |batch| read_steps(blobs, batch), take)
}

/// Passes parts of files to `take` in their order; `None` for those that are lost.
pub(super) fn parts(
    blobs: Blobs<'_>,
    ids: impl Iterator<Item = DataId>,
    mut take: impl FnMut(DataId, Option<&Bytes>) -> Result<(), Error>,
) -> Result<(), Error> {
    read_ahead(
        batches(ids, |id| blobs.length(id)),
        |ids: Vec<DataId>| Ok((blobs.read(&ids)?, ids)),
        |(parts, ids)| ids.iter().try_for_each(|id| take(*id, parts.get(id))),
    )
}

fn read_ahead<I: Send, O: Send>(
    batches: impl Iterator<Item = I>,
    read: impl Fn(I) -> Result<O, Error> + Sync,
    mut take: impl FnMut(O) -> Result<(), Error>,
) -> Result<(), Error> {
    let read = &read;
    std::thread::scope(|scope| {
        batches
            .parallel_map_scoped_custom(scope, |map| map.threads(READERS).buffer_size(READERS), read)
            .try_for_each(|batch| take(batch?))
    })
}

fn blob_of(step: &Step) -> Option<&Blob> {
    match step {
        Step::Part { blob, .. } => blob.as_ref(),
        _ => None,
    }
}

/// The bytes that a step counts for, so that a batch keeps all of its limits.
fn share_of_batch(blobs: Blobs<'_>, step: &Step) -> u32 {
    let bytes = match blob_of(step) {
        Some(Blob::Remote(id)) => blobs.length(id),
        Some(Blob::Nearby(extent, files)) => extent
            .length
            .max(files.len() as u32 * (BATCH_BYTES / MAX_OPEN_FILES)),
        None => 0,
    };
    bytes.max(BATCH_BYTES / MAX_STEPS)
}

fn read_steps(blobs: Blobs<'_>, steps: Vec<Result<Step, Error>>) -> Result<Batch, Error> {
    let (mut batch, mut remote) = (Batch::default(), Vec::new());
    for step in steps {
        let step = step?;
        let local = match blob_of(&step) {
            Some(Blob::Nearby(extent, files)) => files.iter().find_map(|file| extent.read(file)),
            _ => None,
        };
        match &local {
            Some(data) => batch.unchanged += data.len() as u64,
            None => remote.extend(blob_of(&step).map(Blob::id)),
        }
        batch.steps.push((step, local.map(Bytes::from)));
    }
    let parts = blobs.read(&remote)?;
    for (step, data) in batch.steps.iter_mut().filter(|(_, data)| data.is_none()) {
        *data = blob_of(step).and_then(|blob| parts.get(&blob.id())).cloned();
        batch.fetched += data.as_ref().map_or(0, |data| data.len() as u64);
    }
    Ok(batch)
}
