//! Sends a request to one of a route's tasks: round robin, with retries where they are safe.

use crate::body::{Offer, Upload, wait_for_continue};
use crate::connector::Connector;
use crate::visitor::Visitor;
use admission::{Limits, Overflow, Pool, Refusal, Ticket};
use http::header::EXPECT;
use http::request::Parts;
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{Request, Response, Uri};
use hyper::body::Incoming;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// Concurrent requests and tunnels of one route on one board, so that a hanging service can't exhaust the proxy.
pub const LAN_REQUESTS: Limits = shared(512, 256);
/// The same for clients outside. An address has room for one browser's streams of HTTP/2.
pub const INTERNET_REQUESTS: Limits = shared(512, 128);
/// Attempts for one request.
const ATTEMPTS: usize = 3;
/// Shorter than common servers' keep-alive timeouts (gunicorn: 2 s): a request that races with the server's close can't always be retried.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// The size of the buffers for a connection, and so of the longest request or response head.
pub const BUFFER: usize = 64 << 10;

/// Limits with which a newcomer to a full pool displaces the address that has the most.
pub const fn shared(total: usize, per_source: usize) -> Limits {
    Limits {
        overflow: Overflow::RefuseSource,
        ..Limits::trusted(total, per_source)
    }
}

/// One port of one task. Its idle connections close when it is dropped.
pub struct Backend {
    pub address: SocketAddr,
    authority: Option<Authority>,
    client: Client<Connector, Upload>,
}

impl Backend {
    pub fn new(address: SocketAddr) -> Arc<Self> {
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .http1_max_buf_size(BUFFER)
            .build(Connector(address));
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
        if head.headers.contains_key(EXPECT) {
            wait_for_continue(&mut request);
        }
        Some(request)
    }
}

/// Why a request got no response from a task.
#[derive(Debug, PartialEq, Eq)]
pub enum Failure {
    /// The route has no healthy task.
    NoTask,
    /// The client has used up its share of the route.
    Overloaded(Refusal),
    /// No task accepted a connection at this port.
    Unreachable(u16),
    /// The connection broke, or the response was not HTTP.
    Broken,
}

/// The tasks of a route.
pub struct Backends {
    all: Vec<Arc<Backend>>,
    next: AtomicUsize,
    lan: Pool,
    internet: Pool,
}

impl Backends {
    /// `before` is the same route in the previous table, whose requests still count.
    pub fn new(all: Vec<Arc<Backend>>, before: Option<&Self>) -> Self {
        let (lan, internet) = match before {
            Some(before) => (before.lan.clone(), before.internet.clone()),
            None => (
                Pool::new("requests to one route", LAN_REQUESTS),
                Pool::new("requests from the internet to one route", INTERNET_REQUESTS),
            ),
        };
        Self {
            all,
            next: AtomicUsize::new(0),
            lan,
            internet,
        }
    }

    pub fn all(&self) -> &[Arc<Backend>] {
        &self.all
    }

    /// Admits a request of a connection. The request counts until its ticket is dropped.
    pub fn admit(&self, connection: &Ticket, visitor: Visitor) -> Result<Ticket, Failure> {
        match visitor.is_on_lan {
            true => self.lan.admit_request(connection),
            false => self.internet.admit_forwarded(connection, visitor.address),
        }
        .map_err(Failure::Overloaded)
    }

    /// Sends a request. It is retried if it was not sent, or if it is idempotent and has no body.
    pub async fn send(&self, head: &Parts, body: Offer) -> Result<Response<Incoming>, Failure> {
        let first = self.next.fetch_add(1, Ordering::Relaxed) % self.all.len().max(1);
        let mut failure = Failure::NoTask;
        for backend in self.all.iter().cycle().skip(first).take(ATTEMPTS) {
            let request = backend.request(head, body.upload()).ok_or(Failure::Broken)?;
            failure = match backend.client.request(request).await {
                Ok(response) => return Ok(response),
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
