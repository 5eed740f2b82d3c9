//! Images that are here, found by a name, a digest or an id. No registry is asked.

use crate::config::ImageConfig;
use crate::layers::top_of;
use crate::manifest::parse;
use crate::records::{
    self, DIGEST_LABEL, LOCAL_LABEL, MARK_LABEL, PLATFORM_LABEL, PLATFORMS_LABEL, PUSHED_LABEL, TAGGED_LABEL,
    USERS_IMAGE_LABEL,
};
use crate::{Image, Images, Reference, content};
use containerd::snapshot;
use containerd_client::services::v1::Image as Record;
use exec::Error;
use model::Platform;
use std::collections::HashMap;

/// An image that is here and whole, with containerd's record of its name.
pub(crate) struct NamedImage {
    pub image: Image,
    pub record: Record,
}

impl NamedImage {
    /// True if a registry means this image by a digest, be it of a manifest or of an index.
    pub fn has_digest(&self, digest: &str) -> bool {
        records::has_digest(&self.record, digest)
    }

    /// True if a user gave it its name, and no registry.
    pub fn is_local(&self) -> bool {
        self.record.labels.contains_key(LOCAL_LABEL)
    }

    /// True if it was pulled for this platform; none stands for the board's own.
    pub fn was_pulled_for(&self, platform: Option<&Platform>) -> bool {
        self.record.labels.get(PLATFORM_LABEL) == platform.map(ToString::to_string).as_ref()
    }

    /// True if it is for the platform that somebody asks for. Who asks for none takes what is here.
    pub fn suits(&self, wanted: Option<&Platform>) -> bool {
        let own = self.image.config.platform();
        wanted.is_none_or(|wanted| self.was_pulled_for(Some(wanted)) || own.satisfies(wanted))
    }
}

impl Images {
    /// The image that a container was made of, by its id. `name` is the one that it had then.
    ///
    /// # Errors
    /// [`Error::NotFound`] if it is not here; others if containerd can't be asked.
    pub async fn by_id(&self, name: String, id: &str) -> Result<Image, Error> {
        let config: ImageConfig = parse(&self.config(id).await?)?;
        let snapshot = top_of(&config.rootfs.diff_ids);
        Ok(Image {
            name,
            id: id.to_owned(),
            config,
            snapshot,
        })
    }

    /// An image's config as it was written: JSON.
    ///
    /// # Errors
    /// [`Error::NotFound`] if it is not here; others if containerd can't be asked.
    pub async fn config(&self, id: &str) -> Result<Vec<u8>, Error> {
        content::read(&self.client, id).await
    }

    /// True if an image is here, by its id.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn has(&self, id: &str) -> Result<bool, Error> {
        content::has(&self.client, id).await
    }

    /// The image with this id, if it is here with its layers.
    pub(crate) async fn find_by_id(&self, name: &str, id: &str) -> Result<Option<Image>, Error> {
        let image = match self.by_id(name.to_owned(), id).await {
            Ok(image) => image,
            Err(Error::NotFound(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        let there = image.snapshot.is_empty()
            || snapshot::parent_of(&self.client, &image.snapshot)
                .await?
                .is_some();
        Ok(there.then_some(image))
    }

    /// The image of a name, if it is here and fits. By a digest it is also found if it was pulled by a tag; it gets the other name
    /// then.
    pub(crate) async fn find(
        &self,
        reference: &Reference,
        fits: impl Fn(&NamedImage) -> bool,
    ) -> Result<Option<NamedImage>, Error> {
        if let Some(record) = records::get(&self.client, &reference.to_string()).await?
            && let Some(found) = self.open(record).await?.filter(&fits)
        {
            return Ok(Some(found));
        }
        let Some(digest) = &reference.digest else {
            return Ok(None);
        };
        match self.find_by_digest(digest, fits).await? {
            Some(found) => {
                let recorded = self.record_as(reference, digest, found, HashMap::new());
                Ok(Some(recorded.await?))
            }
            None => Ok(None),
        }
    }

    /// The image that registries have by a digest, if it is here under any name and fits.
    pub(crate) async fn find_by_digest(
        &self,
        digest: &str,
        fits: impl Fn(&NamedImage) -> bool,
    ) -> Result<Option<NamedImage>, Error> {
        for record in records::list(&self.client).await? {
            if records::has_digest(&record, digest)
                && let Some(found) = self.open(record).await?.filter(&fits)
            {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Records an image that is here by another name, as if it had been pulled by that, with these labels. `digest` is the one that the
    /// name means.
    pub(crate) async fn record_as(
        &self,
        name: &Reference,
        digest: &str,
        mut found: NamedImage,
        labels: HashMap<String, String>,
    ) -> Result<NamedImage, Error> {
        let record = &mut found.record;
        // A service's name for a user's image is as little known to registries as the user's own.
        let is_users =
            name.digest.is_some() && records::is_users(record) && !records::was_pushed_as(record, digest);
        record.name = name.to_string();
        for label in [
            LOCAL_LABEL,
            MARK_LABEL,
            USERS_IMAGE_LABEL,
            TAGGED_LABEL,
            PUSHED_LABEL,
        ] {
            record.labels.remove(label);
        }
        if is_users {
            record
                .labels
                .insert(USERS_IMAGE_LABEL.to_owned(), "true".to_owned());
        }
        let known = record.labels.insert(DIGEST_LABEL.to_owned(), digest.to_owned());
        if known.is_none_or(|known| known != digest) {
            // The label has the platforms of another index.
            record.labels.remove(PLATFORMS_LABEL);
        }
        record.labels.extend(labels);
        found.image.name.clone_from(&record.name);
        let target = record.target.clone().unwrap_or_default();
        records::put(&self.client, &record.name, target, record.labels.clone()).await?;
        Ok(found)
    }

    /// The image of a record; none if it is not whole.
    pub(crate) async fn open(&self, record: Record) -> Result<Option<NamedImage>, Error> {
        let id = match records::id_of(&self.client, &record).await {
            Ok(id) => id,
            Err(Error::NotFound(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        let image = self.find_by_id(&record.name, &id).await?;
        Ok(image.map(|image| NamedImage { image, record }))
    }
}
