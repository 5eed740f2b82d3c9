//! Questions to registries of images.

use super::Backend;
use images::Credentials;
use server::Error;
use server::backend::{Distribution, Fallback, RegistryAuth};

/// The credentials in a request, for the registry.
pub(super) fn credentials(auth: Option<&RegistryAuth>) -> Result<Option<Credentials>, Error> {
    let Some(auth) = auth else { return Ok(None) };
    Credentials::read(auth.reveal()).map_err(Error::Invalid)
}

impl Backend {
    /// An image as its registry has it.
    pub(super) async fn image_in_registry(
        &self,
        name: &str,
        auth: Option<RegistryAuth>,
    ) -> Result<Distribution, Error> {
        let images = self.runtime.images();
        let found = images.resolve(name, credentials(auth.as_ref())?).await?;
        Ok(Distribution {
            media_type: found.media_type,
            digest: found.digest,
            size: found.size,
            platforms: found.platforms,
            fallback: found.fallback.map(|unconfirmed| Fallback {
                warning: unconfirmed.error.map(|error| Fallback::warning_of(name, &error)),
                pulled: unconfirmed.pulled,
            }),
        })
    }

    /// Checks credentials at their registry.
    pub(super) async fn log_in_to_registry(&self, server: &str, auth: RegistryAuth) -> Result<(), Error> {
        let images = self.runtime.images();
        images.log_in(server, credentials(Some(&auth))?).await
    }
}
