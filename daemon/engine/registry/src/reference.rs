//! Image names, in Docker's normal form: `nginx` is `docker.io/library/nginx:latest`.

use crate::digest::is_digest;
use model::{DEFAULT_REGISTRY, split_registry};
use std::fmt;
use std::net::IpAddr;

/// An image's name, complete.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reference {
    /// Host and port of the registry.
    pub registry: String,
    /// Path in it.
    pub repository: String,
    /// Tag, if named.
    pub tag: Option<String>,
    /// Digest, if named: it wins over the tag.
    pub digest: Option<String>,
}

impl Reference {
    /// Reads a name.
    ///
    /// # Errors
    /// The text says what is wrong with it.
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid = |why: &str| format!("invalid image name \"{text}\": {why}");
        let (rest, digest) = match text.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (text, None),
        };
        if digest.is_some_and(|digest| !is_digest(digest)) {
            return Err(invalid("a digest is sha256: and 64 hexadecimal digits"));
        }
        let (path, tag) = match rest.rsplit_once(':') {
            // A colon before a slash belongs to a port.
            Some((path, tag)) if !tag.contains('/') => (path, Some(tag)),
            _ => (rest, None),
        };
        if let Some(tag) = tag {
            let fits = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
            if tag.is_empty() || tag.len() > 128 || !tag.chars().all(fits) || tag.starts_with(['.', '-']) {
                return Err(invalid("a tag has up to 128 letters, digits, '.', '_' and '-'"));
            }
        }
        let (registry, repository) = split_registry(path);
        let part = |part: &str| {
            let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c);
            !part.is_empty() && part.chars().all(fits) && !part.starts_with(['.', '-', '_'])
        };
        if repository.len() > 255 || !repository.split('/').all(part) {
            return Err(invalid(
                "a repository has lower-case letters, digits, '.', '_', '-' and '/'",
            ));
        }
        Ok(Self {
            registry: registry.to_owned(),
            repository,
            tag: tag.map(str::to_owned),
            digest: digest.map(str::to_owned),
        })
    }

    /// The version that a registry is asked for: the digest, or the tag.
    pub fn version(&self) -> &str {
        self.digest.as_deref().or(self.tag.as_deref()).unwrap_or("latest")
    }

    /// The same, by a digest.
    pub fn at(&self, digest: &str) -> Self {
        Self {
            digest: Some(digest.to_owned()),
            ..self.clone()
        }
    }

    /// True if its registry is one of this very board, which others don't find by that name.
    pub fn is_of_this_board(&self) -> bool {
        is_loopback(host_of(&self.registry))
    }

    /// Its repository as people write it: `nginx` for `docker.io/library/nginx`.
    pub fn familiar_name(&self) -> String {
        if self.registry != DEFAULT_REGISTRY {
            return format!("{}/{}", self.registry, self.repository);
        }
        let official = self.repository.strip_prefix("library/");
        let short = official.filter(|rest| !rest.contains('/'));
        short.unwrap_or(&self.repository).to_owned()
    }

    /// As people write it: `nginx:1.10` for `docker.io/library/nginx:1.10`.
    pub fn familiar(&self) -> String {
        let name = self.familiar_name();
        match (&self.tag, &self.digest) {
            (_, Some(digest)) => format!("{name}@{digest}"),
            (Some(tag), None) => format!("{name}:{tag}"),
            (None, None) => format!("{name}:latest"),
        }
    }
}

/// The registry that an address names: clients file credentials by `https://r.lan:5000/v1/` as well as by `r.lan:5000`.
pub fn registry_of(address: &str) -> &str {
    let place = address.split_once("://").map_or(address, |(_, place)| place);
    place.split('/').next().unwrap_or_default()
}

/// A registry's host without its port; an IPv6 address without its brackets.
pub(crate) fn host_of(registry: &str) -> &str {
    match registry.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, _)) => address,
        None => registry.rsplit_once(':').map_or(registry, |(host, _)| host),
    }
}

/// True of a host that is another one on each board.
pub(crate) fn is_loopback(host: &str) -> bool {
    let address: Option<IpAddr> = host.parse().ok();
    host.eq_ignore_ascii_case("localhost") || address.is_some_and(|address| address.is_loopback())
}

impl fmt::Display for Reference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.digest.is_some() { '@' } else { ':' };
        write!(
            out,
            "{}/{}{separator}{}",
            self.registry,
            self.repository,
            self.version()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_completed_as_docker_does() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (text, full) in [
            ("nginx", "docker.io/library/nginx:latest"),
            ("nginx:1.10", "docker.io/library/nginx:1.10"),
            ("me/app", "docker.io/me/app:latest"),
            ("docker.io/nginx", "docker.io/library/nginx:latest"),
            ("localhost/app", "localhost/app:latest"),
            ("10.0.0.1:5000/app:1", "10.0.0.1:5000/app:1"),
            ("ghcr.io/a/b/c", "ghcr.io/a/b/c:latest"),
            (
                &format!("nginx:1@{digest}"),
                &format!("docker.io/library/nginx@{digest}"),
            ),
        ] {
            assert_eq!(Reference::parse(text).unwrap().to_string(), full, "{text}");
        }
        for (text, short) in [
            ("docker.io/library/nginx", "nginx:latest"),
            ("library/nginx:1", "nginx:1"),
            ("library/a/b", "library/a/b:latest"),
        ] {
            assert_eq!(Reference::parse(text).unwrap().familiar(), short);
        }
    }

    #[test]
    fn a_registry_is_found_in_its_address() {
        for address in [
            "r.lan:5000",
            "r.lan:5000/v2/",
            "http://r.lan:5000",
            "https://r.lan:5000/v1/",
        ] {
            assert_eq!(registry_of(address), "r.lan:5000", "{address}");
        }
    }

    #[test]
    fn a_registry_on_the_board_itself_is_found_by_no_other_one() {
        let is_own = |name: &str| Reference::parse(name).unwrap().is_of_this_board();
        for own in [
            "localhost/a",
            "localhost:5000/a",
            "127.0.0.1:5000/a",
            "[::1]:5000/a",
            "[::1]/a",
        ] {
            assert!(is_own(own), "{own}");
        }
        for other in ["a", "10.0.0.1:5000/a", "[fd00::1]:5000/a", "[fd00::1]/a"] {
            assert!(!is_own(other), "{other}");
        }
    }

    #[test]
    fn nonsense_is_refused() {
        for text in [
            "",
            "UPPER",
            "a b",
            "a:",
            "a@sha256:1",
            "a//b",
            "-a",
            ":1",
            "a:b c",
            "a/../b",
        ] {
            assert!(Reference::parse(text).is_err(), "{text}");
        }
    }
}
