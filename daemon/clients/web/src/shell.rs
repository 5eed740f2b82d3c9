//! A shell in a container. Browsers cannot hijack a connection as the docker command does, so one response streams the output, and separate
//! requests carry the input.
//!
//! A shell ends when its session ends, when its reader disconnects, or after an idle timeout.

use axum::http::Method;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use bytes::Bytes;
use client::ApiClient;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use model::errdefs::Error;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _};
use tokio::sync::{Notify, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::StreamReader;

/// Most concurrent shells on one board.
const MAX_SHELLS: usize = 8;
/// Pieces of input that wait for the shell.
const QUEUE: usize = 16;
/// Bytes of the shell's first line, at most.
const MAX_LINE: u64 = 4096;
/// Timeout for the shell to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// A shell ends after this time without input.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Prints the shell's process ID first, which is needed to end it.
const SCRIPT: &str = "echo $$; command -v bash >/dev/null && exec bash; exec sh";

/// The output of a command in a container.
type Output = StreamReader<BoxStream<'static, std::io::Result<Bytes>>, Bytes>;

/// The size of a browser's terminal.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) struct Size {
    rows: u16,
    columns: u16,
}

/// The inputs of shells, by their names.
#[derive(Clone, Default)]
pub(crate) struct Shells(Arc<Mutex<BTreeMap<String, Input>>>);

/// Sends a shell what is typed.
#[derive(Clone)]
struct Input {
    keys: mpsc::Sender<Bytes>,
    /// Notified of each piece, whether the shell reads it or not.
    typed: Arc<Notify>,
}

/// A shell. Dropping the value ends it.
pub(crate) struct Shell {
    /// The name that input requests use.
    pub name: String,
    output: Output,
    shells: Shells,
    engine: ApiClient,
    /// The path prefix for requests to its board.
    board: String,
    container: String,
    process: u32,
    /// Notified on input.
    typed: Arc<Notify>,
}

impl Shells {
    /// Starts a shell in a container. `path`: the container's in the Engine API, below `board`.
    ///
    /// # Errors
    /// The error of the API or of the container runtime.
    pub async fn open(
        &self,
        engine: ApiClient,
        board: String,
        path: &str,
        size: Size,
    ) -> Result<Shell, Error> {
        if self.0.lock().len() >= MAX_SHELLS {
            return Err(Error::Unavailable(format!(
                "{MAX_SHELLS} shells are already open on this board: close one first."
            )));
        }
        let exec = json!({
            "AttachStdin": true, "AttachStdout": true, "AttachStderr": true, "Tty": true,
            "Env": ["TERM=xterm"], "Cmd": ["sh", "-c", SCRIPT],
        });
        let container = format!("{board}{path}");
        let id = engine.create_exec(&container, exec).await?;
        let (keys, input) = mpsc::channel::<Bytes>(QUEUE);
        let (path, start) = (
            format!("{board}/exec/{id}/start"),
            json!({ "Tty": true, "ConsoleSize": [size.rows, size.columns] }),
        );
        let begin = async {
            let input = ReceiverStream::new(input).map(Ok).boxed();
            let output = engine
                .start_exec(&path, &start, httpd::hijack::input(input))
                .await?;
            let mut output = StreamReader::new(output.map_err(std::io::Error::other).boxed());
            let mut line = String::new();
            let read = (&mut output).take(MAX_LINE).read_line(&mut line).await;
            read.map_err(|error| Error::Internal(format!("starting a shell: {error}")))?;
            Ok::<_, Error>((output, line))
        };
        let begun = tokio::time::timeout(START_TIMEOUT, begin).await;
        let (output, line) =
            begun.map_err(|_| Error::Unavailable("The shell did not start in time.".to_owned()))??;
        let process = line
            .trim()
            .parse()
            .map_err(|_| Error::Invalid(line.trim().to_owned()))?;
        let name = random_name()?;
        let typed = Arc::new(Notify::new());
        let input = Input {
            keys,
            typed: typed.clone(),
        };
        self.0.lock().insert(name.clone(), input);
        Ok(Shell {
            name,
            output,
            shells: self.clone(),
            engine,
            board,
            container,
            process,
            typed,
        })
    }

    /// Takes what was typed.
    ///
    /// # Errors
    /// If the shell has ended.
    pub async fn input(&self, name: &str, keys: Bytes) -> Result<(), Error> {
        let input = self.0.lock().get(name).cloned();
        let ended = || Error::NotFound("The shell has ended.".to_owned());
        let input = input.ok_or_else(ended)?;
        input.typed.notify_one();
        input.keys.send(keys).await.map_err(|_| ended())
    }
}

impl Shell {
    /// The shell's output, until it exits or is idle for too long.
    pub fn output(self) -> impl Stream<Item = std::io::Result<Bytes>> {
        let idle = idle(self.typed.clone());
        let pieces = futures::stream::try_unfold(self, |mut shell| async move {
            let mut piece = vec![0; 8 << 10];
            let length = shell.output.read(&mut piece).await?;
            piece.truncate(length);
            Ok::<_, std::io::Error>((length > 0).then(|| (Bytes::from(piece), shell)))
        });
        pieces.take_until(idle)
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        self.shells.0.lock().remove(&self.name);
        // The Engine API leaves an exec running when its client disconnects. Send SIGHUP, as a closed terminal does.
        let (engine, board) = (self.engine.clone(), std::mem::take(&mut self.board));
        let container = std::mem::take(&mut self.container);
        let hang_up = json!({ "Cmd": ["sh", "-c", format!("kill -HUP {}", self.process)] });
        tokio::spawn(async move {
            let done = async {
                let id = engine.create_exec(&container, hang_up).await?;
                let detached = Some(json!({ "Detach": true }));
                engine
                    .ask(Method::POST, &format!("{board}/exec/{id}/start"), detached)
                    .await
            };
            if let Err(error) = done.await {
                tracing::debug!(%error, container, "ending a shell");
            }
        });
    }
}

/// Returns after the idle timeout.
async fn idle(typed: Arc<Notify>) {
    while tokio::time::timeout(IDLE_TIMEOUT, typed.notified()).await.is_ok() {}
}

/// An unguessable name.
fn random_name() -> Result<String, Error> {
    let bytes = model::password::random_bytes::<16>().map_err(Error::Internal)?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::http::header::CONTENT_LENGTH;
    use axum::routing::post;
    use axum::{Json, Router};
    use model::AccessRole;
    use tokio::time::Instant;

    /// A program such as `top` keeps writing, and never reads the end of its input.
    #[tokio::test(start_paused = true)]
    async fn a_shell_ends_if_nobody_types_whatever_runs_in_it() {
        let top = post(async || {
            let number = futures::stream::iter([Ok::<_, std::io::Error>("12\r\n")]);
            let output = Body::from_stream(number.chain(futures::stream::pending()));
            ([(CONTENT_LENGTH, "1000")], output)
        });
        let engine_api = Router::new()
            .route("/b/containers/a/exec", post(async || Json(json!({ "Id": "x" }))))
            .route("/b/exec/x/start", top);
        let engine = ApiClient::in_process(engine_api, AccessRole::Admin, "a test");
        let size = Size {
            rows: 24,
            columns: 80,
        };
        let shells = Shells::default();
        let opened = shells.open(engine, "/b".to_owned(), "/containers/a", size).await;
        let (shell, since) = (opened.unwrap(), Instant::now());
        assert_eq!(shell.process, 12);
        let name = shell.name.clone();
        let types = async {
            tokio::time::sleep(IDLE_TIMEOUT / 2).await;
            // It may not reach the program, which has closed its input.
            let _ = shells.input(&name, Bytes::from_static(b"q")).await;
        };
        let (pieces, ()) = tokio::join!(shell.output().count(), types);
        assert_eq!(pieces, 0);
        assert!(since.elapsed() >= IDLE_TIMEOUT * 3 / 2);
        assert!(shells.0.lock().is_empty());
    }
}
