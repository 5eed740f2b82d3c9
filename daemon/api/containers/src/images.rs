//! Images by the names that people write for them.

use crate::Error;
use model::LocalImage;

/// Finds an image by its name, its id, or the beginning of its id.
///
/// # Errors
/// 404 if there is none.
pub fn find(all: Vec<LocalImage>, wanted: &str) -> Result<LocalImage, Error> {
    let name = familiar(wanted);
    let hex = wanted.strip_prefix("sha256:").unwrap_or(wanted);
    let is_hex = !hex.is_empty() && hex.bytes().all(|byte| byte.is_ascii_hexdigit());
    let named = all
        .iter()
        .position(|image| image.tags.contains(&name) || image.digests.contains(&name));
    let by_id = || {
        let fits = |image: &LocalImage| image.id.trim_start_matches("sha256:").starts_with(hex);
        let found: Vec<usize> = (0..all.len()).filter(|at| is_hex && fits(&all[*at])).collect();
        if let [at] = found[..] { Some(at) } else { None }
    };
    let at = named.or_else(by_id);
    let chosen = at.and_then(|at| all.into_iter().nth(at));
    chosen.ok_or_else(|| Error::NotFound(format!("No such image: {name}")))
}

/// Makes a full name as people write it, with its tag: `nginx:latest` for `docker.io/library/nginx`.
pub fn familiar(name: &str) -> String {
    let hub = ["docker.io/", "index.docker.io/"];
    let short = hub
        .iter()
        .find_map(|host| name.strip_prefix(host))
        .unwrap_or(name);
    let official = short.strip_prefix("library/").filter(|rest| !rest.contains('/'));
    let short = official.unwrap_or(short);
    if let Some((name, digest)) = short.split_once('@') {
        // The digest says which: a tag beside it does not count.
        return format!("{}@{digest}", repository(name));
    }
    if repository(short) == short {
        format!("{short}:latest")
    } else {
        short.to_owned()
    }
}

/// Takes the tag or digest off a name.
pub fn repository(name: &str) -> &str {
    let name = name.split('@').next().unwrap_or_default();
    match name.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => repository,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_completed_and_shortened() {
        for (name, shown) in [
            ("nginx", "nginx:latest"),
            ("docker.io/library/nginx:1", "nginx:1"),
            ("docker.io/me/app", "me/app:latest"),
            ("library/nginx", "nginx:latest"),
            ("library/a/b", "library/a/b:latest"),
            ("10.0.0.1:5000/app", "10.0.0.1:5000/app:latest"),
            ("nginx:1@sha256:ab", "nginx@sha256:ab"),
            ("10.0.0.1:5000/app@sha256:ab", "10.0.0.1:5000/app@sha256:ab"),
        ] {
            assert_eq!(familiar(name), shown);
        }
        assert_eq!(repository("10.0.0.1:5000/app:1"), "10.0.0.1:5000/app");
    }

    #[test]
    fn an_image_is_found_by_name_or_id() {
        let image = |id: &str, tag: &str| LocalImage {
            id: format!("sha256:{id}"),
            tags: vec![tag.to_owned()],
            ..LocalImage::default()
        };
        let all = || vec![image("abc1", "nginx:1"), image("abd2", "abc:latest")];
        let found = |wanted| find(all(), wanted).map(|image| image.id);
        assert_eq!(found("nginx:1").unwrap(), "sha256:abc1");
        assert_eq!(found("abc").unwrap(), "sha256:abd2");
        assert_eq!(found("sha256:abd2").unwrap(), "sha256:abd2");
        assert_eq!(found("ab").unwrap_err().to_string(), "No such image: ab:latest");
        assert!(found("").is_err());
    }
}
