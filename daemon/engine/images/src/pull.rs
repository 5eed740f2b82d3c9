//! `docker pull`, and what all pulls have in common.

use crate::errors::unavailable;
use crate::fetch::Fetch;
use crate::find::NamedImage;
use crate::meaning::Meaning;
use crate::records::{self, PLATFORM_LABEL, PRIVATE_LABEL};
use crate::{Credentials, Image, Images, Reference};
use exec::Error;
use futures::future::BoxFuture;
use model::{Platform, errdefs};
use registry::Registry;

impl Images {
    /// Resolves a name with a user's credentials, and returns the registry's digest and the pull. The pull yields true if this board's
    /// image of that name has changed.
    ///
    /// # Errors
    /// [`errdefs::Error::NotFound`] if there is none; others if the registry can't be asked.
    pub async fn pull(
        &self,
        name: &str,
        platform: Option<Platform>,
        credentials: Option<Credentials>,
    ) -> Result<(String, BoxFuture<'static, Result<bool, errdefs::Error>>), errdefs::Error> {
        let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
        let registry = self.registry.with(credentials);
        let wanted = match registry.head(&reference).await {
            Ok(head) => Meaning::in_registry(head.digest),
            Err(error) => self.of_neighbours(&reference).await.ok_or(unavailable(error))?,
        };
        let platform = self.other_platform(platform);
        let (images, digest) = (self.clone(), wanted.digest.clone());
        let pulling = async move {
            let pulled = images.pull_if_new(&registry, &reference, &wanted, platform);
            let (id, is_new) = pulled.await.map_err(unavailable)?;
            // As with Docker, a pull takes the name from a user's image.
            let (name, stored) = (reference.familiar(), images.names().await);
            if stored.names.get(&name).is_some_and(|stored| stored.image != id) {
                images.remove_names(vec![name]).await?;
            }
            Ok(is_new)
        };
        Ok((digest, Box::pin(pulling)))
    }

    /// The cluster's image of a name, unless this board has a record of that name.
    async fn of_neighbours(&self, name: &Reference) -> Option<Meaning> {
        match records::get(&self.client, &name.to_string()).await {
            Ok(None) => self.in_cluster(name).await.map(Meaning::from),
            _ => None,
        }
    }

    /// Returns the image's id, and true if this board had another image by that name.
    async fn pull_if_new(
        &self,
        registry: &Registry,
        reference: &Reference,
        wanted: &Meaning,
        platform: Option<Platform>,
    ) -> Result<(String, bool), Error> {
        let transfer = self.transfers.of(&reference.to_string());
        let _alone = transfer.lock.lock().await;
        let record = records::get(&self.client, &reference.to_string()).await?;
        let before = match &record {
            Some(record) => records::id_of(&self.client, record).await.ok(),
            None => None,
        };
        let asked = platform.as_ref().map(ToString::to_string);
        let is_new = record.is_none_or(|record| {
            !records::has_digest(&record, &wanted.digest)
                || record.labels.get(PLATFORM_LABEL) != asked.as_ref()
        });
        let after = match before.clone().filter(|_| !is_new) {
            Some(id) => id,
            None => self.pull_digest(registry, reference, wanted, platform).await?.id,
        };
        if self.damage.has(&after) {
            Box::pin(self.repair_with(registry, &reference.to_string(), Some(&after))).await?;
        }
        self.publish("pull", &after, &reference.familiar());
        let is_new = before.as_ref() != Some(&after);
        Ok((after, is_new))
    }

    /// Records `name` for a digest, and fetches the image unless it is here under another name. The previous image keeps the name until the
    /// new image is complete. The caller holds the lock of the name's transfer.
    pub(crate) async fn pull_digest(
        &self,
        registry: &Registry,
        name: &Reference,
        wanted: &Meaning,
        platform: Option<Platform>,
    ) -> Result<Image, Error> {
        let fits = |found: &NamedImage| found.was_pulled_for(platform.as_ref());
        let found = self.find_by_digest(&wanted.digest, fits).await?;
        let is_private = wanted.tagged.is_none() && registry.is_private(name).await;
        let private = is_private.then(|| (PRIVATE_LABEL.to_owned(), "true".to_owned()));
        let mut labels = wanted.labels(name);
        labels.extend(private);
        if let Some(mut found) = found {
            found.record.labels.remove(PRIVATE_LABEL);
            let recorded = self.record_as(name, &wanted.digest, found, labels);
            return Ok(recorded.await?.image);
        }
        let other = platform.as_ref();
        labels.extend(other.map(|platform| (PLATFORM_LABEL.to_owned(), platform.to_string())));
        let fetch = Fetch {
            client: &self.client,
            transfers: &self.transfers,
            sources: &self.sources().await,
            // No registry knows a name that a user gave.
            registry: wanted.tagged.is_none().then_some(registry),
            reference: &name.at(&wanted.digest),
            name: &name.to_string(),
            platform: platform.as_ref().unwrap_or(&self.platform),
            is_repair: false,
        };
        Box::pin(fetch.run(labels)).await
    }

    /// The progress of an image's pull for people; none if it is not being pulled.
    pub fn progress(&self, name: &str) -> Option<String> {
        let reference = Reference::parse(name).ok()?;
        let (done, total) = self.transfers.progress(&reference.to_string())?;
        Some(progress_text(&reference.familiar(), done, total))
    }

    /// The bytes of an image's layers that are here, and all that are pulled; none if it is not being pulled.
    pub fn pulled_bytes(&self, name: &str) -> Option<(u64, u64)> {
        let reference = Reference::parse(name).ok()?;
        self.transfers.progress(&reference.to_string())
    }
}

/// `pulling nginx:1.10: 12 of 30 MB`
fn progress_text(name: &str, done: u64, total: u64) -> String {
    let download = model::Download { current: done, total };
    format!("pulling {name}: {download}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_shown_in_megabytes() {
        assert_eq!(
            progress_text("nginx:1.10", 12_345_678, 30_000_000),
            "pulling nginx:1.10: 12 of 30 MB"
        );
        assert_eq!(
            progress_text("nginx:1.10", 400_000, 1_200_000),
            "pulling nginx:1.10: 0.4 of 1.2 MB"
        );
    }
}
