//! Serves the manual, a folder that `image/manual` has built. It needs no sign-in: its readers include owners who can't sign in.

use crate::assets::tag;
use axum::Router;
use axum::body::Body;
use axum::extract::{Path as UrlPath, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use ring::digest::{SHA256, digest};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::fs::File;
use tokio::io::AsyncReadExt as _;
use tokio_util::io::ReaderStream;

/// The address of the manual's first page.
pub(crate) const HOME: &str = "/manual/";
const INDEX: &str = "index.html";
/// The largest page, in bytes. Other files are streamed.
const MAX_PAGE: u64 = 1 << 20;
const HTML: &str = "text/html; charset=utf-8";
const TYPES: [(&str, &str); 6] = [
    ("html", HTML),
    ("css", "text/css; charset=utf-8"),
    ("js", "text/javascript; charset=utf-8"),
    ("json", "application/json"),
    ("png", "image/png"),
    ("svg", "image/svg+xml"),
];

pub(crate) fn routes<S: Clone + Send + Sync + 'static>(folder: PathBuf) -> Router<S> {
    Router::new()
        .route("/manual", get(async || Redirect::temporary(HOME)))
        .route(HOME, get(serve))
        .route("/manual/{*path}", get(serve))
        .with_state(Arc::new(folder))
}

async fn serve(
    State(folder): State<Arc<PathBuf>>,
    path: Option<UrlPath<String>>,
    headers: HeaderMap,
) -> Response {
    let path = path.as_ref().map_or(INDEX, |path| path.as_str());
    if let Some(kind) = content_type(path)
        && let Ok(response) = send(&folder.join(path), kind, &headers).await
    {
        return response;
    }

    let text = match tokio::fs::try_exists(folder.join(INDEX)).await {
        Ok(true) => format!("The manual has no such page. It begins at {HOME}."),
        _ => "This installation of Bramble has no manual. The image and the Debian package have one. For a daemon that was built from \
              source, see image/manual --help there."
            .to_owned(),
    };
    (StatusCode::NOT_FOUND, text).into_response()
}

/// None unless the path could be that of a file in the book.
fn content_type(path: &str) -> Option<&'static str> {
    let is_name = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
    };
    let (_, extension) = path.rsplit_once('.').filter(|_| path.split('/').all(is_name))?;
    TYPES
        .iter()
        .find(|(known, _)| *known == extension)
        .map(|(_, kind)| *kind)
}

async fn send(path: &Path, kind: &'static str, headers: &HeaderMap) -> io::Result<Response> {
    let file = File::open(path).await?;
    let metadata = file.metadata().await?;
    if kind == HTML {
        let mut page = String::new();
        file.take(MAX_PAGE).read_to_string(&mut page).await?;
        let policy = [(header::CONTENT_SECURITY_POLICY, policy(&page))];
        return Ok(([(header::CONTENT_TYPE, kind)], policy, page).into_response());
    }

    // The search index has megabytes.
    let version = tag(&format!("{} {:?}", metadata.len(), metadata.modified()?));
    let response = match headers.get(header::IF_NONE_MATCH) == Some(&version) {
        true => StatusCode::NOT_MODIFIED.into_response(),
        false => (
            [(header::CONTENT_TYPE, kind)],
            Body::from_stream(ReaderStream::new(file)),
        )
            .into_response(),
    };
    Ok(([(header::ETAG, version)], response).into_response())
}

/// The manual shares its origin with the session, so a page may run its own inline scripts, and no others.
fn policy(page: &str) -> String {
    let scripts = page
        .split("<script>")
        .skip(1)
        .filter_map(|rest| rest.split_once("</script>"));
    let hashes: String = scripts
        .map(|(script, _)| {
            format!(
                " 'sha256-{}'",
                BASE64_STANDARD.encode(digest(&SHA256, script.as_bytes()))
            )
        })
        .collect();
    format!(
        "default-src 'none'; script-src 'self'{hashes}; style-src 'self' 'unsafe-inline'; img-src 'self' data:; form-action 'none'; \
         base-uri 'none'; frame-ancestors 'none'"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Request;
    use tower::ServiceExt as _;

    async fn ask(folder: &Path, path: &str) -> (u16, HeaderMap, String) {
        let request = Request::get(path).body(Body::empty()).unwrap();
        let (head, body) = routes(folder.to_owned())
            .oneshot(request)
            .await
            .unwrap()
            .into_parts();
        let body = axum::body::to_bytes(body, 1 << 20).await.unwrap();
        (
            head.status.as_u16(),
            head.headers,
            String::from_utf8_lossy(&body).into_owned(),
        )
    }

    #[tokio::test]
    async fn only_the_books_files_are_served() {
        let top = tempfile::tempdir().unwrap();
        let book = top.path().join("manual");
        assert!(ask(&book, HOME).await.2.contains("has no manual"));

        std::fs::create_dir(&book).unwrap();
        std::fs::write(book.join(INDEX), "<script>a()</script>").unwrap();
        std::fs::write(top.path().join("outside.json"), "{}").unwrap();
        let (status, headers, _) = ask(&book, HOME).await;
        let policy = headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap();
        assert_eq!((status, policy.matches("'sha256-").count()), (200, 1));

        let absolute = format!("/manual/{}/outside.json", top.path().display());
        for path in [
            "/manual/../outside.json",
            "/manual/%2e%2e%2foutside.json",
            &absolute,
            "/manual/absent.html",
        ] {
            let (status, _, text) = ask(&book, path).await;
            assert!(status == 404 && text.contains("no such page"), "{path}: {text}");
        }
    }
}
