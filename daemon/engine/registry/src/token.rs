//! Responses to a registry's authentication challenge: basic credentials, or a token obtained with them.

use super::challenge::Challenge;
use super::errors::{Access, denied};
use super::locations::{self, follow};
use super::response::{check, read, web_page};
use crate::{Credentials, Reference};
use exec::Error;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, RequestBuilder, StatusCode, Url};

/// Longest answer of a token server that is read.
const MAX_TOKEN: usize = 1 << 20;

/// The authorization that a request shows.
#[derive(Clone)]
pub(super) enum Authorization {
    None,
    Token(String),
    Basic(String, String),
}

impl Authorization {
    /// Adds it to a request.
    pub fn add_to(&self, request: RequestBuilder) -> RequestBuilder {
        match self {
            Self::None => request,
            Self::Token(token) => request.bearer_auth(token),
            Self::Basic(name, password) => request.basic_auth(name, Some(password)),
        }
    }
}

#[derive(serde::Deserialize)]
struct Token {
    token: Option<String>,
    access_token: Option<String>,
}

/// Access to a repository that a registry has refused until it is shown an authorization.
pub(super) struct RefusedAccess<'a> {
    /// Asks the place that gives tokens.
    pub http: &'a Client,
    /// The image that it is about.
    pub reference: &'a Reference,
    pub access: Access,
    /// The URL that was asked for.
    pub url: &'a Url,
    /// Credentials that the registry may have.
    pub credentials: Option<&'a Credentials>,
}

impl RefusedAccess<'_> {
    /// Makes the authorization that a challenge asks for.
    ///
    /// # Errors
    /// [`Error::Fatal`] if no available credentials satisfy it.
    pub async fn authorize(&self, challenge: &Challenge) -> Result<Authorization, Error> {
        match challenge.scheme.as_str() {
            "basic" => match self.login() {
                Some((name, password)) => Ok(Authorization::Basic(name, password)),
                None => Err(self.denied("no basic auth credentials")),
            },
            "bearer" => self.token(challenge).await.map(Authorization::Token),
            _ => Err(self.denied("")),
        }
    }

    /// The user's name and password.
    fn login(&self) -> Option<(String, String)> {
        self.credentials?.basic.clone()
    }

    fn denied(&self, said: &str) -> Error {
        denied(self.reference, self.access, said)
    }

    /// A token for this access, from the place that the challenge names.
    async fn token(&self, challenge: &Challenge) -> Result<String, Error> {
        let request = self.token_request(challenge)?;
        let response = follow(self.http, request).await?;
        let status = response.status();
        if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS {
            return Err(self.denied(""));
        }
        let answer = check(response, self.reference, self.access).await?;
        let body = read(answer, MAX_TOKEN).await?;
        if body.trim_ascii_start().starts_with(b"<") {
            return Err(web_page(challenge.parameter("realm").unwrap_or_default()));
        }
        let token: Token = serde_json::from_slice(&body).map_err(|_| self.denied(""))?;
        token.token.or(token.access_token).ok_or_else(|| self.denied(""))
    }

    fn token_request(&self, challenge: &Challenge) -> Result<RequestBuilder, Error> {
        let realm = challenge.parameter("realm").unwrap_or_default();
        let service = challenge.parameter("service");
        let scope = scope(
            challenge.parameter("scope"),
            &self.reference.repository,
            self.access,
        );
        let mut url = locations::realm(self.url, realm).ok_or_else(|| self.denied(""))?;
        // Never send a password over plain HTTP on behalf of a registry that uses TLS.
        if self.credentials.is_some() && url.scheme() != "https" && self.url.scheme() == "https" {
            return Err(Error::Fatal(format!(
                "{realm}: refusing to send credentials to a token server that does not use TLS"
            )));
        }
        if let Some(identity) = self.credentials.and_then(|known| known.identity.as_deref()) {
            let form = [
                ("grant_type", "refresh_token"),
                ("refresh_token", identity),
                ("client_id", "bramble"),
                ("scope", &scope),
                ("service", service.unwrap_or_default()),
            ];
            let body = form_urlencoded::Serializer::new(String::new())
                .extend_pairs(form)
                .finish();
            let request = self.http.post(url).body(body);
            return Ok(request.header(CONTENT_TYPE, "application/x-www-form-urlencoded"));
        }
        // As with Docker: each scope in a parameter of its own.
        for scope in scope.split(' ').filter(|scope| !scope.is_empty()) {
            url.query_pairs_mut().append_pair("scope", scope);
        }
        if let Some(service) = service {
            url.query_pairs_mut().append_pair("service", service);
        }
        let request = self.http.get(url);
        Ok(match self.login() {
            Some((name, password)) => request.basic_auth(name, Some(password)),
            None => request,
        })
    }
}

/// The scope that a token is asked for: what the registry demands, and for a push always the right to push.
fn scope(demanded: Option<&str>, repository: &str, access: Access) -> String {
    let own = format!("repository:{repository}:");
    let whole = format!("{own}{}", access.actions());
    match (demanded, repository, access) {
        (None, "", _) => String::new(),
        (None, ..) => whole,
        (Some(demanded), _, Access::Pull) => demanded.to_owned(),
        // For a HEAD request a registry demands less than for the upload that follows with the same token.
        (Some(demanded), _, Access::Push) => {
            let others = demanded.split(' ').filter(|scope| !scope.starts_with(&own));
            std::iter::once(whole.as_str())
                .chain(others)
                .collect::<Vec<_>>()
                .join(" ")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_token_is_for_all_requests_of_a_push() {
        let push = |demanded| scope(demanded, "a", Access::Push);
        assert_eq!(push(None), "repository:a:pull,push");
        assert_eq!(push(Some("repository:a:pull")), "repository:a:pull,push");
        let two = "repository:a:pull,push repository:b:pull";
        assert_eq!(push(Some(two)), two);
        assert_eq!(scope(Some("x"), "a", Access::Pull), "x");
        assert_eq!(scope(None, "", Access::Pull), "");
    }
}
