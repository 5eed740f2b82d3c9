//! The server behind port 80, which redirects to the page's own port. A page on port 80 would leave its sessions in the browser for a
//! service that publishes that port later.

use crate::guard::host;
use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use std::net::SocketAddr;
use tokio::sync::watch;

/// Redirects every request to the page's address, or responds that the page is unavailable.
pub fn port_80(page: watch::Receiver<Option<SocketAddr>>) -> Router {
    Router::new().fallback(move |headers: HeaderMap| {
        let port = page.borrow().map(|address| address.port());
        std::future::ready(answer(port, &headers))
    })
}

fn answer(page: Option<u16>, headers: &HeaderMap) -> Response {
    let target = host(headers).zip(page).and_then(|(authority, port)| {
        let url = format!("http://{}:{port}/", authority.host());
        url.parse::<Uri>().ok().map(|url| url.to_string())
    });
    // Forbid caching: a service may take over the port at any time.
    let fresh = [(header::CACHE_CONTROL, "no-store"), (header::CONNECTION, "close")];
    match target {
        Some(url) => (StatusCode::TEMPORARY_REDIRECT, fresh, [(header::LOCATION, url)]).into_response(),
        None => (
            StatusCode::SERVICE_UNAVAILABLE,
            fresh,
            "This board is not serving the web page now.",
        )
            .into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderValue;

    #[test]
    fn browsers_are_sent_to_the_page() {
        for (host, page, status, location) in [
            ("home.local", Some(2378), 307, Some("http://home.local:2378/")),
            ("[fd00::1]:80", Some(2378), 307, Some("http://[fd00::1]:2378/")),
            ("home.local", None, 503, None),
            ("a b", Some(2378), 503, None),
        ] {
            let headers = [(header::HOST, HeaderValue::from_static(host))];
            let answer = answer(page, &headers.into_iter().collect());
            let found = answer.headers().get(header::LOCATION);
            assert_eq!(answer.status(), status, "{host}");
            assert_eq!(found.map(|url| url.to_str().unwrap()), location, "{host}");
        }
    }
}
