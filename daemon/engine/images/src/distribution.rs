//! Facts that are asked for when no image is pulled: what a name means, for `docker service create`, and whether a registry accepts
//! credentials, for `docker login`.

use crate::config::ImageConfig;
use crate::errors::unavailable;
use crate::list::platforms_of;
use crate::manifest::{Manifest, parse, platforms};
use crate::neighbours::SharedImage;
use crate::{Credentials, Images, Reference, records};
use exec::Error;
use model::{DEFAULT_REGISTRY, Platform, Timestamp, errdefs};
use registry::{Head, Registry, digest::digest_of};
use std::time::Duration;
use tokio::time::timeout;

/// For an image's manifest and config, once its registry has told the digest.
const MANIFEST_TIMEOUT: Duration = Duration::from_secs(40);

/// An image that a name means.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resolved {
    /// Media type of its manifest or index.
    pub media_type: String,
    /// Its digest.
    pub digest: String,
    /// Size of its manifest or index, in bytes.
    pub size: u64,
    /// Platforms that it runs on.
    pub platforms: Vec<Platform>,
    /// Set if it is the image that boards have, and no registry has confirmed it.
    pub fallback: Option<Unconfirmed>,
}

/// An image that boards have by a name, in place of its registry's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unconfirmed {
    /// The registry's error; none if no registry is expected to have the image.
    pub error: Option<errdefs::Error>,
    /// The time at which it was pulled; none if a user gave it the name.
    pub pulled: Option<Timestamp>,
}

impl Resolved {
    fn of_cluster(image: SharedImage, error: Option<errdefs::Error>) -> Self {
        Self {
            fallback: Some(Unconfirmed {
                error,
                pulled: (!image.is_local).then_some(image.tagged),
            }),
            media_type: image.media_type,
            digest: image.digest,
            size: image.size,
            platforms: image.platforms,
        }
    }
}

/// True if the registry of a name may well have another image by it than the one that boards have. A digest never changes, and a name
/// such as `mine:1` that a user gave is only by default one of Docker Hub.
fn may_have_newer(name: &Reference, known: &SharedImage) -> bool {
    let is_plain = name.registry == DEFAULT_REGISTRY && name.repository.starts_with("library/");
    name.digest.is_none() && !(known.is_local && is_plain)
}

impl Images {
    /// Finds out which image a new service gets by a name: its registry's, as with Docker, even if a user gave the name to another one
    /// here; else the one that boards have. A manifest is asked for only if it is not here: registries count those.
    ///
    /// # Errors
    /// [`errdefs::Error::NotFound`] if there is none; others if neither a board has one nor the registry can be asked.
    pub async fn resolve(
        &self,
        name: &str,
        credentials: Option<Credentials>,
    ) -> Result<Resolved, errdefs::Error> {
        let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
        let known = self.in_cluster(&reference).await;
        let is_needed = known
            .as_ref()
            .is_none_or(|known| may_have_newer(&reference, known));
        let asked = Box::pin(self.in_registry(&reference, credentials, is_needed)).await;
        match (asked, known) {
            (Ok(resolved), _) => Ok(resolved),
            (Err(error), None) => Err(unavailable(error)),
            (Err(error), Some(known)) => {
                // A registry that has refused the name has no newer image than the user's.
                let is_settled = !is_needed || (known.is_local && !error.is_temporary());
                let error = (!is_settled).then(|| unavailable(error));
                Ok(Resolved::of_cluster(known, error))
            }
        }
    }

    /// The digest that a registry has for a tag, by a HEAD request. Unlike [`Self::resolve`], it never answers with the boards' image.
    ///
    /// # Errors
    /// If the registry refuses, or does not answer in time.
    pub async fn digest_in_registry(
        &self,
        name: &str,
        credentials: Option<Credentials>,
    ) -> Result<String, errdefs::Error> {
        let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
        let head = self.registry.with(credentials).head_patiently(&reference).await;
        head.map(|head| head.digest).map_err(unavailable)
    }

    /// The image that a registry has by a name. One that is not needed gets little time for its first answer.
    async fn in_registry(
        &self,
        reference: &Reference,
        credentials: Option<Credentials>,
        is_needed: bool,
    ) -> Result<Resolved, Error> {
        let mut registry = self.registry.with(credentials);
        let head = match is_needed {
            true => {
                registry = registry.with_retries();
                registry.head_patiently(reference).await?
            }
            false => registry.head_soon(reference).await?,
        };
        let resolved = timeout(MANIFEST_TIMEOUT, self.resolve_head(&registry, reference, head)).await;
        let slow = || {
            Error::Temporary(format!(
                "registry: fetching the manifest from {} timed out",
                reference.registry
            ))
        };
        resolved.unwrap_or_else(|_| Err(slow()))
    }

    /// Finds out the rest about an image whose digest a registry has told.
    async fn resolve_head(
        &self,
        registry: &Registry,
        reference: &Reference,
        head: Head,
    ) -> Result<Resolved, Error> {
        let known = records::list(&self.client).await?;
        let known = known
            .iter()
            .filter(|record| records::has_digest(record, &head.digest));
        // Of an index that does not say where its images run, only the one that is here is known.
        let is_image = head.media_type.contains(".manifest.v");
        let least = if is_image { 1 } else { 2 };
        let known = known.map(platforms_of).find(|all| all.len() >= least);
        if let Some(platforms) = known {
            return Ok(Resolved {
                media_type: head.media_type,
                digest: head.digest,
                size: head.size,
                platforms,
                fallback: None,
            });
        }
        let answered = registry.manifest(reference, &head.digest).await?;
        let platforms = match Manifest::parse(&answered.body)? {
            Manifest::Index(index) => platforms(&index),
            Manifest::Image(manifest) => {
                let config = manifest.config().digest().to_string();
                let config = registry.small_blob(reference, &config).await?;
                vec![parse::<ImageConfig>(&config)?.platform()]
            }
        };
        Ok(Resolved {
            media_type: answered.media_type,
            digest: digest_of(&answered.body),
            size: answered.body.len() as u64,
            platforms,
            fallback: None,
        })
    }

    /// Asks a registry whether it accepts these credentials.
    ///
    /// # Errors
    /// [`errdefs::Error::Unauthorized`] if it does not; others if it can't be asked.
    pub async fn log_in(&self, server: &str, credentials: Option<Credentials>) -> Result<(), errdefs::Error> {
        let accepted = self.registry.with(credentials).log_in(server).await;
        accepted.map_err(|error| match error {
            Error::Fatal(text) => errdefs::Error::Unauthorized(text),
            error => unavailable(error),
        })
    }
}
