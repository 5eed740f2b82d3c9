//! Facts about an image that need its manifests and config, but none of its layers.

use crate::config::ImageConfig;
use crate::errors::unavailable;
use crate::manifest::{Manifest, candidates, is_image, parse};
use crate::neighbours::Sources;
use crate::{Credentials, Images, Reference, content};
use exec::Error;
use model::{Platform, errdefs};
use oci_spec::image::ImageIndex;
use registry::Registry;
use std::time::Duration;

/// For all requests about one image.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The deepest nesting of indexes.
const MAX_DEPTH: usize = 3;

/// Reads manifests and configs of one repository. Its registry is asked last, as registries count such requests.
struct Reader<'a> {
    images: &'a Images,
    sources: Sources,
    registry: Registry,
    name: &'a Reference,
}

impl Reader<'_> {
    async fn in_cluster(&self, digest: &str) -> Option<Vec<u8>> {
        match content::read(&self.images.client, digest).await {
            Ok(bytes) => Some(bytes),
            Err(_) => self.sources.small(digest).await,
        }
    }

    async fn manifest(&self, digest: &str) -> Result<Manifest, Error> {
        match self.in_cluster(digest).await {
            Some(bytes) => Manifest::parse(&bytes),
            None => Manifest::parse(&self.registry.manifest(self.name, digest).await?.body),
        }
    }

    /// The config of the image for this board, or else of any image of the index.
    async fn config(&self, mut digest: String) -> Result<ImageConfig, Error> {
        for _ in 0..=MAX_DEPTH {
            let index = match self.manifest(&digest).await? {
                Manifest::Index(index) => index,
                Manifest::Image(image) => {
                    let config = image.config().digest().to_string();
                    return match self.in_cluster(&config).await {
                        Some(bytes) => parse(&bytes),
                        None => parse(&self.registry.small_blob(self.name, &config).await?),
                    };
                }
            };
            let own = candidates(&index, &self.images.platform);
            let Some(entry) = own.iter().chain(index.manifests()).find(|entry| is_image(entry)) else {
                break;
            };
            digest = entry.digest().to_string();
        }
        Err(Error::Fatal(
            "invalid image: its index leads to no image".to_owned(),
        ))
    }

    /// The digests of the images that boards of these platforms would run; none unless the digest is that of an index.
    async fn images_for(&self, digest: &str, platforms: &[Platform]) -> Option<Vec<Option<String>>> {
        match self.manifest(digest).await.ok()? {
            Manifest::Index(index) => Some(chosen(&index, platforms)),
            Manifest::Image(_) => None,
        }
    }
}

fn chosen(index: &ImageIndex, platforms: &[Platform]) -> Vec<Option<String>> {
    let best = |platform| Some(candidates(index, platform).first()?.digest().to_string());
    platforms.iter().map(best).collect()
}

impl Images {
    async fn reader<'a>(&'a self, name: &'a Reference, credentials: Option<Credentials>) -> Reader<'a> {
        Reader {
            images: self,
            sources: self.sources().await,
            registry: self.registry.with(credentials),
            name,
        }
    }

    /// The paths that an image declares as volumes.
    ///
    /// # Errors
    /// If the name has no digest, or neither a board nor the registry has the image.
    pub async fn declared_volumes(
        &self,
        name: &str,
        credentials: Option<Credentials>,
    ) -> Result<Vec<String>, errdefs::Error> {
        let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
        let digest = reference.digest.clone();
        let digest = digest.ok_or_else(|| errdefs::Error::Invalid(format!("{name} has no digest")))?;
        let reader = self.reader(&reference, credentials).await;
        let slow = |_| errdefs::Error::Unavailable(format!("reading the config of {name} timed out"));
        let config = tokio::time::timeout(TIMEOUT, Box::pin(reader.config(digest))).await;
        let volumes = config.map_err(slow)?.map_err(unavailable)?.config.volumes;
        Ok(volumes.unwrap_or_default().into_keys().collect())
    }

    /// The first of the `known` digests of a tag that gives boards of these platforms the same images as `newest`. Publishers replace an index
    /// each time that one platform's build ends. An index that can't be read counts as different.
    pub async fn equivalent_digest<'a>(
        &self,
        (tag, credentials): (&str, Option<Credentials>),
        newest: &str,
        known: &[&'a str],
        platforms: &[Platform],
    ) -> Option<&'a str> {
        let reference = Reference::parse(tag).ok()?;
        let reader = self.reader(&reference, credentials).await;
        let compared = async {
            let mut wanted = None;
            for digest in known {
                // A tag without an index costs no request for its newest manifest.
                let images = reader.images_for(digest, platforms).await?;
                if wanted.is_none() {
                    wanted = Some(reader.images_for(newest, platforms).await?);
                }
                if wanted.as_ref() == Some(&images) {
                    return Some(*digest);
                }
            }
            None
        };
        tokio::time::timeout(TIMEOUT, Box::pin(compared)).await.ok()?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn index(arm64: char, s390x: char) -> ImageIndex {
        let entries = [("arm64", arm64), ("s390x", s390x)].map(|(architecture, digit)| {
            json!({
                "mediaType": "application/vnd.oci.image.manifest.v1+json",
                "digest": format!("sha256:{}", digit.to_string().repeat(64)),
                "size": 1,
                "platform": { "os": "linux", "architecture": architecture },
            })
        });
        serde_json::from_value(json!({ "schemaVersion": 2, "manifests": entries })).unwrap()
    }

    #[test]
    fn only_the_images_of_the_boards_platforms_count() {
        let pi = [Platform {
            os: Some("linux".to_owned()),
            architecture: Some("aarch64".to_owned()),
            variant: None,
        }];
        assert_eq!(chosen(&index('a', 'b'), &pi), chosen(&index('a', 'c'), &pi));
        assert_ne!(chosen(&index('a', 'b'), &pi), chosen(&index('c', 'b'), &pi));
    }
}
