//! `/images`: the images of all boards, from any board. A forwarded request is about the images of this board only.

mod archive;
mod cluster;
mod inspect;
mod list;
mod platforms;
mod pull;
mod push;
mod remove;

pub(crate) use cluster::{ListedImage, PrunedImages};
pub(crate) use list::{summary, users};
pub(crate) use pull::platform;

use crate::Error;
use crate::backend::Backend;
use crate::builds::NoBuilds;
use crate::peers::{Forwarded, proxy};
use crate::state::ApiState;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use axum::{Json, Router};
use containers::BoardImage;
use httpd::{HttpError, Query};
use model::{LocalImage, Reference};
use spec::ImageChanges;
use std::sync::Arc;

/// All routes. An image name may contain slashes, so the verb after it is split off by hand.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/images/json", get(list::list))
        .route("/images/create", post(pull::create))
        .route("/images/load", post(archive::load))
        .route("/images/get", get(archive::several))
        .route("/images/prune", post(remove::prune))
        .route("/images/search", get(search))
        .route("/images/{*rest}", any(one))
}

/// All images of the cluster, newest first.
///
/// # Errors
/// If this board's containerd does not answer.
pub(crate) async fn of_cluster(state: &ApiState) -> Result<Vec<LocalImage>, Error> {
    cluster::list(state).await
}

/// Images of all boards, as `docker images` shows them. `backend` knows the boards.
///
/// # Errors
/// If this board's containerd does not answer.
pub async fn images_of(backend: Arc<dyn Backend>) -> Result<Vec<LocalImage>, Error> {
    of_cluster(&ApiState::new(backend, Arc::new(NoBuilds))).await
}

/// The changes to an image's config in a query: `--change` of `docker import` and `docker commit`.
///
/// # Errors
/// 400 for an invalid change.
pub(crate) fn changes(query: &Query) -> Result<ImageChanges, Error> {
    ImageChanges::read(query.values("changes"))
}

/// Requests about one image.
async fn one(
    State(state): State<ApiState>,
    Path(rest): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::read(request.uri().query());
    let (method, forwarded) = (request.method().clone(), Forwarded::is(&request));
    let (name, verb) = rest.rsplit_once('/').unwrap_or((&rest, ""));
    let answer = match (method.as_str(), verb) {
        ("DELETE", _) => remove::remove(&state, &rest, &query, forwarded).await,
        ("GET", "json" | "history") | ("POST", "tag") => at_its_board(&state, request, name, verb).await,
        ("GET", "get") => archive::save(&state, &[name.to_owned()], &query, forwarded).await,
        ("POST", "push") => push::push(&state, name, &query, request.headers(), forwarded),
        _ => Err(Error::unknown_route()),
    };
    Ok(answer?)
}

/// A request that only a board with the image can answer: `json`, `history` and `tag`.
async fn at_its_board(
    state: &ApiState,
    mut request: Request,
    name: &str,
    verb: &str,
) -> Result<Response, Error> {
    let (query, forwarded) = (Query::read(request.uri().query()), Forwarded::is(&request));
    let found = cluster::find(state, name, forwarded).await?;
    platforms::check(&found.image, name, &query, "platform")?;
    if let Some(node) = &found.node {
        let query = request.uri().query().map(|query| format!("?{query}"));
        let query = query.unwrap_or_default();
        let path = format!("/images/{}/{verb}{query}", found.image.id);
        *request.uri_mut() = path.parse().map_err(Error::internal)?;
        return proxy::to_node(state, node, request).await;
    }
    match verb {
        "json" => Ok(Json(inspect::inspect(&found.image)).into_response()),
        "history" => Ok(Json(inspect::history(&found.image)).into_response()),
        _ => tag(state, &found.image, &query).await,
    }
}

/// `POST /images/{name}/tag`
async fn tag(state: &ApiState, image: &LocalImage, query: &Query) -> Result<Response, Error> {
    let repo = query.text_or_empty("repo");
    let to = match query.text("tag") {
        Some(tag) => format!("{repo}:{tag}"),
        None => repo.to_owned(),
    };
    state.runtime.tag(image, &to).await?;
    Ok(StatusCode::CREATED.into_response())
}

/// `GET /bramble/images/{name}`: this board's image of a name or an id, for other nodes. With `remove=1`, fails if a container needs the image.
pub(crate) async fn on_this_board(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    query: Query,
) -> Result<Json<BoardImage>, HttpError> {
    if !query.flag("remove") {
        // The caller has the stored names.
        let image = containers::images::find(state.runtime.images().await?, &name)?;
        return Ok(Json(BoardImage::new(&image, &name)));
    }
    let image = find(&state, &name).await?;
    remove::check(&state, &image, &name, query.flag("force")).await?;
    Ok(Json(BoardImage::new(&image, &name)))
}

async fn search() -> HttpError {
    Error::Unimplemented("searching registries is not supported: use the registry's website".to_owned())
        .into()
}

/// Finds an image of this board by its id, a prefix of its id, or a name.
///
/// # Errors
/// 404 if there is none.
pub(crate) async fn find(state: &ApiState, wanted: &str) -> Result<LocalImage, Error> {
    containers::images::find(cluster::own_images(state).await?, wanted)
}

/// The short form of a name's repository.
fn repository(name: &str) -> String {
    Reference::lenient(name).familiar_name()
}

/// True for an image without a tag, such as one that was pulled by its digest for a service.
fn is_dangling(image: &LocalImage) -> bool {
    image.tags.is_empty()
}

/// The first twelve digits of an id.
pub(crate) fn short(id: &str) -> String {
    id.trim_start_matches("sha256:").chars().take(12).collect()
}
