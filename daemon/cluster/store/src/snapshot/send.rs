//! Sending a snapshot to a manager that lags, piece by piece.

use super::file::PIECE_SIZE;
use super::message::{Head, Piece};
use crate::link::Link;
use crate::network::unreachable;
use crate::reply::PieceReply;
use crate::transport::Verb;
use crate::types::{Snapshot, SnapshotMeta, Types, Vote};
use openraft::errors::{StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use openraft::{ErrorSubject, ErrorVerb, StorageError};
use std::io::Read;
use std::time::Duration;

/// For a piece to be written to the other manager's card.
const PIECE_TIMEOUT: Duration = Duration::from_secs(5);
/// For the last piece: the whole snapshot is read then.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(60);
/// A piece is sent so often before all is given up, and begun anew by openraft.
const TRIES: u32 = 5;
/// Between two tries.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Sends a snapshot to the manager at the other end of `link`, and returns its answer once it is installed there.
pub(crate) async fn send(
    link: &mut Link,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
    let (mut reader, size) = (snapshot.snapshot.reader(), snapshot.snapshot.size());
    let (meta, mut offset) = (SnapshotMeta::from(snapshot.meta), 0);
    loop {
        let (read, data) = next(reader).await.map_err(|error| {
            StorageError::from_io_error(ErrorSubject::Snapshot(None), ErrorVerb::Read, error)
        })?;
        reader = read;
        let after = offset + data.len() as u64;
        let head = Head {
            vote,
            meta: meta.clone(),
            offset,
            done: after >= size,
        };
        let done = head.done;
        let piece = Piece {
            head,
            data: data.into(),
        };
        let answer = send_piece(link, &piece).await?;
        if answer.vote > vote {
            return Ok(SnapshotResponse::new(answer.vote));
        }
        if done {
            tracing::info!(node = %link.peer.node, size, "sent a snapshot to a manager that lagged");
            return Ok(SnapshotResponse::new(answer.vote));
        }
        offset = after;
    }
}

type Reader = Box<dyn Read + Send>;

/// Reads the next piece, on a thread that may wait for the card.
async fn next(mut reader: Reader) -> std::io::Result<(Reader, Vec<u8>)> {
    let reading = tokio::task::spawn_blocking(move || -> std::io::Result<_> {
        let mut piece = Vec::with_capacity(PIECE_SIZE);
        reader.by_ref().take(PIECE_SIZE as u64).read_to_end(&mut piece)?;
        Ok((reader, piece))
    });
    reading.await.map_err(std::io::Error::other)?
}

/// Sends a piece until it is answered. After an error, openraft pauses, and sends the snapshot from its beginning.
async fn send_piece(link: &mut Link, piece: &Piece) -> Result<PieceReply, Unreachable<Types>> {
    let timeout = if piece.head.done {
        INSTALL_TIMEOUT
    } else {
        PIECE_TIMEOUT
    };
    let mut tries = 0;
    loop {
        let body = piece.encode().map_err(unreachable)?;
        let error = match link.call(Verb::Piece, body.into(), timeout).await {
            Ok(Ok(answer)) => return Ok(answer),
            // It has lost the pieces before this one.
            Ok(Err(error)) => return Err(unreachable(error)),
            Err(error) => error,
        };
        tries += 1;
        if tries == TRIES {
            return Err(unreachable(error));
        }
        tokio::time::sleep(RETRY_DELAY * tries).await;
    }
}
