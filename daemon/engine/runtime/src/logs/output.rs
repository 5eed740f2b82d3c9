//! One container's output while it runs: read from its fifos, cut into lines, sent to subscribers and to the writer.

use crate::logs::limits::LogLimits;
use crate::logs::records::MAX_LINE;
use crate::logs::subscribers::OutputSubscribers;
use crate::logs::writer::log_file::LogFile;
use crate::logs::writer::{OpenLog, Permit, Writer, encode};
use exec::Error;
use model::log::Source;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::unix::pipe::{OpenOptions, Receiver};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// Read from a container at once, in bytes.
const CHUNK_SIZE: usize = 16 << 10;

/// A container's output.
pub(crate) struct Output {
    /// None if nothing is kept.
    pub log: Option<Arc<OpenLog>>,
    writer: Writer,
    readers: Mutex<Vec<FifoReader>>,
    id: String,
    subscribers: Arc<OutputSubscribers>,
}

struct FifoReader {
    stop: oneshot::Sender<()>,
    done: JoinHandle<()>,
}

/// The fifo of one stream, in a container's run folder.
pub fn fifo(folder: &Path, source: Source) -> PathBuf {
    folder.join(match source {
        Source::Stdout => "stdout",
        Source::Stderr => "stderr",
    })
}

impl Output {
    /// Reads a container's fifos into its log. The log is opened lazily, so that a full card does not keep a container from starting.
    pub fn open(
        id: &str,
        fifos: &Path,
        folder: &Path,
        limits: LogLimits,
        writer: Writer,
        subscribers: Arc<OutputSubscribers>,
    ) -> Result<Arc<Self>, Error> {
        let failed = |what: &str, error: std::io::Error| Error::Temporary(format!("logs: {what}: {error}"));
        // In memory, as all that goes with a reboot.
        std::fs::create_dir_all(fifos).map_err(|error| failed("creating the fifo folder", error))?;
        let file = || LogFile::new(folder, fifos.join("log-open"), limits);
        let output = Arc::new(Self {
            log: (limits.file_size > 0).then(|| Arc::new(OpenLog::new(file()))),
            writer,
            readers: Mutex::default(),
            id: id.to_owned(),
            subscribers,
        });
        let open = |source| open_fifo(&fifo(fifos, source)).map_err(|error| failed("opening a fifo", error));
        // Open both before reading either: a retry must not find a reader on the first.
        let (stdout, stderr) = (open(Source::Stdout)?, open(Source::Stderr)?);
        for (source, receiver) in [(Source::Stdout, stdout), (Source::Stderr, stderr)] {
            let (stop, stopped) = oneshot::channel();
            let done = tokio::spawn(read(receiver, source, output.clone(), stopped));
            output.readers.lock().push(FifoReader { stop, done });
        }
        Ok(output)
    }

    /// Reads what is left in the fifos of a container that has ended, and gives it to the writer.
    pub async fn finish(&self) {
        let readers = std::mem::take(&mut *self.readers.lock());
        for reader in readers {
            let _ = reader.stop.send(());
            let _ = reader.done.await;
        }
    }

    /// Waits for room in the writer's queue; none if nothing is kept.
    async fn reserve(&self) -> Option<Permit<'_>> {
        match self.log {
            Some(_) => self.writer.reserve().await,
            None => None,
        }
    }

    fn write(&self, permit: Option<Permit<'_>>, records: Vec<u8>) {
        if let (Some(log), Some(permit)) = (&self.log, permit) {
            permit.write(log, records);
        }
    }

    async fn publish(&self, source: Source, piece: &[u8]) {
        self.subscribers.publish(&self.id, source, piece).await;
    }
}

/// Cuts off the lines that are complete with a piece, as records; `pending` is the beginning of the next one.
fn lines(pending: &mut Vec<u8>, mut data: &[u8], source: Source) -> Vec<u8> {
    let mut records = Vec::new();
    while !data.is_empty() {
        let room = MAX_LINE - pending.len();
        let end = data.iter().take(room).position(|byte| *byte == b'\n');
        let count = end.map_or(data.len().min(room), |at| at + 1);
        pending.extend_from_slice(&data[..count]);
        data = &data[count..];
        if end.is_some() || pending.len() == MAX_LINE {
            encode(&mut records, source, pending);
            pending.clear();
        }
    }
    records
}

/// Opens a fifo, which is made if it is not there.
fn open_fifo(path: &Path) -> std::io::Result<Receiver> {
    make_fifo(path)?;
    // Open both ends, or reading would hit EOF whenever there is no writer.
    OpenOptions::new().read_write(true).open_receiver(path)
}

async fn read(receiver: Receiver, source: Source, output: Arc<Output>, mut stopped: oneshot::Receiver<()>) {
    let mut pending = Vec::new();
    let mut buffer = vec![0; CHUNK_SIZE];
    loop {
        tokio::select! {
            biased;
            ready = receiver.readable() => if ready.is_err() { break },
            _ = &mut stopped => {
                let last = rest(&receiver, &mut buffer);
                output.write(output.reserve().await, lines(&mut pending, &last, source));
                output.publish(source, &last).await;
                break;
            }
        }
        // Reserve queue space before reading: if the daemon exits in between, the data stays in the fifo for the next daemon.
        let permit = output.reserve().await;
        match receiver.try_read(&mut buffer) {
            Ok(0) => break,
            Ok(count) => {
                output.write(permit, lines(&mut pending, &buffer[..count], source));
                output.publish(source, &buffer[..count]).await;
            }
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {}
            Err(error) => {
                tracing::warn!(%error, "reading a container's output failed: the remaining output is lost");
                break;
            }
        }
    }
    if !pending.is_empty() {
        let mut last = Vec::new();
        encode(&mut last, source, &pending);
        output.write(output.reserve().await, last);
    }
}

/// Drains a fifo that has no writer any more, up to its capacity. Reads from the kernel directly, as tokio's readiness may lag behind
/// the container's last output.
fn rest(receiver: &Receiver, buffer: &mut [u8]) -> Vec<u8> {
    let mut last = Vec::new();
    while let Ok(count @ 1..) = nix::unistd::read(receiver, buffer) {
        last.extend_from_slice(&buffer[..count]);
    }
    last
}

/// Creates a fifo, unless it exists.
pub fn make_fifo(path: &Path) -> nix::Result<()> {
    match nix::unistd::mkfifo(path, nix::sys::stat::Mode::from_bits_truncate(0o600)) {
        Err(nix::errno::Errno::EEXIST) => Ok(()),
        made => made,
    }
}
