//! BuildKit's API as a part of the Engine API (`/grpc`). Most calls are forwarded unchanged.

use crate::bases::{asks_registries, options, with_bases};
use crate::dockerfile::{self, Dockerfile};
use crate::grpc::{self, Connection, Request, Response};
use crate::message::{fields, put};
use crate::proto::{Entry, ListWorkersResponse, Platform, WorkerRecord};
use crate::settings::is_insecure_unlisted;
use crate::{Inner, SOLVE, container, lost, solve};
use bytes::{Bytes, BytesMut};
use model::{Hidden, LocalImage, split_registry};
use prost::Message as _;
use server::Error;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Mutex;
use tonic::Status;

const SOLVE_FRONTEND: &str = "/moby.buildkit.v1.frontend.LLBBridge/Solve";
const WORKERS: &str = "/moby.buildkit.v1.Control/ListWorkers";
const INFO: &str = "/moby.buildkit.v1.Control/Info";
const PRUNE: &str = "/moby.buildkit.v1.Control/Prune";
/// The header with the time that a client waits for an answer.
const TIMEOUT: &str = "grpc-timeout";
/// By this label clients know that images for several platforms, attestations and caches can be had.
const SNAPSHOTTER: &str = "org.mobyproject.buildkit.worker.snapshotter";
/// Here they look for the address that `--add-host NAME:host-gateway` means.
const GATEWAY: &str = "org.mobyproject.buildkit.worker.moby.host-gateway-ip";
/// Fields with the workers in the answer to `ListWorkers`, and with the labels of each.
const RECORD: u64 = 1;
const LABELS: u64 = 2;

/// One client's connection.
pub struct Control {
    builder: Arc<Inner>,
    /// Keeps BuildKit in use for as long as the client is there.
    buildkit: Mutex<Option<Arc<Connection>>>,
    /// True once the client has asked for a build whose sources it checks.
    has_policy: AtomicBool,
    /// The session of its last build.
    session: parking_lot::Mutex<String>,
}

impl Control {
    pub fn new(builder: Arc<Inner>) -> Self {
        Self {
            builder,
            buildkit: Mutex::default(),
            has_policy: AtomicBool::new(false),
            session: parking_lot::Mutex::default(),
        }
    }

    /// Answers a call.
    pub async fn answer(&self, request: Request) -> Response {
        let path = request.uri().path().to_owned();
        // A client that only inspects, such as `docker buildx ls`, sets a timeout, and does not start BuildKit. A build lists the
        // workers without one, and afterwards only waits 15 seconds, so BuildKit must be running by the time it gets the reply.
        let only_looks = request.headers().contains_key(TIMEOUT);
        if path == WORKERS && only_looks && self.builder.buildkit.connected().is_none() {
            return grpc::unary(request, |_| async move {
                Ok(tonic::Response::new(self.workers().await))
            })
            .await;
        }
        if path == INFO && self.builder.buildkit.connected().is_none() {
            // Clients ask for the engine's version instead.
            return Status::unimplemented("BuildKit is not running").into_http();
        }
        if path == PRUNE && !self.builder.buildkit.has_cache().await {
            // No build has run yet, so there is no cache.
            return Status::ok("").into_http();
        }
        let buildkit = match self.buildkit().await {
            Ok(buildkit) => buildkit,
            Err(error) => return Status::unavailable(error.to_string()).into_http(),
        };
        match path.as_str() {
            SOLVE => {
                Box::pin(grpc::unary(request, |request: tonic::Request<Bytes>| {
                    if solve::has_policy(request.get_ref()) {
                        self.has_policy.store(true, Ordering::Relaxed);
                    }
                    if let Ok(session) = solve::session(request.get_ref()) {
                        *self.session.lock() = session;
                    }
                    self.builder.solve(&buildkit, request)
                }))
                .await
            }
            SOLVE_FRONTEND => grpc::unary(request, |request| self.solve_frontend(&buildkit, request)).await,
            WORKERS => grpc::unary(request, |request| list_workers(&buildkit, request)).await,
            _ => lost::with_explained_end(buildkit.forward(request).await),
        }
    }

    async fn buildkit(&self) -> Result<Arc<Connection>, Error> {
        let mut held = self.buildkit.lock().await;
        if let Some(buildkit) = held.as_ref().filter(|one| !one.has_ended()) {
            return Ok(buildkit.clone());
        }
        let buildkit = self.builder.buildkit.connect().await?;
        *held = Some(buildkit.clone());
        Ok(buildkit)
    }

    /// The cluster's images that may be bases of the client's builds. A policy can only allow those of registries if BuildKit gets them from
    /// there.
    async fn images(&self) -> Result<Vec<LocalImage>, Status> {
        let mut images = self.builder.images().await?;
        if self.has_policy.load(Ordering::Relaxed) {
            images.retain(|image| !image.is_in_registry());
        }
        Ok(images)
    }

    /// Reads a Dockerfile, whose base images may be the cluster's.
    async fn solve_frontend(
        &self,
        buildkit: &Connection,
        request: tonic::Request<Bytes>,
    ) -> Result<tonic::Response<Bytes>, Status> {
        let mut images = self.images().await?;
        let (metadata, extensions, message) = request.into_parts();
        let message = match with_bases(&message, &images, None)? {
            Some(unread) => {
                let mut list = tonic::Request::new(dockerfile::list(&unread));
                *list.metadata_mut() = metadata.clone();
                let list = Box::pin(buildkit.call(SOLVE_FRONTEND, list)).await.ok();
                let dockerfile = list.and_then(|list| Dockerfile::read(list.get_ref()));
                if let Some(dockerfile) = &dockerfile {
                    Box::pin(self.pull_bases(dockerfile, &options(&message)?, &mut images)).await?;
                }
                let read = with_bases(&message, &images, dockerfile.as_ref())?;
                read.unwrap_or(unread)
            }
            None => message,
        };
        let request = tonic::Request::from_parts(metadata, extensions, message);
        let answer = buildkit.call(SOLVE_FRONTEND, request).await;
        answer.map_err(lost::explained)
    }

    /// Gets base images that BuildKit can't: it does not know that their registries are insecure.
    async fn pull_bases(
        &self,
        dockerfile: &Dockerfile,
        options: &BTreeMap<String, String>,
        images: &mut Vec<LocalImage>,
    ) -> Result<(), Status> {
        let short = |name: &str| name.strip_suffix(":latest").unwrap_or(name).to_owned();
        let has = |image: &LocalImage, name: &str| image.tags.iter().any(|tag| short(tag) == short(name));
        let config = self.builder.buildkit.registries();
        let mut pulled = Vec::new();
        for name in &dockerfile.bases {
            let is_here = !asks_registries(options) && images.iter().any(|image| has(image, name));
            if is_here || !is_insecure_unlisted(config, name).await {
                continue;
            }
            let pull = async {
                let auth = self.credentials(name).await;
                let (_, pulling) = self.builder.backend.runtime().pull(name, None, auth).await?;
                pulling.await
            };
            match pull.await {
                Ok(_) => pulled.push(name),
                // BuildKit tries it as well, and tells the client what fails.
                Err(error) => tracing::info!(%error, image = %name, "pulling a base image failed"),
            }
        }
        if pulled.is_empty() {
            return Ok(());
        }
        *images = self.images().await?;
        for image in images.iter_mut() {
            if pulled.iter().any(|name| has(image, name)) {
                // With `--pull` BuildKit takes only what no registry has from here.
                image.digests.clear();
            }
        }
        Ok(())
    }

    /// The client's credentials for the registry of an image.
    async fn credentials(&self, image: &str) -> Option<Hidden<String>> {
        let session = self.session.lock().clone();
        let (registry, _) = split_registry(image);
        self.builder.session(&session).credentials(registry).await
    }

    /// BuildKit as it would show itself if it ran.
    async fn workers(&self) -> Bytes {
        let platform = self.builder.backend.facts().await.description.platform;
        let (os, architecture) = platform.normal();
        let worker = WorkerRecord {
            id: "bramble".to_owned(),
            labels: BTreeMap::from([
                (SNAPSHOTTER.to_owned(), "overlayfs".to_owned()),
                (GATEWAY.to_owned(), container::gateway().to_string()),
            ]),
            platforms: vec![Platform {
                architecture,
                os,
                variant: platform.variant.unwrap_or_default(),
            }],
        };
        let record = vec![worker];
        ListWorkersResponse { record }.encode_to_vec().into()
    }
}

async fn list_workers(
    buildkit: &Connection,
    request: tonic::Request<Bytes>,
) -> Result<tonic::Response<Bytes>, Status> {
    let answer = buildkit.call(WORKERS, request).await?;
    let changed = with_gateway(answer.get_ref())?;
    Ok(answer.map(|_| changed))
}

/// Adds the label [`GATEWAY`] to BuildKit's workers, which only have it inside of Docker's engine.
fn with_gateway(answer: &Bytes) -> Result<Bytes, Status> {
    let mut changed = BytesMut::new();
    for field in fields(answer)? {
        if field.number != RECORD {
            changed.extend_from_slice(&field.whole);
            continue;
        }
        let label = Entry {
            key: GATEWAY.to_owned(),
            value: container::gateway().to_string(),
        };
        let mut worker = BytesMut::from(&field.content[..]);
        put(&mut worker, LABELS, &label.encode_to_vec());
        put(&mut changed, RECORD, &worker);
    }
    Ok(changed.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_say_where_their_board_is() {
        let worker = WorkerRecord {
            id: "a".to_owned(),
            labels: BTreeMap::from([(SNAPSHOTTER.to_owned(), "overlayfs".to_owned())]),
            platforms: Vec::new(),
        };
        let record = vec![worker];
        let answer = Bytes::from(ListWorkersResponse { record }.encode_to_vec());
        let changed = ListWorkersResponse::decode(with_gateway(&answer).unwrap()).unwrap();
        assert_eq!(changed.record[0].id, "a");
        assert_eq!(changed.record[0].labels[SNAPSHOTTER], "overlayfs");
        assert_eq!(changed.record[0].labels[GATEWAY], "172.30.0.1");
    }
}
