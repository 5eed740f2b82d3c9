//! Sends a request to one of a route's tasks: round robin, with retries where they are safe.

use crate::body::{Offer, Upload};
use http::request::Parts;
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{Request, Response, Uri};
use hyper::body::Incoming;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Concurrent requests and WebSockets of one route on one board, so that a hanging service can't exhaust the proxy.
pub const MAX_REQUESTS: usize = 512;
/// Attempts for one request.
const ATTEMPTS: usize = 3;
/// Long enough for one retransmitted SYN.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// Shorter than common servers' keep-alive timeouts (gunicorn: 2 s): a request that races with the server's close can't always be retried.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Keepalive probes end a request that waits for a lost board: the packet filter resets them once the task has left the network map.
const KEEPALIVE: Duration = Duration::from_secs(3);
/// The size of the buffers for a connection, and so of the longest request or response head.
pub const BUFFER: usize = 64 << 10;

/// One port of one task. Its idle connections close when it is dropped.
pub struct Backend {
    pub address: SocketAddr,
    authority: Option<Authority>,
    client: Client<HttpConnector, Upload>,
}

impl Backend {
    pub fn new(address: SocketAddr) -> Arc<Self> {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        connector.set_keepalive(Some(KEEPALIVE));
        connector.set_keepalive_interval(Some(KEEPALIVE));
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .http1_max_buf_size(BUFFER)
            .build(connector);
        Arc::new(Self {
            address,
            authority: address.to_string().parse().ok(),
            client,
        })
    }

    fn request(&self, head: &Parts, body: Upload) -> Option<Request<Upload>> {
        let path = head.uri.path_and_query().cloned();
        let uri = Uri::builder()
            .scheme(Scheme::HTTP)
            .authority(self.authority.clone()?)
            .path_and_query(path.unwrap_or(PathAndQuery::from_static("/")));
        let mut request = Request::new(body);
        *request.uri_mut() = uri.build().ok()?;
        *request.method_mut() = head.method.clone();
        *request.headers_mut() = head.headers.clone();
        Some(request)
    }
}

/// Why a request got no response from a task.
#[derive(Debug, PartialEq, Eq)]
pub enum Failure {
    /// The route has no healthy task.
    NoTask,
    /// The route is at [`MAX_REQUESTS`].
    Overloaded,
    /// No task accepted a connection at this port.
    Unreachable(u16),
    /// The connection broke, or the response was not HTTP.
    Broken,
}

/// The tasks of a route.
pub struct Backends {
    all: Vec<Arc<Backend>>,
    next: AtomicUsize,
    permits: Arc<Semaphore>,
}

impl Backends {
    /// `before` is the same route in the previous table, whose requests still count.
    pub fn new(all: Vec<Arc<Backend>>, before: Option<&Self>) -> Self {
        let permits = before.map(|before| before.permits.clone());
        Self {
            all,
            next: AtomicUsize::new(0),
            permits: permits.unwrap_or_else(|| Arc::new(Semaphore::new(MAX_REQUESTS))),
        }
    }

    pub fn all(&self) -> &[Arc<Backend>] {
        &self.all
    }

    /// Sends a request. It is retried if it was not sent, or if it is idempotent and has no body.
    pub async fn send(
        &self,
        head: &Parts,
        body: Offer,
    ) -> Result<(Response<Incoming>, OwnedSemaphorePermit), Failure> {
        let permit = self.permits.clone().try_acquire_owned();
        let permit = permit.map_err(|_| Failure::Overloaded)?;
        let first = self.next.fetch_add(1, Ordering::Relaxed) % self.all.len().max(1);
        let mut failure = Failure::NoTask;
        for backend in self.all.iter().cycle().skip(first).take(ATTEMPTS) {
            let request = backend.request(head, body.upload()).ok_or(Failure::Broken)?;
            failure = match backend.client.request(request).await {
                Ok(response) => return Ok((response, permit)),
                Err(error) if error.is_connect() && body.is_intact() => {
                    Failure::Unreachable(backend.address.port())
                }
                Err(_) if head.method.is_idempotent() && body.is_empty() => Failure::Broken,
                Err(_) => return Err(Failure::Broken),
            };
        }
        Err(failure)
    }
}
