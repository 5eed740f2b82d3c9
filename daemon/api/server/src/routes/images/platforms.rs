//! Platforms in queries about images. A board has an image for one platform only.

use crate::Error;
use httpd::Query;
use model::{LocalImage, Platform};

/// Reads `linux/arm/v7`, or the same in JSON, which the docker command sends with all but a pull.
///
/// # Errors
/// 400 for what is none.
pub(super) fn read(text: &str) -> Result<Platform, Error> {
    if !text.starts_with('{') {
        return Platform::read(text).map_err(Error::Invalid);
    }
    let read: Result<Platform, _> = model::any_case::from_slice(text.as_bytes());
    let read = read.map_err(|error| Error::Invalid(format!("invalid platform: {error}")))?;
    Platform::read(&read.to_string()).map_err(Error::Invalid)
}

/// Checks that an image is for a platform that a query asks for by `key`, perhaps several times. `name` is what the image was asked for by.
///
/// # Errors
/// 400 for what is none, 404 if the image is for another one.
pub(super) fn check(image: &LocalImage, name: &str, query: &Query, key: &str) -> Result<(), Error> {
    let asked = query.values(key).filter(|text| !text.is_empty());
    let asked: Vec<Platform> = asked.map(read).collect::<Result<_, _>>()?;
    // An image's config need not name a platform.
    let is_known = image.platform != Platform::default();
    if asked.is_empty() || !is_known || asked.iter().any(|wanted| image.platform.satisfies(wanted)) {
        return Ok(());
    }
    let asked: Vec<String> = asked.iter().map(Platform::to_string).collect();
    Err(Error::NotFound(format!(
        "image with reference {name} was found but its platform ({}) does not match the specified platform ({})",
        image.platform,
        asked.join(", ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_platform_may_be_json() {
        let arm = Platform::read("linux/arm/v7").unwrap();
        for text in [
            r#"{"architecture":"arm","os":"linux","variant":"v7"}"#,
            "linux/arm/v7",
        ] {
            assert_eq!(read(text), Ok(arm.clone()));
        }
        assert!(read("{").is_err() && read("a/b/c/d").is_err());
    }

    #[test]
    fn an_image_for_another_platform_is_not_the_one_that_is_asked_for() {
        let image = LocalImage {
            platform: Platform::read("linux/arm64").unwrap(),
            ..LocalImage::default()
        };
        let fits = |query: &str| check(&image, "nginx", &Query::read(Some(query)), "platform").is_ok();
        for query in [
            "",
            "platform=",
            "platform=linux/arm64/v8",
            "platform=linux/amd64&platform=arm64",
        ] {
            assert!(fits(query), "{query}");
        }
        assert!(!fits("platform=linux/amd64") && !fits("platform=nonsense"));
        let unknown = LocalImage::default();
        let query = Query::read(Some("platform=linux/amd64"));
        assert_eq!(check(&unknown, "nginx", &query, "platform"), Ok(()));
    }
}
