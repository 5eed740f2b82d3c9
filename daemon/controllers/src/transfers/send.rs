//! The files of volumes that leave this board.

use super::{THREAD_TIMEOUT, Transfers};
use backup::copy::{Known, send};
use bytes::Bytes;
use httpd::body::whole;
use management::StepOutput;
use server::Error;
use server::backend::Stream;
use std::io::{BufWriter, Error as IoError, Write};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The parts of a volume's folder that are copied.
const ENTRIES: [&str; 2] = ["_data", "volume.json"];
/// Longest list of what another board has, in bytes.
const MAX_LIST: usize = 256 << 20;
/// Pieces of a volume's files that wait for the other board.
const QUEUE: usize = 4;
/// Size of such a piece, in bytes.
const CHUNK_SIZE: usize = 256 << 10;

impl Transfers {
    /// Adds up the room that volumes take.
    pub(crate) async fn measure(&self, names: Vec<String>) -> Result<StepOutput, Error> {
        let room = self.room.for_new_volumes().await?;
        let measured = self.volumes.on_disk(move |volumes| {
            let mut output = StepOutput {
                room,
                memory: available_memory().unwrap_or_default(),
                ..StepOutput::default()
            };
            for name in &names {
                let (volume, bytes) = volumes.measure(name)?;
                output.bytes += bytes;
                output.labels.extend(volume.labels.unwrap_or_default());
            }
            Ok(output)
        });
        measured.await
    }

    /// Sends what has changed in a volume since another board got what it `has`.
    pub async fn send_changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        model::check_volume_name(volume).map_err(Error::Invalid)?;
        let has = whole(has, MAX_LIST).await?;
        let known = Known::from_bytes(&has).map_err(|error| Error::Invalid(error.to_string()))?;

        let name = volume.to_owned();
        let folder = self
            .volumes
            .on_disk(move |volumes| volumes.source_folder(&name))
            .await?;

        let thread = self.threads.acquire(THREAD_TIMEOUT).await;
        let thread = thread.map_err(|error| Error::Unavailable(error.to_string()))?;
        let (out, pieces) = mpsc::channel(QUEUE);
        thread.spawn(move || {
            let mut out = BufWriter::with_capacity(CHUNK_SIZE, Pieces(out));
            if let Err(error) = send(&folder, &ENTRIES.map(str::to_owned), &known, &mut out) {
                tracing::info!(%error, "sending a volume to another board failed");
            }
        })?;
        Ok(Box::pin(ReceiverStream::new(pieces)))
    }
}

/// Sends what is written to it to another board.
struct Pieces(mpsc::Sender<Result<Bytes, String>>);

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(bytes)));
        sent.map_err(|_| IoError::other("the other board stopped receiving"))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

fn available_memory() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    line.split_whitespace()
        .next()?
        .parse::<u64>()
        .ok()?
        .checked_mul(1024)
}
