//! Names of images: their registries, and which of several images of one name is meant.

use crate::Timestamp;

/// The registry of names that say none.
pub const DEFAULT_REGISTRY: &str = "docker.io";

/// The name of the container that builds images, and of the volume with its cache. Substitutes have a number after it.
pub const BUILDKIT: &str = "bramble-buildkit";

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

/// True of the beginning of a name that says where its registry is. No path has capital letters.
fn is_host(text: &str) -> bool {
    text == "localhost" || text.contains(|letter: char| ".:".contains(letter) || letter.is_ascii_uppercase())
}

/// An image's claim to a name that several boards have images by. The greatest claim counts, on all boards: that of the image which got the
/// name last. Boards tell each other times in milliseconds; of two images at the same time, the id decides.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameClaim {
    tagged_ms: Option<i64>,
    /// The image's id.
    pub id: String,
}

impl NameClaim {
    /// The claim of an image that got the name at this time; none if that is not known.
    pub fn new(tagged: Option<Timestamp>, id: &str) -> Self {
        Self {
            tagged_ms: tagged.map(Timestamp::as_millisecond),
            id: id.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_completed_as_docker_does() {
        for (name, registry, path) in [
            ("nginx", "docker.io", "library/nginx"),
            ("me/app", "docker.io", "me/app"),
            ("docker.io/nginx", "docker.io", "library/nginx"),
            ("docker.io/library/nginx", "docker.io", "library/nginx"),
            ("index.docker.io/me/app", "docker.io", "me/app"),
            ("localhost/app", "localhost", "app"),
            ("10.0.0.1:5000/a/b", "10.0.0.1:5000", "a/b"),
            ("NAS/a", "NAS", "a"),
        ] {
            assert_eq!(split_registry(name), (registry, path.to_owned()), "{name}");
        }
    }

    #[test]
    fn the_image_that_got_a_name_last_is_meant() {
        let claim = |nanosecond, id| NameClaim::new(Timestamp::from_nanosecond(nanosecond).ok(), id);
        assert!(claim(2_000_000, "a") > claim(1_000_000, "b"));
        // Other boards don't know the difference.
        assert!(claim(1_000_000, "b") > claim(1_000_001, "a"));
        assert!(claim(0, "a") > NameClaim::new(None, "b"));
    }
}
