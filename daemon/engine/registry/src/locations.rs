//! URLs returned by a registry, for redirects, uploads and tokens. Behind a reverse proxy, a registry often does not know its own
//! scheme, port or host, so URLs that refer to the registry itself are rebased onto the requested origin.

use super::hosts::is_loopback;
use super::response::{header, unreachable};
use exec::Error;
use reqwest::header::{AUTHORIZATION, LOCATION};
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode, Url};

/// Most redirects that one request follows.
const MAX_REDIRECTS: usize = 10;

/// Sends a request and follows its redirects. Its authorization is for the first origin only.
pub(super) async fn follow(http: &Client, request: RequestBuilder) -> Result<Response, Error> {
    let mut request = request.build().map_err(unreachable)?;
    let first = request.url().origin().ascii_serialization();
    for _ in 0..=MAX_REDIRECTS {
        let again = request.try_clone();
        let response = http.execute(request).await.map_err(unreachable)?;
        let said = header(&response, LOCATION.as_str()).filter(|_| response.status().is_redirection());
        let Some((mut next, said)) = again.zip(said) else {
            return Ok(response);
        };
        let url = redirect(response.url(), &said)?;
        if url.origin() != response.url().origin() {
            next.headers_mut().remove(AUTHORIZATION);
        }
        if response.status() == StatusCode::SEE_OTHER && next.method() != Method::HEAD {
            *next.method_mut() = Method::GET;
            *next.body_mut() = None;
        }
        *next.url_mut() = url;
        request = next;
    }
    Err(Error::Temporary(format!(
        "registry: {first} redirects more than {MAX_REDIRECTS} times"
    )))
}

/// The target of a redirect.
fn redirect(asked: &Url, said: &str) -> Result<Url, Error> {
    let next = asked
        .join(said)
        .map_err(|error| Error::Fatal(format!("the registry redirects to \"{said}\": {error}")))?;
    let is_same_host = next.host() == asked.host();
    let has_lost_port = next.scheme() == asked.scheme() && next.port().is_none();
    let is_itself = next.path().starts_with("/v2/")
        && ((is_same_host && (is_downgrade(asked, &next) || has_lost_port)) || is_backend(asked, &next));
    // A registry that has moved to another port redirects to the very same path.
    let rebased = Some(rebased(asked, &next)).filter(|rebased| is_itself && rebased != asked);
    Ok(rebased.unwrap_or(next))
}

/// The URL for the next request of an upload.
///
/// # Errors
/// If the upload would use plain HTTP although the registry uses TLS.
pub(super) fn upload(asked: &Url, said: &str) -> Result<Url, Error> {
    let next = redirect(asked, said)?;
    if !is_downgrade(asked, &next) {
        return Ok(next);
    }
    match next.host() == asked.host() || next.path().starts_with("/v2/") {
        true => Ok(rebased(asked, &next)),
        false => Err(Error::Fatal(format!(
            "refusing to follow the registry's upload redirect to {next}, which does not use TLS"
        ))),
    }
}

/// The URL of a token server. Another port of the same host is another server: GitLab has its tokens there.
pub(super) fn realm(asked: &Url, said: &str) -> Option<Url> {
    let next = match said.starts_with('/') {
        true => asked.join(said).ok()?,
        false => Url::parse(said).ok()?,
    };
    let is_same_server = next.host() == asked.host() && next.port() == asked.port();
    match (is_same_server && is_downgrade(asked, &next)) || is_backend(asked, &next) {
        true => Some(rebased(asked, &next)),
        false => Some(next),
    }
}

fn is_downgrade(asked: &Url, next: &Url) -> bool {
    asked.scheme() == "https" && next.scheme() == "http"
}

/// True if a remote registry returns a loopback address: the one that its reverse proxy uses.
fn is_backend(asked: &Url, next: &Url) -> bool {
    let is_local = |url: &Url| is_loopback(url.host_str().unwrap_or_default().trim_matches(['[', ']']));
    is_local(next) && !is_local(asked)
}

fn rebased(asked: &Url, next: &Url) -> Url {
    let mut url = asked.clone();
    url.set_path(next.path());
    url.set_query(next.query());
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    const ASKED: &str = "https://r.lan:5000/v2/a/blobs/uploads/";

    fn asked() -> Url {
        Url::parse(ASKED).unwrap()
    }

    #[test]
    fn an_upload_goes_on_at_the_registry_whatever_its_reverse_proxy_hides() {
        let next = |said: &str| upload(&asked(), said).map(String::from).ok();
        for origin in [
            "",
            "https://r.lan:5000",
            "https://r.lan",
            "http://r.lan",
            "http://r.lan:5000",
            "http://127.0.0.1:5001",
            "http://registry:5000",
        ] {
            let said = format!("{origin}/v2/a/blobs/uploads/1?x=y");
            assert_eq!(next(&said), Some(format!("{ASKED}1?x=y")), "{origin}");
        }
        assert_eq!(next("1?x=y"), Some(format!("{ASKED}1?x=y")));
        assert_eq!((next("http://other/1"), next("http://[")), (None, None));
        assert_eq!(next("https://other/1").as_deref(), Some("https://other/1"));
    }

    #[test]
    fn redirects_to_other_servers_are_followed_as_they_are() {
        let next = |said: &str| String::from(redirect(&asked(), said).unwrap());
        for other in [
            "https://cdn.example/v2/a",
            "http://r.lan:9000/bucket/a?signature=1",
            "https://r.lan/v2/a/blobs/uploads/",
        ] {
            assert_eq!(next(other), other);
        }
        assert_eq!(next("http://r.lan/v2/b"), "https://r.lan:5000/v2/b");
    }

    #[test]
    fn a_realm_may_be_relative_or_lack_tls() {
        let next = |said: &str| realm(&asked(), said).map(String::from);
        for said in ["/token", "http://r.lan:5000/token", "http://localhost:8080/token"] {
            assert_eq!(next(said).as_deref(), Some("https://r.lan:5000/token"), "{said}");
        }
        let gitlab = "https://r.lan/jwt/auth";
        assert_eq!((next(gitlab).as_deref(), next("nowhere")), (Some(gitlab), None));
    }
}
