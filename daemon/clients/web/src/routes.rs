//! The page's routes.

use crate::access::{NewPassword, Settings};
use crate::actions::{self, Context};
use crate::addresses;
use crate::assets::{self, EDITION, tagged};
use crate::consent;
use crate::files;
use crate::form::{Fields, Reply};
use crate::guard::{BUNDLE, STACK, guard, host, with_body};
use crate::household::{Household, HouseholdSources, Listener};
use crate::html;
use crate::icons::icon_or_nothing;
use crate::image;
use crate::page::Page;
use crate::place::link;
use crate::port_80;
use crate::refusal::{Refusal, at, mistake};
use crate::shell::Size;
use crate::start::Start;
use crate::tasks;
use axum::body::Body;
use axum::extract::{ConnectInfo, Path, RawQuery, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use axum::{Form, Json, Router};
use bytes::Bytes;
use client::Upload;
use futures::StreamExt as _;
use httpd::body::announced;
use httpd::{Admission, refusal_status};
use maud::Html;
use model::errdefs::Error;
use model::https::{AUTHORITY_PATH, HttpsStatus};
use model::{AccessRole, FileChange, FileUpload, Hidden, UploadStatus};
use serde::Deserialize;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout of a long poll. Soon after this time, the browser reports the board as unreachable.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(8);
/// How long one request follows a log. The next request checks the session again.
const LOG_TIMEOUT: Duration = Duration::from_secs(600);
/// How often a shell's session is checked.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The largest form of an action, in bytes: an app's files, with every byte escaped.
const MAX_ACTION: usize = 3 * apps::MAX_SOURCE;

/// The routers of the page's listeners.
pub struct Routers {
    /// For the page's own port.
    pub page: Router,
    /// For port 80.
    pub port_80: Router,
}

/// The page, as a client of the Engine API's router. Requests must carry their source address ([`ConnectInfo`]). With `household`, both
/// routers have the household's page, so their listeners must answer only the LAN.
///
/// # Errors
/// If the system cannot provide random numbers.
pub fn routers(
    settings: Settings,
    engine_api: Router,
    household: Option<HouseholdSources>,
) -> Result<Routers, String> {
    let hostname = settings.hostname.clone();
    let manual = settings.manual.clone();
    let page = Page::start(settings, engine_api)?;
    let Some(sources) = household else {
        return Ok(Routers {
            page: router(page, manual),
            port_80: Router::new(),
        });
    };
    let address = sources.admin.clone();
    let household = Household::new(page.clone(), hostname, sources);
    Ok(Routers {
        page: household.router(Listener::Admin).merge(router(page, manual)),
        port_80: port_80::router(household.router(Listener::Port80), address),
    })
}

fn router(page: Arc<Page>, manual: std::path::PathBuf) -> Router {
    assets::routes()
        .merge(crate::manual::routes(manual))
        .route("/", get(shell))
        .route("/icons/{name}", get(assets::icon))
        .route("/apps/{app}/icon", get(app_icon))
        .route("/stores/{store}/icons/{app}", get(store_icon))
        .route("/authority.crt", get(authority))
        .route(AUTHORITY_PATH, get(routes_authority))
        .route("/login", post(sign_in))
        .route("/password", post(change_password))
        .route("/view", get(view))
        .route("/act/{kind}", post(act))
        .route("/act/{kind}/{id}", post(act))
        .route("/address", post(change_address))
        .route("/start", post(start))
        .route(STACK, post(act))
        .route("/update", post(update))
        .route(BUNDLE, post(receive_bundle))
        .route("/upload/{node}/{volume}", put(upload))
        .route("/upload/{node}/{volume}/folder", put(upload_folder))
        .route("/content/{node}/{volume}", get(files::routes::content))
        .route("/unpack/{node}/{volume}", post(files::routes::unpack))
        .route("/download/{ticket}", get(download))
        .route("/logs/{kind}/{id}", get(log))
        .route("/shell/containers/{id}", post(shell_in))
        .route("/shell/input/{name}", post(keys))
        .layer(middleware::from_fn_with_state(page.clone(), admit))
        .layer(middleware::from_fn(guard))
        .with_state(page)
}

/// Lifts the limits for unauthenticated clients from a connection with a valid session.
async fn admit(State(page): State<Arc<Page>>, request: Request, next: Next) -> Response {
    let admission = request.extensions().get::<Admission>().cloned();
    let has_token = request.headers().contains_key(header::AUTHORIZATION);
    if let Some(admission) = admission.filter(|admission| has_token && !admission.is_trusted()) {
        let headers = request.headers().clone();
        if page.access.role(&headers).await.is_ok()
            && let Err(refusal) = admission.trust().await
        {
            let close = [(header::CONNECTION, "close")];
            return (refusal_status(&refusal), close, refusal.to_string()).into_response();
        }
    }
    next.run(request).await
}

fn markup(markup: Html) -> Response {
    axum::response::Html(markup.into_string()).into_response()
}

async fn shell(State(page): State<Arc<Page>>, headers: HeaderMap) -> Response {
    let host = host(&headers).filter(|_| page.authority.borrow().is_some());
    let encrypted = host.as_ref().map(by_https);
    let edition = EDITION.to_str().unwrap_or_default();
    markup(html::shell(&page.name(), edition, encrypted.as_deref()))
}

/// The URL of the page by HTTPS, which has the same port. A browser that came by HTTP leaves out port 80, which HTTPS must name.
fn by_https(host: &Authority) -> String {
    format!("https://{}:{}/", host.host(), host.port_u16().unwrap_or(80))
}

/// The icon of a store's app. A store may be private.
async fn store_icon(
    State(page): State<Arc<Page>>,
    Path((store, app)): Path<(String, String)>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    page.access.role(&headers).await?;
    Ok(icon_or_nothing(page.icons.of_store(&store, &app).await))
}

/// The icon of an installed app.
async fn app_icon(
    State(page): State<Arc<Page>>,
    Path(app): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    page.access.role(&headers).await?;
    let state = page.observer.state().await;
    Ok(icon_or_nothing(page.icons.own(&state, &app).await))
}

/// The cluster's CA certificate, for users who want their browser to trust it.
async fn authority(State(page): State<Arc<Page>>) -> Response {
    let certificate = page.authority.borrow().clone();
    let kind = HeaderValue::from_static("application/x-x509-ca-cert");
    match certificate {
        Some(certificate) => ([(header::CONTENT_TYPE, kind)], certificate).into_response(),
        None => {
            Refusal::from(Error::NotFound("This board has no CA certificate.".to_owned())).into_response()
        }
    }
}

/// The certificate of the routes' local authority. It is public, and a phone installs it without signing in.
async fn routes_authority(State(page): State<Arc<Page>>) -> Result<Response, Refusal> {
    // The API's error may name boards, which only users who have signed in may see.
    let unknown =
        |_| Error::Unavailable("This board cannot reach the cluster's leader. Try another board.".to_owned());
    let status: HttpsStatus = page
        .engine
        .call(management::api::https())
        .await
        .map_err(unknown)?;
    let missing =
        || Error::NotFound("The cluster has no local authority until a service has a route.".to_owned());
    let certificate = status.authority.ok_or_else(missing)?.certificate;
    Ok((
        [(header::CONTENT_TYPE, "application/x-x509-ca-cert")],
        certificate,
    )
        .into_response())
}

#[derive(Deserialize)]
struct SignIn {
    password: Hidden<String>,
}

async fn sign_in(
    State(page): State<Arc<Page>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    Form(form): Form<SignIn>,
) -> Result<String, Refusal> {
    let password = form.password.reveal().clone();
    Ok(page.access.sign_in(password, from.ip()).await?)
}

async fn change_password(
    State(page): State<Arc<Page>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    Form(form): Form<NewPassword>,
) -> Result<&'static str, Refusal> {
    let is_own = page.access.change_password(&headers, from.ip(), form).await?;
    Ok(match is_own {
        true => "The password is changed. Sign in with the new one.",
        false => "The password is changed.",
    })
}

/// A place, as soon as it differs from the browser's.
async fn view(
    State(page): State<Arc<Page>>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let query = Fields::parse(query.unwrap_or_default().as_bytes());
    let until = Instant::now() + LONG_POLL_TIMEOUT;
    let (tag, seen) = page.look(&headers, &query).await?;
    if headers.get(header::IF_NONE_MATCH) != Some(&tag) {
        return Ok(tagged(markup(seen), tag));
    }
    // The timeout also covers a slow cluster.
    let changed = tokio::time::timeout_at(until, page.change(&headers, &query, &tag)).await;
    match changed {
        Ok(changed) => {
            let (tag, seen) = changed?;
            Ok(tagged(markup(seen), tag))
        }
        Err(_) => Ok(tagged(StatusCode::NOT_MODIFIED.into_response(), tag)),
    }
}

/// Performs a form's action with the session's role.
async fn act(State(page): State<Arc<Page>>, request: Request) -> Result<Reply, Refusal> {
    // Authenticate before reading the body, which may have files.
    let role = page.access.role(request.headers()).await?;
    let path = request.uri().path().to_owned();
    let body = with_body(request, MAX_ACTION).await?.into_body();
    let form = Fields::parse(
        &axum::body::to_bytes(body, MAX_ACTION)
            .await
            .map_err(Error::internal)?,
    );
    let context = Context::new(page, role);
    // Spawned, so that the action completes if the browser disconnects.
    let done = tokio::spawn(async move {
        let done = actions::act(&context, &path, &form).await;
        // Also after an error, which may have rolled something back.
        context.page.observer.note_change();
        done
    });
    done.await.map_err(Error::internal)?
}

/// Sets or removes the floating address.
async fn change_address(
    State(page): State<Arc<Page>>,
    headers: HeaderMap,
    Form(form): Form<addresses::Form>,
) -> Result<&'static str, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let done = addresses::change(&engine, &form).await?;
    page.observer.note_change();
    Ok(done)
}

/// Starts an app of one service.
async fn start(
    State(page): State<Arc<Page>>,
    headers: HeaderMap,
    Form(form): Form<Start>,
) -> Result<Reply, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let image = image::find(&engine, &form.image).await.map_err(at("image"))?;
    let spec = form.spec(&image)?;
    let typed: model::ServiceSpec = model::json::from_value(&spec).map_err(Error::internal)?;
    let consequences = Box::pin(apps::review_service(&engine, None, &typed)).await?;
    let names = page.observer.names();
    if let Some(question) = consent::question(&names, &consequences, form.agreed.as_deref()) {
        return Ok(question);
    }
    let created = engine.ask(Method::POST, "/services/create", Some(spec)).await;
    created.map_err(|error| form.refusal(error))?;
    page.observer.note_change();
    let message = "It starts once the boards have pulled its image, which may take a few minutes.";
    Ok(Reply::Go(
        consent::told(&names, message.to_owned(), &consequences),
        link(&["apps"]),
    ))
}

/// The form for an update of all boards.
#[derive(Deserialize)]
struct Update {
    act: String,
    #[serde(default)]
    url: String,
    /// The version whose plan was shown.
    #[serde(default)]
    version: String,
}

/// Shows an update's plan, or starts the update.
async fn update(
    State(page): State<Arc<Page>>,
    headers: HeaderMap,
    Form(form): Form<Update>,
) -> Result<Response, Refusal> {
    let role = page.access.role(&headers).await?;
    if form.act != "start" {
        let field = (!form.url.trim().is_empty()).then_some("url");
        let plan = page.updates.check(role, &form.url).await;
        let plan = plan.map_err(|error| mistake(error, field))?;
        return Ok(markup(html::update::plan(&plan)));
    }
    page.updates.start(role, &form.url, &form.version).await?;
    Ok("The update has started.".into_response())
}

/// Receives an update bundle as the request's body.
async fn receive_bundle(State(page): State<Arc<Page>>, request: Request) -> Result<(), Refusal> {
    let role = page.access.role(request.headers()).await?;
    let size = announced(request.headers());
    let size = size.ok_or_else(|| Error::Invalid("The upload has no known size.".to_owned()))?;
    Ok(page.updates.receive(role, size, request.into_body()).await?)
}

/// Passes a request of `assets/files.js` on to the board that has the volume.
async fn upload(
    State(page): State<Arc<Page>>,
    Path((node, volume)): Path<(String, String)>,
    request: Request,
) -> Result<Json<UploadStatus>, Refusal> {
    let engine = page.engine.with_role(page.access.role(request.headers()).await?);
    let query = httpd::query(request.uri());
    let call = management::api::upload_file(&node, &volume, &FileUpload::parse(|name| query.text(name))?);
    Ok(Json(engine.put(call, Upload::stream(request.into_body())).await?))
}

/// Makes an empty folder of an upload. Other folders are made with their files.
async fn upload_folder(
    State(page): State<Arc<Page>>,
    Path((node, volume)): Path<(String, String)>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Json<UploadStatus>, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let query = httpd::Query::read(query.as_deref());
    let change = FileChange::MakeFolder(query.text_or_empty("path").to_owned());
    engine
        .call(management::api::change_files(&node, &volume, None, &change))
        .await?;
    Ok(Json(UploadStatus {
        received: 0,
        is_done: true,
    }))
}

/// Streams the file of a ticket. Its connection gets the limits of a session, as a download takes long.
async fn download(
    State(page): State<Arc<Page>>,
    Path(ticket): Path<String>,
    request: Request,
) -> Result<Response, Refusal> {
    let download = page.downloads.find(&ticket)?;
    let range = request.headers().get(header::RANGE).cloned();
    if let Some(admission) = request
        .extensions()
        .get::<Admission>()
        .filter(|admission| !admission.is_trusted())
        .cloned()
    {
        admission
            .trust()
            .await
            .map_err(|refusal| Error::Unavailable(refusal.to_string()))?;
    }
    Ok(download.respond(range).await?)
}

/// The last lines of a log with their times, followed by new lines. With the query `download`: more lines, and no new ones.
async fn log(
    State(page): State<Arc<Page>>,
    Path((kind, id)): Path<(String, String)>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let role = page.access.role(&headers).await?;
    let follows = query.as_deref() != Some("download");
    let lines = if follows {
        "follow=1&tail=1000"
    } else {
        "tail=100000"
    };
    // The details of a service's line name its board.
    let details = u8::from(follows && kind == "services");
    let path = actions::path(&kind, &id)?;
    let path = format!("{path}/logs?stdout=1&stderr=1&timestamps=1&details={details}&{lines}");
    let pieces = page.engine.with_role(role).log_text(&path).await?;
    // When the stream ends, the browser reloads the log, which disturbs a user who is reading or selecting text.
    let more = async move {
        if follows {
            page.log_goes_on(&id).await;
        }
    };
    let pieces = pieces.chain(futures::stream::once(more).filter_map(|()| std::future::ready(None)));
    let body = Body::from_stream(pieces.take_until(tokio::time::sleep(LOG_TIMEOUT)));
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    Ok(([(header::CONTENT_TYPE, text)], body).into_response())
}

/// Opens a shell in a container, and streams its output while the session is valid.
async fn shell_in(
    State(page): State<Arc<Page>>,
    Path(id): Path<String>,
    headers: HeaderMap,
    Form(size): Form<Size>,
) -> Result<Response, Refusal> {
    let role = page.access.role(&headers).await?;
    if role < AccessRole::Admin {
        return Err(Error::Forbidden("A shell needs the role admin.".to_owned()).into());
    }
    let path = actions::path("containers", &id)?;
    let state = page.observer.state().await;
    let board = tasks::board_with(&state, &id);
    let (engine, shells) = (page.engine.with_role(role), page.shells.clone());
    // Spawned, so that it completes if the browser disconnects: an abandoned shell can only be ended once it has started.
    let opening = tokio::spawn(async move { shells.open(engine, board, &path, size).await });
    let shell = opening.await.map_err(Error::internal)??;
    let name = HeaderValue::try_from(&shell.name).map_err(Error::internal)?;
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    let signed_out = async move {
        while page.access.role(&headers).await.is_ok() {
            tokio::time::sleep(SESSION_CHECK_INTERVAL).await;
        }
    };
    let body = Body::from_stream(shell.output().take_until(Box::pin(signed_out)));
    let headers = [
        (header::CONTENT_TYPE, text),
        (HeaderName::from_static("shell"), name),
    ];
    Ok((headers, body).into_response())
}

/// Takes what was typed in a shell.
async fn keys(
    State(page): State<Arc<Page>>,
    Path(name): Path<String>,
    headers: HeaderMap,
    keys: Bytes,
) -> Result<(), Refusal> {
    if page.access.role(&headers).await? < AccessRole::Admin {
        return Err(Error::Forbidden("A shell needs the role admin.".to_owned()).into());
    }
    Ok(page.shells.input(&name, keys).await?)
}

#[cfg(test)]
#[path = "routes_tests.rs"]
mod tests;
