//! The page's routes.

use crate::access::{Access, NewPassword, Settings};
use crate::actions;
use crate::addresses;
use crate::assets::{self, EDITION, tag, tagged};
use crate::boards::gauges;
use crate::cluster::{ClusterState, Observer};
use crate::guard::{BUNDLE, STACK, guard, host, with_body};
use crate::history::{self, Day, History};
use crate::html;
use crate::image;
use crate::logs::{Frames, RAW};
use crate::refusal::{Refusal, at, mistake};
use crate::shell::{Shells, Size};
use crate::stack::{self, Stacks};
use crate::start::Start;
use crate::tasks;
use crate::update::Updates;
use axum::body::Body;
use axum::extract::{ConnectInfo, FromRequest as _, Path, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use bytes::Bytes;
use futures::StreamExt as _;
use maud::Markup;
use model::https::{AUTHORITY_PATH, HTTPS_ROUTE, HttpsStatus};
use model::{AccessRole, Hidden, Timestamp};
use parking_lot::Mutex;
use serde::Deserialize;
use server::http::body::announced;
use server::http::{Admission, refusal_status};
use server::{Engine, Error};
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Timeout of a long poll. Soon after this time, the browser reports the board as unreachable.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(8);
/// How often a long poll checks for a change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long one request follows a log. The next request checks the session again.
const LOG_TIMEOUT: Duration = Duration::from_secs(600);

/// How often a shell's session is checked.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Largest stack file, as a form, in bytes.
const MAX_FILE: usize = 256 << 10;

/// The state that all routes share.
struct Page {
    name: String,
    engine: Engine,
    access: Access,
    observer: Observer,
    stacks: Stacks,
    shells: Shells,
    updates: Updates,
    authority: watch::Receiver<Option<String>>,
    history: Mutex<History>,
}

/// The page, as a client of `engine_api` ([`server::router`]). Requests must carry their source address ([`ConnectInfo`]).
///
/// # Errors
/// If the system cannot provide random numbers.
pub fn router(settings: Settings, engine_api: Router) -> Result<Router, String> {
    let engine = Engine::new(engine_api.clone(), AccessRole::View);
    let name = settings.cluster.clone();
    let page = Arc::new(Page {
        name: name.unwrap_or_else(|| settings.hostname.clone()),
        observer: Observer::new(&engine),
        stacks: Stacks::new(engine_api, &settings.run_dir),
        shells: Shells::default(),
        updates: Updates::new(&settings.state_dir, &settings.socket),
        authority: settings.authority.clone(),
        history: Mutex::default(),
        access: Access::new(settings, &engine)?,
        engine,
    });
    tokio::spawn(keep_history(Arc::downgrade(&page)));
    Ok(assets::routes()
        .route("/", get(shell))
        .route("/authority.crt", get(authority))
        .route(AUTHORITY_PATH, get(routes_authority))
        .route("/login", post(sign_in))
        .route("/password", post(change_password))
        .route("/view", get(view))
        .route("/panel/{kind}/{id}", get(panel))
        .route("/act/{kind}/{id}", post(act))
        .route("/address", post(change_address))
        .route("/start", post(start))
        .route(STACK, post(start_stack))
        .route("/update", post(update))
        .route(BUNDLE, post(receive_bundle))
        .route("/logs/{kind}/{id}", get(log))
        .route("/shell/containers/{id}", post(shell_in))
        .route("/shell/input/{name}", post(keys))
        .layer(middleware::from_fn_with_state(page.clone(), admit))
        .layer(middleware::from_fn(guard))
        .with_state(page))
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

fn markup(markup: Markup) -> Response {
    axum::response::Html(markup.into_string()).into_response()
}

async fn shell(State(page): State<Arc<Page>>, headers: HeaderMap) -> Response {
    let host = host(&headers).filter(|_| page.authority.borrow().is_some());
    let encrypted = host.as_ref().map(by_https);
    let edition = EDITION.to_str().unwrap_or_default();
    markup(html::shell(&page.name, edition, encrypted.as_deref()))
}

/// The URL of the page by HTTPS, which has the same port. A browser that came by HTTP leaves out port 80, which HTTPS must name.
fn by_https(host: &Authority) -> String {
    format!("https://{}:{}/", host.host(), host.port_u16().unwrap_or(80))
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
    let status: HttpsStatus = page.engine.get(HTTPS_ROUTE).await.map_err(unknown)?;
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

/// The overview, as soon as it differs from the browser's.
async fn view(State(page): State<Arc<Page>>, headers: HeaderMap) -> Result<Response, Refusal> {
    let host = host(&headers).map(|authority| authority.host().trim_matches(['[', ']']).to_owned());
    let host = host.unwrap_or_default();
    let until = Instant::now() + LONG_POLL_TIMEOUT;
    let (tag, seen) = page.look(&headers, &host).await?;
    if headers.get(header::IF_NONE_MATCH) != Some(&tag) {
        return Ok(tagged(markup(seen), tag));
    }
    // The timeout also covers a slow cluster.
    let changed = tokio::time::timeout_at(until, page.change(&headers, &host, &tag)).await;
    match changed {
        Ok(changed) => {
            let (tag, seen) = changed?;
            Ok(tagged(markup(seen), tag))
        }
        Err(_) => Ok(tagged(StatusCode::NOT_MODIFIED.into_response(), tag)),
    }
}

/// Records the boards' readings until the page is dropped.
async fn keep_history(page: Weak<Page>) {
    loop {
        let Some(page) = page.upgrade() else { return };
        let state = page.observer.state().await;
        page.history.lock().note(&state);
        drop(page);
        tokio::time::sleep(history::SAMPLE_INTERVAL).await;
    }
}

impl Page {
    /// A board's last 24 hours; empty for other objects.
    fn days(&self, state: &ClusterState, board: &str) -> Vec<Day> {
        let report = state.reports.iter().find(|(id, _)| id.as_str() == board);
        let now = report.map(|(_, report)| gauges(report)).unwrap_or_default();
        self.history.lock().days(board, &now)
    }

    /// The overview now, and its tag. `host`: the name by which the browser reaches this board.
    async fn look(&self, headers: &HeaderMap, host: &str) -> Result<(HeaderValue, Markup), Error> {
        let role = self.access.role(headers).await?;
        let state = self.observer.state().await;
        let seen = html::overview(&state, role, host, Timestamp::now());
        Ok((tag(&seen.0), seen))
    }

    /// The overview, as soon as its tag differs from `known`.
    async fn change(
        &self,
        headers: &HeaderMap,
        host: &str,
        known: &HeaderValue,
    ) -> Result<(HeaderValue, Markup), Error> {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (tag, seen) = self.look(headers, host).await?;
            if tag != *known {
                return Ok((tag, seen));
            }
        }
    }

    /// Returns when a container can write more output: at once, unless it has exited.
    async fn log_goes_on(&self, id: &str) {
        loop {
            let state = self.observer.state().await;
            let container = state.containers.iter().find(|container| container.id == id);
            let has_ended = |state: &str| ["created", "exited", "dead"].contains(&state);
            if !container.is_some_and(|container| has_ended(&container.state)) {
                return;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

/// An object in detail.
async fn panel(
    State(page): State<Arc<Page>>,
    Path((kind, id)): Path<(String, String)>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let role = page.access.role(&headers).await?;
    // Update errors contain the bundle's URL, which may include a password.
    if kind == "update" && role == AccessRole::Admin {
        return Ok(markup(html::update::panel(page.updates.progress().as_ref())));
    }
    let state = page.observer.state().await;
    let days = page.days(&state, &id);
    let panel = html::panel(&state, role, (&kind, &id), &days, Timestamp::now());
    match (panel, &state.silence) {
        (Some(panel), _) => Ok(markup(panel)),
        // The object may still exist, so the browser keeps showing it.
        (None, Some(silence)) => Err(Error::Unavailable(silence.clone()).into()),
        (None, None) => Err(Error::NotFound("This item does not exist any more.".to_owned()).into()),
    }
}

/// Performs a form's action with the session's role.
async fn act(
    State(page): State<Arc<Page>>,
    Path((kind, id)): Path<(String, String)>,
    headers: HeaderMap,
    Form(form): Form<actions::Form>,
) -> Result<String, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let field = form.field();
    // Spawned, so that the action completes if the browser disconnects.
    let done = tokio::spawn(async move { actions::act(&engine, &kind, &id, &form).await }).await;
    // Also after an error, which may have rolled something back.
    page.observer.note_change();
    done.map_err(Error::internal)?
        .map_err(|error| mistake(error, field))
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

/// Starts a service.
async fn start(
    State(page): State<Arc<Page>>,
    headers: HeaderMap,
    Form(form): Form<Start>,
) -> Result<&'static str, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let image = image::find(&engine, &form.image).await.map_err(at("image"))?;
    let created = engine
        .ask(Method::POST, "/services/create", Some(form.spec(&image)?))
        .await;
    created.map_err(Start::refusal)?;
    page.observer.note_change();
    Ok("It starts once the boards have pulled its image, which may take a few minutes.")
}

/// Shows the effects of a stack, or starts it.
async fn start_stack(State(page): State<Arc<Page>>, request: Request) -> Result<Response, Refusal> {
    // Authenticate before reading the body: files may be larger than forms.
    let role = page.access.role(request.headers()).await?;
    let form = Form::<stack::Form>::from_request(with_body(request, MAX_FILE).await?, &()).await;
    let Form(mut form) = form.map_err(|error| Error::Invalid(error.to_string()))?;
    if form.remove("act").as_deref() != Some("start") {
        return Ok(markup(html::plan(&page.stacks.check(role, form).await?)));
    }
    let ready = form.get("ready").and_then(|id| stack::find(id));
    let board = form.get("BOARD").map_or("BOARD", String::as_str);
    let hints = ready.map(|ready| ready.hints_for(board));
    page.stacks.start(role, form).await?;
    page.observer.note_change();
    let mut answer =
        vec!["It starts once the boards have pulled its images, which may take a few minutes.".to_owned()];
    answer.extend(hints.unwrap_or_default());
    Ok(answer.join(" ").into_response())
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
        let field = Some("url").filter(|_| !form.url.trim().is_empty());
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

/// The last lines of a log, followed by new lines.
async fn log(
    State(page): State<Arc<Page>>,
    Path((kind, id)): Path<(String, String)>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let role = page.access.role(&headers).await?;
    let path = actions::path(&kind, &id)? + "/logs?follow=1&stdout=1&stderr=1&tail=200";
    let answer = page.engine.with_role(role).open(Method::GET, &path, None).await?;
    let kind = answer.headers().get(header::CONTENT_TYPE);
    let mut frames = (kind != Some(&HeaderValue::from_static(RAW))).then(Frames::default);
    let pieces = answer.into_body().into_data_stream().map(move |piece| {
        piece.map(|piece| match &mut frames {
            Some(frames) => frames.text(piece),
            None => piece,
        })
    });
    // When the stream ends, the browser reloads the log, which disturbs a user who is reading or selecting text.
    let more = async move { page.log_goes_on(&id).await };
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
