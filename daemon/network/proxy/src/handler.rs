//! Answers one request: with an ACME challenge, a redirect, an error, or the response of a route's task.

use crate::backends::{Backends, Failure, MAX_REQUESTS};
use crate::body::{Offer, Reply};
use crate::headers;
use crate::site::Site;
use admission::Ticket;
use http::header::{self, HeaderValue};
use http::request::Parts;
use http::uri::{Authority, PathAndQuery};
use http::{Method, Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio_util::task::task_tracker::TaskTrackerToken;

const CHALLENGES: &str = "/.well-known/acme-challenge/";

/// A client's connection. It stays admitted, and delays the proxy's exit, until this is dropped.
#[derive(Clone)]
pub struct Client {
    pub address: HeaderValue,
    pub is_on_lan: bool,
    pub is_tls: bool,
    pub ticket: Ticket,
    pub _open: TaskTrackerToken,
}

pub async fn answer(site: &Site, client: &Client, request: Request<Incoming>) -> Response<Reply> {
    let (head, body) = request.into_parts();
    let Some(authority) = headers::authority(&head) else {
        return text(StatusCode::BAD_REQUEST, "The request must name one host.\n");
    };
    if head.method == Method::CONNECT {
        return text(StatusCode::METHOD_NOT_ALLOWED, "CONNECT is not supported.\n");
    }
    let token = head.uri.path().strip_prefix(CHALLENGES);
    if let Some(proof) = token.and_then(|token| site.challenges.get(token)) {
        return text(StatusCode::OK, proof.clone());
    }
    let name = authority.host().trim_end_matches('.').to_ascii_lowercase();
    let fallback = || {
        site.fallback
            .as_ref()
            .filter(|_| client.is_on_lan && !client.is_tls)
    };
    let Some(backends) = site.backends(&name, client.is_on_lan).or_else(fallback) else {
        // The same for a route that is out of the client's reach, which must not reveal itself.
        return text(
            StatusCode::NOT_FOUND,
            format!("No service has the route {name}.\n"),
        );
    };
    if !client.is_tls && !client.is_on_lan && site.certificates.of(&name).is_some() {
        return to_https(&name, &head);
    }
    let relayed = relay(backends, client, &authority, head, body).await;
    relayed.unwrap_or_else(|failure| explain(&failure, &name))
}

async fn relay(
    backends: &Backends,
    client: &Client,
    authority: &Authority,
    mut head: Parts,
    body: Incoming,
) -> Result<Response<Reply>, Failure> {
    let is_websocket = headers::for_backend(&mut head.headers, authority, &client.address, client.is_tls);
    let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| is_websocket);
    let (mut response, permit) = backends.send(&head, Offer::new(body)).await?;
    headers::remove_hop_by_hop(response.headers_mut());
    // A backend with HTTP/1.0 must not end the client's keep-alive.
    *response.version_mut() = Version::HTTP_11;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Ok(response.map(|body| Reply::Relayed {
            body,
            _permit: permit,
        }));
    }
    let ends = (upgrade.ok_or(Failure::Broken)?, hyper::upgrade::on(&mut response));
    let client = client.clone();
    tokio::spawn(async move {
        tokio::select! {
            () = tunnel(ends.0, ends.1) => {}
            () = client.ticket.ended() => {}
        }
        drop((client, permit));
    });
    headers::set_websocket(response.headers_mut());
    Ok(response.map(|_| Reply::Text(None)))
}

async fn tunnel(client: OnUpgrade, backend: OnUpgrade) {
    if let Ok((client, backend)) = tokio::try_join!(client, backend) {
        // Either end notices a failure by the closed connection.
        let _ = tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(backend)).await;
    }
}

/// Keeps passwords and cookies from crossing the internet in the clear.
fn to_https(name: &str, head: &Parts) -> Response<Reply> {
    let path = head.uri.path_and_query().map_or("/", PathAndQuery::as_str);
    let mut response = text(StatusCode::PERMANENT_REDIRECT, "Use HTTPS.\n");
    if let Ok(location) = HeaderValue::try_from(format!("https://{name}{path}")) {
        response.headers_mut().insert(header::LOCATION, location);
    }
    response
}

fn explain(failure: &Failure, name: &str) -> Response<Reply> {
    match failure {
        Failure::NoTask => text(
            StatusCode::SERVICE_UNAVAILABLE,
            format!(
                "The service of {name} has no healthy task. It may be starting: try again in a moment.\n"
            ),
        ),
        Failure::Overloaded => text(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("The service of {name} is busy with {MAX_REQUESTS} requests. Try again later.\n"),
        ),
        Failure::Unreachable(port) => text(
            StatusCode::BAD_GATEWAY,
            format!(
                "The service of {name} does not answer at port {port}. If it listens at another port, set its label \
                 bramble.route={name}:PORT.\n"
            ),
        ),
        Failure::Broken => text(
            StatusCode::BAD_GATEWAY,
            format!(
                "The request to the service of {name} broke off, or the service does not speak plain HTTP.\n"
            ),
        ),
    }
}

fn text(status: StatusCode, text: impl Into<bytes::Bytes>) -> Response<Reply> {
    let mut response = Response::new(Reply::Text(Some(text.into())));
    *response.status_mut() = status;
    for (name, value) in [
        (header::CONTENT_TYPE, "text/plain; charset=utf-8"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}
