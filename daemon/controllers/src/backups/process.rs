//! Backup jobs, each in its own process.

use super::shares::{HeldShare, unless_lost};
use crate::lines::Lines;
use backup::job::{EXIT_UNREACHABLE, WARNING};
use backup::place::Way;
use bytes::{Bytes, BytesMut};
use futures::future::OptionFuture;
use nix::sys::signal::Signal;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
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
/// Longest line of a job, in bytes.
const MAX_LINE: u64 = 16 << 20;

/// The grace period for a stopped job to remove its lock from the repository.
const GRACE: Duration = Duration::from_secs(5);

/// A job that is to be run.
pub(super) struct Job {
    /// What its process is told.
    pub input: backup::job::Job,
    /// The shares that it needs. It fails when one of them is lost, as its system calls would wait for ever.
    pub shares: Vec<HeldShare>,
}

/// A running job; it ends when this value is dropped.
pub(super) struct Process {
    child: Child,
    /// The job exits when this is closed.
    input: ChildStdin,
    out: BufReader<ChildStdout>,
    /// The last line of its standard error: the reason of a failure.
    reason: Option<JoinHandle<String>>,
    shares: Vec<HeldShare>,
}

impl Process {
    /// Starts a job.
    pub async fn start(job: &Job) -> Result<Self, Error> {
        let started = unless_lost(&job.shares, Self::spawn(&job.input, job.shares.clone()));
        started.await.map_err(Error::Unavailable)?
    }

    async fn spawn(job: &backup::job::Job, shares: Vec<HeldShare>) -> Result<Self, Error> {
        let failed = |error: std::io::Error| Error::Internal(format!("starting a backup job: {error}"));
        let group = fsutil::threads::run_blocking(runtime::memory::background_group)
            .await
            .ok()
            .flatten();
        let mut child = Command::new(PROGRAM)
            .arg("backup-job")
            .envs(resolver::last_known::environment())
            .envs(group.map(|group| (backup::job::CONTROL_GROUP, group)))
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
        // Every role reads a failure, and only administrators may know the server's URL.
        let url = (!matches!(job.place.way, Way::Folder(_))).then(|| job.place.name.clone());
        let reason = tokio::spawn(async move {
            let (mut lines, mut last) = (BufReader::new(errors).lines(), String::new());
            while let Ok(Some(line)) = lines.next_line().await {
                if let Some(warning) = line.strip_prefix(WARNING) {
                    tracing::warn!(warning, "a backup job reported a problem");
                } else if !line.trim().is_empty() {
                    last = line;
                }
            }
            match url {
                Some(url) => last.replace(&url, "the backup server"),
                None => last,
            }
        });
        let mut job = serde_json::to_vec(job).map_err(Error::internal)?;
        job.push(b'\n');
        job_in.write_all(&job).await.map_err(failed)?;
        Ok(Self {
            child,
            input: job_in,
            out: BufReader::new(out),
            reason: Some(reason),
            shares,
        })
    }

    /// Reads more of its output; nothing at the end.
    pub async fn read(&mut self) -> std::io::Result<Bytes> {
        let mut piece = BytesMut::with_capacity(CHUNK_SIZE);
        let read = unless_lost(&self.shares, self.out.read_buf(&mut piece)).await;
        read.map_err(std::io::Error::other)??;
        Ok(piece.freeze())
    }

    /// Sends it a message.
    pub async fn send(&mut self, message: &[u8]) -> Result<(), String> {
        let length = u32::try_from(message.len()).map_err(|error| error.to_string())?;
        let sent = async {
            self.input.write_u32(length).await?;
            self.input.write_all(message).await
        };
        match unless_lost(&self.shares, sent).await? {
            Ok(()) => Ok(()),
            Err(_) => Err(self.failure().await),
        }
    }

    /// Passes its progress on until it has a result. `id`: what the progress is about, unless the job says so.
    pub async fn result<T: DeserializeOwned>(&mut self, id: &str, lines: &Lines) -> Result<T, String> {
        let shares = self.shares.clone();
        let result = tokio::select! {
            result = unless_lost(&shares, self.pass_on(id.into(), lines)) => result??,
            // A job whose disk hangs prints nothing more, and would block all other backup jobs on this board.
            () = lines.closed() => return Err("the client disconnected".to_owned()),
        };
        serde_json::from_value(result).map_err(|error| format!("reading the result of a backup job: {error}"))
    }

    async fn pass_on(&mut self, mut id: Value, lines: &Lines) -> Result<Value, String> {
        loop {
            let mut line = Vec::new();
            let read = (&mut self.out).take(MAX_LINE).read_until(b'\n', &mut line).await;
            let length = read.map_err(|error| error.to_string())? as u64;
            // A job that is killed may end in the middle of a line.
            if length < MAX_LINE && !line.ends_with(b"\n") {
                return Err(self.failure().await);
            }
            let mut told: Map<String, Value> = serde_json::from_slice(&line)
                .map_err(|error| format!("reading the output of a backup job: {error}"))?;
            if let Some(result) = told.remove("aux") {
                return Ok(result);
            }
            id = told.remove("id").filter(Value::is_string).unwrap_or(id);
            told.insert("id".to_owned(), id.clone());
            lines.send(&told.into()).await?;
        }
    }

    /// The reason why it has ended early.
    async fn failure(&mut self) -> String {
        let ended = self.end().await;
        ended
            .err()
            .unwrap_or_else(|| "the backup job ended without a result".to_owned())
    }

    /// True if the job has ended for a reason that may pass: its repository did not answer, or the board shuts down.
    pub fn was_interrupted(&mut self) -> bool {
        if self.shares.iter().any(HeldShare::is_lost) {
            return true;
        }

        let status = self.child.try_wait().ok().flatten();
        status.is_some_and(|status| {
            status.code() == Some(i32::from(EXIT_UNREACHABLE))
                || status.signal() == Some(Signal::SIGTERM as i32)
        })
    }

    /// Stops the job and waits for its exit, as it writes and uses memory until then.
    pub async fn kill(mut self) {
        drop(self.input);
        if tokio::time::timeout(GRACE, self.child.wait()).await.is_err()
            // A process can't exit while it has unwritten pages for a server that is away.
            && let Ok(Err(error)) = tokio::time::timeout(GRACE, self.child.kill()).await
        {
            tracing::warn!(%error, "killing a backup job failed");
        }
    }

    /// Waits for its end.
    ///
    /// # Errors
    /// The reason of its failure.
    pub async fn end(&mut self) -> Result<(), String> {
        let status = unless_lost(&self.shares, self.child.wait()).await?;
        let status = status.map_err(|error| error.to_string())?;
        if status.success() {
            return Ok(());
        }
        let reason = OptionFuture::from(self.reason.take())
            .await
            .and_then(Result::ok)
            .unwrap_or_default();
        Err(match status.signal() {
            Some(9) => "the job was killed, most likely because the board ran out of memory".to_owned(),
            Some(signal) => format!("the job was terminated by signal {signal}: {reason}"),
            None => reason.strip_prefix("bramble: ").unwrap_or(&reason).to_owned(),
        })
    }
}

/// Runs a job, and passes its progress on. Its result.
pub(super) async fn run<T: DeserializeOwned>(job: &Job, id: &str, lines: &Lines) -> Result<T, String> {
    let mut process = Process::start(job).await.map_err(|error| error.to_string())?;
    let result = process.result(id, lines).await;
    process.kill().await;
    result
}

/// The same for a job whose progress nobody follows.
pub(super) async fn run_quietly<T: DeserializeOwned>(job: &Job) -> Result<T, String> {
    let (lines, ignored) = Lines::ignored();
    tokio::select! {
        result = run(job, "", &lines) => result,
        never = ignored => match never {},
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
