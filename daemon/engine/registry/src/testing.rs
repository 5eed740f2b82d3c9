//! Registries at loopback addresses, for tests.

use crate::digest::digest_of;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use bytes::Bytes;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// A registry at a loopback address that answers each request by itself: the head of the request to the whole answer.
pub async fn fake(answer: impl Fn(&str, &str) -> String + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let own = host.clone();
    tokio::spawn(async move {
        'connections: while let Ok((mut stream, _)) = listener.accept().await {
            let (mut request, mut buffer) = (String::new(), [0; 4096]);
            loop {
                let count = stream.read(&mut buffer).await.unwrap_or(0);
                // No request: a check whether the registry is in reach, or the TLS handshake that insecure registries get first.
                if request.is_empty() && (count == 0 || buffer[0] == 0x16) {
                    continue 'connections;
                }
                request.push_str(&String::from_utf8_lossy(&buffer[..count]));
                let length = request
                    .lines()
                    .find_map(|line| line.strip_prefix("content-length: ")?.parse::<usize>().ok());
                let body = request.split_once("\r\n\r\n").map(|(_, body)| body.len());
                if count == 0 || body.is_some_and(|body| body >= length.unwrap_or(0)) {
                    break;
                }
            }
            let _ = stream.write_all(answer(&request, &own).as_bytes()).await;
        }
    });
    host
}

/// An answer with this body.
pub fn ok(body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}")
}

/// A registry that keeps what is pushed to it, and is as strict as real ones.
#[derive(Clone)]
pub struct MockRegistry {
    /// Its host and port.
    pub host: String,
    /// The name and the password that a push takes; none if anybody may push.
    login: Option<(String, String)>,
    kept: Arc<Mutex<Kept>>,
}

#[derive(Default)]
struct Kept {
    /// By repository and digest.
    blobs: BTreeMap<(String, String), Bytes>,
    /// By repository, and tag or digest: media types and content.
    manifests: BTreeMap<(String, String), (String, Bytes)>,
    /// Uploads under way.
    uploads: BTreeMap<String, Bytes>,
    /// The number of all uploads.
    begun: usize,
    /// By request, such as `PUT manifests`: status codes of the next answers, the last one first.
    answers: BTreeMap<String, Vec<u16>>,
    /// Requests that changed something, or were to: `PUT manifests`.
    asked: Vec<String>,
}

impl MockRegistry {
    /// Starts one; `login` is the name and the password that a push takes.
    pub async fn start(login: Option<(&str, &str)>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let registry = Self {
            host: listener.local_addr().unwrap().to_string(),
            login: login.map(|(name, password)| (name.to_owned(), password.to_owned())),
            kept: Arc::default(),
        };
        let routes = Router::new().fallback(answer).with_state(registry.clone());
        tokio::spawn(async move { axum::serve(listener, routes).await });
        registry
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap()
    }

    /// The requests by which something was pushed since this was asked last, sorted.
    pub fn asked(&self) -> Vec<String> {
        let mut asked = std::mem::take(&mut self.kept().asked);
        asked.sort();
        asked
    }

    /// A blob of a repository, by its digest.
    pub fn blob(&self, repository: &str, digest: &str) -> Option<Bytes> {
        let at = (repository.to_owned(), digest.to_owned());
        self.kept().blobs.get(&at).cloned()
    }

    /// A manifest of a repository, by its tag or digest.
    pub fn manifest(&self, repository: &str, version: &str) -> Option<Bytes> {
        let at = (repository.to_owned(), version.to_owned());
        self.kept().manifests.get(&at).map(|(_, body)| body.clone())
    }

    /// Answers the next requests of a kind, such as `PATCH blobs`, with these status codes. Those with 200 are carried out.
    pub fn answer_next(&self, request: &str, answers: &[u16]) {
        let answers = answers.iter().rev().copied().collect();
        self.kept().answers.insert(request.to_owned(), answers);
    }

    /// The error that a request is to fail with.
    fn failure(&self, request: &str) -> Option<StatusCode> {
        let status = self.kept().answers.get_mut(request)?.pop()?;
        StatusCode::from_u16(status)
            .ok()
            .filter(|status| !status.is_success())
    }

    /// Keeps a manifest or an index as if it had been pushed; its digest.
    pub fn put(&self, repository: &str, media_type: &str, body: &str) -> String {
        let digest = digest_of(body.as_bytes());
        let kept = (media_type.to_owned(), Bytes::copy_from_slice(body.as_bytes()));
        self.kept()
            .manifests
            .insert((repository.to_owned(), digest.clone()), kept);
        digest
    }

    /// The refusal of who did not log in, or may not push; none if the request is allowed.
    fn refusal(&self, method: &Method, repository: &str, headers: &HeaderMap) -> Option<Response> {
        self.login.as_ref()?;
        let writes = !matches!(*method, Method::GET | Method::HEAD);
        let shown = headers
            .get(header::AUTHORIZATION)
            .map_or("", |shown| shown.to_str().unwrap());
        let token = shown.strip_prefix("Bearer ").unwrap_or_default();
        let actions = if writes { "pull,push" } else { "pull" };
        let needed = format!("repository:{repository}:{actions}");
        if token.split(' ').any(|scope| scope.starts_with(&needed)) {
            return None;
        }
        let challenge = format!("Bearer realm=\"http://{}/token\",scope=\"{needed}\"", self.host);
        let headers = [(header::WWW_AUTHENTICATE, challenge)];
        Some(
            (
                StatusCode::UNAUTHORIZED,
                headers,
                error("UNAUTHORIZED", "authentication required"),
            )
                .into_response(),
        )
    }

    /// Gives a token, whose text is its scopes, to who knows the password.
    fn token(&self, query: &str, headers: &HeaderMap) -> Response {
        let (name, password) = self.login.clone().unwrap();
        let right = base64::prelude::BASE64_STANDARD.encode(format!("{name}:{password}"));
        if headers
            .get(header::AUTHORIZATION)
            .is_none_or(|shown| shown.to_str().unwrap() != format!("Basic {right}"))
        {
            return StatusCode::UNAUTHORIZED.into_response();
        }
        let scopes = form_urlencoded::parse(query.as_bytes()).filter(|(key, _)| key == "scope");
        let scopes: Vec<String> = scopes.map(|(_, scope)| scope.into_owned()).collect();
        serde_json::json!({ "token": scopes.join(" ") })
            .to_string()
            .into_response()
    }

    fn blobs(&self, repository: &str, digest: &str) -> Response {
        match self.blob(repository, digest) {
            Some(blob) => blob.into_response(),
            None => (
                StatusCode::NOT_FOUND,
                error("BLOB_UNKNOWN", "blob unknown to registry"),
            )
                .into_response(),
        }
    }

    fn begin(&self, repository: &str, query: &BTreeMap<String, String>) -> Response {
        if let (Some(digest), Some(from)) = (query.get("mount"), query.get("from"))
            && let Some(blob) = self.blob(from, digest)
        {
            let at = (repository.to_owned(), digest.clone());
            self.kept().blobs.insert(at, blob);
            return StatusCode::CREATED.into_response();
        }
        let mut kept = self.kept();
        let id = format!("u{}", kept.begun);
        kept.begun += 1;
        kept.uploads.insert(id.clone(), Bytes::new());
        // One place is relative, the next one is not.
        let place = format!("/v2/{repository}/blobs/uploads/{id}?_state=1");
        (StatusCode::ACCEPTED, [(header::LOCATION, place)]).into_response()
    }

    fn upload(
        &self,
        method: &Method,
        repository: &str,
        id: &str,
        query: &BTreeMap<String, String>,
        body: Bytes,
    ) -> Response {
        assert!(
            query.contains_key("_state"),
            "what a registry notes in its URL is lost"
        );
        if *method == Method::DELETE {
            self.kept().uploads.remove(id);
            return StatusCode::NO_CONTENT.into_response();
        }
        if *method == Method::PATCH {
            self.kept().uploads.insert(id.to_owned(), body);
            let place = format!("http://{}/v2/{repository}/blobs/uploads/{id}?_state=2", self.host);
            return (StatusCode::ACCEPTED, [(header::LOCATION, place)]).into_response();
        }
        let sent = self.kept().uploads.remove(id).unwrap_or_default();
        if digest_of(&sent) != query["digest"] {
            return (StatusCode::BAD_REQUEST, error("DIGEST_INVALID", "digest invalid")).into_response();
        }
        let at = (repository.to_owned(), query["digest"].clone());
        self.kept().blobs.insert(at, sent);
        StatusCode::CREATED.into_response()
    }

    fn manifests(
        &self,
        method: &Method,
        repository: &str,
        version: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Response {
        if *method == Method::PUT {
            if !self.has_parts(repository, &body) {
                let unknown = error("MANIFEST_BLOB_UNKNOWN", "blob unknown to registry");
                return (StatusCode::BAD_REQUEST, unknown).into_response();
            }
            let media_type = headers[header::CONTENT_TYPE].to_str().unwrap().to_owned();
            let mut kept = self.kept();
            for version in [version.to_owned(), digest_of(&body)] {
                let at = (repository.to_owned(), version);
                kept.manifests.insert(at, (media_type.clone(), body.clone()));
            }
            return StatusCode::CREATED.into_response();
        }
        let found = self
            .kept()
            .manifests
            .get(&(repository.to_owned(), version.to_owned()))
            .cloned();
        let Some((media_type, body)) = found else {
            return (
                StatusCode::NOT_FOUND,
                error("MANIFEST_UNKNOWN", "manifest unknown"),
            )
                .into_response();
        };
        let digest = digest_of(&body);
        let headers = [("content-type", media_type), ("docker-content-digest", digest)];
        (headers, body).into_response()
    }

    fn has_parts(&self, repository: &str, manifest: &[u8]) -> bool {
        let manifest: Value = serde_json::from_slice(manifest).unwrap();
        let digest = |part: &Value| part["digest"].as_str().unwrap().to_owned();
        if let Some(images) = manifest["manifests"].as_array() {
            let mut images = images.iter();
            return images.all(|image| self.manifest(repository, &digest(image)).is_some());
        }
        let layers = manifest["layers"].as_array().unwrap();
        let mut blobs = layers.iter().chain([&manifest["config"]]);
        blobs.all(|blob| self.blob(repository, &digest(blob)).is_some())
    }
}

fn error(code: &str, message: &str) -> String {
    serde_json::json!({ "errors": [{ "code": code, "message": message }] }).to_string()
}

async fn answer(State(registry): State<MockRegistry>, request: Request<Body>) -> Response {
    let (parts, body) = request.into_parts();
    let (method, headers) = (&parts.method, &parts.headers);
    let query = parts.uri.query().unwrap_or_default();
    let Some(path) = parts.uri.path().strip_prefix("/v2/") else {
        return registry.token(query, headers);
    };
    if path.is_empty() {
        return StatusCode::OK.into_response();
    }
    let (repository, kind, rest) = match path.split_once("/blobs/") {
        Some((repository, rest)) => (repository, "blobs", rest),
        None => {
            let (repository, version) = path.split_once("/manifests/").unwrap();
            (repository, "manifests", version)
        }
    };
    if let Some(refused) = registry.refusal(method, repository, headers) {
        return refused;
    }
    let writes = !matches!(*method, Method::GET | Method::HEAD);
    if writes {
        registry.kept().asked.push(format!("{method} {kind}"));
        let tells_length = headers.contains_key(header::CONTENT_LENGTH);
        if !tells_length && !headers.contains_key(header::TRANSFER_ENCODING) {
            return StatusCode::LENGTH_REQUIRED.into_response();
        }
    }
    let Ok(body) = to_bytes(body, usize::MAX).await else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    if let Some(status) = registry.failure(&format!("{method} {kind}")) {
        return status.into_response();
    }
    let pairs = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
    match (kind, rest.strip_prefix("uploads/")) {
        ("manifests", _) => registry.manifests(method, repository, rest, headers, body),
        (_, Some("")) => registry.begin(repository, &pairs),
        (_, Some(id)) => registry.upload(method, repository, id, &pairs, body),
        (_, None) => registry.blobs(repository, rest),
    }
}
