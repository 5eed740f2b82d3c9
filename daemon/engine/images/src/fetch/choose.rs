//! Chooses the image for a platform from what a name stands for by its digest.

use super::Fetch;
use super::small::Kind;
use crate::config::ImageConfig;
use crate::manifest::{Manifest, candidates, platforms};
use crate::platform::rank;
use exec::Error;
use model::Platform;
use model::errdefs::Reason;
use oci_spec::image::{ImageManifest, MediaType};

/// Most manifests that are looked at for one image: an index may hold others, and entries that say nothing of a platform.
const MAX_MANIFESTS: usize = 32;

/// The image that was chosen.
pub(super) struct SourceImage {
    /// The digest of what its name means: an index, or the manifest itself.
    pub digest: String,
    /// The platforms of all images of that name, as far as an index says.
    pub platforms: Vec<Platform>,
    pub manifest: Box<ImageManifest>,
    /// The manifest as it was written.
    pub body: Vec<u8>,
    pub media_type: MediaType,
}

/// The image for the platform that is wanted.
///
/// # Errors
/// As for [`Fetch::run`]; [`Error::Fatal`] if there is none for the platform.
pub(super) async fn choose(fetch: &Fetch<'_>) -> Result<SourceImage, Error> {
    let digest = fetch.reference.version();
    let body = fetch.small(digest, Kind::Manifest).await?;
    let index = match Manifest::parse(&body)? {
        Manifest::Image(manifest) => return Ok(chosen(digest, Vec::new(), manifest, body)),
        Manifest::Index(index) => index,
    };
    let platforms = platforms(&index);
    // The best is at the end.
    let mut left = candidates(&index, fetch.platform);
    left.reverse();
    for _ in 0..MAX_MANIFESTS {
        let Some(entry) = left.pop() else { break };
        let body = fetch.small(entry.digest().as_ref(), Kind::Manifest).await?;
        let found = match Manifest::parse(&body) {
            // Signatures and the like are kept beside images.
            Err(_) if entry.platform().is_none() => continue,
            found => found?,
        };
        match found {
            Manifest::Index(inner) => {
                left.extend(candidates(&inner, fetch.platform).into_iter().rev());
            }
            Manifest::Image(manifest) => {
                if entry.platform().is_some() || runs(fetch, &manifest).await? {
                    return Ok(chosen(digest, platforms, manifest, body));
                }
            }
        }
    }
    Err(no_manifest(fetch.platform))
}

/// Docker's message.
fn no_manifest(platform: &Platform) -> Error {
    let text = format!("no matching manifest for {platform} in the manifest list entries");
    Error::Because(Reason::UnsupportedPlatform, text)
}

fn chosen(
    digest: &str,
    platforms: Vec<Platform>,
    manifest: Box<ImageManifest>,
    body: Vec<u8>,
) -> SourceImage {
    SourceImage {
        digest: digest.to_owned(),
        platforms,
        media_type: manifest.media_type().clone().unwrap_or(MediaType::ImageManifest),
        manifest,
        body,
    }
}

/// True if an image's own config says that it is for the platform. The config of what is no image says nothing.
async fn runs(fetch: &Fetch<'_>, manifest: &ImageManifest) -> Result<bool, Error> {
    let config = fetch
        .small(manifest.config().digest().as_ref(), Kind::Config)
        .await?;
    let config: Option<ImageConfig> = serde_json::from_slice(&config).ok();
    Ok(config.is_some_and(|config| rank(&config.platform(), fetch.platform).is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_platform_has_its_reason_and_dockers_message() {
        let error = no_manifest(&Platform::default());
        assert_eq!(error.reason(), Some(Reason::UnsupportedPlatform));
        assert!(
            error.to_string().starts_with("no matching manifest for "),
            "{error}"
        );
    }
}
