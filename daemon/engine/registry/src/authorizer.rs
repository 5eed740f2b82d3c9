//! Requests that authorize themselves as a registry demands: by nothing, a name and a password, or a token.

use super::challenge;
use super::clients::{LazyClients, Patience};
use super::errors::{Access, denied};
use super::locations::follow;
use super::response::unreachable;
use super::token::{Authorization, RefusedAccess};
use super::trust::Trust;
use crate::{Config, Credentials, Reference};
use bytes::Bytes;
use exec::Error;
use parking_lot::Mutex;
use reqwest::header::{CONTENT_TYPE, HeaderName, WWW_AUTHENTICATE};
use reqwest::{Body, Client, Method, Response, StatusCode, Url};
use std::collections::VecDeque;
use std::sync::Arc;

/// Most authorizations that are tried for one answer, and cached: a registry may redirect to another one.
const MAX_AUTHORIZATIONS: usize = 8;

/// Sends requests for one user. Cheap to clone.
#[derive(Clone)]
pub(super) struct Authorizer {
    clients: Arc<LazyClients>,
    patience: Patience,
    /// Authorizations of this user that registries accepted for their repositories, the last one first.
    accepted: Arc<Mutex<Vec<CachedAuthorization>>>,
}

/// An authorization that a registry accepted for a repository.
struct CachedAuthorization {
    origin: String,
    repository: String,
    authorization: Authorization,
}

impl CachedAuthorization {
    fn is_for(&self, url: &Url, reference: &Reference) -> bool {
        self.repository == reference.repository && self.origin == origin(url)
    }
}

/// A request that can be sent again.
#[derive(Clone)]
pub(super) struct Request<'a> {
    pub method: Method,
    pub url: &'a str,
    pub trust: &'a Trust,
    pub header: (HeaderName, &'a str),
    /// Empty if it has none.
    pub body: Bytes,
    pub access: Access,
    /// The image that it is about.
    pub reference: &'a Reference,
    /// Credentials that the registry may have.
    pub credentials: Option<&'a Credentials>,
}

impl Authorizer {
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            clients: Arc::new(LazyClients::new(config)),
            patience: Patience::Usual,
            accepted: Arc::default(),
        }
    }

    /// The same for another user.
    pub fn for_another(&self) -> Self {
        Self {
            accepted: Arc::default(),
            ..self.clone()
        }
    }

    /// The same authorizations, with other time limits.
    pub fn with_patience(&self, patience: Patience) -> Self {
        Self {
            patience,
            ..self.clone()
        }
    }

    /// The HTTP client for its requests.
    ///
    /// # Errors
    /// As for [`LazyClients::get`].
    pub async fn client(&self, trust: &Trust) -> Result<Client, Error> {
        self.clients.get(trust, self.patience).await
    }

    /// Sends a request, with the authorization that the registry demands. It may redirect to another one, which demands its own. Returns
    /// the answer, whatever its status.
    pub async fn send(&self, request: Request<'_>) -> Result<Response, Error> {
        let (url, reference) = (request.url, request.reference);
        let mut at = Url::parse(url).map_err(|error| Error::Fatal(format!("{url}: {error}")))?;
        let http = self.client(request.trust).await?;
        let asked = origin(&at);
        let registry_token = request.credentials.and_then(|known| known.registry.clone());
        let mut authorization = self
            .accepted(&at, reference)
            .unwrap_or_else(|| registry_token.map_or(Authorization::None, Authorization::Token));
        let (mut from, mut challenges, mut failure) = (None, VecDeque::new(), None);
        for _ in 0..MAX_AUTHORIZATIONS {
            let response = send_with(&http, &authorization, &at, &request).await?;
            if response.status() != StatusCode::UNAUTHORIZED {
                self.accept(&at, reference, authorization);
                return Ok(response);
            }
            let origin = origin(response.url());
            if from.as_ref() != Some(&origin) {
                at = response.url().clone();
                let headers = response.headers().get_all(WWW_AUTHENTICATE);
                challenges = challenge::read(headers.iter().filter_map(|value| value.to_str().ok())).into();
                from = Some(origin.clone());
                if origin != asked
                    && let Some(known) = self.accepted(&at, reference)
                {
                    authorization = known;
                    continue;
                }
            }
            // A user's credentials for one registry are not for another one.
            let refused = RefusedAccess {
                http: &http,
                reference,
                access: request.access,
                url: &at,
                credentials: request.credentials.filter(|_| origin == asked),
            };
            authorization = loop {
                let Some(challenge) = challenges.pop_front() else {
                    return failure.map_or(Ok(response), Err);
                };
                match refused.authorize(&challenge).await {
                    Ok(authorization) => break authorization,
                    Err(error) => failure = failure.or(Some(error)),
                }
            };
        }
        Err(denied(reference, request.access, ""))
    }

    /// Sends a body that can be read once, with the authorization that the registry accepted last. Returns the answer, whatever its status.
    pub async fn send_once(
        &self,
        method: Method,
        url: &Url,
        trust: &Trust,
        reference: &Reference,
        body: Body,
    ) -> Result<Response, Error> {
        let authorization = self.accepted(url, reference).unwrap_or(Authorization::None);
        let request = self.client(trust).await?.request(method, url.clone());
        let request = request
            .header(CONTENT_TYPE, "application/octet-stream")
            .body(body);
        authorization.add_to(request).send().await.map_err(unreachable)
    }

    /// The authorization that this registry accepted before for this repository.
    fn accepted(&self, url: &Url, reference: &Reference) -> Option<Authorization> {
        let accepted = self.accepted.lock();
        let found = accepted.iter().find(|known| known.is_for(url, reference));
        found.map(|known| known.authorization.clone())
    }

    fn accept(&self, url: &Url, reference: &Reference, authorization: Authorization) {
        let mut accepted = self.accepted.lock();
        accepted.retain(|known| !known.is_for(url, reference));
        if !matches!(authorization, Authorization::None) {
            let accepted_now = CachedAuthorization {
                origin: origin(url),
                repository: reference.repository.clone(),
                authorization,
            };
            accepted.insert(0, accepted_now);
            accepted.truncate(MAX_AUTHORIZATIONS);
        }
    }
}

async fn send_with(
    http: &Client,
    authorization: &Authorization,
    at: &Url,
    request: &Request<'_>,
) -> Result<Response, Error> {
    let (name, value) = &request.header;
    let sent = http.request(request.method.clone(), at.clone());
    let mut sent = sent.header(name, *value);
    if !request.body.is_empty() {
        sent = sent.body(request.body.clone());
    }
    follow(http, authorization.add_to(sent)).await
}

/// True if two URLs have the same scheme, host and port.
pub(super) fn is_same_origin(url: &str, other: &str) -> bool {
    match (Url::parse(url), Url::parse(other)) {
        (Ok(url), Ok(other)) => origin(&url) == origin(&other),
        _ => false,
    }
}

/// Scheme, host and port.
fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_accepted_authorizations_are_kept() {
        let authorizer = Authorizer::new(Arc::default());
        let url = Url::parse("https://registry.example/v2/").unwrap();
        let image = |number: usize| Reference::parse(&format!("registry.example/app{number}:1")).unwrap();
        let accept =
            |number: usize| authorizer.accept(&url, &image(number), Authorization::Token(number.to_string()));
        let kept = |number| authorizer.accepted(&url, &image(number)).is_some();
        (0..MAX_AUTHORIZATIONS).for_each(accept);
        // Used again.
        accept(0);
        accept(MAX_AUTHORIZATIONS);
        assert!(kept(MAX_AUTHORIZATIONS) && kept(0) && !kept(1) && kept(2));
    }
}
