//! Small parts of an image: indexes, manifests and configs.

use super::Fetch;
use crate::content;
use crate::neighbours::Turn;
use exec::Error;
use registry::{Registry, digest::digest_of};
use std::collections::HashMap;

/// Small content, by where registries have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Manifests and indexes: registries count those that they give out.
    Manifest,
    /// An image's config.
    Config,
}

impl Fetch<'_> {
    /// Reads small content, which is here then, held by the lease.
    ///
    /// # Errors
    /// As for [`Self::run`].
    pub(super) async fn small(&self, digest: &str, kind: Kind) -> Result<Vec<u8>, Error> {
        let transfer = self.transfers.of(digest);
        let _alone = transfer.lock.lock().await;
        if content::hold(self.client, digest).await?
            && let Some(bytes) = content::read_if_whole(self.client, digest).await?
        {
            return Ok(bytes);
        }
        let (bytes, turn) = match self.sources.small(digest).await {
            Some(bytes) => (bytes, None),
            None => self.small_in_turn(digest, kind).await?,
        };
        content::put(self.client, bytes.clone(), HashMap::new()).await?;
        // Boards that wait for theirs find it here.
        drop(turn);
        Ok(bytes)
    }

    /// Waits for this board's turn at the registry. The previous holder may have the content by then; otherwise the turn is returned
    /// along with the downloaded content.
    async fn small_in_turn(&self, digest: &str, kind: Kind) -> Result<(Vec<u8>, Option<Turn>), Error> {
        let Some(registry) = self.registry else {
            return Err(self.nobody_has(digest));
        };
        let turn = self.sources.turn(digest, 0).await;
        match self.sources.small(digest).await {
            Some(bytes) => Ok((bytes, None)),
            None => Ok((self.small_from_registry(registry, digest, kind).await?, turn)),
        }
    }

    async fn small_from_registry(
        &self,
        registry: &Registry,
        digest: &str,
        kind: Kind,
    ) -> Result<Vec<u8>, Error> {
        let bytes = match kind {
            Kind::Manifest => registry.manifest(self.reference, digest).await?.body,
            Kind::Config => registry.small_blob(self.reference, digest).await?,
        };
        match digest_of(&bytes) == digest {
            true => Ok(bytes),
            false => Err(Error::Fatal(format!(
                "the registry's response does not match the digest {digest}"
            ))),
        }
    }

    /// The error for an image without a registry that no running board has.
    pub(super) fn nobody_has(&self, digest: &str) -> Error {
        let image = self.reference.familiar_name();
        Error::Temporary(format!(
            "no running board has all of {image} ({digest} is missing): start a board that has the image, or load it again"
        ))
    }
}
