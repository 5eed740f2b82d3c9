//! The page's files.

use axum::Router;
use axum::extract::Path;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use ring::digest::{SHA256, digest};
use std::sync::LazyLock;

const SCRIPT: &str = "text/javascript; charset=utf-8";
const SVG: &str = "image/svg+xml";
/// The style sheets, served as one file. Later sheets override earlier ones.
const STYLES: &str = concat!(
    include_str!("../../../network/guestpages/src/palette.css"),
    include_str!("assets/styles/text.css"),
    include_str!("assets/styles/frame.css"),
    include_str!("assets/styles/controls.css"),
    include_str!("assets/styles/messages.css"),
    include_str!("assets/styles/icons.css"),
    include_str!("assets/styles/cards.css"),
    include_str!("assets/styles/readings.css"),
    include_str!("assets/styles/cluster.css"),
    include_str!("assets/styles/launcher.css"),
    include_str!("assets/styles/app.css"),
    include_str!("assets/styles/entrance.css"),
    include_str!("assets/styles/code.css"),
    include_str!("assets/styles/files.css"),
    include_str!("assets/styles/gallery.css"),
    include_str!("assets/styles/remedies.css"),
    include_str!("assets/styles/settings.css"),
    include_str!("assets/styles/pending.css"),
);

/// The paths of the page's files, their types and their texts. The page loads the last script when a shell is opened.
pub(crate) const FILES: [(&str, &str, &str); 28] = [
    ("/page.css", "text/css; charset=utf-8", STYLES),
    ("/icon.svg", SVG, include_str!("assets/icon.svg")),
    ("/board.svg", SVG, include_str!("assets/board.svg")),
    ("/pc.svg", SVG, include_str!("assets/pc.svg")),
    ("/vine.svg", SVG, include_str!("assets/vine.svg")),
    ("/glide.js", SCRIPT, include_str!("assets/glide.js")),
    ("/notes.js", SCRIPT, include_str!("assets/notes.js")),
    ("/start.js", SCRIPT, include_str!("assets/start.js")),
    ("/page.js", SCRIPT, include_str!("assets/page.js")),
    ("/editor.js", SCRIPT, include_str!("assets/editor.js")),
    ("/edits.js", SCRIPT, include_str!("assets/edits.js")),
    ("/elements.js", SCRIPT, include_str!("assets/elements.js")),
    ("/exif.js", SCRIPT, include_str!("assets/exif.js")),
    ("/pictures.js", SCRIPT, include_str!("assets/pictures.js")),
    ("/previews.js", SCRIPT, include_str!("assets/previews.js")),
    ("/selection.js", SCRIPT, include_str!("assets/selection.js")),
    ("/unpack.js", SCRIPT, include_str!("assets/unpack.js")),
    ("/viewer.js", SCRIPT, include_str!("assets/viewer.js")),
    ("/files.js", SCRIPT, include_str!("assets/files.js")),
    ("/icons.js", SCRIPT, include_str!("assets/icons.js")),
    ("/pulls.js", SCRIPT, include_str!("assets/pulls.js")),
    ("/trust.js", SCRIPT, include_str!("assets/trust.js")),
    ("/forms.js", SCRIPT, include_str!("assets/forms.js")),
    ("/log.js", SCRIPT, include_str!("assets/log.js")),
    ("/morph.js", SCRIPT, include_str!("assets/morph.js")),
    ("/place.js", SCRIPT, include_str!("assets/place.js")),
    ("/requests.js", SCRIPT, include_str!("assets/requests.js")),
    ("/terminal.js", SCRIPT, include_str!("assets/terminal.js")),
];

/// Names the files of this release. A browser that has others loads the page again.
pub(crate) static EDITION: LazyLock<HeaderValue> =
    LazyLock::new(|| tag(&FILES.map(|(_, _, text)| text).concat()));

/// Their routes.
pub(crate) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let routes = FILES.into_iter();
    routes.fold(Router::new(), |router, (path, kind, text)| {
        router.route(path, get(file(kind, text)))
    })
}

/// The icon of a ready app.
pub(crate) async fn icon(Path(name): Path<String>, headers: HeaderMap) -> Response {
    match apps::ready::icon(&name) {
        Some(icon) => file(SVG, icon)(headers).await,
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

/// A file of the page. Its name says nothing of its version, so the browser asks again, and is told if it has it.
fn file(
    kind: &'static str,
    text: &'static str,
) -> impl Fn(HeaderMap) -> std::future::Ready<Response> + Clone + Send + Sync + 'static {
    let tag = tag(text);
    move |headers: HeaderMap| {
        let answer = match headers.get(header::IF_NONE_MATCH) == Some(&tag) {
            true => StatusCode::NOT_MODIFIED.into_response(),
            false => ([(header::CONTENT_TYPE, HeaderValue::from_static(kind))], text).into_response(),
        };
        std::future::ready(tagged(answer, tag.clone()))
    }
}

/// Names a text for the browser, which asks again with it.
pub(crate) fn tag(text: &str) -> HeaderValue {
    let digest = digest(&SHA256, text.as_bytes());
    let text = format!("\"{}\"", BASE64_URL_SAFE_NO_PAD.encode(&digest.as_ref()[..12]));
    HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("\"\""))
}

/// An answer with the name of its text, and that of the page's files.
pub(crate) fn tagged(mut response: Response, tag: HeaderValue) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::ETAG, tag);
    headers.insert("page-edition", EDITION.clone());
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_script_that_another_one_imports_is_served() {
        let is_script = |word: &&str| word.starts_with("./") && word.ends_with(".js");
        for (path, _, text) in FILES {
            for name in text.split('"').filter(is_script) {
                assert!(
                    FILES.iter().any(|(known, ..)| *known == &name[1..]),
                    "{path}: {name}"
                );
            }
        }
    }
}
