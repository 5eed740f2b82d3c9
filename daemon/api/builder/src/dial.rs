//! The connection to BuildKit in its container, through `buildctl dial-stdio` as in `docker buildx`. It works for any board.

use client::ApiClient;
use futures::TryStreamExt as _;
use serde_json::json;
use server::Error;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream};
use tokio_util::io::{ReaderStream, StreamReader};

/// Bytes that wait in each direction.
const BUFFER: usize = 256 << 10;
/// Bytes of a piece of input, at most.
const CHUNK_SIZE: usize = 32 << 10;
/// The timeout for starting the command.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The stream in which the command writes what BuildKit says; the other one has complaints.
const OUTPUT: u8 = 1;

/// Opens a connection to BuildKit in a container.
///
/// # Errors
/// If the command can't be run.
pub async fn dial(engine: &ApiClient, container: &str) -> Result<DuplexStream, Error> {
    let command = json!({
        "AttachStdin": true, "AttachStdout": true, "AttachStderr": true, "Cmd": ["buildctl", "dial-stdio"],
    });
    let id = engine
        .create_exec(&format!("/containers/{container}"), command)
        .await?;
    let (own, theirs) = tokio::io::duplex(BUFFER);
    let (from_own, mut to_own) = tokio::io::split(theirs);
    // The command ends with its input.
    let input = ReaderStream::with_capacity(from_own, CHUNK_SIZE).map_err(|error| error.to_string());
    let (path, options) = (
        format!("/exec/{id}/start"),
        json!({ "Detach": false, "Tty": false }),
    );
    let begun = tokio::time::timeout(
        START_TIMEOUT,
        engine.start_exec(&path, &options, httpd::hijack::input(Box::pin(input))),
    )
    .await;
    let begun = begun.map_err(|_| Error::Unavailable("starting buildctl dial-stdio timed out".to_owned()))?;
    let output = begun.map_err(|error| Error::Unavailable(format!("buildctl dial-stdio: {error}")))?;
    tokio::spawn(async move {
        let output = StreamReader::new(output.map_err(io::Error::other));
        if let Err(error) = unframe(output, &mut to_own).await {
            tracing::debug!(%error, "a connection to BuildKit ended");
        }
        // The output of a lost board never ends, so its builds would hang.
        let _ = to_own.shutdown().await;
    });
    Ok(own)
}

/// Passes on what a command writes, out of the frames that tell its two streams apart.
async fn unframe(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    loop {
        let mut head = [0; 8];
        match from.read_exact(&mut head).await {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(()),
            read => read?,
        };
        let [stream, _, _, _, length @ ..] = head;
        let mut frame = (&mut from).take(u32::from_be_bytes(length).into());
        if stream == OUTPUT {
            tokio::io::copy(&mut frame, &mut to).await?;
            to.flush().await?;
        } else {
            let mut text = Vec::new();
            frame.read_to_end(&mut text).await?;
            tracing::info!(error = %String::from_utf8_lossy(&text).trim(), "buildctl dial-stdio");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::extract::Request;
    use axum::routing::post;
    use axum::{Json, Router};
    use model::AccessRole;
    use std::sync::{Arc, Mutex};
    use tokio::time::timeout;

    #[tokio::test]
    async fn a_connection_ends_when_the_board_of_buildkit_is_lost() {
        // It goes on reading what is sent, as nobody tells it that there is no board any more.
        let kept = Arc::new(Mutex::new(None));
        let held = kept.clone();
        let start = post(async move |request: Request| {
            *held.lock().unwrap() = Some(request);
            let output = [
                Ok(&b"\x01\0\0\0\0\0\0\x02ab"[..]),
                Err(io::Error::other("no answer")),
            ];
            Body::from_stream(futures::stream::iter(output))
        });
        let engine_api = Router::new()
            .route(
                "/containers/{name}/exec",
                post(async || Json(json!({ "Id": "a" }))),
            )
            .route("/exec/{id}/start", start);
        let engine = ApiClient::in_process(engine_api, AccessRole::Admin, "a test");
        let mut connection = dial(&engine, "buildkit").await.unwrap();
        let mut read = Vec::new();
        let ended = timeout(START_TIMEOUT, connection.read_to_end(&mut read)).await;
        assert_eq!((ended.unwrap().unwrap(), read.as_slice()), (2, &b"ab"[..]));
        assert!(kept.lock().unwrap().is_some());
    }

    #[tokio::test]
    async fn only_output_is_passed_on() {
        let frames = b"\x01\0\0\0\0\0\0\x02ab\x02\0\0\0\0\0\0\x03no!\x01\0\0\0\0\0\0\x01c";
        let mut out = Vec::new();
        unframe(&frames[..], &mut out).await.unwrap();
        assert_eq!(out, b"abc");
        assert!(
            unframe(&b"\x01\0\0\0\0\0\0\x02a"[..], &mut Vec::new())
                .await
                .is_ok()
        );
    }
}
