//! The sign-in before a route: a form that asks for the cluster's password for routes.
//!
//! The form is posted to the wanted path below [`FORM_PATH`], which no program gets. A right password leads back to that path.

mod session;

use crate::body::Reply;
use crate::handler::text;
use crate::visitor::Visitor;
use admission::SignInThrottle;
use http::header::{self, HeaderValue};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{Method, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use maud::{DOCTYPE, PreEscaped, html};
use model::password::Check;
use model::{Hidden, Timestamp};
use session::{Scope, Sessions};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

const FORM_PATH: &str = "/.bramble/sign-in";
/// The largest form, in bytes.
const MAX_FORM: usize = 2048;
/// For the form's arrival, and for the checks of earlier forms.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The rounds of a check between two turns of other requests: about a millisecond on a Pi 3.
const ROUNDS_AT_ONCE: u32 = 200;
const STYLE: &str = ":root{color-scheme:light dark}body{font:1rem system-ui;max-width:20rem;margin:20vh auto 0;padding:1rem}\
    h1{font-size:1.4rem;overflow-wrap:anywhere}input,button{font:inherit;box-sizing:border-box;width:100%;margin:.4rem 0;padding:.6rem}";

/// The password, and the wrong guesses so far.
#[derive(Default)]
pub struct SignIn {
    password: Option<(Hidden<String>, Sessions)>,
    /// Of the internet and of the LAN. Each is locked during a check, so the internet can't lock the LAN out, nor guess in parallel.
    guesses: Arc<[Mutex<SignInThrottle>; 2]>,
}

/// Why a visitor gets the form.
enum Refusal {
    NoSession,
    WrongPassword,
    Wait(Duration),
    NoPassword,
    NoTls,
}

impl SignIn {
    /// The same guesses with the record of another password.
    pub fn updated(&self, record: Option<Hidden<String>>) -> Self {
        let sessions = record.as_ref().map(|record| Sessions::of(record.reveal()));
        Self {
            password: record.zip(sessions),
            guesses: self.guesses.clone(),
        }
    }

    /// True if a request may pass to the program. Removes its session from the headers.
    pub fn admits(&self, name: &str, open_paths: &[String], visitor: Visitor, head: &mut Parts) -> bool {
        let (tokens, path) = (session::take_tokens(&mut head.headers), head.uri.path());
        let (scope, now) = (
            Scope {
                name,
                is_tls: visitor.is_tls,
            },
            Timestamp::now().as_second(),
        );
        let has_session =
            |(_, sessions): &(_, Sessions)| tokens.iter().any(|token| sessions.accepts(token, scope, now));
        !path.starts_with(FORM_PATH)
            && (is_open(path, open_paths) || self.password.as_ref().is_some_and(has_session))
    }

    /// Answers a request that was not admitted.
    pub async fn answer(
        &self,
        name: &str,
        visitor: Visitor,
        head: &Parts,
        body: Incoming,
    ) -> Response<Reply> {
        let asked = head.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        let posted = asked.strip_prefix(FORM_PATH);
        // Browsers take a path with two slashes for another site.
        let target = format!("/{}", posted.unwrap_or(asked).trim_start_matches(['/', '\\']));
        let refusal = match &self.password {
            None => Refusal::NoPassword,
            Some(_) if !visitor.is_on_lan && !visitor.is_tls => Refusal::NoTls,
            Some((record, sessions)) if posted.is_some() && head.method == Method::POST => {
                match self.check(record, visitor, body).await {
                    Ok(()) => {
                        let scope = Scope {
                            name,
                            is_tls: visitor.is_tls,
                        };
                        return welcome(sessions.begin(scope, Timestamp::now().as_second()), target);
                    }
                    Err(refusal) => refusal,
                }
            }
            Some(_) => Refusal::NoSession,
        };
        form(name, &target, &refusal)
    }

    async fn check(&self, record: &Hidden<String>, visitor: Visitor, body: Incoming) -> Result<(), Refusal> {
        let form = timeout(TIMEOUT, Limited::new(body, MAX_FORM).collect()).await;
        let form = form
            .ok()
            .and_then(Result::ok)
            .ok_or(Refusal::NoSession)?
            .to_bytes();
        let (_, password) = form_urlencoded::parse(&form)
            .find(|(name, _)| name == "password")
            .ok_or(Refusal::NoSession)?;
        let turn = timeout(TIMEOUT, self.guesses[usize::from(visitor.is_on_lan)].lock()).await;
        let mut guesses = turn.map_err(|_| Refusal::Wait(TIMEOUT))?;
        if let Some(wait) = guesses.wait(visitor.address, Instant::now()) {
            return Err(Refusal::Wait(wait));
        }
        // Counted first, because a client that hangs up cancels the check.
        guesses.wrong(visitor.address, Instant::now());
        let mut check = Check::begin(record.reveal(), &password).ok_or(Refusal::WrongPassword)?;
        loop {
            match check.advance(ROUNDS_AT_ONCE) {
                None => tokio::task::yield_now().await,
                Some(false) => return Err(Refusal::WrongPassword),
                Some(true) => break,
            }
        }
        guesses.right(visitor.address);
        Ok(())
    }
}

/// True for a path at or below an open one, unless a program could decode or normalize it into another path.
fn is_open(path: &str, open_paths: &[String]) -> bool {
    let is_below = |open: &String| {
        path.strip_prefix(open.as_str())
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let is_ambiguous = || {
        let path = path.to_ascii_lowercase();
        ["..", "\\", "%2e", "%2f", "%5c", "%25", "%0"]
            .iter()
            .any(|part| path.contains(part))
    };
    open_paths.iter().any(is_below) && !is_ambiguous()
}

fn welcome(cookie: String, target: String) -> Response<Reply> {
    let mut response = text(StatusCode::SEE_OTHER, "Signed in.\n");
    for (name, value) in [(header::SET_COOKIE, cookie), (header::LOCATION, target)] {
        response
            .headers_mut()
            .extend(HeaderValue::try_from(value).ok().map(|value| (name, value)));
    }
    response
}

fn form(name: &str, target: &str, refusal: &Refusal) -> Response<Reply> {
    let (status, note) = match refusal {
        Refusal::NoSession => (StatusCode::UNAUTHORIZED, String::new()),
        Refusal::WrongPassword => (StatusCode::UNAUTHORIZED, "The password is wrong.".to_owned()),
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
    };
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Sign in to " (name) }
                style { (PreEscaped(STYLE)) }
            }
            body { main {
                h1 { "Sign in to " (name) }
                @if !note.is_empty() { p role="alert" { (note) } }
                @if status != StatusCode::FORBIDDEN {
                    form method="post" action={ (FORM_PATH) (target) } {
                        label { "Password for apps" input type="password" name="password" autocomplete="current-password" required autofocus; }
                        button { "Sign in" }
                    }
                }
            } }
        }
    };
    let mut response = text(status, page.into_string());
    for (name, value) in [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (
            header::CONTENT_SECURITY_POLICY,
            "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'",
        ),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_spelling_leads_out_of_an_open_path() {
        let open = ["/api".to_owned()];
        for path in ["/api", "/api/", "/api/albums/my%20cat.jpg"] {
            assert!(is_open(path, &open), "{path}");
        }
        for path in [
            "/",
            "/apis",
            "//api",
            "/api/../admin",
            "/api/%2E%2e/admin",
            "/api/.%252e/admin",
            "/api/.%09./admin",
            "/api/..;/admin",
        ] {
            assert!(!is_open(path, &open), "{path}");
        }
    }
}
