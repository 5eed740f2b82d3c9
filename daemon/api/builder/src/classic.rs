//! `POST /build`: builds for clients that don't speak BuildKit's own API. (The docker command without buildx, docker-py, Ansible.)

use crate::bases::contexts;
use crate::grpc::{self, Connection};
use crate::progress::{Progress, trace};
use crate::proto::{StatusRequest, StatusResponse, Time};
use crate::request::{BuildRequest, read};
use crate::start_progress::StartProgress;
use crate::upload::Upload;
use crate::{Inner, session, solve};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use bytes::Bytes;
use futures::{StreamExt as _, stream};
use httpd::HttpError;
use httpd::json_lines::{error_line, line, lines};
use prost::Message as _;
use serde_json::{Value, json};
use server::Error;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// The polling interval for the progress of BuildKit's start.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

const STATUS: &str = "/moby.buildkit.v1.Control/Status";

/// One build, and the client that reads its output.
struct Build {
    builder: Arc<Inner>,
    buildkit: Arc<Connection>,
    wanted: BuildRequest,
    out: mpsc::Sender<Result<Bytes, Error>>,
}

/// `POST /build`
pub async fn build(State(builder): State<Arc<Inner>>, request: Request) -> Result<Response, HttpError> {
    let (parts, body) = request.into_parts();
    let mut wanted = read(parts.uri.query())?;
    // BuildKit is not started for what is refused.
    let refused = |status: Status| Error::Invalid(status.message().to_owned());
    solve::redirect(&wanted.solve.encode_to_vec().into()).map_err(refused)?;
    wanted.solve.r#ref = unique("build");
    let (out, mut pieces) = mpsc::channel(16);
    let upload = Upload::new(&parts.headers, body);
    tokio::spawn(async move {
        let built = async {
            match connect(&builder, &wanted, &out).await {
                Ok(buildkit) => {
                    let build = Build {
                        builder,
                        buildkit,
                        wanted,
                        out: out.clone(),
                    };
                    build.run(upload).await;
                }
                Err(error) => drop(out.send(Err(error)).await),
            }
        };
        tokio::select! {
            () = Box::pin(built) => {}
            // The client has gone.
            () = out.closed() => {}
        }
    });
    // As with Docker, a failure before the first output is answered by an HTTP status.
    let first = pieces.recv().await.transpose()?;
    let told = stream::iter(first.map(Ok)).chain(ReceiverStream::new(pieces));
    Ok(lines(Box::pin(told.map(|piece| {
        Ok(piece.unwrap_or_else(|error| error_line(&error)))
    }))))
}

/// Connects to BuildKit, and sends the client the progress of its start.
async fn connect(
    builder: &Inner,
    wanted: &BuildRequest,
    out: &mpsc::Sender<Result<Bytes, Error>>,
) -> Result<Arc<Connection>, Error> {
    let mut connecting = pin!(builder.buildkit.connect());
    let mut progress = StartProgress::new(wanted.has_session, now());
    loop {
        let connected = timeout(CHECK_INTERVAL, &mut connecting).await.ok();
        let line = match connected {
            Some(_) => progress.end(now()),
            // Nothing is sent before it has a container, so that a missing image is answered by an HTTP status.
            None => {
                let text = builder.start_progress().await;
                text.and_then(|text| progress.update(&text))
            }
        };
        if let Some(line) = line.filter(|_| !wanted.is_quiet) {
            // Fails once the client has gone, which ends the build.
            let _ = out.send(Ok(line)).await;
        }
        if let Some(connected) = connected {
            return connected;
        }
    }
}

fn now() -> Time {
    let now = model::Timestamp::now();
    Time {
        seconds: now.as_second(),
        nanos: now.subsec_nanosecond(),
    }
}

impl Build {
    async fn run(mut self, upload: Upload) {
        let built = if self.wanted.has_session {
            self.solve().await
        } else {
            let id = unique("upload");
            self.wanted.solve.session.clone_from(&id);
            tokio::select! {
                built = self.solve() => built,
                failed = self.serve(&id, upload) => Err(failed),
            }
        };
        match built {
            Ok(id) => self.tell_result(&id).await,
            Err(error) => drop(self.out.send(Err(error)).await),
        }
    }

    /// Answers what BuildKit asks about the build, in its client's place. It ends with an error only.
    async fn serve(&self, id: &str, upload: Upload) -> Error {
        let mut headers = HeaderMap::new();
        if let Ok(id) = HeaderValue::from_str(id) {
            headers.insert(session::ID, id);
        }
        let calls = match session::open(&self.buildkit, &headers).await {
            Ok(calls) => calls,
            Err(error) => return error,
        };
        let (upload, content) = (Arc::new(upload), self.builder.session(id));
        content.set_open();
        let answer = move |request: grpc::Request| {
            let (upload, content) = (upload.clone(), content.clone());
            async move {
                match content.is_for_images(&request) {
                    true => content.answer(request).await,
                    false => upload.answer(request).await,
                }
            }
        };
        grpc::serve(calls, answer).await;
        Error::Unavailable("BuildKit closed the build session".to_owned())
    }

    /// Builds, and tells of each step; the image's id, if there is an image.
    async fn solve(&self) -> Result<String, Error> {
        let failed = |status: Status| Error::Internal(status.message().to_owned());
        let images = self.builder.images().await.map_err(failed)?;
        let mut wanted = self.wanted.solve.clone();
        let bases = contexts(&wanted.frontend_attrs, &images, None);
        wanted.frontend_attrs.extend(bases);
        let request = tonic::Request::new(Bytes::from(wanted.encode_to_vec()));
        let (built, ()) = tokio::join!(self.builder.solve(&self.buildkit, request), self.follow());
        let built = built.map_err(failed)?.into_inner();
        Ok(solve::built(&built).unwrap_or_default())
    }

    /// Tells of each step.
    async fn follow(&self) {
        let request = StatusRequest {
            r#ref: self.wanted.solve.r#ref.clone(),
        };
        let answers = self.buildkit.follow(STATUS, request.encode_to_vec().into()).await;
        let Ok(mut answers) = answers else { return };
        let mut progress = Progress::default();
        while let Ok(Some(status)) = answers.message().await {
            if self.wanted.has_session {
                self.say(trace(&status)).await;
            } else if !self.wanted.is_quiet {
                let status = StatusResponse::decode(status).unwrap_or_default();
                for text in progress.lines(&status) {
                    self.say(line(&json!({ "stream": text }))).await;
                }
            }
        }
    }

    async fn tell_result(&self, id: &str) {
        if id.is_empty() {
            return;
        }
        let stream = |text: String| line(&json!({ "stream": text }));
        if self.wanted.is_quiet {
            return self.say(stream(format!("{id}\n"))).await;
        }
        let mut result: Value = json!({ "aux": { "ID": id } });
        if self.wanted.has_session {
            result["id"] = "moby.image.id".into();
            return self.say(line(&result)).await;
        }
        self.say(line(&result)).await;
        // Clients look for the id in these words.
        let short: String = id.trim_start_matches("sha256:").chars().take(12).collect();
        self.say(stream(format!("Successfully built {short}\n"))).await;
        for name in &self.wanted.names {
            self.say(stream(format!("Successfully tagged {name}\n"))).await;
        }
    }

    async fn say(&self, line: Bytes) {
        // If the client is gone, the build ends.
        let _ = self.out.send(Ok(line)).await;
    }
}

/// A name that no other build of the cluster has.
fn unique(kind: &str) -> String {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    format!(
        "bramble-{kind}-{}-{number}",
        model::Timestamp::now().as_nanosecond()
    )
}
