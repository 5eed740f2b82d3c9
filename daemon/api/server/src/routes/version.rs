//! `/v1.NN/…`: which versions of the API are spoken, and of which Docker Engine they are.

use crate::Error;
use axum::http::Uri;
use httpd::parse_uri;

/// The newest version spoken.
pub const API_VERSION: (u32, u32) = (1, 51);
/// The oldest.
pub const MIN_API_VERSION: (u32, u32) = (1, 24);

/// The first release of Docker Engine that spoke [`API_VERSION`]: what clients are told as the engine's version. Some want a minimum, and
/// would refuse Bramble's own: Testcontainers for Java 1.6, cAdvisor 1.0, Home Assistant's supervisor 24.
pub(crate) const ENGINE_VERSION: &str = "28.3.0";

/// Bramble's own release. Fields that clients read as the engine's version have [`ENGINE_VERSION`].
pub(crate) const RELEASE: &str = env!("CARGO_PKG_VERSION");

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
    let (major, minor) = first.split_once('.')?;
    let version = (major.parse().ok()?, minor.parse().ok()?);
    Some((version, &path["/v".len() + first.len()..]))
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
    /// Of a path that still has its prefix; without one it is the newest.
    pub fn of(path: &str) -> Self {
        Self(split(path).map_or(API_VERSION, |(version, _)| version))
    }

    /// A path with the version before it, as the client sent it.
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
                .contains("too new. Maximum supported API version is 1.51")
        );
        assert!(strip("/v1.12/info").unwrap_err().to_string().contains("too old"));
    }
}
