//! Image builds with BuildKit, which runs in a container of the cluster and is started on demand.
//!
//! ```text
//!  docker command ─┬─ /grpc ────→ control ──(solve: where results go; bases: where images are)──→ BuildKit
//!                  └─ /session ─→ session ←──(files, credentials: the command; content: images)── BuildKit
//!  older clients ──── /build ───→ request, classic, upload (their session) ──────────────────────→ BuildKit
//! ```
//! To its clients this is the BuildKit inside of Docker's engine. The way to its container is the Engine API's (`container`, `dial`), so it
//! may be on any board; results become images of the board that was asked. This crate must not know more of containers than any other
//! client of the Engine API.

mod bases;
mod buildkit;
mod cache;
mod classic;
mod container;
mod content;
mod control;
mod credentials;
mod dial;
mod dockerfile;
mod grpc;
mod idle;
mod lost;
mod message;
mod placement;
mod progress;
mod request;
mod session;
mod settings;
mod solve;
mod start_progress;
mod upload;

use async_trait::async_trait;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::post;
use buildkit::BuildKit;
use bytes::Bytes;
use client::ApiClient;
use content::SessionContent;
use control::Control;
use grpc::Connection;
use httpd::{HttpError, hijack};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use images::Images;
use model::{AccessRole, LocalImage, Task, TaskState};
use parking_lot::Mutex;
use serde_json::Value;
use server::{Backend, Builds, Error};
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// Generated from proto/control.proto.
#[allow(missing_docs, dead_code, clippy::all, clippy::pedantic)]
mod proto {
    tonic::include_proto!("moby.buildkit.v1");
}

/// The image of BuildKit, unless the card names another one. `docker buildx create` uses the same.
pub const IMAGE: &str = "moby/buildkit:buildx-stable-1";

/// The call that builds.
const SOLVE: &str = "/moby.buildkit.v1.Control/Solve";

/// The time that a session has to reach BuildKit before its build does: BuildKit itself waits for five seconds only.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);

/// The time after a build in which its client may ask for the push that BuildKit has made.
const PUSH_TIMEOUT: Duration = Duration::from_secs(60);

/// The progress message while nothing more is known about BuildKit's start.
const STARTING: &str = "BuildKit is starting";

/// The protocol that clients want to speak on their connections.
const PROTOCOL: &str = "h2c";

/// Builds of images on this board. Cheap to clone.
#[derive(Clone)]
pub struct Builder(Arc<Inner>);

struct Inner {
    backend: Arc<dyn Backend>,
    images: Images,
    buildkit: BuildKit,
    /// Images as the builds of clients see them, by the ids of their sessions.
    sessions: Mutex<HashMap<String, Weak<SessionContent>>>,
    /// Images that were pushed lately: when, their ids and names.
    pushed: Mutex<Vec<(Instant, String, Vec<String>)>>,
}

impl Builder {
    /// Builds by BuildKit of the image `buildkit`, whose results go to `images`, those of this board.
    pub fn new(
        backend: Arc<dyn Backend>,
        images: Images,
        buildkit: String,
        registries: images::Config,
    ) -> Self {
        Self(Arc::new(Inner {
            buildkit: BuildKit::new(buildkit, registries).in_cluster(backend.clone()),
            backend,
            images,
            sessions: Mutex::default(),
            pushed: Mutex::default(),
        }))
    }

    /// Says which Engine API has the containers: the one that these builds are a part of.
    pub fn set_engine_api(&self, engine_api: &Router) {
        self.0.buildkit.set_engine(ApiClient::in_process(
            engine_api.clone(),
            AccessRole::Admin,
            "the builder",
        ));
    }

    /// Stops BuildKit on this board whenever it is idle, until `shutdown`.
    pub async fn stop_when_idle(self, shutdown: CancellationToken) {
        idle::follow(self.0, shutdown).await;
    }
}

fn routes() -> Router<Arc<Inner>> {
    Router::new()
        .route("/grpc", post(control))
        .route("/session", post(session))
        .route("/build", post(classic::build))
        .route("/build/prune", post(cache::prune))
}

#[async_trait]
impl Builds for Builder {
    fn routes(&self) -> Router {
        routes().with_state(self.0.clone())
    }

    async fn cache(&self) -> Vec<Value> {
        cache::records(&self.0).await
    }

    fn pushed(&self, id: &str) -> Vec<String> {
        let pushed = self.0.pushed.lock();
        let lately = pushed
            .iter()
            .filter(|(at, of, _)| of == id && at.elapsed() < PUSH_TIMEOUT);
        lately.flat_map(|(_, _, names)| names.clone()).collect()
    }

    async fn starting(&self) -> Option<String> {
        match self.0.buildkit.is_starting() {
            true => Some(
                self.0
                    .start_progress()
                    .await
                    .unwrap_or_else(|| STARTING.to_owned()),
            ),
            false => None,
        }
    }

    fn has_container(&self, name: &str) -> bool {
        container::is_buildkit(name)
    }

    fn image(&self) -> Option<&str> {
        Some(self.0.buildkit.image())
    }
}

impl Inner {
    /// Images as the builds of one client see them.
    fn session(&self, id: &str) -> Arc<SessionContent> {
        let mut sessions = self.sessions.lock();
        if let Some(known) = sessions.get(id).and_then(Weak::upgrade) {
            return known;
        }
        sessions.retain(|_, session| session.strong_count() > 0);
        let new = Arc::new(SessionContent::new(self.images.clone(), self.backend.clone()));
        sessions.insert(id.to_owned(), Arc::downgrade(&new));
        new
    }

    /// Builds, and takes the result among the cluster's images if that is wanted.
    async fn solve(
        &self,
        buildkit: &Connection,
        request: tonic::Request<Bytes>,
    ) -> Result<tonic::Response<Bytes>, Status> {
        let (metadata, extensions, message) = request.into_parts();
        let session = solve::session(&message)?;
        if !session.is_empty() {
            // The client opens it at the same moment, on another connection.
            let _ = timeout(SESSION_TIMEOUT, self.session(&session).wait_open()).await;
        }
        let (message, kept) = solve::redirect(&message)?;
        let config = self.buildkit.registries();
        let mut insecure = Vec::new();
        for name in solve::exported_names(&message)? {
            if settings::is_insecure_unlisted(config, &name).await {
                insecure.push(name);
            }
        }
        let message = solve::push_insecurely(&message, |name| insecure.iter().any(|one| one == name))?;
        let content = kept.as_ref().map(|kept| self.session(&kept.session));
        if let Some(content) = &content {
            content.keep_results();
        }
        let request = tonic::Request::from_parts(metadata, extensions, message);
        let answer = buildkit.call(SOLVE, request).await.map_err(lost::explained)?;
        let (Some(kept), Some(content)) = (kept, content) else {
            return Ok(answer);
        };
        // BuildKit tells the digest of one result only. With `--push` that is the registry's, which has a provenance beside the image.
        let digest = match content.result() {
            Some(digest) => digest,
            None => solve::built(answer.get_ref())?,
        };
        let id = content.keep(&digest, &kept.names).await;
        let id = id.map_err(|error| {
            Status::internal(format!("the image was built, but storing it failed: {error}"))
        })?;
        if kept.is_pushed {
            let mut pushed = self.pushed.lock();
            pushed.retain(|(at, _, _)| at.elapsed() < PUSH_TIMEOUT);
            pushed.push((Instant::now(), id.clone(), kept.names.clone()));
        }
        Ok(answer.map(|answer| solve::with_id(&answer, &id, &kept)))
    }

    /// The progress of BuildKit's start, which begins with pulling its image. None while it has no container.
    async fn start_progress(&self) -> Option<String> {
        let Some(known) = self.backend.standalone_containers(None).await else {
            // Workers don't know.
            return Some(STARTING.to_owned());
        };
        let tasks = known.into_iter().map(|one| one.task);
        let is_starting =
            |task: &Task| container::is_buildkit(&task.name()) && task.status.state <= TaskState::Running;
        let mut starting = tasks.filter(is_starting).peekable();
        starting.peek()?;
        let progress =
            starting.find_map(|task| task.status.err.filter(|_| task.status.state < TaskState::Ready));
        Some(progress.unwrap_or_else(|| STARTING.to_owned()))
    }

    /// The cluster's images.
    async fn images(&self) -> Result<Vec<LocalImage>, Status> {
        let images = server::images_of(self.backend.clone()).await;
        images.map_err(|error| Status::unavailable(error.to_string()))
    }
}

/// `POST /grpc`
async fn control(State(builder): State<Arc<Inner>>, mut request: Request) -> Result<Response, HttpError> {
    let connection = connection(&mut request)?;
    tokio::spawn(async move {
        match connection.await {
            Ok(client) => {
                let control = Arc::new(Control::new(builder));
                let answer = move |request| {
                    let control = control.clone();
                    async move { control.answer(request).await }
                };
                grpc::serve(TokioIo::new(client), answer).await;
            }
            Err(error) => tracing::debug!(%error, "opening a connection for a build failed"),
        }
    });
    Ok(hijack::switching(PROTOCOL))
}

/// `POST /session`
async fn session(State(builder): State<Arc<Inner>>, mut request: Request) -> Result<Response, HttpError> {
    let connection = connection(&mut request)?;
    let headers = request.headers().clone();
    tokio::spawn(async move {
        let served = match connection.await {
            Ok(client) => session::serve(&builder, &headers, TokioIo::new(client)).await,
            Err(error) => Err(Error::Unavailable(error.to_string())),
        };
        if let Err(error) = served {
            tracing::info!(%error, "a build session failed");
        }
    });
    Ok(hijack::switching(PROTOCOL))
}

/// The client's connection, which it wants for gRPC.
fn connection(request: &mut Request) -> Result<OnUpgrade, Error> {
    let missing = || {
        Error::Invalid(format!(
            "this endpoint requires a connection upgrade to {PROTOCOL}"
        ))
    };
    hijack::own_for(request, PROTOCOL).ok_or_else(missing)
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_route_has_a_row_in_the_table_of_roles() {
        let table = include_str!("../../server/src/tests/route_table.txt");
        for route in verdict::routes_of(&super::routes()) {
            assert!(table.contains(&format!(" {route}\n")), "{route}");
        }
    }
}
