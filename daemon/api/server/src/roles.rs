//! Roles of clients: tables from route to the least role, here for Docker's routes and in `management::api` for Bramble's. Other routes are for administrators.
//!
//! A client of the unix socket is an administrator, as in Docker. A TCP client has the role in its certificate. A follower checks a
//! request before forwarding it, and names the client's role in a header, which is only trusted from managers.
//!
//! `deploy` may run any service that stays within its containers; one that reaches the board itself, by its folders, devices or
//! privileges, takes an administrator (see `plan::review`), and so do some volumes (`spec::ReservedVolume`).

use crate::Error;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, HeaderName, HeaderValue, Method, Uri};
use model::AccessRole;
use std::convert::Infallible;

/// The role of the client on whose behalf a follower asks; stripped from external requests.
pub const HEADER: &str = "bramble-role";
/// The same for the client's name in the history.
pub const AUTHOR_HEADER: &str = "bramble-author";

tokio::task_local! {
    static AUTHOR: Option<String>;
}

/// The name of the client whose request is being handled.
pub fn current_author() -> Option<String> {
    AUTHOR.try_with(Clone::clone).ok().flatten()
}

/// The client that asks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// Its role.
    pub role: AccessRole,
    /// Its certificate, over TCP.
    pub certificate: Option<String>,
    /// Its name in the history; none for the daemon itself.
    pub author: Option<String>,
}

impl Client {
    /// A client of the unix socket.
    pub fn local() -> Self {
        Self {
            role: AccessRole::Admin,
            certificate: None,
            author: current_author(),
        }
    }

    /// The client on whose behalf another manager asks.
    pub fn forwarded(headers: &HeaderMap) -> Self {
        let said = headers.get(HEADER).and_then(|role| role.to_str().ok());
        Self {
            role: said.and_then(AccessRole::parse).unwrap_or_default(),
            certificate: None,
            author: headers
                .get(AUTHOR_HEADER)
                .map(|name| String::from_utf8_lossy(name.as_bytes()).into_owned()),
        }
    }

    /// The client of a request; one of unknown origin gets read-only access.
    pub fn of<T>(request: &axum::http::Request<T>) -> Self {
        Self::known(request.extensions())
    }

    /// The client of a connection, or one within the daemon.
    fn known(extensions: &Extensions) -> Self {
        let within = extensions.get::<model::InProcess>();
        extensions.get().cloned().unwrap_or_else(|| Self {
            role: within.map_or(AccessRole::View, |client| client.role),
            certificate: None,
            author: within.map(|client| format!("{} ({})", client.name, client.role)),
        })
    }

    /// Checks that the client may change the secret with this name.
    ///
    /// # Errors
    /// 403 with the role that is needed.
    pub fn may_have_secret(&self, name: &str) -> Result<(), Error> {
        controlapi::review::secret_refusal(name, self.role).map_or(Ok(()), |text| Err(Error::Forbidden(text)))
    }

    /// Tells the leader on whose behalf a request is made.
    pub fn mark(&self, headers: &mut HeaderMap) {
        headers.insert(HEADER, HeaderValue::from_static(self.role.as_str()));
        let author = self
            .author
            .as_ref()
            .and_then(|name| HeaderValue::from_bytes(name.as_bytes()).ok());
        headers.remove(AUTHOR_HEADER);
        headers.extend(author.map(|name| (HeaderName::from_static(AUTHOR_HEADER), name)));
    }

    /// Handles a request in this client's name.
    pub(crate) fn scope<F: Future>(&self, handler: F) -> impl Future<Output = F::Output> + use<F> {
        AUTHOR.scope(self.author.clone(), handler)
    }

    /// Checks that the client may ask this. The board that is asked checks before it forwards: boards of earlier releases allow more.
    ///
    /// # Errors
    /// 403 with what is needed.
    pub fn may(&self, method: &Method, uri: &Uri) -> Result<(), Error> {
        let path = uri.path();
        if self.role < AccessRole::Admin && has_ps_arguments(uri) {
            return Err(Error::Forbidden(format!(
                "access denied: docker top with arguments other than -ef can reveal the environment of processes. That needs the \
                 role admin, and you have the role {}",
                self.role
            )));
        }
        let least = least(method, path);
        if self.role >= least {
            return Ok(());
        }
        Err(Error::Forbidden(format!(
            "access denied: {method} {path} needs the role {least}, and you have the role {}: ask an administrator for a \
             certificate (bramble context create --role {least})",
            self.role
        )))
    }
}

/// True of a `docker top` that has the board run its own `ps`, as root.
fn has_ps_arguments(uri: &Uri) -> bool {
    let is_other = |arguments: &str| !matches!(arguments, "" | "-ef");
    matches("/containers/*/top", uri.path()) && httpd::query(uri).values("ps_args").any(is_other)
}

impl<S: Sync> FromRequestParts<S> for Client {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::known(&parts.extensions))
    }
}

/// Docker's routes to look at: `*` is one part of a path, `**` one or more.
const VIEW: &[&str] = &[
    "/_ping",
    "/version",
    "/info",
    "/events",
    "/bramble/nodes/*/containers/*/json",
    "/bramble/nodes/*/containers/*/stats",
    "/metrics",
    "/system/df",
    "/swarm",
    "/nodes",
    "/nodes/*",
    "/services",
    "/services/*",
    "/services/*/logs",
    "/tasks",
    "/tasks/*",
    "/tasks/*/logs",
    "/networks",
    "/networks/",
    "/networks/*",
    "/secrets",
    "/secrets/*",
    "/configs",
    "/configs/*",
    "/volumes",
    "/volumes/**",
    "/plugins",
    "/plugins/**/json",
    "/distribution/**/json",
    "/distribution/**/volumes",
    "/images/json",
    "/images/**/json",
    "/images/**/history",
    "/containers/json",
    "/containers/*/json",
    "/containers/*/logs",
    "/containers/*/stats",
    "/containers/*/top",
    "/containers/*/changes",
];

/// Routes that services and stacks need.
const DEPLOY: &[(Method, &str)] = &[
    (Method::POST, "/services/create"),
    (Method::POST, "/services/*/update"),
    (Method::DELETE, "/services/*"),
    (Method::POST, "/networks/create"),
    (Method::DELETE, "/networks/*"),
    (Method::POST, "/secrets/create"),
    (Method::POST, "/secrets/*/update"),
    (Method::DELETE, "/secrets/*"),
    (Method::POST, "/configs/create"),
    (Method::POST, "/configs/*/update"),
    (Method::DELETE, "/configs/*"),
    (Method::POST, "/images/create"),
    (Method::POST, "/auth"),
];

/// The least role that a request needs. Paths come without the version.
pub fn least(method: &Method, path: &str) -> AccessRole {
    let looks = [Method::GET, Method::HEAD].contains(method);
    let asked = if looks { "GET" } else { method.as_str() };
    let mut own = management::api::ROUTES
        .iter()
        .filter(|_| path.starts_with("/bramble/"));
    if let Some(route) = own.find(|route| route.method == asked && matches(route.path, path)) {
        return route.role;
    }
    if looks && VIEW.iter().any(|pattern| matches(pattern, path)) {
        return AccessRole::View;
    }
    let deploys = DEPLOY
        .iter()
        .any(|(of, pattern)| of == method && matches(pattern, path));
    if deploys {
        AccessRole::Deploy
    } else {
        AccessRole::Admin
    }
}

fn matches(pattern: &str, path: &str) -> bool {
    let pattern: Vec<&str> = pattern.split('/').skip(1).collect();
    let parts: Vec<&str> = path.split('/').skip(1).collect();
    let is = |pattern: &[&str], parts: &[&str]| {
        pattern.len() == parts.len()
            && pattern.iter().zip(parts).all(|(pattern, part)| {
                pattern == part || (pattern.starts_with(['*', '{']) && !part.is_empty())
            })
    };
    match pattern.iter().position(|part| *part == "**") {
        None => is(&pattern, &parts),
        Some(at) => {
            let after = pattern.len() - at - 1;
            parts.len() > at + after
                && parts[at..parts.len() - after].iter().all(|part| !part.is_empty())
                && is(&pattern[..at], &parts[..at])
                && is(&pattern[at + 1..], &parts[parts.len() - after..])
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use AccessRole::{Admin, Deploy, View};

    #[test]
    fn paths_that_only_resemble_a_route_need_an_administrator() {
        for path in [
            "/images//json",
            "/what/ever",
            "//nodes",
            "/services/",
            "/plugins/privileges",
        ] {
            assert_eq!(least(&Method::GET, path), Admin, "{path}");
        }
    }

    #[test]
    fn a_role_may_what_lesser_ones_may() {
        let client = |role| Client {
            role,
            certificate: None,
            author: None,
        };
        let create = |role| client(role).may(&Method::POST, &Uri::from_static("/services/create"));
        assert!(create(Admin).is_ok() && create(Deploy).is_ok());
        let refusal = create(View).unwrap_err().to_string();
        assert!(refusal.contains("needs the role deploy"), "{refusal}");
    }

    #[test]
    fn requests_without_a_role_may_only_read() {
        let mut headers = HeaderMap::new();
        assert_eq!(Client::forwarded(&headers).role, View);
        headers.insert(HEADER, HeaderValue::from_static("root"));
        assert_eq!(Client::forwarded(&headers).role, View);
        visitor_of(Admin).mark(&mut headers);
        assert_eq!(Client::forwarded(&headers).role, Admin);
    }

    fn visitor_of(role: AccessRole) -> Client {
        Client {
            role,
            certificate: None,
            author: None,
        }
    }
}
