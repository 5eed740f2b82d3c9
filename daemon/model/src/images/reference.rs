//! Image names, in Docker's normal form: `nginx` is `docker.io/library/nginx:latest`.

use std::fmt;
use std::net::Ipv6Addr;

/// The registry of names that have none.
pub const DEFAULT_REGISTRY: &str = "docker.io";

/// An image name, with Docker's defaults for registry and repository.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reference {
    /// Host and port of the registry.
    pub registry: String,
    /// Path in the registry.
    pub repository: String,
    /// Tag, if named.
    pub tag: Option<String>,
    /// Digest, if named: it wins over the tag.
    pub digest: Option<String>,
}

impl Reference {
    /// Parses and validates a name.
    ///
    /// # Errors
    /// A message that says what is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let name = Self::lenient(text);
        let is_tag = |tag: &str| {
            let fits = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
            (1..=128).contains(&tag.len()) && tag.chars().all(fits) && !tag.starts_with(['.', '-'])
        };
        let is_component = |part: &str| {
            let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c);
            !part.is_empty() && part.chars().all(fits) && !part.starts_with(['.', '-', '_'])
        };
        let rule = if !name.digest.as_deref().is_none_or(is_digest) {
            "a digest is sha256: and 64 hexadecimal digits"
        } else if !name.tag.as_deref().is_none_or(is_tag) {
            "a tag has up to 128 letters, digits, '.', '_' and '-'"
        } else if name.repository.len() > 255 || !name.repository.split('/').all(is_component) {
            "a repository has lower-case letters, digits, '.', '_', '-' and '/'"
        } else if !is_registry(&name.registry) {
            "a registry is a host name or an address, with an optional port"
        } else {
            return Ok(name);
        };
        Err(format!("invalid image name \"{text}\": {rule}"))
    }

    /// Splits a name without validating it, for lookups: there an invalid name matches nothing.
    pub fn lenient(text: &str) -> Self {
        let (rest, digest) = match text.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (text, None),
        };
        let (path, tag) = match rest.rsplit_once(':') {
            // A colon before a slash belongs to a port.
            Some((path, tag)) if !tag.contains('/') => (path, Some(tag)),
            _ => (rest, None),
        };
        let (registry, repository) = split_registry(path);
        Self {
            registry: registry.to_owned(),
            repository,
            tag: tag.map(str::to_owned),
            digest: digest.map(str::to_owned),
        }
    }

    /// True if the name has neither a tag nor a digest.
    pub fn is_bare(&self) -> bool {
        self.tag.is_none() && self.digest.is_none()
    }

    /// The version that a registry is asked for: the digest, or the tag.
    pub fn version(&self) -> &str {
        self.digest.as_deref().or(self.tag.as_deref()).unwrap_or("latest")
    }

    /// This name, pinned to a digest.
    pub fn at(&self, digest: &str) -> Self {
        Self {
            digest: Some(digest.to_owned()),
            ..self.clone()
        }
    }

    /// The short form of the repository: `nginx` for `docker.io/library/nginx`.
    pub fn familiar_name(&self) -> String {
        // Without its registry, `docker.io/a.b/c` would name an image of the registry `a.b`.
        let first = self.repository.split_once('/').map(|(first, _)| first);
        if self.registry != DEFAULT_REGISTRY || first.is_some_and(is_host) {
            return format!("{}/{}", self.registry, self.repository);
        }
        let official = self.repository.strip_prefix("library/");
        let short = official.filter(|rest| !rest.contains('/'));
        short.unwrap_or(&self.repository).to_owned()
    }

    /// The short form: `nginx:1.10` for `docker.io/library/nginx:1.10`.
    pub fn familiar(&self) -> String {
        let name = self.familiar_name();
        match (&self.tag, &self.digest) {
            (_, Some(digest)) => format!("{name}@{digest}"),
            (Some(tag), None) => format!("{name}:{tag}"),
            (None, None) => format!("{name}:latest"),
        }
    }
}

/// Splits an image's name, without its tag and its digest, into its registry and its path there, as Docker completes them: `nginx` is
/// `library/nginx` of `docker.io`.
pub fn split_registry(name: &str) -> (&str, String) {
    let (registry, path) = match name.split_once('/') {
        Some((host, path)) if is_host(host) => (host, path),
        _ => (DEFAULT_REGISTRY, name),
    };
    match registry {
        DEFAULT_REGISTRY | "index.docker.io" if path.contains('/') => (DEFAULT_REGISTRY, path.to_owned()),
        DEFAULT_REGISTRY | "index.docker.io" => (DEFAULT_REGISTRY, format!("library/{path}")),
        registry => (registry, path.to_owned()),
    }
}

/// True if a name's first component is a registry. Repositories have no capital letters.
fn is_host(text: &str) -> bool {
    text == "localhost" || text.contains(|letter: char| ".:".contains(letter) || letter.is_ascii_uppercase())
}

/// True of `host`, `host:port` and `[address]:port`. The text becomes part of URLs and of messages.
fn is_registry(text: &str) -> bool {
    let host = match text.rsplit_once(':') {
        Some((host, port)) if !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => text,
    };
    let is_valid = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => {
            let fits = |c: char| c.is_alphanumeric() || "._-".contains(c);
            host.starts_with(char::is_alphanumeric) && host.chars().all(fits)
        }
    };
    is_valid && text.len() <= 255
}

/// The short form of a name, with its tag: `nginx:latest` for `docker.io/library/nginx`.
pub fn familiar(name: &str) -> String {
    Reference::lenient(name).familiar()
}

/// True of `sha256:` and 64 hexadecimal digits.
pub fn is_digest(text: &str) -> bool {
    let hex = text.strip_prefix("sha256:").unwrap_or_default();
    hex.len() == 64 && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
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
            ("index.docker.io/me/app", "docker.io/me/app:latest"),
            ("NAS/a", "NAS/a:latest"),
            ("[fd00::7]:5000/a", "[fd00::7]:5000/a:latest"),
            ("[fd00::7]/a", "[fd00::7]/a:latest"),
            ("my_nas.lan./a", "my_nas.lan./a:latest"),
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
            ("docker.io/me/app", "me/app:latest"),
            ("docker.io/a.b/c", "docker.io/a.b/c:latest"),
            ("docker.io/library/a.b", "a.b:latest"),
            ("10.0.0.1:5000/app", "10.0.0.1:5000/app:latest"),
            ("nginx:1@sha256:ab", "nginx@sha256:ab"),
        ] {
            assert_eq!(familiar(text), short);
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
            "../a",
            ":/a",
            "r.lan:port/a",
            "r.lan?x=/a",
            "r.lan#/a",
            "r\n.lan/a",
            "[r.lan]/a",
        ] {
            assert!(Reference::parse(text).is_err(), "{text}");
        }
    }
}
