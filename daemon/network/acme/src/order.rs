//! The steps of an order for one name.

use crate::Error;
use crate::web::AcmeTransport;
use instant_acme::{AuthorizationStatus, ChallengeType, OrderStatus, RetryPolicy};
use model::https::{Challenge, Source};
use std::time::Duration;

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(120));
/// The longest token of a challenge, in bytes.
const MAX_TOKEN: usize = 256;

/// An order that the server has accepted.
pub struct Order {
    order: instant_acme::Order,
    transport: AcmeTransport,
}

fn challenge_type(source: Source) -> ChallengeType {
    match source {
        Source::Dns01 => ChallengeType::Dns01,
        Source::Http01 | Source::Local => ChallengeType::Http01,
    }
}

fn not_offered() -> Error {
    Error::new("the ACME server does not offer this kind of challenge for the name")
}

impl Order {
    pub(crate) fn new(order: instant_acme::Order, transport: AcmeTransport) -> Self {
        Self { order, transport }
    }

    /// The challenge to answer; none if the server remembers an earlier validation.
    ///
    /// # Errors
    /// If the server can't be reached, or offers no such challenge.
    pub async fn challenge(&mut self, source: Source) -> Result<Option<Challenge>, Error> {
        let mut all = self.order.authorizations();
        let first = all
            .next()
            .await
            .transpose()
            .map_err(|error| self.transport.explain(error))?;
        let Some(mut authorization) = first.filter(|one| one.status == AuthorizationStatus::Pending) else {
            return Ok(None);
        };
        let challenge = authorization
            .challenge(challenge_type(source))
            .ok_or_else(not_offered)?;
        let (token, answer) = (challenge.token.clone(), challenge.key_authorization());
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if !(1..=MAX_TOKEN).contains(&token.len()) || !token.bytes().all(is_allowed) {
            return Err(Error::new("the ACME server sent an invalid token"));
        }
        Ok(Some(match source {
            Source::Dns01 => Challenge::Dns {
                value: answer.dns_value(),
            },
            Source::Http01 | Source::Local => Challenge::Http {
                token,
                authorization: answer.as_str().to_owned(),
            },
        }))
    }

    /// Tells the server that the challenge is answered, and waits for its verdict.
    ///
    /// # Errors
    /// With the server's reason, if the validation fails.
    pub async fn validate(&mut self, source: Source) -> Result<(), Error> {
        let explain = |error| self.transport.explain(error);
        let mut all = self.order.authorizations();
        let mut authorization = all.next().await.ok_or_else(not_offered)?.map_err(explain)?;
        let mut challenge = authorization
            .challenge(challenge_type(source))
            .ok_or_else(not_offered)?;
        // The server may return the order of an earlier leader, whose validation is in progress.
        if challenge.status == instant_acme::ChallengeStatus::Pending {
            challenge.set_ready().await.map_err(explain)?;
        }
        let verdict = self.order.poll_ready(&POLLING).await;
        if matches!(verdict, Ok(OrderStatus::Ready)) {
            return Ok(());
        }
        // Only the challenge has the details.
        let mut all = self.order.authorizations();
        if let Some(Ok(mut authorization)) = all.next().await
            && let Ok(state) = authorization.refresh().await
            && let Some(problem) = state.challenges.iter().find_map(|one| one.error.clone())
        {
            return Err(explain(problem.into()));
        }
        Err(verdict.map_or_else(explain, |_| {
            Error::new("the ACME server could not validate the name")
        }))
    }

    /// Sends the certificate request, in DER. Returns the certificate and its intermediates, in PEM.
    ///
    /// # Errors
    /// If the server can't be reached, or refuses.
    pub async fn finish(&mut self, request: &[u8]) -> Result<String, Error> {
        let explain = |error| self.transport.explain(error);
        self.order.finalize_csr(request).await.map_err(explain)?;
        self.order.poll_certificate(&POLLING).await.map_err(explain)
    }
}
