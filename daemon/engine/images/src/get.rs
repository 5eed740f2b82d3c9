//! The image of a container that is to be made: the one that is here, or else another board's, or its registry's.

use crate::fetch::Fetch;
use crate::find::NamedImage;
use crate::meaning::{Meaning, TIMEOUT};
use crate::neighbours::SharedImage;
use crate::platform::rank;
use crate::records::{self, PLATFORM_LABEL};
use crate::{Credentials, Image, Images, Reference};
use exec::Error;
use model::{ContainerImage, Platform};
use registry::{Registry, digest::is_digest};

impl Images {
    /// The image of a service's task, pulled unless it is here.
    ///
    /// A digest never means another image, and no registry knows a name that a user gave. Another tag may mean another image by now: the
    /// registry is asked, and the image that is here is used if it can't be (Docker's way in services). An id in place of the name is known
    /// to boards alone.
    ///
    /// # Errors
    /// [`Error::Fatal`] if there is no such image or it does not run here; [`Error::Temporary`] if it can't be had now.
    pub async fn for_service(
        &self,
        name: &str,
        credentials: impl Future<Output = Result<Option<Credentials>, Error>> + Send,
    ) -> Result<Image, Error> {
        if is_digest(name) {
            let known = ContainerImage {
                id: name.to_owned(),
                repo_digest: None,
            };
            return Box::pin(self.for_standalone(name, Some(&known), None, credentials)).await;
        }
        let reference = Reference::parse(name).map_err(Error::Fatal)?;
        let transfer = self.transfers.of(&reference.to_string());
        let _alone = transfer.lock.lock().await;
        // One that was pulled for another platform is what people wanted, not services.
        let found = self.find(&reference, |found| found.was_pulled_for(None)).await?;
        let Some(found) = found else {
            let registry = self.registry.with(credentials.await?);
            return match self.pull_missing(&registry, &reference, None).await {
                Err(error) => Err(Box::pin(self.with_advice(&reference, error)).await),
                pulled => pulled,
            };
        };
        if reference.digest.is_some() {
            return Ok(found.image);
        }
        if found.is_local() {
            return Ok(self.newest_local(&reference, found).await);
        }
        self.registry.prepare().await;
        // Credentials come with a manager, which may be out of reach as well.
        let asked = tokio::time::timeout(TIMEOUT, async {
            let registry = self.registry.with(credentials.await?);
            let newest = registry.head_soon(&reference).await?.digest;
            Ok((registry, newest))
        });
        let newer = match asked.await {
            Ok(Ok((_, newest))) if found.has_digest(&newest) => return Ok(found.image),
            Ok(Ok((registry, newest))) => {
                let newest = Meaning::in_registry(newest);
                self.pull_digest(&registry, &reference, &newest, None).await
            }
            Ok(Err(error)) => Err(error),
            Err(_) => Err(Error::Temporary("the registry does not answer".to_owned())),
        };
        newer.or_else(|error| {
            tracing::info!(image = %reference, %error, "the image that is here is used");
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

    /// The image that boards have by a name, this one among them, copied unless it is here: for a service that may come here and runs on
    /// another board now. No registry is asked what a tag means, as it may have a newer image than the one that runs.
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
            Error::Temporary(format!("no board that is up has the image {name}"))
        })?;
        if !self.runs_here(&known) {
            // Its registry may have another one for this board's platform.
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

    /// The image that users gave a name last, on whichever board: the one that is here may be a copy of an older one. That is used if the
    /// newest can't be had.
    async fn newest_local(&self, name: &Reference, found: NamedImage) -> Image {
        let newest = self.in_cluster(name).await;
        let newest = newest
            .filter(|newest| newest.is_local && !found.has_digest(&newest.digest) && self.runs_here(newest));
        let Some(newest) = newest.map(Meaning::from) else {
            return found.image;
        };
        let copied = self.pull_digest(&self.registry, name, &newest, None).await;
        copied.unwrap_or_else(|error| {
            tracing::info!(image = %name, %error, "another board has a newer image by this name: the one that is here is used");
            found.image
        })
    }

    fn runs_here(&self, image: &SharedImage) -> bool {
        let mut platforms = image.platforms.iter();
        platforms.any(|platform| rank(platform, &self.platform).is_some())
    }

    /// The image of a new standalone container: `resolved`, what its name stood for when the container was asked for; or else what it
    /// means here, or in its registry (Docker's way with `docker run`). No registry is asked for an image that is here.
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
        let suits = |found: &NamedImage| found.suits(platform.as_ref());
        let (reference, record) = match resolved {
            None => {
                let reference = Reference::parse(name).map_err(Error::Fatal)?;
                (reference.clone(), reference)
            }
            Some(resolved) => {
                if !resolved.id.is_empty()
                    && let Some(image) = self.find_by_id(name, &resolved.id).await?
                {
                    return Ok(image);
                }
                let Some(pinned) = &resolved.repo_digest else {
                    return self.copy_by_id(name, &resolved.id).await;
                };
                let pinned = Reference::parse(pinned).map_err(Error::Fatal)?;
                let record = self.free_name(name, &pinned).await?;
                (pinned, record)
            }
        };
        if let Some(found) = self.find(&reference, suits).await? {
            return Ok(found.image);
        }
        let transfer = self.transfers.of(&record.to_string());
        let _alone = transfer.lock.lock().await;
        // Somebody else may have pulled it meanwhile.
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

    /// Copies an image that only boards have, by its id.
    async fn copy_by_id(&self, name: &str, id: &str) -> Result<Image, Error> {
        let missing = || Error::Fatal(format!("No such image: {name} (no board that is up has it)"));
        let sources = self.sources().await;
        let mut found = sources.find(id).await;
        let is_trusted = !found.is_empty();
        if !is_trusted {
            found = sources.find_untrusted(id).await;
        }
        let (_, found) = found.into_iter().next().ok_or_else(missing)?;
        // By its index, this board would get the image for its own platform instead.
        let is_other = |platform: &Platform| {
            !found.is_local && *platform != Platform::default() && rank(platform, &self.platform) != Some(0)
        };
        let other = Some(found.platform.clone()).filter(is_other);
        let meaning = Meaning::from(found);
        let named = Reference::parse(name).map_err(Error::Fatal)?;
        let mut labels = meaning.labels(&named);
        labels.extend(
            other
                .iter()
                .map(|other| (PLATFORM_LABEL.to_owned(), other.to_string())),
        );
        let (full, hex) = (named.to_string(), id.trim_start_matches("sha256:"));
        let is_id = hex.starts_with(name.trim_start_matches("sha256:"));
        // The name would get the time that the other board states, and win on all boards by it.
        let is_free = is_trusted && !is_id && records::get(&self.client, &full).await?.is_none();
        // As with images that have lost their names.
        let record = if is_free { full.as_str() } else { id };
        // Not that of the record: an id names the config's transfer as well.
        let transfer = self.transfers.of(&full);
        let _alone = transfer.lock.lock().await;
        let fetch = Fetch {
            client: &self.client,
            transfers: &self.transfers,
            sources: &sources,
            registry: None,
            reference: &named.at(&meaning.digest),
            name: record,
            platform: other.as_ref().unwrap_or(&self.platform),
        };
        Box::pin(fetch.run_expecting(Some(id), labels)).await
    }

    /// The name that an image of this digest gets: the one that people used, unless another image has that here.
    async fn free_name(&self, name: &str, pinned: &Reference) -> Result<Reference, Error> {
        let named = Reference::parse(name).ok();
        let same_place = |named: &Reference| {
            (&named.registry, &named.repository) == (&pinned.registry, &pinned.repository)
        };
        match named.filter(same_place) {
            Some(named) if records::get(&self.client, &named.to_string()).await?.is_none() => Ok(named),
            _ => Ok(pinned.clone()),
        }
    }

    /// Pulls an image of whose name there is none here.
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

    /// The platform that somebody asks for, if it is another one than this board's.
    pub(crate) fn other_platform(&self, wanted: Option<Platform>) -> Option<Platform> {
        wanted.filter(|wanted| {
            let same = wanted.architecture.is_none() || wanted.normal() == self.platform.normal();
            !same || (wanted.variant.is_some() && wanted.variant != self.platform.variant)
        })
    }
}

/// The error of a container whose image nobody has.
fn no_such(reference: &Reference, error: Error) -> Error {
    match error {
        Error::NotFound(_) => Error::Fatal(format!(
            "No such image: {} (neither its registry nor a board that is up has it)",
            reference.familiar()
        )),
        error => error,
    }
}
