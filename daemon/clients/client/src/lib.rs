//! The client of the Engine API, for the commands of `bramble`, the web page, the builder and the health check after an update.
//!
//! Requests to Bramble's own routes are the typed calls of [`management::api`]. Docker's routes are asked by their paths.

mod attach;
mod change;
mod choice;
mod connections;
mod contexts;
mod host;
pub mod operations;
mod release;
mod server_check;
mod ssh;
mod streams;

pub use attach::{Attached, ProgramOutput};
pub use change::Object;
pub use choice::Choice;
pub use host::{Host, socket};
pub use ssh::{Prompts, SshLogin};
pub use streams::Upload;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use connections::Connections;
use futures::StreamExt as _;
use http::{Method, Request, Response, StatusCode, header};
use management::api::Call;
use model::errdefs::{Error, REASON_HEADER, Reason};
use model::{AccessRole, InProcess, ListReader};
use serde::de::DeserializeOwned;
use serde_json::Value;
use server_check::{Refusal, ServerCheck};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt as _;

/// Timeout for a connection, and for a response on it that is no stream.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Largest response, in bytes: enough to list everything in the largest store.
const MAX_ANSWER: usize = 256 << 20;

/// A client of one Engine API endpoint. Cheap to clone. Where the transport fails, its errors are [`Error::Unavailable`].
#[derive(Clone)]
pub struct ApiClient(Transport);

#[derive(Clone)]
enum Transport {
    Connections(Connections, Option<Arc<ServerCheck>>),
    Router(Router, InProcess),
}

/// The HTTP status of an error response; none of any other error.
pub fn status(error: &anyhow::Error) -> Option<u16> {
    error.downcast_ref::<Error>().map(Error::status)
}

/// True if the API says that the object does not exist.
pub fn is_missing(error: &Error) -> bool {
    error.status() == 404 && !error.is(Reason::UnknownRoute)
}

impl ApiClient {
    /// A client of this socket.
    pub fn new(socket: PathBuf) -> Self {
        Self::at(Host::Unix(socket))
    }

    /// A command's client of a cluster. It refuses a server that is not Bramble, or whose release is too far from the command's.
    pub fn of_cluster(host: Host) -> Self {
        Self::checking(host, release::refusal)
    }

    /// A client of a cluster of any release, for updates. It refuses a server that is not Bramble.
    pub fn of_any_release(host: Host) -> Self {
        Self::checking(host, release::refusal_of_product)
    }

    fn checking(host: Host, refusal: Refusal) -> Self {
        let check = Arc::new(ServerCheck::new(refusal));
        Self(Transport::Connections(Connections::new(host), Some(check)))
    }

    /// A client of this host, whatever runs there.
    pub fn at(host: Host) -> Self {
        Self(Transport::Connections(Connections::new(host), None))
    }

    /// A client within the daemon, whose Engine API `router` serves. `name` stands for it in the history.
    pub fn in_process(router: Router, role: AccessRole, name: &'static str) -> Self {
        Self(Transport::Router(router, InProcess { role, name }))
    }

    /// The same client within the daemon, for a user with another role. A connection's role follows from its socket or certificate.
    #[must_use]
    pub fn with_role(&self, role: AccessRole) -> Self {
        let mut client = self.clone();
        if let Transport::Router(_, caller) = &mut client.0 {
            caller.role = role;
        }
        client
    }

    /// True if a socket of this machine serves the API.
    pub fn is_local(&self) -> bool {
        matches!(&self.0, Transport::Connections(connections, _) if connections.is_local())
    }

    /// The ID of the process that serves this socket. It changes when the daemon restarts.
    ///
    /// # Errors
    /// If the daemon is not listening, or the host is not a local socket.
    #[cfg(target_os = "linux")]
    pub async fn process(&self) -> anyhow::Result<i32> {
        use anyhow::Context as _;
        let Transport::Connections(
            Connections {
                host: Host::Unix(socket),
                ..
            },
            _,
        ) = &self.0
        else {
            anyhow::bail!("cannot determine the daemon's process without its socket");
        };
        let stream = tokio::net::UnixStream::connect(socket).await;
        let stream = stream.with_context(|| format!("connecting to {}", socket.display()))?;
        let pid = stream.peer_cred()?.pid();
        pid.with_context(|| format!("{}: served from another pid namespace", socket.display()))
    }

    /// Makes a call, and parses its reply.
    ///
    /// # Errors
    /// The API's error.
    pub async fn call<T: DeserializeOwned>(&self, call: Call<T>) -> Result<T, Error> {
        let answer = self.whole(request(call.method, &call.uri, call.body)?).await?;
        let answer = if answer.is_empty() { b"null" } else { &answer[..] };
        serde_json::from_slice(answer).map_err(|error| {
            let hint = release::hint(self.server());
            Error::Internal(format!("parsing the response to {}: {error}{hint}", call.uri))
        })
    }

    /// Refuses a board that is older than `release`. For features that need no route of their own, such as settings.
    ///
    /// # Errors
    /// If the board is too old for `what`, or does not answer.
    pub async fn require_release(&self, release: &str, what: &str) -> Result<(), Error> {
        self.ask(Method::GET, "/_ping", None).await?;
        release::lacks_feature(self.server(), release, what).map_or(Ok(()), |text| Err(Error::Invalid(text)))
    }

    /// The server's name and release, once it has been checked.
    fn server(&self) -> Option<&str> {
        match &self.0 {
            Transport::Connections(_, Some(check)) => check.server(),
            _ => None,
        }
    }

    /// Asks one of Docker's routes for JSON.
    ///
    /// # Errors
    /// The API's error.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.call(Call::new("GET", path)).await
    }

    /// The same for a long list, which is parsed as it arrives.
    ///
    /// # Errors
    /// The API's error.
    pub async fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, Error> {
        let mut pieces = self.send(request("GET", path, None)?).await?.into_data_stream();
        let mut list = ListReader::new(MAX_ANSWER);
        while let Some(piece) = pieces.next().await {
            list.push(&piece.map_err(unavailable)?)?;
        }
        list.finish()
    }

    /// Sends a request to one of Docker's routes, and returns the response's body.
    ///
    /// # Errors
    /// The API's error.
    pub async fn ask(&self, method: Method, path: &str, body: Option<Value>) -> Result<Bytes, Error> {
        self.whole(request(method.as_str(), path, body)?).await
    }

    /// Makes a call, and returns the response's body as it arrives.
    ///
    /// # Errors
    /// The API's error.
    pub async fn open<T>(&self, call: Call<T>) -> Result<Body, Error> {
        self.send(request(call.method, &call.uri, call.body)?).await
    }

    /// Makes a call whose answer's headers matter.
    ///
    /// # Errors
    /// The API's error, or 503 without an answer.
    pub async fn answer<T>(&self, call: Call<T>) -> Result<Response<Body>, Error> {
        self.respond(request(call.method, &call.uri, call.body)?).await
    }

    /// Starts a `GET` whose answer's headers matter.
    ///
    /// # Errors
    /// The API's error, or 503 without an answer.
    pub async fn stream(&self, path: &str) -> Result<Response<Body>, Error> {
        self.respond(request("GET", path, None)?).await
    }

    async fn whole(&self, request: Request<Body>) -> Result<Bytes, Error> {
        let answer = Box::pin(async { read(self.send(request).await?).await });
        match &self.0 {
            Transport::Connections(connections, _) => in_time(&connections.host, answer).await?,
            Transport::Router(..) => answer.await,
        }
    }

    async fn send(&self, request: Request<Body>) -> Result<Body, Error> {
        self.respond(request).await.map(Response::into_body)
    }

    async fn respond(&self, mut request: Request<Body>) -> Result<Response<Body>, Error> {
        let asked = format!("{} {}", request.method(), request.uri().path());
        let answer = match &self.0 {
            Transport::Connections(connections, check) => {
                if let Some(check) = check {
                    Box::pin(check.require(connections)).await?;
                }
                Box::pin(connections.exchange(request)).await?
            }
            Transport::Router(router, caller) => {
                request.extensions_mut().insert(*caller);
                let Ok(answer) = router.clone().oneshot(request).await;
                answer
            }
        };
        let (head, body) = answer.into_parts();
        // With 304, nothing had to be done: a container that is to stop does not run, for example.
        if head.status.is_success()
            || [StatusCode::NOT_MODIFIED, StatusCode::SWITCHING_PROTOCOLS].contains(&head.status)
        {
            return Ok(Response::from_parts(head, body));
        }
        let reason = head.headers.get(REASON_HEADER).map(AsRef::as_ref);
        let error = Error::from_answer(head.status.as_u16(), reason, &read(body).await?);
        if let Some(kind) = release::unknown_kind(&asked, &error.to_string()) {
            let request = format!("requests of the kind {kind}");
            return Err(Error::Invalid(release::lacks_route(self.server(), &request)));
        }
        if !error.is(Reason::UnknownRoute) {
            return Err(error);
        }
        let text = release::lacks_route(self.server(), &asked);
        Err(Error::NotFound(text).because(Reason::UnknownRoute))
    }
}

fn request(method: &str, uri: &str, body: Option<Value>) -> Result<Request<Body>, Error> {
    let request = Request::builder()
        .method(method)
        .uri(uri)
        .header(header::HOST, "bramble");
    let body = body.map(|body| body.to_string()).unwrap_or_default();
    let request = request
        .header(header::CONTENT_TYPE, "application/json")
        .body(body.into());
    request.map_err(|error| Error::Invalid(format!("invalid request {method} {uri}: {error}")))
}

async fn in_time<T>(host: &Host, work: impl Future<Output = T>) -> Result<T, Error> {
    let done = tokio::time::timeout(TIMEOUT, work).await;
    done.map_err(|_| Error::Unavailable(format!("no answer from {host} in time")))
}

async fn read(body: Body) -> Result<Bytes, Error> {
    axum::body::to_bytes(body, MAX_ANSWER).await.map_err(unavailable)
}

fn unavailable(error: impl Into<anyhow::Error>) -> Error {
    let error = error.into();
    let mut causes: Vec<String> = error.chain().map(ToString::to_string).collect();
    // The error of a body has the text of its cause.
    causes.dedup();
    Error::Unavailable(causes.join(": "))
}

/// Builds the single-threaded runtime that a command runs its requests on.
pub fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_route_does_not_mean_that_the_object_is_missing() {
        let missing = |error: Error| is_missing(&error);
        assert!(missing(Error::not_found("volume db")));
        assert!(!missing(
            Error::not_found("reworded").because(Reason::UnknownRoute)
        ));
        assert!(!missing(Error::Unavailable("no manager leads".to_owned())));
    }
}
