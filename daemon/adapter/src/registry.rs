//! Questions to registries of images.

use crate::Adapter;
use model::distribution::{Distribution, Fallback};
use runtime::credentials;
use server::Error;
use server::backend::RegistryAuth;

impl Adapter {
    /// An image as its registry has it.
    pub(crate) async fn image_in_registry(
        &self,
        name: &str,
        auth: Option<RegistryAuth>,
    ) -> Result<Distribution, Error> {
        let images = self.backend.runtime.images();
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
}
