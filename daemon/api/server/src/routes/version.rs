//! `/v1.NN/…`: which versions of the API are spoken, and of which Docker Engine they are.

use crate::Error;
use crate::peers::Forwarded;
use axum::extract::Request;
use axum::http::{HeaderValue, Uri};
use httpd::parse_uri;

/// The newest version spoken.
pub const API_VERSION: (u32, u32) = (1, 52);
/// The oldest.
pub const MIN_API_VERSION: (u32, u32) = (1, 24);

/// The first release of Docker Engine that spoke [`API_VERSION`]: what clients are told as the engine's version. Some want a minimum, and
/// would refuse Bramble's own: Testcontainers for Java 1.6, cAdvisor 1.0, Home Assistant's supervisor 24.
pub(crate) const ENGINE_VERSION: &str = "29.0.0";

/// Bramble's own release. Fields that clients read as the engine's version have [`ENGINE_VERSION`].
pub(crate) const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// Takes the client's version to the board that answers.
const HEADER: &str = "bramble-api-version";

/// A version as text.
pub(crate) fn text(version: (u32, u32)) -> String {
    format!("{}.{}", version.0, version.1)
}

/// Takes the version off a path. A path without one is taken as of the newest.
///
/// # Errors
/// 400 in Docker's words if the version is not spoken.
pub(crate) fn strip(path: &str) -> Result<&str, Error> {
    let Some((version, rest)) = split(path) else {
        return Ok(path);
    };
    if version > API_VERSION {
        return Err(Error::Invalid(format!(
            "client version {} is too new. Maximum supported API version is {}",
            text(version),
            text(API_VERSION)
        )));
    }
    if version < MIN_API_VERSION {
        return Err(Error::Invalid(format!(
            "client version {} is too old. Minimum supported API version is {}, please upgrade your client to a newer \
             version",
            text(version),
            text(MIN_API_VERSION)
        )));
    }
    Ok(rest)
}

/// The version in front of a path, and the rest of the path.
fn split(path: &str) -> Option<((u32, u32), &str)> {
    let first = path.strip_prefix("/v")?.split('/').next()?;
    Some((parse(first)?, &path["/v".len() + first.len()..]))
}

fn parse(text: &str) -> Option<(u32, u32)> {
    let (major, minor) = text.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

/// The path without empty parts: clients put a container's name into it as `inspect` shows it, with a slash before it. Docker redirects
/// them.
pub(crate) fn without_empty_parts(path: &str) -> String {
    let container = ["/containers/%2F", "/containers/%2f"];
    let name = container.iter().find_map(|begin| path.strip_prefix(begin));
    let mut path = name.map_or_else(|| path.to_owned(), |name| format!("/containers/{name}"));
    while path.contains("//") {
        path = path.replace("//", "/");
    }
    path
}

/// The version that a request was made in, kept with the request when the prefix comes off its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClientVersion(pub (u32, u32));

impl ClientVersion {
    /// The first version of Docker Engine 29.
    pub const ENGINE_29: Self = Self((1, 52));

    /// Notes the version in a request whose path still has its prefix. Without a prefix it is the newest.
    pub fn note(request: &mut Request) {
        let passed_on = request.headers().get(HEADER).filter(|_| Forwarded::is(request));
        let passed_on = passed_on.and_then(|value| parse(value.to_str().ok()?));
        let in_path = split(request.uri().path()).map(|(version, _)| version);
        let version = passed_on.or(in_path).unwrap_or(API_VERSION);
        if let Ok(value) = HeaderValue::try_from(text(version)) {
            request.headers_mut().insert(HEADER, value);
        }
        request.extensions_mut().insert(Self(version));
    }

    /// A path with the version before it.
    ///
    /// # Errors
    /// 400 if that can't be read.
    pub fn in_path(self, uri: &Uri) -> Result<Uri, Error> {
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        parse_uri(&format!("/v{}{path}", text(self.0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_comes_off() {
        assert_eq!(strip("/v1.41/info").unwrap(), "/info");
        assert_eq!(strip("/info").unwrap(), "/info");
        assert_eq!(strip("/volumes").unwrap(), "/volumes");
        assert_eq!(strip("/v1.x/info").unwrap(), "/v1.x/info");
        let uri = ClientVersion((1, 41)).in_path(&Uri::from_static("/info?a=1"));
        assert_eq!(uri.unwrap(), "/v1.41/info?a=1");
    }

    #[test]
    fn a_name_may_have_its_slash() {
        for path in ["/containers//web/json", "/containers/%2Fweb/json"] {
            assert_eq!(without_empty_parts(path), "/containers/web/json");
        }
        for path in ["/images/a%2Fb/json", "/bramble/board/repository/%2Fmnt/data"] {
            assert_eq!(without_empty_parts(path), path);
        }
    }

    #[test]
    fn versions_out_of_range_are_refused_in_dockers_words() {
        assert!(
            strip("/v1.99/info")
                .unwrap_err()
                .to_string()
                .contains("too new. Maximum supported API version is 1.52")
        );
        assert!(strip("/v1.12/info").unwrap_err().to_string().contains("too old"));
    }
}
