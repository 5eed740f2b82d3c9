//! The retry policy for requests to the leader.
//!
//! Only the node that the client asked retries. A deposed leader says that it does not lead, and forwards nothing: after a long stall, a
//! forwarded `docker service rm web` could remove a service that the client has created since.
//!
//! Requests to a particular node are not retried, as no other node can take over.

use super::{Forwarded, IdempotencyKey, Member, PeerClient, Place, Target, Unanswered, calls};
use crate::Error;
use axum::http::{HeaderValue, Method, Request, StatusCode};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use httpd::body::{once, refused};
use model::Backoff;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(400));
/// For a leader to take the request. An election takes about two seconds, and a busy cluster may need a second one.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The same for [`Retry::Persistent`]: long enough for a cluster to come back from a power cut.
const PERSISTENT_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// Request header: the sender handles failover itself.
const ASKS_AGAIN: &str = "bramble-asks-again";
/// Response header: the receiver does not lead. The value says which effect the request had.
const DOES_NOT_LEAD: &str = "bramble-does-not-lead";
const NO_EFFECT: &str = "none";
const EFFECT_UNKNOWN: &str = "unknown";

/// When a request without an answer is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retry {
    /// Only if it certainly had no effect.
    IfNoEffect,
    /// Always: its method is idempotent, or its receiver honours the [`IdempotencyKey`].
    Idempotent,
    /// Also while no leader is available. For clean-up that no client waits for.
    Persistent,
}

impl Retry {
    /// The policy that HTTP allows for a method.
    pub fn of(method: &Method) -> Self {
        match method.is_idempotent() {
            true => Self::Idempotent,
            false => Self::IfNoEffect,
        }
    }

    fn deadline(self) -> Instant {
        match self {
            Self::IfNoEffect | Self::Idempotent => Instant::now() + TIMEOUT,
            Self::Persistent => Instant::now() + PERSISTENT_TIMEOUT,
        }
    }
}

impl PeerClient<'_> {
    /// Has the leader answer a request, and follows failovers as far as `retry` allows. `here` answers if this node leads.
    ///
    /// `key` counts the attempts, also if the future is dropped.
    pub(super) async fn ask_leader<F: Future<Output = Response>>(
        self,
        request: &Request<Bytes>,
        retry: Retry,
        key: &mut IdempotencyKey,
        here: impl Fn(Request<Bytes>) -> F,
    ) -> Result<Response, Error> {
        let (mut backoff, mut deadline) = (BACKOFF, retry.deadline());
        // To an untrusted worker the leader is nobody, except for these requests.
        let for_members = request.uri().path().starts_with(calls::FOR_MEMBERS);
        let error = loop {
            let place = self.0.place().await;
            key.attempts += 1;
            let mut attempt = request.clone();
            key.write(attempt.headers_mut());
            let answer = match &place {
                Place::Here => self.unless_deposed(here(attempt).await).await,
                Place::Nobody(error) if !for_members => Err(Unanswered::NoEffect(error.clone())),
                Place::Elsewhere | Place::Nobody(_) => self.ask_remote_leader(attempt).await,
            };
            let (error, may_retry) = match (answer, retry) {
                (Ok(answer), Retry::Persistent) if is_unavailable(&answer) => (does_not_lead(), true),
                (Ok(answer), _) => return Ok(with_earlier_attempts(answer, request.method(), key)),
                (Err(Unanswered::NoEffect(error)), _) => {
                    key.attempts -= 1;
                    let waits = retry == Retry::Persistent || !matches!(place, Place::Nobody(_));
                    (error, waits)
                }
                (Err(Unanswered::EffectUnknown(error)), Retry::Idempotent) => {
                    // The attempt may have waited minutes for an image.
                    deadline = retry.deadline();
                    (error, key.attempts < IdempotencyKey::MAX_ATTEMPTS)
                }
                (Err(Unanswered::EffectUnknown(error)), _) => (error, retry == Retry::Persistent),
            };
            if !may_retry || Instant::now() >= deadline {
                break error;
            }
            sleep(backoff.advance()).await;
        };
        Err(match key.attempts > 0 && !request.method().is_safe() {
            true => Error::Unavailable(format!(
                "the leader failed before it answered, so the request may have taken effect: check before you repeat it. Cause: {error}"
            )),
            false => error,
        })
    }

    /// This node's own answer, unless it failed because another manager took over.
    async fn unless_deposed(self, answer: Response) -> Result<Response, Unanswered> {
        match is_unavailable(&answer) && self.0.place().await == Place::Elsewhere {
            true => Err(Unanswered::EffectUnknown(does_not_lead())),
            false => Ok(answer),
        }
    }

    async fn ask_remote_leader(self, mut request: Request<Bytes>) -> Result<Response, Unanswered> {
        let headers = request.headers_mut();
        headers.insert(ASKS_AGAIN, HeaderValue::from_static("1"));
        let answer = self.send(Target::Leader, request.map(once)).await?;
        match answer.headers().get(DOES_NOT_LEAD) {
            None => Ok(answer),
            Some(effect) if effect == NO_EFFECT => Err(Unanswered::NoEffect(does_not_lead())),
            Some(_) => Err(Unanswered::EffectUnknown(does_not_lead())),
        }
    }
}

/// A retried removal that finds nothing has succeeded: an earlier attempt removed the object, and with it any trace of the key.
fn with_earlier_attempts(answer: Response, method: &Method, key: &IdempotencyKey) -> Response {
    match key.attempts > 1 && method == Method::DELETE && answer.status() == StatusCode::NOT_FOUND {
        true => StatusCode::NO_CONTENT.into_response(),
        false => answer,
    }
}

fn is_unavailable(answer: &Response) -> bool {
    answer.status() == StatusCode::SERVICE_UNAVAILABLE
}

fn does_not_lead() -> Error {
    Error::Unavailable("the leader has changed: try again in a moment".to_owned())
}

/// True if another node sent the request to this node as the leader.
pub(crate) fn is_for_leader(request: &axum::extract::Request) -> bool {
    Forwarded::is(request) && request.headers().contains_key(ASKS_AGAIN)
}

/// The receiver's side of a request to the leader: answers the request, or tells the sender that this node does not lead.
pub async fn answer_as_leader<F: Future<Output = Response>>(
    backend: &dyn Member,
    request: axum::extract::Request,
    handler: impl FnOnce(axum::extract::Request) -> F,
) -> Response {
    let is_safe = request.method().is_safe();
    let (led, mut answer) = match backend.place().await {
        Place::Here => (true, handler(request).await),
        Place::Elsewhere => (false, refused(request, &does_not_lead()).await),
        Place::Nobody(error) => (false, refused(request, &error).await),
    };
    if !led || (is_unavailable(&answer) && backend.place().await != Place::Here) {
        let effect = if led && !is_safe {
            EFFECT_UNKNOWN
        } else {
            NO_EFFECT
        };
        let headers = answer.headers_mut();
        headers.insert(DOES_NOT_LEAD, HeaderValue::from_static(effect));
    }
    answer
}
