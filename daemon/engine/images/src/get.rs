//! The image for a new container: from this board, from another board, or from its registry.

use crate::fetch::Fetch;
use crate::find::NamedImage;
use crate::meaning::{Meaning, TIMEOUT};
use crate::neighbours::SharedImage;
use crate::platform::rank;
use crate::records::{self, LOCAL_LABEL, PLATFORM_LABEL};
use crate::{Credentials, Image, Images, Reference};
use exec::Error;
use model::errdefs::Reason;
use model::{ContainerImage, Platform, is_digest};
use registry::Registry;
use tokio::time::Instant;

impl Images {
    /// The image of a service's task, pulled unless it is here.
    ///
    /// Ids, digests and users' names need no registry. For any other tag the registry is asked, and the image on this board is used if the
    /// registry does not answer, as Docker does for services.
    ///
    /// # Errors
    /// [`Error::Fatal`] if there is no such image or it does not run here; [`Error::Temporary`] if it can't be had now.
    pub async fn for_service(
        &self,
        name: &str,
        credentials: impl Future<Output = Result<Option<Credentials>, Error>> + Send,
    ) -> Result<Image, Error> {
        let image = Box::pin(self.by_services_name(name, credentials)).await?;
        self.runnable(name, image).await
    }

    /// The image that a service's name means, whatever its platform.
    async fn by_services_name(
        &self,
        name: &str,
        credentials: impl Future<Output = Result<Option<Credentials>, Error>> + Send,
    ) -> Result<Image, Error> {
        let reference = Reference::parse(name).map_err(Error::Fatal)?;
        let id = match is_digest(name) {
            true => Some(name.to_owned()),
            false => Box::pin(self.users_image(&reference)).await?,
        };
        if let Some(id) = id {
            let known = ContainerImage {
                id,
                repo_digest: None,
            };
            return Box::pin(self.for_standalone(name, Some(&known), None, credentials)).await;
        }
        let transfer = self.transfers.of(&reference.to_string());
        let wanted = Instant::now();
        let _alone = transfer.lock.lock().await;
        // Services never use an image that was pulled for another platform, nor a user's tag that no longer counts.
        let fits = |found: &NamedImage| {
            found.was_pulled_for(None) && (reference.digest.is_some() || !found.is_local())
        };
        let found = self.find(&reference, fits).await?;
        let Some(found) = found else {
            let registry = self.registry.with(credentials.await?);
            return match self.pull_missing(&registry, &reference, None).await {
                Err(error) => Err(Box::pin(self.with_advice(&reference, error)).await),
                pulled => pulled,
            };
        };
        // Tasks that start together share a lookup, if it began after they had asked.
        let is_confirmed = transfer.confirmed.lock().is_some_and(|began| began > wanted);
        if reference.digest.is_some() || is_confirmed {
            return Ok(found.image);
        }
        self.registry.prepare().await;
        let began = Instant::now();
        // Credentials come from a manager, which may be unreachable too.
        let asked = tokio::time::timeout(TIMEOUT, async {
            let registry = self.registry.with(credentials.await?);
            let newest = registry.head_soon(&reference).await?.digest;
            Ok((registry, newest))
        });
        let newer = match asked.await {
            Ok(Ok((_, newest))) if found.has_digest(&newest) => {
                *transfer.confirmed.lock() = Some(began);
                return Ok(found.image);
            }
            Ok(Ok((registry, newest))) => {
                let newest = Meaning::in_registry(newest);
                self.pull_digest(&registry, &reference, &newest, None).await
            }
            Ok(Err(error)) => Err(error),
            Err(_) => Err(Error::Temporary("the registry does not answer".to_owned())),
        };
        newer.or_else(|error| {
            tracing::info!(image = %reference, %error, "using the local image");
            Ok(found.image)
        })
    }

    /// Adds advice for a service that is pinned to a lost image. Backups have no images, and one that is built or imported again has another digest.
    async fn with_advice(&self, pinned: &Reference, error: Error) -> Error {
        let tagged = Reference {
            digest: None,
            ..pinned.clone()
        };
        let other = match (&pinned.tag, &pinned.digest) {
            (Some(_), Some(digest)) => self
                .in_cluster(&tagged)
                .await
                .filter(|other| other.digest != *digest),
            _ => None,
        };
        let name = tagged.familiar();
        let advised = |text| {
            format!(
                "{text}. The cluster has another image {name}; to use it: docker service update --image {name} SERVICE"
            )
        };
        match (error, other) {
            (Error::Fatal(text), Some(_)) => Error::Fatal(advised(text)),
            (Error::Because(reason, text), Some(_)) => Error::Because(reason, advised(text)),
            (Error::Temporary(text), Some(_)) => Error::Temporary(advised(text)),
            (error, _) => error,
        }
    }

    /// Copies the cluster's image of a name, for a service that runs on another board and may fail over to this one. The registry does not
    /// resolve the tag, because it may have a newer image than the running one.
    ///
    /// # Errors
    /// As for [`Self::for_service`]; [`Error::Temporary`] if no board that is up has an image by this tag.
    pub async fn of_cluster(&self, name: &str) -> Result<Image, Error> {
        let reference = Reference::parse(name).map_err(Error::Fatal)?;
        if is_digest(name) || reference.digest.is_some() {
            return Box::pin(self.for_service(name, async { Ok(None) })).await;
        }
        let known = self.in_cluster(&reference).await.ok_or_else(|| {
            let name = reference.familiar();
            Error::Temporary(format!("no running board has the image {name}"))
        })?;
        if !self.runs_here(&known) {
            // The registry may have an image for this board's platform.
            return Box::pin(self.for_service(name, async { Ok(None) })).await;
        }
        let transfer = self.transfers.of(&reference.to_string());
        let _alone = transfer.lock.lock().await;
        let found = self.find(&reference, |found| found.was_pulled_for(None)).await?;
        match found.filter(|found| found.has_digest(&known.digest)) {
            Some(found) => Ok(found.image),
            None => {
                let known = Meaning::from(known);
                self.pull_digest(&self.registry, &reference, &known, None).await
            }
        }
    }

    /// The id of the image to which a user gave a tag; none if neither the store nor this board has such a tag.
    async fn users_image(&self, name: &Reference) -> Result<Option<String>, Error> {
        if name.digest.is_some() {
            return Ok(None);
        }
        let names = self.names().await;
        if let Some(stored) = names.names.get(&name.familiar()) {
            return Ok(Some(stored.image.clone()));
        }
        let own = records::get(&self.client, &name.to_string()).await?;
        if !own.is_some_and(|record| record.labels.contains_key(LOCAL_LABEL)) {
            return Ok(None);
        }
        let known = self.in_cluster_by(&names, name).await;
        Ok(known.filter(|known| known.is_local).map(|known| known.id))
    }

    fn runs_here(&self, image: &SharedImage) -> bool {
        let mut platforms = image.platforms.iter();
        platforms.any(|platform| rank(platform, &self.platform).is_some())
    }

    /// The image of a new standalone container. `resolved` is what the leader found for the name. Without it, this board's image comes
    /// before the registry's, as with `docker run`.
    ///
    /// # Errors
    /// As for [`Self::for_service`].
    pub async fn for_standalone(
        &self,
        name: &str,
        resolved: Option<&ContainerImage>,
        platform: Option<Platform>,
        credentials: impl Future<Output = Result<Option<Credentials>, Error>> + Send,
    ) -> Result<Image, Error> {
        let platform = self.other_platform(platform);
        let mut foreign = None;
        let (reference, record) = match resolved {
            None => {
                let reference = Reference::parse(name).map_err(Error::Fatal)?;
                (reference.clone(), reference)
            }
            Some(resolved) => {
                if !resolved.id.is_empty()
                    && let Some(image) = self.find_by_id(name, &resolved.id).await?
                {
                    // This board may have another board's image only to save or push it. The digest then leads to the image for this board.
                    let has_choice = platform.is_none() && resolved.repo_digest.is_some();
                    if !has_choice || self.supports_platform_of(&image).await {
                        return Ok(image);
                    }
                    foreign = Some(image.id);
                }
                let Some(pinned) = &resolved.repo_digest else {
                    return Box::pin(self.copy_by_id(name, &resolved.id)).await;
                };
                let pinned = Reference::parse(pinned).map_err(Error::Fatal)?;
                let record = self.free_name(name, &pinned).await?;
                (pinned, record)
            }
        };
        let suits =
            |found: &NamedImage| found.suits(platform.as_ref()) && foreign.as_ref() != Some(&found.image.id);
        if let Some(found) = self.find(&reference, suits).await? {
            return Ok(found.image);
        }
        let transfer = self.transfers.of(&record.to_string());
        let _alone = transfer.lock.lock().await;
        // A concurrent request may have pulled it.
        if let Some(found) = self.find(&reference, suits).await? {
            return Ok(found.image);
        }
        let registry = self.registry.with(credentials.await?);
        match &reference.digest {
            Some(digest) => {
                let pinned = Meaning::in_registry(digest.clone());
                let pulled = self.pull_digest(&registry, &record, &pinned, platform).await;
                pulled.map_err(|error| no_such(&reference, error))
            }
            None => self.pull_missing(&registry, &reference, platform).await,
        }
    }

    /// Copies an image from other boards, by its id. The copy gets `name` only if that name means this image in the cluster.
    async fn copy_by_id(&self, name: &str, id: &str) -> Result<Image, Error> {
        let named = Reference::parse(name).map_err(Error::Fatal)?;
        let full = named.to_string();
        // Not the lock of the record's name: an id also names the config's transfer.
        let transfer = self.transfers.of(&full);
        let _alone = transfer.lock.lock().await;
        if let Some(image) = self.find_by_id(name, id).await? {
            return Ok(image);
        }
        let mut sources = self.sources().await;
        let mut found = self.in_cluster(&named).await.filter(|found| found.id == id);
        let is_free = found.is_some() && records::get(&self.client, &full).await?.is_none();
        if found.is_none() {
            found = sources.find_by_id(id).await;
        }
        let found = found.ok_or_else(|| {
            Error::Because(Reason::ImageNotFound, format!(
                "No such image: {name} (no running board has it): start the board that has it, or build or load the image again"
            ))
        })?;
        // By its index, this board would get the image for its own platform instead.
        let is_other = |platform: &Platform| {
            !found.is_local && *platform != Platform::default() && rank(platform, &self.platform) != Some(0)
        };
        let other = Some(found.platform.clone()).filter(is_other);
        let meaning = Meaning::from(found);
        let mut labels = meaning.labels(&named);
        labels.extend(
            other
                .iter()
                .map(|other| (PLATFORM_LABEL.to_owned(), other.to_string())),
        );
        let fetch = Fetch {
            client: &self.client,
            transfers: &self.transfers,
            sources: &sources,
            registry: None,
            reference: &named.at(&meaning.digest),
            name: if is_free { full.as_str() } else { id },
            platform: other.as_ref().unwrap_or(&self.platform),
            is_repair: false,
        };
        Box::pin(fetch.run_expecting(Some(id), labels)).await
    }

    /// The name for the record of a pulled digest: the requested name, unless a user gave that name or another image has it here.
    async fn free_name(&self, name: &str, pinned: &Reference) -> Result<Reference, Error> {
        let names = self.names().await;
        let named = Reference::parse(name).ok();
        let named = named.filter(|named| !names.names.contains_key(&named.familiar()));
        let same_place = |named: &Reference| {
            (&named.registry, &named.repository) == (&pinned.registry, &pinned.repository)
        };
        match named.filter(same_place) {
            Some(named) if records::get(&self.client, &named.to_string()).await?.is_none() => Ok(named),
            _ => Ok(pinned.clone()),
        }
    }

    /// Pulls an image whose name this board lacks.
    async fn pull_missing(
        &self,
        registry: &Registry,
        reference: &Reference,
        platform: Option<Platform>,
    ) -> Result<Image, Error> {
        let pulled = async {
            let meaning = self.meaning(registry, reference).await?;
            self.pull_digest(registry, reference, &meaning, platform).await
        };
        pulled.await.map_err(|error| no_such(reference, error))
    }

    /// The requested platform, if it differs from this board's.
    pub(crate) fn other_platform(&self, wanted: Option<Platform>) -> Option<Platform> {
        wanted.filter(|wanted| {
            let same = wanted.architecture.is_none() || wanted.normal() == self.platform.normal();
            !same || (wanted.variant.is_some() && wanted.variant != self.platform.variant)
        })
    }
}

/// The error for an image that neither a registry nor a board has.
fn no_such(reference: &Reference, error: Error) -> Error {
    match error {
        Error::NotFound(_) => Error::Because(
            Reason::ImageNotFound,
            format!(
                "No such image: {} (neither its registry nor a running board has it)",
                reference.familiar()
            ),
        ),
        error => error,
    }
}
