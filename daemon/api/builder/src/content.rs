//! The images of this board in a client's session: BuildKit asks for them as containerd's content (`containerd.services.content.v1`).

use crate::bases::STORE;
use crate::credentials;
use crate::grpc::{Connection, Request, Response};
use containerd_client::services::v1::{
    Info, InfoRequest, InfoResponse, ReadContentRequest, ReadContentResponse, WriteContentRequest,
    WriteContentResponse,
};
use futures::{StreamExt as _, stream};
use images::{BuildContent, Images, base_digest};
use model::Hidden;
use model::errdefs::Error;
use server::Backend;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use tokio::sync::watch;
use tonic::{Status, Streaming};
use tonic_prost::ProstCodec;

const SERVICE: &str = "/containerd.services.content.v1.Content/";
/// Says which of a session's stores is meant.
const STORE_HEADER: &str = "buildkit-attachable-store-id";
/// The store that results are written to.
const RESULTS: &str = "export";

/// Largest message that is taken, in bytes: BuildKit writes a megabyte at a time.
const MAX_MESSAGE: usize = 16 << 20;

type Answers<T> = stream::BoxStream<'static, Result<T, Status>>;

/// The images of this board, as one client's builds see them.
pub struct SessionContent {
    images: BuildContent,
    backend: Arc<dyn Backend>,
    /// True once a result is to be kept here, and none goes to a folder of the client.
    keeps_results: AtomicBool,
    /// True once BuildKit has the session.
    is_open: watch::Sender<bool>,
    /// The client, which has the credentials for registries. Not set if this board answers for it.
    client: OnceLock<Weak<Connection>>,
}

impl SessionContent {
    pub fn new(images: Images, backend: Arc<dyn Backend>) -> Self {
        Self {
            images: BuildContent::new(images),
            backend,
            keeps_results: AtomicBool::new(false),
            is_open: watch::Sender::new(false),
            client: OnceLock::new(),
        }
    }

    /// Sets the client that is asked for credentials.
    pub fn set_client(&self, client: &Arc<Connection>) {
        // The first one stays.
        let _ = self.client.set(Arc::downgrade(client));
    }

    /// The client's credentials for a registry, in the form of `X-Registry-Auth`; none if it has none.
    pub async fn credentials(&self, registry: &str) -> Option<Hidden<String>> {
        let client = self.client.get()?.upgrade()?;
        credentials::ask(&client, registry).await
    }

    /// Notes that BuildKit has the session.
    pub fn set_open(&self) {
        self.is_open.send_replace(true);
    }

    /// Waits until BuildKit has the session.
    pub async fn wait_open(&self) {
        let _ = self.is_open.subscribe().wait_for(|is_open| *is_open).await;
    }

    /// Takes results from now on.
    pub fn keep_results(&self) {
        self.keeps_results.store(true, Ordering::Relaxed);
    }

    /// The digest of the result that was written here; none if there is none.
    pub fn result(&self) -> Option<String> {
        self.images.last_written()
    }

    /// Keeps an image that was written here; its id.
    ///
    /// # Errors
    /// With the reason why it can't be kept.
    pub async fn keep(&self, digest: &str, names: &[String]) -> Result<String, Error> {
        self.images.keep(digest, names).await
    }

    /// True if a call of BuildKit's is about this board's images, and not for the client.
    pub fn is_for_images(&self, request: &Request) -> bool {
        let store = request.headers().get(STORE_HEADER);
        let store = store.and_then(|store| store.to_str().ok()).unwrap_or_default();
        let is_ours = match store.strip_prefix("oci:") {
            Some(store) => store == STORE,
            None => store == RESULTS && self.keeps_results.load(Ordering::Relaxed),
        };
        is_ours && request.uri().path().starts_with(SERVICE)
    }

    /// Answers such a call.
    pub async fn answer(&self, request: Request) -> Response {
        let method = request.uri().path().strip_prefix(SERVICE).unwrap_or_default();
        match method {
            "Info" => {
                let answer = |request: tonic::Request<InfoRequest>| self.info(request.into_inner().digest);
                let codec = ProstCodec::<InfoResponse, InfoRequest>::default();
                tonic::server::Grpc::new(codec)
                    .unary(tower::service_fn(answer), request)
                    .await
            }
            "Read" => {
                let answer = |request: tonic::Request<ReadContentRequest>| self.read(request.into_inner());
                let codec = ProstCodec::<ReadContentResponse, ReadContentRequest>::default();
                tonic::server::Grpc::new(codec)
                    .server_streaming(tower::service_fn(answer), request)
                    .await
            }
            "Write" => {
                let answer = |request: tonic::Request<Streaming<WriteContentRequest>>| {
                    self.write(request.into_inner())
                };
                let codec = ProstCodec::<WriteContentResponse, WriteContentRequest>::default();
                tonic::server::Grpc::new(codec)
                    .max_decoding_message_size(MAX_MESSAGE)
                    .streaming(tower::service_fn(answer), request)
                    .await
            }
            _ => Status::unimplemented(format!("the cluster's image store does not support {method}"))
                .into_http(),
        }
    }

    async fn info(&self, digest: String) -> Result<tonic::Response<InfoResponse>, Status> {
        let (digest, size) = match self.images.size(&digest) {
            Some(size) => (digest, size),
            None => self.offer(&digest).await?,
        };
        let info = Info {
            digest,
            size: i64::try_from(size).unwrap_or(i64::MAX),
            ..Info::default()
        };
        Ok(tonic::Response::new(InfoResponse { info: Some(info) }))
    }

    /// Makes the base image readable that a build names; the digest and the size of its manifest. One that only other boards have is
    /// copied here first.
    async fn offer(&self, digest: &str) -> Result<(String, u64), Status> {
        let failed = |error: &dyn std::fmt::Display| Status::unavailable(error.to_string());
        let all = server::images_of(self.backend.clone()).await;
        let all = all.map_err(|error| failed(&error))?;
        let image = all.into_iter().find(|image| base_digest(&image.id) == digest);
        let image = image.ok_or_else(|| Status::not_found(format!("content {digest}: not found")))?;
        if let Ok(offered) = self.images.offer(&image.id).await {
            return Ok(offered);
        }
        let name = image.tags.first().unwrap_or(&image.id);
        let copied = self.backend.runtime().copy_image(name, &image.id).await;
        copied.map_err(|error| failed(&error))?;
        let offered = self.images.offer(&image.id).await;
        offered.map_err(|error| Status::failed_precondition(format!("{name}: {error}")))
    }

    async fn read(
        &self,
        request: ReadContentRequest,
    ) -> Result<tonic::Response<Answers<ReadContentResponse>>, Status> {
        let from = u64::try_from(request.offset).unwrap_or(0);
        let size = u64::try_from(request.size).unwrap_or(0);
        let pieces = self.images.read(&request.digest, from, size).await;
        let pieces = pieces.map_err(|error| Status::unavailable(error.to_string()))?;
        let mut offset = request.offset;
        let answers = pieces.into_iter().map(move |piece| {
            let answer = ReadContentResponse {
                offset,
                data: piece.to_vec(),
            };
            offset += i64::try_from(piece.len()).unwrap_or(0);
            Ok(answer)
        });
        Ok(tonic::Response::new(stream::iter(answers).boxed()))
    }

    async fn write(
        &self,
        requests: Streaming<WriteContentRequest>,
    ) -> Result<tonic::Response<Answers<WriteContentResponse>>, Status> {
        // What breaks off is no part of a write.
        let requests = requests.take_while(|request| std::future::ready(request.is_ok()));
        let requests = requests.filter_map(|request| std::future::ready(request.ok()));
        self.images.write(requests).await.map(tonic::Response::new)
    }
}
