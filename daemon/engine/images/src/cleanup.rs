//! Removes images that nobody needs (`room` decides which), and notes when images are used.

use crate::neighbours::Sources;
use crate::records;
use crate::room::{Candidate, Surplus, choose};
use crate::{Images, Reference, content};
use containerd_client::services::v1::Image as Record;
use exec::Error;
use jiff::SignedDuration;
use model::Timestamp;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// On an image's config: the time at which a container last began or ended to use it.
const USED_LABEL: &str = "bramble.used";
/// A use is not noted so soon after another one: each note is a write to the card.
const PRECISION: SignedDuration = SignedDuration::from_hours(1);

/// Images that this board needs.
#[derive(Clone, Debug, Default)]
pub struct NeededImages {
    /// Ids of its containers' images.
    pub ids: BTreeSet<String>,
    /// Names in the specs of the cluster's services, those before the last update among them.
    pub names: Vec<String>,
}

impl NeededImages {
    /// True if an image with this id and these records is needed.
    fn include(&self, id: &str, named: &[Record]) -> bool {
        let is_meant = |name: &String| {
            let Ok(reference) = Reference::parse(name) else {
                return false;
            };
            let full = reference.to_string();
            named.iter().any(|record| match &reference.digest {
                Some(digest) => records::has_digest(record, digest),
                None => record.name == full,
            })
        };
        self.ids.contains(id) || self.names.iter().any(|name| name == id || is_meant(name))
    }
}

impl Images {
    /// Notes that a container begins or ends to use an image, by its id.
    pub async fn note_use(&self, id: &str) {
        if let Err(error) = self.write_use(id).await {
            tracing::debug!(image = id, %error, "noting the use of an image failed");
        }
    }

    async fn write_use(&self, id: &str) -> Result<(), Error> {
        let now = Timestamp::now();
        let noted = self.noted_use(id).await?;
        if noted.is_some_and(|noted| now.duration_since(noted).abs() < PRECISION) {
            return Ok(());
        }
        let labels = HashMap::from([(USED_LABEL.to_owned(), now.to_string())]);
        content::label(&self.client, id.to_owned(), labels).await
    }

    async fn noted_use(&self, id: &str) -> Result<Option<Timestamp>, Error> {
        let labels = content::labels(&self.client, id).await?;
        Ok(labels.get(USED_LABEL).and_then(|text| text.parse().ok()))
    }

    /// Removes images that nobody needs. An image that a user made or loaded goes
    /// only if another board keeps it: a registry that got it by a push may have lost it since.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn make_room(
        &self,
        surplus: Surplus,
        needed: &NeededImages,
        now: Timestamp,
    ) -> Result<(), Error> {
        let mut images = self.records_by_id().await?;
        let candidates = self.candidates(&images, needed).await;

        for id in choose(&candidates, surplus, now).0 {
            let named = images.remove(&id).unwrap_or_default();
            for record in &named {
                records::remove(&self.client, &record.name).await?;
            }
            let name = named.first().map_or(id.as_str(), |record| record.name.as_str());
            let name = Reference::parse(name).map_or_else(|_| id.clone(), |name| name.familiar());
            tracing::info!(image = %name, %id, ?surplus, "removed an unused image");
            self.publish("delete", &id, &name);
        }
        Ok(())
    }

    /// The bytes that [`Self::make_room`] can free.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn unused_bytes(&self, needed: &NeededImages, now: Timestamp) -> Result<u64, Error> {
        let candidates = self.candidates(&self.records_by_id().await?, needed).await;
        Ok(choose(&candidates, Surplus::Bytes(u64::MAX), now).1)
    }

    async fn candidates(
        &self,
        images: &BTreeMap<String, Vec<Record>>,
        needed: &NeededImages,
    ) -> Vec<Candidate> {
        let sources = self.sources().await;
        let mut candidates = Vec::new();
        for (id, named) in images {
            let is_needed = needed.include(id, named);
            match self.candidate(id, named, is_needed, &sources).await {
                Ok(candidate) => candidates.push(candidate),
                Err(error) => tracing::debug!(image = id, %error, "an image can't be read"),
            }
        }
        candidates
    }

    /// The ids of the images on this board that are needed.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn needed_ids(&self, needed: &NeededImages) -> Result<Vec<String>, Error> {
        let mut images = self.records_by_id().await?;
        images.retain(|id, named| needed.include(id, named));
        Ok(images.into_keys().collect())
    }

    async fn records_by_id(&self) -> Result<BTreeMap<String, Vec<Record>>, Error> {
        let mut images: BTreeMap<String, Vec<Record>> = BTreeMap::new();
        for record in records::list(&self.client).await? {
            // Half an image, of a pull that was cut off, is none.
            if let Ok(id) = records::id_of(&self.client, &record).await {
                images.entry(id).or_default().push(record);
            }
        }
        Ok(images)
    }

    async fn candidate(
        &self,
        id: &str,
        named: &[Record],
        is_needed: bool,
        sources: &Sources,
    ) -> Result<Candidate, Error> {
        let recorded = named.iter().filter_map(records::recorded).max();
        let last_use = self.noted_use(id).await?.max(recorded);
        let mut is_elsewhere = !is_needed;
        for record in named {
            is_elsewhere = is_elsewhere && (!records::is_users(record) || sources.keep(record).await);
        }
        Ok(Candidate {
            id: id.to_owned(),
            layers: self.describe(id).await?.layers,
            last_use: last_use.unwrap_or_else(Timestamp::now),
            is_needed,
            is_elsewhere,
        })
    }
}
