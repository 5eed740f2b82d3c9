//! Backup jobs, each in its own process.

use backup::job::Job;
use bytes::{Bytes, BytesMut};
use server::Error;
use server::backend::Stream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;

/// The daemon's own program, also after an update has replaced its file.
const PROGRAM: &str = "/proc/self/exe";
/// Bytes of an answer that are passed on at once.
const CHUNK_SIZE: usize = 64 << 10;

/// The grace period for a stopped job to remove its lock from the repository.
const GRACE: Duration = Duration::from_secs(5);

/// A running job; it ends when this value is dropped.
pub(super) struct Process {
    child: Child,
    /// The job exits when this is closed.
    input: ChildStdin,
    pub out: BufReader<ChildStdout>,
    /// The last line of its standard error: the reason of a failure.
    reason: JoinHandle<String>,
}

impl Process {
    /// Starts a job.
    pub async fn start(job: &Job) -> Result<Self, Error> {
        let failed = |error: std::io::Error| Error::Internal(format!("starting a backup job: {error}"));
        let mut child = Command::new(PROGRAM)
            .arg("backup-job")
            // Else memory that its threads have freed stays with each of them.
            .env("MALLOC_ARENA_MAX", "2")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(failed)?;
        let (Some(mut job_in), Some(out), Some(errors)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(Error::Internal(
                "the backup job has no standard streams".to_owned(),
            ));
        };
        let reason = tokio::spawn(async move {
            let (mut lines, mut last) = (BufReader::new(errors).lines(), String::new());
            while let Ok(Some(line)) = lines.next_line().await {
                if !line.trim().is_empty() {
                    last = line;
                }
            }
            last
        });
        let mut job = serde_json::to_vec(job).map_err(Error::internal)?;
        job.push(b'\n');
        job_in.write_all(&job).await.map_err(failed)?;
        Ok(Self {
            child,
            input: job_in,
            out: BufReader::new(out),
            reason,
        })
    }

    /// Reads more of its output; nothing at the end.
    pub async fn read(&mut self) -> std::io::Result<Bytes> {
        let mut piece = BytesMut::with_capacity(CHUNK_SIZE);
        self.out.read_buf(&mut piece).await?;
        Ok(piece.freeze())
    }

    /// Stops the job and waits for its exit, as it writes and uses memory until then.
    pub async fn kill(mut self) {
        drop(self.input);
        if tokio::time::timeout(GRACE, self.child.wait()).await.is_err()
            && let Err(error) = self.child.kill().await
        {
            tracing::warn!(%error, "killing a backup job failed");
        }
    }

    /// Waits for its end.
    ///
    /// # Errors
    /// The reason of its failure.
    pub async fn end(mut self) -> Result<(), String> {
        let status = self.child.wait().await.map_err(|error| error.to_string())?;
        if status.success() {
            return Ok(());
        }
        let reason = self.reason.await.unwrap_or_default();
        Err(match status.signal() {
            Some(9) => "the job was killed, most likely because the board ran out of memory".to_owned(),
            Some(signal) => format!("the job was terminated by signal {signal}: {reason}"),
            None => reason.strip_prefix("bramble: ").unwrap_or(&reason).to_owned(),
        })
    }
}

/// A job's output as it comes. One that fails before it has written anything is an error, a later failure breaks the stream off.
pub(super) async fn output(job: &Job) -> Result<Stream<Bytes>, Error> {
    let mut process = Process::start(job).await?;
    let first = process.read().await;
    let first = first.map_err(Error::internal)?;
    if first.is_empty() {
        process.end().await.map_err(Error::Invalid)?;
        return Ok(Box::pin(futures::stream::empty()));
    }
    let rest = futures::stream::unfold(Some(process), |process| async move {
        let mut process = process?;
        match process.read().await {
            Ok(piece) if piece.is_empty() => match process.end().await {
                Ok(()) => None,
                Err(reason) => Some((Err(reason), None)),
            },
            Ok(piece) => Some((Ok(piece), Some(process))),
            Err(error) => Some((Err(error.to_string()), None)),
        }
    });
    let first = futures::stream::once(async move { Ok(first) });
    Ok(Box::pin(futures::StreamExt::chain(first, rest)))
}
