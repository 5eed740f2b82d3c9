//! A client of registries (OCI distribution-spec 1.1), for pulls and pushes. This crate must not know which images a board has.
//!
//! ```text
//!  Registry ─┬─ config (a mirror first, then the registry of the name), endpoints (TLS or plain HTTP)
//!            ├─ pauses, silences (registries that are busy, slow or out of reach)
//!            ├─ authorizer ─┬─ challenge, token (what a registry demands)
//!            │              ├─ locations (redirects, and URLs behind reverse proxies)
//!            │              └─ clients (HTTP) ── trust (certificates), proxy
//!            ├─ response, errors (its answers, worded as Docker does)
//!            └─ upload (pushes)
//! ```
//! Hand-written: `oci-client` asks no mirror before the registry, and its errors lose `Retry-After`.
#![deny(missing_docs)]

mod authorizer;
mod challenge;
mod clients;
mod config;
mod credentials;
pub mod digest;
mod endpoints;
mod errors;
mod hosts;
mod locations;
mod pauses;
mod proxy;
mod response;
mod silences;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, reason = "only tests use it")]
pub mod testing;
mod token;
mod trust;
mod upload;

pub use config::{Authority, Config};
pub use credentials::Credentials;
pub use hosts::{is_on_this_board, registry_of};
pub use proxy::Proxy;

use authorizer::{Authorizer, Request};
use bytes::Bytes;
use config::Place;
use digest::digest_of;
use endpoints::Endpoints;
use errors::Access;
use exec::Error;
use futures::FutureExt as _;
use model::{Reference, is_digest};
use pauses::Pauses;
use reqwest::header::{
    ACCEPT as ACCEPT_HEADER, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, RANGE, RETRY_AFTER,
};
use reqwest::{Method, Response, StatusCode, Url};
use response::{check, header, read};
use silences::UnresponsiveRegistries;
use std::sync::Arc;
use trust::Trust;

/// Largest manifest that is read (the specification's advice), in bytes.
pub const MAX_MANIFEST: usize = 4 << 20;
/// The media types that a registry is asked for.
const ACCEPT: &str = "application/vnd.oci.image.index.v1+json, \
     application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.oci.image.manifest.v1+json, \
     application/vnd.docker.distribution.manifest.v2+json";
/// The digest of a manifest.
const DIGEST_HEADER: &str = "docker-content-digest";

/// All registries, as one user may ask them. Cheap to clone.
#[derive(Clone)]
pub struct Registry {
    config: Arc<Config>,
    /// For the registry that an image's name says, never for a mirror.
    credentials: Option<Arc<Credentials>>,
    authorizer: Authorizer,
    endpoints: Arc<Endpoints>,
    /// True if requests to a busy registry are retried.
    retries: bool,
    pauses: Arc<Pauses>,
    silences: Arc<UnresponsiveRegistries>,
}

/// A manifest as a registry gave it.
#[derive(Clone, Debug)]
pub struct RawManifest {
    /// Its JSON.
    pub body: Vec<u8>,
    /// Its media type, as the registry says.
    pub media_type: String,
}

/// A manifest's metadata, from a HEAD request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// Its digest.
    pub digest: String,
    /// Its media type.
    pub media_type: String,
    /// Its length in bytes; 0 if that is not told.
    pub size: u64,
}

impl Registry {
    /// An anonymous client.
    pub fn new(config: Config) -> Self {
        let config = Arc::new(config);
        Self {
            authorizer: Authorizer::new(config.clone()),
            config,
            credentials: None,
            endpoints: Arc::default(),
            retries: false,
            pauses: Arc::default(),
            silences: Arc::default(),
        }
    }

    /// The same client with credentials.
    pub fn with(&self, credentials: Option<Credentials>) -> Self {
        Self {
            credentials: credentials.map(Arc::new),
            authorizer: self.authorizer.for_another(),
            endpoints: Arc::default(),
            retries: false,
            ..self.clone()
        }
    }

    /// The same, but a registry that is busy for a moment (429, 502, 503, 504) is asked again after a short backoff.
    pub fn with_retries(self) -> Self {
        Self {
            retries: true,
            ..self
        }
    }

    /// The board's settings.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Makes the HTTP clients before the first request. That takes a slow board seconds, which should not count in a caller's time limit. If it
    /// fails, so does the request.
    pub async fn prepare(&self) {
        let _ = self.authorizer.client(&Trust::Common).await;
    }

    /// True if it asks for a user with credentials.
    pub fn has_credentials(&self) -> bool {
        self.credentials.is_some()
    }

    /// An image's manifest or index, from the first place that has it.
    ///
    /// # Errors
    /// [`Error::NotFound`] if a place says that there is no such image, and no other has it; [`Error::Temporary`] if none could be asked.
    pub async fn manifest(&self, reference: &Reference, version: &str) -> Result<RawManifest, Error> {
        let ask = |place: Place| async move { self.manifest_at(&place, reference, version).await };
        self.at_any_place(reference, ask).await
    }

    /// The answer of the first place of an image that has one.
    async fn at_any_place<T, F>(&self, reference: &Reference, ask: impl Fn(Place) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>> + Send,
    {
        let mut failure = None;
        for place in self.config.places(reference) {
            // Without its type erased, the futures of callers nest too deeply for the compiler.
            match ask(place).boxed().await {
                Ok(answer) => return Ok(answer),
                Err(error) => failure = Some(most_relevant(failure, error)),
            }
        }
        Err(failure.unwrap_or_else(|| Error::Temporary("no registry endpoint is configured".to_owned())))
    }

    /// Resolves a name to its current digest and metadata. Unlike fetching the manifest, this does not count against rate limits.
    ///
    /// # Errors
    /// As for [`Self::manifest`].
    pub async fn head(&self, reference: &Reference) -> Result<Head, Error> {
        let ask = |place: Place| async move {
            let response = self.send_head(&place, reference).await?;
            self.head_of(&place, reference, response).await
        };
        self.at_any_place(reference, ask).await
    }

    /// A place's answer to a HEAD request for a manifest, whatever its status.
    async fn send_head(&self, place: &Place, reference: &Reference) -> Result<Response, Error> {
        let endpoint = self.endpoint(place).await?;
        let url = format!(
            "{}{}",
            endpoint.base,
            manifest_path(reference, reference.version())
        );
        let accept = (ACCEPT_HEADER, ACCEPT);
        self.send(self.read_request(Method::HEAD, &url, &endpoint.trust, reference, accept))
            .await
    }

    /// The facts in that answer, or else those of the manifest itself.
    async fn head_of(&self, place: &Place, reference: &Reference, response: Response) -> Result<Head, Error> {
        let digest = header(&response, DIGEST_HEADER).filter(|text| is_digest(text));
        if let Some(digest) = digest.filter(|_| response.status().is_success()) {
            let size = header(&response, CONTENT_LENGTH.as_str());
            return Ok(Head {
                digest,
                media_type: media_type(&response),
                size: size.and_then(|text| text.parse().ok()).unwrap_or(0),
            });
        }
        // Only a response with a body carries the registry's explanation.
        let once = Self {
            retries: self.retries && !pauses::is_busy(response.status()),
            ..self.clone()
        };
        let answered = once.manifest_at(place, reference, reference.version()).await?;
        Ok(Head {
            digest: digest_of(&answered.body),
            media_type: answered.media_type,
            size: answered.body.len() as u64,
        })
    }

    /// A manifest from one place.
    async fn manifest_at(
        &self,
        place: &Place,
        reference: &Reference,
        version: &str,
    ) -> Result<RawManifest, Error> {
        let path = manifest_path(reference, version);
        let response = self.get(place, &path, reference, (ACCEPT_HEADER, ACCEPT)).await?;
        let media_type = media_type(&response);
        let body = read(response, MAX_MANIFEST).await?;
        if body.trim_ascii_start().starts_with(b"<") {
            return Err(response::web_page(place.registry()));
        }
        Ok(RawManifest { body, media_type })
    }

    /// A small blob, such as an image's config.
    pub async fn small_blob(&self, reference: &Reference, digest: &str) -> Result<Vec<u8>, Error> {
        read(self.blob(reference, digest, 0).await?, MAX_MANIFEST).await
    }

    /// A blob from a byte on, from the first place that has it, as a response whose body is still to be read. A registry that knows no
    /// ranges sends all of it (status 200, not 206).
    pub async fn blob(&self, reference: &Reference, digest: &str, from: u64) -> Result<Response, Error> {
        let range = format!("bytes={from}-");
        let header = if from > 0 {
            (RANGE, range.as_str())
        } else {
            (ACCEPT_HEADER, "*/*")
        };
        let path = &format!("/v2/{}/blobs/{digest}", reference.repository);
        let ask = |place: Place| {
            let header = header.clone();
            async move { self.get(&place, path, reference, header).await }
        };
        self.at_any_place(reference, ask).await
    }

    /// Requests a file from any web server, through the registries' proxy and with their authorities.
    ///
    /// # Errors
    /// If no server answers. An error status is a response.
    pub async fn download(&self, url: &str) -> Result<Response, Error> {
        let http = self.authorizer.client(&trust::Trust::Common).await?;
        locations::follow(&http, http.get(url)).await
    }

    /// Asks a registry, `host[:port]` or a URL, whether it accepts the credentials.
    ///
    /// # Errors
    /// [`Error::Fatal`] if it does not, [`Error::NotFound`] if the server is no registry.
    pub async fn log_in(&self, server: &str) -> Result<(), Error> {
        let host = registry_of(server);
        let place = Place::of(host);
        let url = format!("{}/v2/", self.endpoint(&place).await?.base);
        // Only for messages and scopes.
        let reference = Reference {
            registry: host.to_owned(),
            repository: String::new(),
            tag: None,
            digest: None,
        };
        match self.get(&place, "/v2/", &reference, (ACCEPT_HEADER, "*/*")).await {
            Ok(_) => Ok(()),
            Err(error @ Error::Temporary(_)) => Err(error),
            // Often a web page at the same host, and the registry has another port.
            Err(Error::NotFound(_)) => Err(Error::NotFound(format!(
                "login attempt to {url} failed with status: 404 Not Found"
            ))),
            Err(_) => Err(Error::Fatal(format!(
                "Get \"{url}\": unauthorized: authentication required"
            ))),
        }
    }

    async fn get(
        &self,
        place: &Place,
        path: &str,
        reference: &Reference,
        header: (HeaderName, &str),
    ) -> Result<Response, Error> {
        let endpoint = self.endpoint(place).await?;
        let url = format!("{}{path}", endpoint.base);
        self.ask(self.read_request(Method::GET, &url, &endpoint.trust, reference, header))
            .await
    }

    /// Sends a request, unless the registry has asked to back off. Returns the response, whatever its status.
    async fn send(&self, request: Request<'_>) -> Result<Response, Error> {
        if let Some(error) = self.pauses.error(request.url, self.credentials.as_deref()) {
            return Err(error);
        }
        let mut retried = 0;
        loop {
            let sent = self.authorizer.send(request.clone()).boxed().await;
            // A port with TLS answers plain HTTP with 400.
            if !sent
                .as_ref()
                .is_ok_and(|answer| answer.status() != StatusCode::BAD_REQUEST)
            {
                self.endpoints.forget(request.url);
            }
            let response = sent.map_err(|error| self.with_proxy(error, request.url))?;
            let retry_after = header(&response, RETRY_AFTER.as_str());
            match pauses::backoff(response.status(), retry_after.as_deref(), retried) {
                Some(pause) if self.retries => tokio::time::sleep(pause).await,
                _ => return Ok(response),
            }
            retried += 1;
        }
    }

    /// Names the proxy in the error of a request that went through it.
    fn with_proxy(&self, error: Error, url: &str) -> Error {
        let url = Url::parse(url).ok();
        match (error, url.and_then(|url| self.config.proxy.route(&url))) {
            (Error::Temporary(text), Some(through)) => {
                Error::Temporary(format!("{text} (through the proxy {})", proxy::masked(through)))
            }
            (error, _) => error,
        }
    }

    /// Asks a registry for something; an answer that is no success becomes an error.
    async fn ask(&self, request: Request<'_>) -> Result<Response, Error> {
        let (url, reference, access) = (request.url, request.reference, request.access);
        let response = self.send(request).await?;
        let retry_after = response::header(&response, RETRY_AFTER.as_str());
        let checked = check(response, reference, access).await;
        if let (Err(error @ Error::Temporary(_)), Some(retry_after)) = (&checked, retry_after) {
            self.pauses
                .begin(url, self.credentials.as_deref(), &retry_after, error);
        }
        checked
    }

    /// A request that only reads.
    fn read_request<'a>(
        &'a self,
        method: Method,
        url: &'a str,
        trust: &'a Trust,
        reference: &'a Reference,
        header: (HeaderName, &'a str),
    ) -> Request<'a> {
        let credentials = self.credentials.as_deref();
        Request {
            method,
            url,
            trust,
            header,
            body: Bytes::new(),
            access: Access::Pull,
            reference,
            credentials: credentials.filter(|_| !self.config.is_mirror(reference, url)),
        }
    }
}

fn manifest_path(reference: &Reference, version: &str) -> String {
    format!("/v2/{}/manifests/{version}", reference.repository)
}

fn media_type(response: &Response) -> String {
    let said = header(response, CONTENT_TYPE.as_str()).unwrap_or_default();
    said.split(';').next().unwrap_or_default().trim().to_owned()
}

/// The error to report after two places have failed: that there is no such image, if either says so, else the later one. So a mirror's answer is
/// enough while the registry itself can't be reached, as with containerd.
fn most_relevant(before: Option<Error>, error: Error) -> Error {
    match (before, error) {
        (Some(settled @ Error::NotFound(_)), Error::Temporary(_) | Error::Fatal(_) | Error::Because(..)) => {
            settled
        }
        (_, error) => error,
    }
}

#[cfg(test)]
mod tests;
