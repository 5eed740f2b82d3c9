//! The sign-in's own paths, which no program gets.

use super::pages::{self, Refusal};
use super::session::{self, Scope};
use super::{Password, SignIn, Visit};
use crate::body::{Reply, read_small};
use crate::handler::text;
use http::header::{ACCEPT, HeaderValue, LOCATION, SET_COOKIE, USER_AGENT, WWW_AUTHENTICATE};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{Method, Response, StatusCode};
use hyper::body::Incoming;
use model::Timestamp;
use model::password::Check;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The form is posted to the wanted path below this path. A right password leads back to the wanted path.
pub const SIGN_IN: &str = "/.bramble/sign-in";
pub const SIGN_OUT: &str = "/.bramble/sign-out";
/// Takes a session that was begun at another name of the app, and sets its cookie.
pub const SESSION: &str = "/.bramble/session";
/// The largest form, in bytes.
const MAX_FORM: usize = 2048;
/// For the checks of earlier forms.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The rounds of a check between two turns of other requests: about a millisecond on a Pi 3.
const ROUNDS_AT_ONCE: u32 = 200;

pub fn is_own(path: &str) -> bool {
    path.starts_with(SIGN_IN) || [SIGN_OUT, SESSION].contains(&path)
}

/// Every browser's `User-Agent` names Gecko. The headers `Sec-Fetch-*` would not do, as plain HTTP lacks them.
fn is_browser(head: &Parts) -> bool {
    let agent = head.headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    agent.is_some_and(|agent| agent.contains("Gecko"))
}

impl SignIn {
    /// Answers a request that was stopped.
    pub async fn answer(
        &self,
        visit: Visit<'_>,
        refusal: Refusal,
        mut head: Parts,
        body: Incoming,
    ) -> Response<Reply> {
        let asked = head.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        // Browsers take a path with two slashes for another site.
        let target = format!(
            "/{}",
            asked
                .strip_prefix(SIGN_IN)
                .unwrap_or(asked)
                .trim_start_matches(['/', '\\'])
        );
        let (cookies, is_post) = (
            session::take_cookies(&mut head.headers),
            head.method == Method::POST,
        );
        let answer = match head.uri.path() {
            _ if visit.is_exposed() => Err(Refusal::NoTls),
            SIGN_OUT if is_post => Ok(self.sign_out(visit, &cookies)),
            SIGN_OUT => Ok(pages::sign_out(&visit.face())),
            SESSION if is_post => self.adopt(visit, body).await,
            path if is_post && path.starts_with(SIGN_IN) => {
                self.sign_in(visit, &target, is_browser(&head), body).await
            }
            _ if head.headers.contains_key("service-worker") => Ok(pages::stand_in_worker()),
            _ => Err(refusal),
        };
        answer.unwrap_or_else(|refusal| self.refuse(visit, refusal, &target, &head))
    }

    fn refuse(&self, visit: Visit<'_>, refusal: Refusal, target: &str, head: &Parts) -> Response<Reply> {
        let known = self.credentials.borrow();
        // Git and WebDAV clients send credentials only after a challenge. A browser would show a dialog in place of the form.
        let challenges = !is_browser(head)
            && known
                .tokens
                .0
                .iter()
                .any(|token| token.opens(visit.guard.app.as_deref()));
        let refusal = match refusal {
            Refusal::NoSession if known.password.is_none() && !challenges => Refusal::NoPassword,
            other => other,
        };
        let accepted = head.headers.get(ACCEPT).and_then(|types| types.to_str().ok());
        let shows_html = is_browser(head) || accepted.is_some_and(|types| types.contains("text/html"));
        let response = pages::form(&visit.face(), visit.name, target, &refusal, shows_html);
        match challenges && response.status() == StatusCode::UNAUTHORIZED {
            true => pages::with(response, WWW_AUTHENTICATE, "Basic realm=\"Bramble token\""),
            false => response,
        }
    }

    async fn sign_in(
        &self,
        visit: Visit<'_>,
        target: &str,
        is_browser: bool,
        body: Incoming,
    ) -> Result<Response<Reply>, Refusal> {
        let password = self.credentials.borrow().password.clone();
        let password = password.ok_or(Refusal::NoPassword)?;
        let form = read_small(body, MAX_FORM).await.ok_or(Refusal::NoSession)?;
        let (_, typed) = form_urlencoded::parse(&form)
            .find(|(name, _)| name == "password")
            .ok_or(Refusal::NoSession)?;
        self.check(&password, &typed, visit).await?;
        let id = session::begin(Timestamp::now().as_second());
        let signed = |name: &str| {
            password.sessions.sign(
                id,
                Scope {
                    name,
                    is_tls: visit.visitor.is_tls,
                },
            )
        };
        // A page's calls to its app's other names can't show the form.
        let others = visit
            .site
            .guarded_names(visit.guard, visit.visitor.is_on_lan)
            .into_iter();
        let others = others.filter(|other| is_browser && session::are_siblings(visit.name, other));
        let others: Vec<(&str, String)> = others.map(|other| (other, signed(other))).collect();
        let response = match others.is_empty() {
            true => pages::with(text(StatusCode::SEE_OTHER, "Signed in.\n"), LOCATION, target),
            false => pages::hand_over(&visit.face(), target, &others),
        };
        Ok(pages::with(
            response,
            SET_COOKIE,
            &session::set_cookie(&signed(visit.name), visit.scope()),
        ))
    }

    async fn check(&self, password: &Password, typed: &str, visit: Visit<'_>) -> Result<(), Refusal> {
        let visitor = visit.visitor;
        let turn = timeout(TIMEOUT, self.throttles[usize::from(visitor.is_on_lan)].lock()).await;
        let mut throttle = turn.map_err(|_| Refusal::Wait(TIMEOUT))?;
        if let Some(wait) = throttle.wait(visitor.address, Instant::now()) {
            return Err(Refusal::Wait(wait));
        }
        // Counted first, because a client that hangs up cancels the check.
        throttle.wrong(visitor.address, Instant::now());
        let mut check = Check::begin(password.record.reveal(), typed).ok_or(Refusal::WrongPassword)?;
        loop {
            match check.advance(ROUNDS_AT_ONCE) {
                None => tokio::task::yield_now().await,
                Some(true) => break,
                Some(false) => {
                    self.note_guess(visit, "password");
                    return Err(Refusal::WrongPassword);
                }
            }
        }
        throttle.right(visitor.address);
        Ok(())
    }

    async fn adopt(&self, visit: Visit<'_>, body: Incoming) -> Result<Response<Reply>, Refusal> {
        let sent = read_small(body, MAX_FORM).await.ok_or(Refusal::NoSession)?;
        let sent = [String::from_utf8_lossy(&sent).into_owned()];
        let (id, password) = self.session(&sent, visit.scope()).ok_or(Refusal::NoSession)?;
        let cookie = session::set_cookie(&password.sessions.sign(id, visit.scope()), visit.scope());
        Ok(pages::with(text(StatusCode::OK, ""), SET_COOKIE, &cookie))
    }

    /// Ends the sessions of both schemes. Other sites can't sign a browser out, as their posts lack the cookies.
    fn sign_out(&self, visit: Visit<'_>, cookies: &[String]) -> Response<Reply> {
        let mut response = pages::signed_out(&visit.face());
        for is_tls in [false, true] {
            let scope = Scope {
                name: visit.name,
                is_tls,
            };
            if let Some((id, _)) = self.session(cookies, scope) {
                self.credentials.send_modify(|known| known.signed_out.insert(id));
                self.news.notify_one();
                let removal = HeaderValue::try_from(session::set_cookie("", scope)).ok();
                response
                    .headers_mut()
                    .extend(removal.map(|value| (SET_COOKIE, value)));
            }
        }
        response
    }
}
