//! The responses that the sign-in shows to browsers. Pure.

use super::endpoints::{SESSION, SIGN_IN, SIGN_OUT};
use crate::body::Reply;
use crate::handler::text;
use guestpages::{Face, POLICY};
use http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderValue, IntoHeaderName};
use http::{Response, StatusCode};
use maud::{Html, html};
use std::time::Duration;

/// Posts each session to its name, and follows the page's link. A name that does not answer delays that only briefly.
const HAND_OVER: &str = "
    const posts = [...document.querySelectorAll('data')].map(({ value, dataset }) => {
        const url = Object.assign(new URL(dataset.url, location.href), { port: location.port });
        return fetch(url, { method: 'POST', body: value, mode: 'no-cors', credentials: 'include', keepalive: true });
    });
    const patience = new Promise(resolve => setTimeout(resolve, 3000));
    Promise.race([Promise.allSettled(posts), patience]).then(() => location.replace(document.links[0].href));";
/// Takes over at once, reloads the app's windows, and leaves their requests to the network.
const STAND_IN_WORKER: &str = "
    oninstall = () => skipWaiting();
    onactivate = event => event.waitUntil(clients.matchAll().then(all => all.forEach(client => client.navigate(client.url.split('#')[0]))));";

/// Why a request does not pass.
pub enum Refusal {
    NoSession,
    WrongPassword,
    WrongToken,
    Wait(Duration),
    NoPassword,
    NoTls,
    AmbiguousPath,
}

/// Sets a header, unless the value is invalid.
pub fn with(mut response: Response<Reply>, name: impl IntoHeaderName, value: &str) -> Response<Reply> {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(name, value);
    }
    response
}

/// The form, or a line of text for a client that shows no HTML.
pub fn form(face: &Face, name: &str, target: &str, refusal: &Refusal, shows_html: bool) -> Response<Reply> {
    let (status, note) = match refusal {
        Refusal::NoSession => (StatusCode::UNAUTHORIZED, String::new()),
        Refusal::WrongPassword => (StatusCode::UNAUTHORIZED, "The password is wrong.".to_owned()),
        Refusal::WrongToken => (
            StatusCode::UNAUTHORIZED,
            "The token is wrong, revoked, or for another app.".to_owned(),
        ),
        Refusal::Wait(time) => (
            StatusCode::TOO_MANY_REQUESTS,
            format!("Too many attempts. Try again in {} s.", time.as_secs() + 1),
        ),
        Refusal::NoPassword => (
            StatusCode::FORBIDDEN,
            "Nobody can sign in until an administrator sets the password for apps.".to_owned(),
        ),
        Refusal::NoTls => (
            StatusCode::FORBIDDEN,
            "Signing in from the internet needs HTTPS.".to_owned(),
        ),
        Refusal::AmbiguousPath => {
            return text(
                StatusCode::BAD_REQUEST,
                "The path may decode to a segment \"..\", so it is not exempt from the sign-in.\n",
            );
        }
    };
    if !shows_html {
        let line = if note.is_empty() {
            "Sign in first."
        } else {
            note.as_str()
        };
        return text(status, format!("{line}\n"));
    }
    let content = html! {
        @if !note.is_empty() { p role="alert" { (note) } }
        @if status != StatusCode::FORBIDDEN {
            form method="post" action={ (SIGN_IN) (target) } {
                label { "Password for apps" input type="password" name="password" autocomplete="current-password" required autofocus; }
                button { "Sign in" }
            }
            p { small { "To sign out later, open " (name) (SIGN_OUT) } }
        }
    };
    page(status, face, &format!("Sign in to {}", face.title), content)
}

pub fn sign_out(face: &Face) -> Response<Reply> {
    let content = html! { form method="post" action=(SIGN_OUT) { button { "Sign out" } } };
    page(
        StatusCode::OK,
        face,
        &format!("Sign out of {}", face.title),
        content,
    )
}

pub fn signed_out(face: &Face) -> Response<Reply> {
    let content = html! { a href="/" { "Sign in again" } };
    page(
        StatusCode::OK,
        face,
        &format!("Signed out of {}", face.title),
        content,
    )
}

/// Signs the browser in at other names, each with its session, on the way to `target`.
pub fn hand_over(face: &Face, target: &str, sessions: &[(&str, String)]) -> Response<Reply> {
    let content = html! {
        a href=(target) { "Continue" }
        @for (name, session) in sessions { data value=(session) data-url={ "//" (name) (SESSION) } {} }
        script { (Html::from_already_escaped_const(HAND_OVER)) }
    };
    let policy = format!("{POLICY}; script-src 'unsafe-inline'; connect-src *");
    with(
        page(StatusCode::OK, face, "Signed in", content),
        CONTENT_SECURITY_POLICY,
        &policy,
    )
}

/// The answer when a browser without a session looks for an update of an app's service worker. That worker would go on answering from its
/// cache, and hide the form. The app's data and push subscription stay, and its own worker returns with the first update after the sign-in.
pub fn stand_in_worker() -> Response<Reply> {
    let response = with(
        text(StatusCode::OK, STAND_IN_WORKER),
        CONTENT_TYPE,
        "text/javascript",
    );
    with(response, "service-worker-allowed", "/")
}

pub fn page(status: StatusCode, face: &Face, heading: &str, content: Html) -> Response<Reply> {
    let response = with(
        text(status, guestpages::card(face, heading, content)),
        CONTENT_TYPE,
        "text/html; charset=utf-8",
    );
    with(response, CONTENT_SECURITY_POLICY, POLICY)
}
