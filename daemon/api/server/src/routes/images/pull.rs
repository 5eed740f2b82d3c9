//! `POST /images/create`: `docker pull` and `docker import`.

use super::changes;
use crate::Error;
use crate::registry_auth;
use crate::roles::Client;
use crate::routes::compressed::decompressed;
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::response::Response;
use httpd::body::incoming;
use httpd::json_lines::{error_line, line, lines};
use httpd::{HttpError, Query};
use model::{AccessRole, Platform, Reference, Timestamp, familiar};
use serde_json::json;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Between two looks at how far a pull is.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// `POST /images/create`: a pull, or an import.
pub(super) async fn create(State(state): State<ApiState>, request: Request) -> Result<Response, HttpError> {
    let query = Query::read(request.uri().query());
    let answer = match (query.text("fromImage"), query.text("fromSrc")) {
        (Some(name), _) => pull(state, name, &query, request.headers()).await,
        (None, Some("-")) => {
            may_import(&Client::of(&request))?;
            import(state, &query, request).await
        }
        (None, Some(_)) => Err(Error::Unimplemented(
            "importing from a URL is not supported: pass docker import a file or standard input".to_owned(),
        )),
        (None, None) => Err(Error::Invalid(
            "specify an image: fromImage or fromSrc".to_owned(),
        )),
    };
    Ok(answer?)
}

/// Checks that the client may bring images of its own. They can have any name: also that of an image which an administrator's service or
/// BuildKit runs, with access to its board.
fn may_import(client: &Client) -> Result<(), Error> {
    match client.role {
        AccessRole::Admin => Ok(()),
        role => Err(Error::Forbidden(format!(
            "access denied: importing an image needs the role admin, and you have the role {role}"
        ))),
    }
}

async fn pull(state: ApiState, name: &str, query: &Query, headers: &HeaderMap) -> Result<Response, Error> {
    let mut wanted = Reference::lenient(name);
    // As with Docker, the parameter replaces a tag or a digest in the name. Without any, Docker would pull all tags; its CLI always sends one.
    match query.text_or_empty("tag") {
        "" => {}
        digest if digest.starts_with("sha256:") => wanted.digest = Some(digest.to_owned()),
        tag => (wanted.tag, wanted.digest) = (Some(tag.to_owned()), None),
    }
    let full = wanted.familiar();
    let (platform, auth) = (platform(query)?, registry_auth(headers));
    // Docker, too, says that there is no such image before anything else.
    let (digest, mut pulling) = state.runtime.pull(&full, platform, auth).await?;
    let (out, pieces) = mpsc::channel(8);
    tokio::spawn(async move {
        let (path, version) = (&wanted.repository, wanted.version());
        let status = |status: String| Ok(line(&json!({ "status": status })));
        let begin = json!({ "status": format!("Pulling from {path}"), "id": version });
        let _ = out.send(Ok(line(&begin))).await;
        let mut looks = tokio::time::interval(CHECK_INTERVAL);
        let pulled = loop {
            tokio::select! {
                pulled = &mut pulling => break pulled,
                // As with Docker, a pull ends with its client. A later one goes on with what is here by then.
                () = out.closed() => return,
                _ = looks.tick() => {}
            }
            if let Some((current, total)) = state.runtime.pulled_bytes(&full) {
                let detail = json!({ "current": current, "total": total });
                let part = json!({ "status": "Downloading", "progressDetail": detail, "id": version });
                // A client that reads slowly misses some: the pull does not wait for it.
                let _ = out.try_send(Ok(line(&part)));
            }
        };
        match pulled {
            Ok(new) => {
                let what = if new {
                    "Downloaded newer image for"
                } else {
                    "Image is up to date for"
                };
                let _ = out.send(status(format!("Digest: {digest}"))).await;
                let _ = out.send(status(format!("Status: {what} {full}"))).await;
            }
            Err(error) => drop(out.send(Ok(error_line(&error))).await),
        }
    });
    Ok(lines(Box::pin(ReceiverStream::new(pieces))))
}

/// The platform that a query asks for.
///
/// # Errors
/// 400 for what is none.
pub(crate) fn platform(query: &Query) -> Result<Option<Platform>, Error> {
    let asked = query.text("platform").filter(|text| !text.is_empty());
    asked.map(Platform::read).transpose().map_err(Error::Invalid)
}

async fn import(state: ApiState, query: &Query, request: Request) -> Result<Response, Error> {
    let mut config = json!({});
    changes(query)?.apply(&mut config);
    let message = query.text("message").unwrap_or("Imported from -").to_owned();
    let now = Timestamp::now().to_string();
    let config = json!({
        "created": now,
        "config": config,
        "comment": message,
        "history": [{ "created": now, "comment": message }],
    });
    let names = match (query.text("repo"), query.text("tag")) {
        (None, _) => Vec::new(),
        (Some(repo), None) => vec![familiar(repo)],
        (Some(repo), Some(tag)) => vec![format!("{repo}:{tag}")],
    };
    let (archive, platform) = (decompressed(incoming(request.into_body())), platform(query)?);
    let id = state.runtime.import(archive, config, names, platform).await?;
    Ok(lines(Box::pin(futures::stream::iter([Ok(line(
        &json!({ "status": id }),
    ))]))))
}
