//! The server behind port 80: the household's page, or else a redirect to the administrators' port. A sign-in on port 80 would leave its
//! sessions in the browser for a service that publishes that port later.

use crate::guard::host;
use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use std::net::SocketAddr;
use tokio::sync::watch;

/// Serves `household`, and redirects all other paths.
pub(crate) fn router(household: Router, page: watch::Receiver<Option<SocketAddr>>) -> Router {
    let router = household.fallback(move |headers: HeaderMap| {
        let port = page.borrow().map(|address| address.port());
        std::future::ready(redirect(port, &headers))
    });
    router.layer(axum::middleware::map_response(close))
}

/// An open connection would keep a browser from a service that has taken over the port.
async fn close(response: Response) -> Response {
    ([(header::CONNECTION, "close")], response).into_response()
}

/// Redirects to the page's port, or responds that the page is unavailable.
pub(crate) fn redirect(page: Option<u16>, headers: &HeaderMap) -> Response {
    let target = host(headers).zip(page).and_then(|(authority, port)| {
        let url = format!("http://{}:{port}/", authority.host());
        url.parse::<Uri>().ok().map(|url| url.to_string())
    });
    // Forbid caching: a service may take over the port at any time.
    let fresh = [(header::CACHE_CONTROL, "no-store")];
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
            let answer = redirect(page, &headers.into_iter().collect());
            let found = answer.headers().get(header::LOCATION);
            assert_eq!(answer.status(), status, "{host}");
            assert_eq!(found.map(|url| url.to_str().unwrap()), location, "{host}");
        }
    }
}
