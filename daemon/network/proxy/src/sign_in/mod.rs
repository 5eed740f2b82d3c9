//! The sign-in before a route. Browsers give the cluster's password for routes and get a session; other programs send a token.
//!
//! [`SignIn::judge`] decides on each request. [`SignIn::answer`] serves the requests that do not pass, and the sign-in's own paths.

pub mod anonymous;
mod endpoints;
mod guesses;
pub mod pages;
mod paths;
mod session;
pub mod token;

pub use pages::Refusal;

use crate::site::Site;
use crate::table::Guard;
use crate::visitor::Visitor;
use admission::SignInThrottle;
use anonymous::Anonymous;
use guesses::Guesses;
use guestpages::Face;
use http::request::Parts;
use model::sign_in::{SessionId, SignedOut, Tokens};
use model::{Hidden, Timestamp};
use session::{Scope, Sessions};
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::Instant;

/// Completes when the session or token of an admitted request is no longer valid.
pub type Revocation = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The state of the sign-in, which outlives tables.
#[derive(Default)]
pub struct SignIn {
    credentials: watch::Sender<Credentials>,
    /// Of the internet and of the LAN. Each is locked during a check, so the internet can't lock the LAN out, nor guess in parallel.
    throttles: [Mutex<SignInThrottle>; 2],
    guesses: parking_lot::Mutex<Guesses>,
    /// Notified when [`Self::take_report`] has news for the daemon.
    pub news: Notify,
}

#[derive(Default)]
struct Credentials {
    password: Option<Arc<Password>>,
    tokens: Tokens,
    /// The cluster's list, with the sign-outs at this board.
    signed_out: SignedOut,
    /// True while the cluster's list lacks some of those.
    has_unstored: bool,
}

struct Password {
    record: Hidden<String>,
    sessions: Sessions,
}

/// A request's visitor and route.
#[derive(Clone, Copy)]
pub struct Visit<'a> {
    pub site: &'a Site,
    pub name: &'a str,
    pub guard: &'a Guard,
    pub visitor: Visitor,
}

impl Visit<'_> {
    fn face(&self) -> Face {
        self.site.face(self.name, self.visitor.is_on_lan)
    }

    fn scope(&self) -> Scope<'_> {
        Scope {
            name: self.name,
            is_tls: self.visitor.is_tls,
        }
    }

    /// True if a secret would cross the internet in the clear.
    fn is_exposed(&self) -> bool {
        !self.visitor.is_on_lan && !self.visitor.is_tls
    }
}

/// The decision on a request.
pub enum Verdict {
    /// It passes to the program; without a revocation if it needs no proof.
    Pass(Option<Revocation>),
    /// A part of the request passes, and a part of the response.
    Filter(Anonymous),
    /// The sign-in answers.
    Stop(Refusal),
}

impl SignIn {
    /// Applies the cluster's credentials, to open connections too.
    pub fn update(&self, record: Option<Hidden<String>>, tokens: Tokens, signed_out: &SignedOut) {
        self.credentials.send_modify(|known| {
            known.password = record.map(|record| {
                Arc::new(Password {
                    sessions: Sessions::of(record.reveal()),
                    record,
                })
            });
            known.tokens = tokens;
            known.signed_out.merge(signed_out);
            known.has_unstored = known.signed_out != *signed_out;
        });
    }

    /// The guesses since the last report, and the sign-outs if the cluster lacks any.
    pub fn take_report(&self) -> (Vec<String>, Option<SignedOut>) {
        let known = self.credentials.borrow();
        (
            self.guesses.lock().take(),
            known.has_unstored.then(|| known.signed_out.clone()),
        )
    }

    /// Decides on a request. A request that passes has lost its session and its token.
    pub fn judge(&self, visit: Visit<'_>, head: &mut Parts, has_body: bool) -> Verdict {
        if endpoints::is_own(head.uri.path()) {
            return Verdict::Stop(Refusal::NoSession);
        }
        let (cookies, token) = (
            session::take_cookies(&mut head.headers),
            token::take(&mut head.headers),
        );
        let is_open = paths::is_below(head.uri.path(), &visit.guard.open_paths);
        if visit.guard.lan_is_exempt && visit.visitor.is_on_lan
            || is_open && !paths::may_lead_up(head.uri.path())
        {
            return Verdict::Pass(None);
        }
        if let Some((id, password)) = self.session(&cookies, visit.scope()) {
            return self.pass_while(move |known| {
                known
                    .password
                    .as_ref()
                    .is_some_and(|now| now.record == password.record)
                    && !known.signed_out.contains(id)
            });
        }
        match token {
            _ if visit.is_exposed() => Verdict::Stop(Refusal::NoTls),
            Some(hash) => self.judge_token(visit, hash),
            None if is_open => Verdict::Stop(Refusal::AmbiguousPath),
            None => match Anonymous::of(visit, head).filter(|_| !has_body) {
                Some(kind) => Verdict::Filter(kind),
                None => Verdict::Stop(Refusal::NoSession),
            },
        }
    }

    /// Tokens are too long to be guessed, so a phone that retries with a revoked token throttles nobody.
    fn judge_token(&self, visit: Visit<'_>, hash: String) -> Verdict {
        let app = visit.guard.app.clone();
        let is_valid = move |known: &Credentials| {
            known
                .tokens
                .0
                .iter()
                .any(|token| token.hash == hash && token.opens(app.as_deref()))
        };
        if is_valid(&self.credentials.borrow()) {
            return self.pass_while(is_valid);
        }
        self.note_guess(visit, "token");
        Verdict::Stop(Refusal::WrongToken)
    }

    fn pass_while(&self, is_valid: impl Fn(&Credentials) -> bool + Send + Sync + 'static) -> Verdict {
        let mut credentials = self.credentials.subscribe();
        Verdict::Pass(Some(Box::pin(async move {
            loop {
                let holds = is_valid(&credentials.borrow_and_update());
                if !holds || credentials.changed().await.is_err() {
                    return;
                }
            }
        })))
    }

    /// The current session among a request's cookies.
    fn session(&self, cookies: &[String], scope: Scope<'_>) -> Option<(SessionId, Arc<Password>)> {
        let (known, now) = (self.credentials.borrow(), Timestamp::now().as_second());
        let password = known.password.as_ref()?;
        let mut signed = cookies
            .iter()
            .filter_map(|cookie| password.sessions.verify(cookie, scope, now));
        Some((
            signed.find(|id| !known.signed_out.contains(*id))?,
            password.clone(),
        ))
    }

    fn note_guess(&self, visit: Visit<'_>, secret: &'static str) {
        if self
            .guesses
            .lock()
            .note(visit.visitor.address, secret, visit.name, Instant::now())
        {
            self.news.notify_one();
        }
    }
}
