//! Reads content while this board is still downloading it: to unpack it, or to relay it to another board.

use crate::transfers::Arrival;
use bytes::Bytes;
use exec::Error;
use fsutil::PIECE;
use fsutil::threads::run_blocking;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::sleep;

/// The polling interval for new data.
const INTERVAL: Duration = Duration::from_millis(50);

/// A reader of a file that is still being written.
struct Follower {
    file: Arc<File>,
    /// The next byte.
    at: u64,
    /// Size of the whole, in bytes.
    size: u64,
    /// Dead once the writer is gone.
    arrival: Weak<Arrival>,
}

/// Reads a file from a byte on until it is whole; an error if it is given up before that.
pub(crate) fn follow(
    file: File,
    from: u64,
    arrival: &Arc<Arrival>,
) -> BoxStream<'static, Result<Bytes, Error>> {
    let follower = Follower {
        file: Arc::new(file),
        at: from,
        size: arrival.size,
        arrival: Arc::downgrade(arrival),
    };
    stream::try_unfold(follower, Follower::next).boxed()
}

impl Follower {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, Error> {
        while self.at < self.size {
            // Check this first, so that everything written until then is read.
            let is_written = self.arrival.strong_count() > 0;
            let (file, at) = (self.file.clone(), self.at);
            let piece = run_blocking(move || read(&file, at)).await?;
            let piece = piece.map_err(|error| {
                Error::Temporary(format!("reading a partially downloaded layer: {error}"))
            })?;
            if !piece.is_empty() {
                self.at += piece.len() as u64;
                return Ok(Some((piece, self)));
            }
            if !is_written {
                return Err(Error::Temporary(
                    "this board is no longer downloading the layer".to_owned(),
                ));
            }
            sleep(INTERVAL).await;
        }
        Ok(None)
    }
}

fn read(file: &File, at: u64) -> io::Result<Bytes> {
    let mut piece = vec![0; PIECE];
    let count = file.read_at(&mut piece, at)?;
    piece.truncate(count);
    Ok(piece.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transfers::Transfer;
    use std::io::Write as _;

    fn file() -> (File, File) {
        let file = tempfile::NamedTempFile::new().unwrap();
        (file.reopen().unwrap(), file.into_file())
    }

    #[tokio::test]
    async fn a_file_is_read_as_it_is_written() {
        let ((read, mut written), transfer) = (file(), Transfer::default());
        let writing = transfer.begin_writing(9);
        let mut pieces = follow(read, 1, &writing);
        for (part, comes) in [("abc", "bc"), ("def", "def"), ("ghi", "ghi")] {
            written.write_all(part.as_bytes()).unwrap();
            assert_eq!(pieces.next().await, Some(Ok(Bytes::from(comes))));
        }
        assert_eq!(pieces.next().await, None);
    }

    #[tokio::test]
    async fn an_end_before_the_whole_is_an_error_and_nothing_of_it_is_lost() {
        let ((read, mut written), transfer) = (file(), Transfer::default());
        let writing = transfer.begin_writing(9);
        let mut pieces = follow(read, 0, &writing);
        written.write_all(b"abc").unwrap();
        drop(writing);
        assert_eq!(pieces.next().await, Some(Ok(Bytes::from("abc"))));
        assert!(pieces.next().await.unwrap().is_err());
    }
}
