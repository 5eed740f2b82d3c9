//! Looks up an image in a list.

use crate::Error;
use model::{LocalImage, familiar};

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

#[cfg(test)]
mod tests {
    use super::*;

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
