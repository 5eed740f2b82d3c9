//! Reading containers' logs, also while they are written. Threads for blocking work read the card, a piece at a time: a slow client
//! holds up none of them.

use super::{HasEnded, Open};
use crate::logs::limits::MAX_FILES;
use crate::logs::records::{LinePositions, Piece, Records, numbered};
use fsutil::threads::run_blocking;
use model::{LogLine, LogOptions, TaskId};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use tokio::sync::{mpsc, watch};

/// Reads one container's log, and follows it.
pub(crate) struct Reader {
    pub task: TaskId,
    /// The container's.
    pub id: String,
    pub folder: PathBuf,
    pub options: LogOptions,
    /// The container may be yet to start, or be started once more: it is waited for.
    pub waits: bool,
    pub has_ended: HasEnded,
    pub open: watch::Receiver<Open>,
    pub out: mpsc::Sender<Result<LogLine, String>>,
}

/// Does some reading where it may block.
async fn reading<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    run_blocking(work).await.map_err(io::Error::other)?
}

impl Reader {
    /// Sends all that is wanted, or all until nobody reads any more.
    pub async fn run(&mut self) -> io::Result<()> {
        let path = self.path();
        let files = reading(move || Ok(files(&path))).await?;
        let (mut records, mut goes_on) = self.past(files).await?;
        while goes_on && self.options.follow {
            // Asked first: if it is over and nobody writes, all is written.
            let over = !self.waits || self.has_ended().await?;
            goes_on = match self.written() {
                Some(written) => self.follow(written, &mut records).await?,
                None => self.catch_up(&mut records).await? && !over && self.opened().await,
            };
        }
        Ok(())
    }

    async fn has_ended(&self) -> io::Result<bool> {
        let (has_ended, folder) = (self.has_ended, self.folder.clone());
        reading(move || Ok(has_ended(&folder))).await
    }

    fn path(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Returns a receiver that changes when something is written; none if nobody writes.
    fn written(&mut self) -> Option<watch::Receiver<u64>> {
        let open = self.open.borrow_and_update();
        Some(open.get(&self.id)?.log.as_ref()?.written.subscribe())
    }

    /// Waits until some container begins or ends; false if nobody reads any more.
    async fn opened(&mut self) -> bool {
        tokio::select! {
            changed = self.open.changed() => changed.is_ok(),
            () = self.out.closed() => false,
        }
    }

    /// Sends what was written so far, or only the end of it: the newest file for later, and false if nothing later is wanted.
    async fn past(&mut self, mut files: Vec<Records>) -> io::Result<(Option<Records>, bool)> {
        let mut left = None;
        if let Some(count) = self.options.tail {
            files = self.tail(files, count).await?;
            // A container may write on meanwhile; a follower is to see that.
            left = (!self.options.follow).then_some(count);
        }
        let mut newest = None;
        for records in files {
            let (records, goes_on) = self.send(records, &mut left).await?;
            newest = Some(records);
            if !goes_on {
                return Ok((newest, false));
            }
        }
        Ok((newest, true))
    }

    /// The files that the last lines are in, each from the first of them on. Read from the newest back, no further than need be,
    /// and not kept: a log may be larger than the board's memory.
    async fn tail(&self, mut files: Vec<Records>, mut count: u64) -> io::Result<Vec<Records>> {
        let mut last = Vec::new();
        while let Some(mut records) = files.pop() {
            let mut marks = LinePositions::default();
            loop {
                let options = self.options;
                let (read, known, goes_on) = reading(move || {
                    let goes_on = records.count(&options, &mut marks)?;
                    Ok((records, marks, goes_on))
                })
                .await?;
                (records, marks) = (read, known);
                if !goes_on || self.out.is_closed() {
                    break;
                }
            }
            records.skip_to(&marks, marks.lines.saturating_sub(count))?;
            count = count.saturating_sub(marks.lines);
            last.push(records);
            if count == 0 {
                break;
            }
        }
        last.reverse();
        Ok(last)
    }

    /// Sends what is written until nobody writes any more; false if nothing later is wanted.
    async fn follow(
        &self,
        mut written: watch::Receiver<u64>,
        records: &mut Option<Records>,
    ) -> io::Result<bool> {
        while self.catch_up(records).await? {
            tokio::select! {
                changed = written.changed() => if changed.is_err() { return Ok(true) },
                () = self.out.closed() => break,
            }
        }
        Ok(false)
    }

    /// Sends what was written since, on into the files that were begun after this one; false if nothing later is wanted.
    async fn catch_up(&self, records: &mut Option<Records>) -> io::Result<bool> {
        loop {
            // Looked for first: if there is a later file, this one has got its last record by now.
            let (path, known) = (self.path(), records.take());
            let (known, next) = reading(move || {
                let next = next_file(&path, known.as_ref())?;
                Ok((known, next))
            })
            .await?;
            if let Some(known) = known {
                let (known, goes_on) = self.send(known, &mut None).await?;
                *records = Some(known);
                if !goes_on {
                    return Ok(false);
                }
            }
            let Some(next) = next else {
                return Ok(true);
            };
            *records = Some(Records::new(next));
        }
    }

    /// Sends the rest of a file, or as many lines as are left; false if nothing later is wanted.
    async fn send(&self, mut records: Records, left: &mut Option<u64>) -> io::Result<(Records, bool)> {
        loop {
            let (task, options) = (self.task.clone(), self.options);
            let (read, piece) = reading(move || {
                let piece = records.piece(&task, &options)?;
                Ok((records, piece))
            })
            .await?;
            records = read;
            let Piece { lines, end } = piece;
            for line in lines {
                if *left == Some(0) || self.out.send(Ok(line)).await.is_err() {
                    return Ok((records, false));
                }
                *left = left.map(|left| left - 1);
            }
            if let Some(goes_on) = end {
                return Ok((records, goes_on));
            }
        }
    }
}

/// The paths that a log's files may have, the newest first.
fn paths(path: &Path) -> impl DoubleEndedIterator<Item = PathBuf> {
    let older = (1..MAX_FILES).map(move |number| numbered(path, number));
    std::iter::once(path.to_owned()).chain(older)
}

/// All files of a log, the oldest first. They are opened at once: some may be put aside, and one removed, while a slow reader takes
/// the first.
fn files(path: &Path) -> Vec<Records> {
    let files = paths(path).rev().filter_map(|path| File::open(path).ok());
    files.map(Records::new).collect()
}

/// The file that was begun after this one, or the oldest if this one was removed; none if this is the newest. Looks from the newest back, the
/// way in which files are renamed: so it misses none that is renamed meanwhile.
fn next_file(path: &Path, known: Option<&Records>) -> io::Result<Option<File>> {
    let mut next = None;
    for file in paths(path).filter_map(|path| File::open(path).ok()) {
        if let Some(known) = known
            && known.is(&file)?
        {
            break;
        }
        next = Some(file);
    }
    Ok(next)
}
