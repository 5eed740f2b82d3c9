//! Runs a short command inside a container and captures its output: for health checks, and commands before a backup.

use crate::hangs::HangWatch;
use crate::oom_score::OomScore;
use containerd::{Client, ignore_not_found, status_error};
use containerd_client::services::v1::{DeleteProcessRequest, ExecProcessRequest};
use exec::Error;
use nix::sys::stat::Mode;
use prost_types::Any;
use serde_json::Value;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::unix::pipe::{OpenOptions, Receiver};

/// The beginning of all errors, of health checks and of commands before a backup.
const RUNNING: &str = "running a command in the container";
/// The limit on captured output (Docker's).
const MAX_OUTPUT: usize = 4096;
/// The timeout for a command to start. A shim may wait for another of its containers for half a minute, and that must not fail a check.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for a killed process to exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// Before further tries to end a process that can't be deleted yet.
const PAUSES: [Duration; 4] = [
    Duration::from_secs(5),
    Duration::from_secs(15),
    Duration::from_secs(60),
    Duration::from_secs(300),
];

/// The outcome of a check's command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    /// Its exit code; none if it took too long and was killed.
    pub code: Option<u32>,
    /// The beginning of its output.
    pub output: String,
}

/// A command in a container.
#[derive(Clone)]
struct Probe {
    client: Client,
    container: String,
    watch: HangWatch,
    oom_score: OomScore,
    /// The id of its process.
    id: String,
    args: Vec<String>,
    limit: Duration,
}

fn failed(error: impl std::fmt::Display) -> Error {
    Error::Temporary(format!("{RUNNING}: {error}"))
}

/// Runs a command in a container, as the container's own user and with its environment. `folder` is for a fifo meanwhile.
///
/// The command goes on if this future is dropped, for example because the container is to stop. Without a reader of the command's output, its shim
/// would wait for half a minute, and not report the container's end meanwhile.
///
/// # Errors
/// If it can't be run at all: the container is gone, or there is no such program.
pub(crate) async fn run(
    client: &Client,
    watch: HangWatch,
    oom_score: OomScore,
    folder: &Path,
    args: &[String],
    limit: Duration,
) -> Result<Answer, Error> {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    // The ID must differ from those of a previous daemon, which may still exist.
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let probe = Probe {
        client: client.clone(),
        container: watch.id.clone(),
        watch,
        oom_score,
        id: format!("probe-{}-{number}", jiff::Timestamp::now().as_microsecond()),
        args: args.to_vec(),
        limit,
    };
    let fifo = folder.join(&probe.id);
    let running = tokio::spawn(async move { probe.run(&fifo).await });
    running.await.unwrap_or_else(|error| Err(failed(error)))
}

impl Probe {
    async fn run(&self, fifo: &Path) -> Result<Answer, Error> {
        nix::unistd::mkfifo(fifo, Mode::from_bits_truncate(0o600)).map_err(failed)?;
        let receiver = OpenOptions::new().read_write(true).open_receiver(fifo);
        let outcome = match receiver {
            Ok(receiver) => self.exec(fifo, &receiver).await,
            Err(error) => Err(failed(error)),
        };
        // It is not opened again.
        let _ = std::fs::remove_file(fifo);
        outcome
    }

    async fn exec(&self, fifo: &Path, output: &Receiver) -> Result<Answer, Error> {
        let request = ExecProcessRequest {
            container_id: self.container.clone(),
            exec_id: self.id.clone(),
            stdout: fifo.display().to_string(),
            stderr: fifo.display().to_string(),
            spec: Some(self.process().await?),
            ..ExecProcessRequest::default()
        };
        // An error without a status is the timeout.
        let starting = async {
            self.client.tasks().exec(request).await.map_err(Some)?;
            let start = self.client.start(&self.container, &self.id);
            tokio::time::timeout(START_TIMEOUT, start).await.map_err(|_| None)
        };
        let started = self.watch.during(starting).await;
        if let Err(Some(status)) = started {
            return Err(status_error(RUNNING)(status));
        }
        // As with Docker, the command's own limit counts from its start.
        let limit = if started.is_ok() {
            self.limit
        } else {
            Duration::ZERO
        };
        let ended = async {
            if let Ok(started) = started {
                self.oom_score.correct(Some(started?)).await;
            }
            self.client.wait(&self.container, &self.id).await
        };
        let mut said = Vec::new();
        let answer = {
            tokio::pin!(ended);
            let listened = tokio::time::timeout(limit, listen(&mut ended, output, &mut said)).await;
            match listened {
                Ok(Ok(answer)) => Ok(Some(answer.exit_status)),
                Ok(Err(status)) => Err(status_error(RUNNING)(status)),
                Err(_) => {
                    // It may have ended in this moment.
                    self.kill().await;
                    let _ = tokio::time::timeout(KILL_TIMEOUT, listen(&mut ended, output, &mut said)).await;
                    Ok(None)
                }
            }
        };
        if !self.delete().await {
            let probe = self.clone();
            tokio::spawn(async move { probe.delete_later().await });
        }
        Ok(Answer {
            code: answer?,
            output: String::from_utf8_lossy(&said).trim().to_owned(),
        })
    }

    async fn kill(&self) {
        if let Err(status) = self.client.kill(&self.container, &self.id, 9, false).await {
            tracing::debug!(
                error = status.message(),
                "killing a command in a container failed"
            );
        }
    }

    /// Has containerd forget the process once it has ended; false if it has not.
    async fn delete(&self) -> bool {
        let request = DeleteProcessRequest {
            container_id: self.container.clone(),
            exec_id: self.id.clone(),
        };
        ignore_not_found(self.client.tasks().delete_process(request).await).is_ok()
    }

    /// Kills a process that only started after its timeout, as on a busy board. Otherwise each health check would leak one.
    async fn delete_later(&self) {
        for pause in PAUSES {
            tokio::time::sleep(pause).await;
            self.kill().await;
            if self.delete().await {
                return;
            }
        }
        tracing::warn!(container = %self.container, "killing a command in a container failed");
    }

    /// The container's own process with other arguments and without a terminal.
    async fn process(&self) -> Result<Any, Error> {
        let record = self.client.record(&self.container).await?;
        let record = record.ok_or_else(|| Error::NotFound(self.container.clone()))?;
        let spec: Value = serde_json::from_slice(&record.spec.unwrap_or_default().value)
            .map_err(|error| Error::Fatal(format!("a container's spec can't be read: {error}")))?;
        let mut process = spec["process"].clone();
        process["args"] = self.args.as_slice().into();
        process["terminal"] = false.into();
        Ok(Any {
            type_url: "types.containerd.io/opencontainers/runtime-spec/1/Process".to_owned(),
            value: process.to_string().into_bytes(),
        })
    }
}

/// Waits for `ended` while reading the output, so that the command never waits for a full pipe.
async fn listen<T>(
    ended: &mut (impl Future<Output = T> + Unpin),
    output: &Receiver,
    said: &mut Vec<u8>,
) -> T {
    let mut buffer = [0; 4096];
    loop {
        let answer = tokio::select! {
            answer = &mut *ended => Some(answer),
            ready = output.readable() => match ready {
                Ok(()) => None,
                Err(_) => Some((&mut *ended).await),
            },
        };
        while let Ok(count @ 1..) = output.try_read(&mut buffer) {
            let room = MAX_OUTPUT.saturating_sub(said.len());
            said.extend_from_slice(&buffer[..count.min(room)]);
        }
        if let Some(answer) = answer {
            return answer;
        }
    }
}
