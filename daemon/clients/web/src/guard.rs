//! Rejects cross-site requests, limits request sizes, and sets the browser's security headers.

use crate::refusal::Refusal;
use axum::body::Body;
use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use model::errdefs::Error;
use std::time::Duration;

/// Largest form, in bytes. The sender may be unauthenticated.
const MAX_FORM: usize = 16 << 10;
/// The path for compose files. Like the forms below `/act/`, they may be larger, and are only read after authentication.
pub(crate) const STACK: &str = "/stack";
/// The path to which bundles are sent, which are too large to be read at once.
pub(crate) const BUNDLE: &str = "/update/bundle";
/// Timeout for receiving a form.
const BODY_TIMEOUT: Duration = Duration::from_secs(20);
/// Allow only the page's own scripts, styles and images, and forbid framing. `assets/trust.js` probes the names of routes, and
/// `assets/icons.js` shows data URLs. Previews of files are blobs. A response's own headers stay.
const HEADERS: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data: blob:; media-src 'self'; form-action 'self'; \
         base-uri 'none'; frame-ancestors 'none'; connect-src 'self' http://*.local https://*.local http://*.internal https://*.internal",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-cache"),
];

/// Rejects cross-site requests, reads forms, and sets the security headers.
pub(crate) async fn guard(request: Request, next: Next) -> Response {
    let reads = [Method::GET, Method::HEAD].contains(request.method());
    let path = request.uri().path();
    let is_read_later =
        [STACK, BUNDLE].contains(&path) || path.starts_with("/act/") || path.starts_with("/upload/");
    let taken = match reads || is_own(request.headers()) {
        true if is_read_later => Ok(request),
        true => with_body(request, MAX_FORM).await,
        false => Err(Error::Forbidden(
            "Cross-site requests are not allowed.".to_owned(),
        )),
    };
    let response = match taken {
        Ok(request) => next.run(request).await,
        Err(error) => Refusal::from(error).into_response(),
    };
    with_defaults(response, &HEADERS)
}

/// Adds those of the headers that the response lacks.
pub(crate) fn with_defaults(mut response: Response, headers: &[(&'static str, &'static str)]) -> Response {
    for &(name, value) in headers {
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}

/// Reads the whole body, up to so many bytes.
pub(crate) async fn with_body(request: Request, largest: usize) -> Result<Request, Error> {
    let (head, body) = request.into_parts();
    let read = tokio::time::timeout(BODY_TIMEOUT, axum::body::to_bytes(body, largest)).await;
    let read = read.map_err(|_| Error::Invalid("The form did not arrive in time.".to_owned()))?;
    let body = read.map_err(|_| Error::TooLarge("The form is too large.".to_owned()))?;
    Ok(Request::from_parts(head, Body::from(body)))
}

/// True if a request comes from this page, or has no origin. A service on the same board has another port, and so another origin. With DNS
/// rebinding, another site's page passes this check, but the browser gives that origin no session.
fn is_own(headers: &HeaderMap) -> bool {
    let Some(origin) = headers.get(header::ORIGIN) else {
        return true;
    };
    let origin = origin.to_str().ok().and_then(|origin| origin.parse::<Uri>().ok());
    let (origin, host) = (
        origin.and_then(|origin| origin.authority().cloned()),
        host(headers),
    );
    origin.is_some() && origin == host
}

/// The browser's name for this board, with the port.
pub(crate) fn host(headers: &HeaderMap) -> Option<Authority> {
    headers.get(header::HOST)?.to_str().ok()?.parse().ok()
}
