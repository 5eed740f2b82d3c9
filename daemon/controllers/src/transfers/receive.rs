//! The files of volumes that come to this board, or into a replicated volume.

use super::{THREAD_TIMEOUT, Transfers, Unsettled};
use crate::Need;
use appliance::board::Space;
use backup::Report;
use backup::copy::{Known, Received, receive};
use bytes::Bytes;
use executor::StepContext;
use fsutil::threads::ThreadPool;
use futures::StreamExt as _;
use httpd::body::once;
use management::{Progress, StepOutput, Transfer};
use model::{Notice, OperationId};
use server::Error;
use server::backend::Stream;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};
use tokio_util::io::{StreamReader, SyncIoBridge};
use volumes::move_decisions::{check_name, check_room, copy_again_at_rest, copy_again_in_use};
use volumes::{Side, VolumeError, Volumes};

/// The most bytes that are copied anew while programs are stopped.
pub(super) const MAX_COPY_AT_REST: u64 = 2_000_000_000;

/// The copy of a volume before it is put in place. A restart of the daemon removes its folder.
pub(super) struct Staged {
    name: String,
    folder: PathBuf,
    known: Known,
}

impl Transfers {
    /// Copies volumes while programs write to them, until little is left.
    pub(crate) async fn copy_in_use(
        &self,
        context: &StepContext,
        unsettled: &mut Unsettled,
        transfer: &Transfer,
    ) -> Result<StepOutput, Error> {
        let staged = &mut unsettled.staged;
        self.stage(staged, transfer).await?;

        let mut output = StepOutput::default();
        for copies in 1.. {
            let received = self.copy_all(context, staged, transfer, &mut output).await?;
            if !copy_again_in_use(copies, received.bytes) {
                break;
            }
        }
        Ok(output)
    }

    /// Copies the last changes of volumes that nothing uses any more, and puts the copies in place.
    pub(crate) async fn copy_at_rest(
        &self,
        context: &StepContext,
        unsettled: &mut Unsettled,
        transfer: &Transfer,
    ) -> Result<StepOutput, Error> {
        let id = &context.operation;
        let journal = self.volumes.direct().journals().remove(id);
        match journal.map(|journal| journal.side) {
            Some(Side::Arriving { is_complete: true }) => return Ok(StepOutput::default()),
            // The daemon ended while it put the copies in place.
            Some(Side::Arriving { is_complete: false }) => {
                self.settle_volumes(id, &mut Vec::new(), false).await?;
            }
            _ => {}
        }

        // Within a board, the files may be in their new place already.
        let staged = &mut unsettled.staged;
        if staged.is_empty() && transfer.from != self.boards.own_id() && transfer.bytes > MAX_COPY_AT_REST {
            return Err(Error::Conflict(format!(
                "{} has restarted and lost its copy, and copying again would keep the programs stopped: repeat \
                 the move",
                self.hostname
            )));
        }
        self.stage(staged, transfer).await?;

        let mut output = StepOutput::default();
        for copies in 1.. {
            let received = self.copy_all(context, staged, transfer, &mut output).await?;
            let again = copy_again_at_rest(copies, received.changed);
            if !again.map_err(|error| Error::Conflict(error.to_string()))? {
                break;
            }
        }

        self.put_in_place(id.clone(), staged, transfer).await?;
        staged.clear();
        Ok(output)
    }

    async fn put_in_place(
        &self,
        id: OperationId,
        staged: &[Staged],
        transfer: &Transfer,
    ) -> Result<(), Error> {
        let folders: Vec<_> = staged
            .iter()
            .map(|one| (one.name.clone(), one.folder.clone()))
            .collect();
        let into = transfer.into.clone();
        let board = self.hostname.clone();
        let is_within_board = self.is_within_board(transfer);

        let placed = self.volumes.on_disk(move |volumes| match &into {
            None if is_within_board => volumes.switch_disks(&folders),
            None => volumes.install(&id, &folders, &board),
            Some(into) => folders
                .iter()
                .try_for_each(|(_, folder)| volumes.finish_restore(folder, into, true)),
        });
        placed.await
    }

    /// Removes copies that were not put in place.
    pub(super) async fn discard_staged(&self, staged: &mut Vec<Staged>) {
        for Staged { folder, .. } in staged.drain(..) {
            let removed = self
                .volumes
                .on_disk(move |volumes| volumes.abandon_restore(&folder));
            if let Err(error) = removed.await {
                tracing::warn!(%error, "removing a partially received volume failed, retrying at the next start");
            }
        }
    }

    /// Makes the folders for the copies, unless an earlier step has.
    async fn stage(&self, staged: &mut Vec<Staged>, transfer: &Transfer) -> Result<(), Error> {
        if !staged.is_empty() {
            return Ok(());
        }
        if let Some(into) = &transfer.into {
            let mounted = self.volumes.direct().wait_until_mounted(into).await;
            mounted.map_err(|error| Error::Unavailable(error.to_string()))?;
        }

        // Nothing on the board's own disks makes room in a replicated volume.
        if transfer.into.is_none() {
            let disk = transfer.disk.clone();
            let folder = self
                .volumes
                .on_disk(move |volumes| Ok(volumes.disk_for_new(disk.as_deref())));
            if let Some(folder) = folder.await? {
                self.room.make(&folder, Need::Bytes(transfer.bytes)).await;
            }
        }

        let wanted = transfer.clone();
        let board = self.hostname.clone();
        let is_within_board = self.is_within_board(transfer);
        let made = self
            .volumes
            .on_disk(move |volumes| make_folders(&volumes, &wanted, &board, is_within_board));
        *staged = made.await?;
        Ok(())
    }

    /// True if the volumes go to another disk of this board.
    fn is_within_board(&self, transfer: &Transfer) -> bool {
        transfer.into.is_none() && transfer.from == self.boards.own_id()
    }

    /// Copies what has changed in all volumes.
    async fn copy_all(
        &self,
        context: &StepContext,
        staged: &mut [Staged],
        transfer: &Transfer,
        output: &mut StepOutput,
    ) -> Result<Received, Error> {
        let mut all = Received::default();
        for one in staged {
            let changes = context.cancellable(self.ask_for_changes(transfer, one)).await?;
            let received = copy(&self.threads, context, one, changes).await?;

            let problems = received.problems.iter();
            let notes = problems.map(|problem| format!("{}: not set: {problem}", one.name));
            output.notes.extend(notes);
            all.bytes += received.bytes;
            all.changed += received.changed;
        }
        Ok(all)
    }

    /// Asks the board that has a volume, which may be this board.
    async fn ask_for_changes(&self, transfer: &Transfer, staged: &Staged) -> Result<Stream<Bytes>, Error> {
        let has = Bytes::from(staged.known.to_bytes());
        if transfer.from == self.boards.own_id() {
            return self.send_changes(&staged.name, once(has)).await;
        }
        self.boards.changes(&transfer.from, &staged.name, has).await
    }
}

/// Writes a volume's changes to its copy. After an interruption, the files that had arrived are not sent again.
async fn copy(
    threads: &ThreadPool,
    context: &StepContext,
    staged: &mut Staged,
    changes: Stream<Bytes>,
) -> Result<Received, Error> {
    let changes = changes.take_until(Box::pin(context.cancel.clone().cancelled_owned()));
    let changes = changes.map(|piece| piece.map_err(std::io::Error::other));
    let mut input = Watched {
        input: SyncIoBridge::new(StreamReader::new(Box::pin(changes))),
        is_broken: false,
    };
    let (reporter, message) = (context.clone(), Notice::volume(&staged.name));
    let report = Report::new(move |current, total| {
        reporter.report(Progress {
            current,
            total,
            ..Progress::message(message.clone())
        });
    });
    let thread = threads.acquire(THREAD_TIMEOUT).await;
    let thread = thread.map_err(|error| Error::Unavailable(error.to_string()))?;
    let (folder, mut known) = (staged.folder.clone(), std::mem::take(&mut staged.known));
    let received = thread.run(move || {
        let received = receive(&folder, &mut known, &mut BufReader::new(&mut input), &report);
        (received, known, input.is_broken)
    });
    let (received, known, is_broken) = received.await?;
    staged.known = known;
    received.map_err(|error| match is_broken {
        true => Error::Unavailable(error.to_string()),
        false => Error::Internal(error.to_string()),
    })
}

/// Tells a connection that broke from a file that can't be read or written.
struct Watched<R> {
    input: R,
    is_broken: bool,
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let read = self.input.read(buffer);
        self.is_broken |= !matches!(read, Ok(1..));
        read
    }
}

/// Makes folders for volumes that come, if there is room.
fn make_folders(
    volumes: &Volumes,
    transfer: &Transfer,
    board: &str,
    is_within_board: bool,
) -> Result<Vec<Staged>, VolumeError> {
    let (mut staged, disk) = (Vec::new(), transfer.disk.as_deref());
    // The daemon may have ended after it switched to the new files.
    let has_arrived = |name: &str| is_within_board && disk.is_some_and(|disk| volumes.is_on(name, disk));
    let made = transfer
        .volumes
        .iter()
        .filter(|name| !has_arrived(name))
        .try_for_each(|name| {
            if transfer.into.is_none() && !is_within_board {
                check_name(&volumes.list(), name, board)?;
            }
            staged.push(Staged {
                name: name.clone(),
                folder: volumes.begin_arrival(transfer.into.as_ref().unwrap_or(name), disk)?,
                known: Known::default(),
            });
            Ok(())
        });
    let folder = staged.first().map(|one| one.folder.as_path());
    let made = made.and_then(|()| folder.map_or(Ok(()), |folder| check_space(transfer, folder, board)));
    if made.is_err() {
        staged
            .iter()
            .try_for_each(|one| volumes.abandon_restore(&one.folder))?;
    }
    made.map(|()| staged)
}

/// Refuses volumes for which the file system of `folder` has no room.
fn check_space(transfer: &Transfer, folder: &Path, board: &str) -> Result<(), VolumeError> {
    let place = if transfer.into.is_some() {
        "the new volume"
    } else {
        board
    };
    Space::of(folder).map_or(Ok(()), |Space { total, free }| {
        check_room(place, transfer.bytes, free, total)
    })
}
