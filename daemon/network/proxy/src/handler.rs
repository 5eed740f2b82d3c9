//! Answers one request: with an ACME challenge, a redirect, a sign-in, an error, or the response of a route's task.

use crate::backends::{Backends, Failure};
use crate::body::{Offer, Reply};
use crate::connector::Stream;
use crate::headers;
use crate::notice::Notice;
use crate::progress::{Exchange, Progress};
use crate::sign_in::anonymous::Anonymous;
use crate::sign_in::{Revocation, Verdict, Visit, token};
use crate::site::Site;
use crate::sleep;
use crate::visitor::{PeerKind, Visitor};
use admission::Ticket;
use http::header::{self, HeaderValue};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{Method, Request, Response, StatusCode, Version};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::AsyncWriteExt as _;
use tokio_util::task::task_tracker::TaskTrackerToken;

const CHALLENGES: &str = "/.well-known/acme-challenge/";

/// A client's connection. It stays admitted, and delays the proxy's exit, until this is dropped.
pub struct Client {
    pub peer: Visitor,
    pub kind: PeerKind,
    /// The peer's address and the board's, from which `kind` follows.
    pub ends: (SocketAddr, IpAddr),
    pub ticket: Ticket,
    pub progress: Arc<Progress>,
    /// True if its last request of HTTP/1.1 has a body.
    pub may_be_uploading: AtomicBool,
    pub _open: TaskTrackerToken,
}

pub async fn answer(site: &Site, client: &Arc<Client>, request: Request<Incoming>) -> Response<Reply> {
    let (mut head, body) = request.into_parts();
    let is_upload = head.version != Version::HTTP_2 && !body.is_end_stream();
    client.may_be_uploading.store(is_upload, Ordering::Relaxed);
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
    let Some(visitor) = client.peer.behind(&site.proxies, client.kind, &head.headers) else {
        return text(
            StatusCode::BAD_REQUEST,
            "The proxy's X-Forwarded-For must end with an address.\n",
        );
    };
    if client.kind == PeerKind::Proxy {
        client.ticket.charge(visitor.address);
    }
    let name = authority.host().trim_end_matches('.').to_ascii_lowercase();
    let fallback = || {
        site.fallback
            .as_ref()
            .filter(|_| visitor.is_on_lan && !visitor.is_tls)
    };
    let routed = site.backends(&name, visitor.is_on_lan);
    let Some(backends) = routed.or_else(fallback) else {
        // The same for a route that is out of the client's reach, which must not reveal itself.
        return text(
            StatusCode::NOT_FOUND,
            format!("No service has the route {name}.\n"),
        );
    };
    if !visitor.is_tls && !visitor.is_on_lan && site.certificates.of(&name).is_some() {
        return to_https(&name, &head);
    }
    if head.uri.path() == model::https::PROBE_PATH {
        return text(StatusCode::OK, "");
    }
    let guard = site.guard(&name);
    let (mut revocation, mut anonymous) = (None, None);
    if let Some(guard) = guard {
        let visit = Visit {
            site,
            name: &name,
            guard,
            visitor,
        };
        match site.sign_in.judge(visit, &mut head, !body.is_end_stream()) {
            Verdict::Pass(until) => revocation = until,
            Verdict::Filter(kind) => {
                Anonymous::filter_request(&mut head);
                anonymous = Some(kind);
            }
            Verdict::Stop(refusal) => return Box::pin(site.sign_in.answer(visit, refusal, head, body)).await,
        }
    } else if site.has_tokens && head.headers.contains_key(header::AUTHORIZATION) {
        // Phones go on sending their token to an app whose sign-in was removed.
        token::take(&mut head.headers);
    }
    if let Some(response) = answer_without_waking(backends, &head, anonymous) {
        return response;
    }
    let (is_navigation, is_known) = (
        sleep::is_navigation(&head),
        visitor.is_on_lan || revocation.is_some(),
    );
    // The household's page refuses forwarded requests, so only another proxy's requests may look forwarded.
    let is_transparent = routed.is_none() && !guestpages::is_forwarded(&head.headers);
    let asks_upgrade = headers::for_backend(&mut head.headers, &authority, visitor);
    if is_transparent {
        headers::remove_where(&mut head.headers, |name| {
            guestpages::FORWARDING_HEADERS.contains(&name)
        });
    }
    let relayed = relay(backends, (client, visitor), asks_upgrade, head, body, revocation).await;
    let mut response = relayed.unwrap_or_else(|failure| {
        let notice = Notice::of(&failure, &name, site.availability(&name), visitor.is_on_lan);
        notice.respond(&site.face(&name, is_known), is_navigation)
    });
    if let Some(kind) = anonymous {
        return Box::pin(kind.filter_response(response)).await;
    }
    if guard.is_some() {
        // A tunnel's cache must not pass the response on to clients that have not signed in.
        response
            .headers_mut()
            .append(header::CACHE_CONTROL, HeaderValue::from_static("private"));
    }
    response
}

/// Answers the requests that must neither wake an app nor keep it awake.
fn answer_without_waking(
    backends: &Backends,
    head: &Parts,
    anonymous: Option<Anonymous>,
) -> Option<Response<Reply>> {
    if !backends.may_sleep() {
        return None;
    }
    match anonymous {
        // A browser asks for the manifest after a page. A preflight comes before the request that has the session, so it must pass.
        Some(Anonymous::Manifest) if !backends.is_in_use() => {
            Some(text(StatusCode::UNAUTHORIZED, "Sign in first.\n"))
        }
        None if !sleep::is_monitor(head) => {
            backends.note_use();
            None
        }
        _ => None,
    }
}

async fn relay(
    backends: &Backends,
    (client, visitor): (&Arc<Client>, Visitor),
    asks_upgrade: bool,
    mut head: Parts,
    body: Incoming,
    revocation: Option<Revocation>,
) -> Result<Response<Reply>, Failure> {
    let seat = backends.admit(&client.ticket, visitor)?;
    let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| asks_upgrade);
    let mut response = backends
        .send(&head, Offer::new(body, client.progress.clone()))
        .await?;
    let protocol = headers::upgrade(response.headers());
    headers::remove_hop_by_hop(response.headers_mut());
    // A backend with HTTP/1.0 must not end the client's keep-alive.
    *response.version_mut() = Version::HTTP_11;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let exchange = Exchange::new(client.progress.clone(), seat);
        return Ok(response.map(|body| Reply::Relayed {
            body,
            exchange,
            revocation,
        }));
    }
    let (upgrade, protocol) = upgrade.zip(protocol).ok_or(Failure::Broken)?;
    let (client, backend) = (client.clone(), hyper::upgrade::on(&mut response));
    let revoked: Revocation = match revocation {
        Some(revocation) => revocation,
        None => Box::pin(std::future::pending()),
    };
    tokio::spawn(async move {
        tokio::select! {
            _ = tunnel(upgrade, backend) => {}
            () = seat.ended() => {}
            () = revoked => {}
        }
        drop(client);
    });
    headers::set_upgrade(response.headers_mut(), protocol);
    Ok(response.map(|_| Reply::Text(None)))
}

/// Copies bytes both ways. Either end notices a failure by the closed connection.
async fn tunnel(client: OnUpgrade, backend: OnUpgrade) -> Option<()> {
    let (client, backend) = tokio::try_join!(client, backend).ok()?;
    // The socket itself, which reports failed writes.
    let backend = backend.downcast::<Stream>().ok()?;
    let (mut client, mut socket) = (TokioIo::new(client), backend.io.0.into_inner());
    client.write_all(&backend.read_buf).await.ok()?;
    client.flush().await.ok()?;
    drop(backend.read_buf);
    tokio::io::copy_bidirectional(&mut client, &mut socket)
        .await
        .ok()
        .map(drop)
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

pub fn text(status: StatusCode, text: impl Into<bytes::Bytes>) -> Response<Reply> {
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
