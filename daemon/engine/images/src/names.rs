//! Names that users give and remove, and this board's records of them. The store decides, and the records follow: see [`ImageNames`].

use crate::commit::parse_tag;
use crate::records::{self, LOCAL_LABEL, MARK_LABEL};
use crate::{Images, Reference};
use async_trait::async_trait;
use containerd::Client;
use containerd_client::services::v1::Image as Record;
use containerd_client::types::Descriptor;
use exec::Error;
use model::{
    ImageName, ImageNames, ImageRemoval, LocalImage, MAX_IMAGE_NAMES, NameChange, NameClaim, errdefs,
    is_digest,
};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// For the leader to report the names. After that, the last known names are used.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The cluster's store of image names.
#[async_trait]
pub trait NameStore: Send + Sync {
    /// Has the leader apply a change, if there is one, and report the names. Only a change waits for an election.
    async fn exchange(&self, change: Option<NameChange>) -> Result<ImageNames, errdefs::Error>;
}

/// A board's access to the stored names.
#[derive(Default)]
pub(crate) struct Names {
    store: OnceLock<Arc<dyn NameStore>>,
    last_known: Mutex<Arc<ImageNames>>,
    /// Held from a change of the store until the records match it, so that reconciliation never sees half of a change.
    writing: tokio::sync::Mutex<()>,
}

impl Names {
    async fn exchange(&self, change: Option<NameChange>) -> Result<Arc<ImageNames>, errdefs::Error> {
        let Some(store) = self.store.get() else {
            return Ok(Arc::default());
        };
        let names = Arc::new(store.exchange(change).await?);
        *self.last_known.lock() = names.clone();
        Ok(names)
    }

    fn last_known(&self) -> Arc<ImageNames> {
        self.last_known.lock().clone()
    }

    /// A record's mark, unless it is known to be of another store.
    pub fn mark_of(&self, record: &Record) -> Option<String> {
        let (mark, names) = (record.labels.get(MARK_LABEL)?, self.last_known());
        (names.epoch.is_empty() || names.made(mark)).then(|| mark.clone())
    }
}

impl Images {
    /// Connects the cluster's store. Only the first call counts.
    pub fn set_name_store(&self, store: Arc<dyn NameStore>) {
        let _ = self.names.store.set(store);
    }

    /// The stored names; the last known ones while no leader answers.
    pub async fn names(&self) -> Arc<ImageNames> {
        match tokio::time::timeout(READ_TIMEOUT, self.names.exchange(None)).await {
            Ok(Ok(names)) => names,
            _ => self.names.last_known(),
        }
    }

    /// Removes names from the store. Without names, this only checks that the store can be changed.
    ///
    /// # Errors
    /// [`errdefs::Error::Unavailable`] without a quorum.
    pub async fn remove_names(&self, names: Vec<String>) -> Result<(), errdefs::Error> {
        self.names
            .exchange(Some(NameChange::Remove(names)))
            .await
            .map(drop)
    }

    /// Gives an image another name, which another image may have had.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for an invalid name, [`errdefs::Error::NotFound`] if the image is not here,
    /// [`errdefs::Error::Unavailable`] without a quorum.
    pub async fn tag(&self, image: &LocalImage, to: &str) -> Result<(), errdefs::Error> {
        let name = parse_tag(to)?;
        let records = records::of_image(&self.client, &image.id).await?;
        let target = records.into_iter().find_map(|record| record.target);
        let target =
            target.ok_or_else(|| errdefs::Error::NotFound(format!("No such image: {}", image.id)))?;
        let named = self.give_names(&self.client, &image.id, &target, std::slice::from_ref(&name));
        named.await?;
        self.publish("tag", &image.id, &name.familiar());
        Ok(())
    }

    /// Gives an image names, first in the store and then here. An image without names is kept by its id, also if the store fails: a build
    /// may have taken hours.
    pub(crate) async fn give_names(
        &self,
        client: &Client,
        id: &str,
        target: &Descriptor,
        names: &[Reference],
    ) -> Result<(), Error> {
        let named = self.record_names(client, id, target, names).await;
        self.note_only_copies().await;
        named
    }

    async fn record_names(
        &self,
        client: &Client,
        id: &str,
        target: &Descriptor,
        names: &[Reference],
    ) -> Result<(), Error> {
        let Some(first) = names.first() else {
            return records::put(client, id, target.clone(), records::users_labels(None)).await;
        };
        let tags = names.iter().filter(|name| name.digest.is_none());
        let given = tags.map(|name| ImageName {
            name: name.familiar(),
            image: id.to_owned(),
            digest: target.digest.clone(),
            ..ImageName::default()
        });
        let change = NameChange::Give(given.collect());
        let _writing = self.names.writing.lock().await;
        let stored = match self.names.exchange(Some(change)).await {
            Ok(stored) => stored,
            Err(error) => {
                records::keep_by_id(client, id, target, "", records::users_labels(None)).await?;
                return Err(not_named(id, &first.familiar(), &error));
            }
        };
        for name in names {
            let labels =
                labels_in(&stored, &name.familiar(), id).unwrap_or_else(|| records::users_labels(None));
            records::put(client, &name.to_string(), target.clone(), labels).await?;
        }
        Ok(())
    }

    /// Removes this board's record of a tag, of a name with a digest, or of an image's id. Remove the id last: its event says that the image
    /// was deleted. The layers go with the last record, unless the image has other stored names.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for an invalid name.
    pub async fn untag(&self, image: &LocalImage, name: &str) -> Result<(), errdefs::Error> {
        let (action, full) = if name == image.id {
            ("delete", name.to_owned())
        } else {
            let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
            ("untag", reference.to_string())
        };
        let has_other_names = name != image.id && image.marked_tags.iter().any(|other| other != name);
        if has_other_names && let Some(record) = records::get(&self.client, &full).await? {
            records::keep_image_of(&self.client, &record, records::users_labels(None)).await?;
        }
        records::remove(&self.client, &full).await?;
        self.publish(action, &image.id, name);
        Ok(())
    }

    /// Offers unmarked records and `removals` to the store, and drops records whose names were moved or removed. Returns true if the store
    /// adopts this board's offers.
    ///
    /// # Errors
    /// If the leader or containerd does not answer.
    pub async fn reconcile_names(&self, removals: Vec<ImageRemoval>) -> Result<bool, errdefs::Error> {
        // Records first: a record that is newer than the names would look removed.
        let own = self.users_records().await?;
        let before = self.names.exchange(None).await?;
        let is_marked = |record: &Record| {
            record
                .labels
                .get(MARK_LABEL)
                .is_some_and(|mark| before.made(mark))
        };
        let unmarked = own
            .iter()
            .filter(|(record, _)| before.adopts && !is_marked(record));
        let offers: Vec<ImageName> = unmarked.map(|(_, name)| name.clone()).collect();
        let mut names = before.clone();
        if before.is_trusted && !(offers.is_empty() && removals.is_empty()) {
            let offers = offers.into_iter().take(MAX_IMAGE_NAMES).collect();
            names = self
                .names
                .exchange(Some(NameChange::Adopt(offers, removals)))
                .await?;
        }
        let adopts = before.adopts && names.adopts;
        for (record, own) in &own {
            let is_marked = is_marked(record);
            if names.epoch == before.epoch && (is_marked || adopts) {
                self.reconcile(record, own, is_marked, &names).await?;
            }
        }
        Ok(adopts)
    }

    /// This board's records of tags that users gave.
    async fn users_records(&self) -> Result<Vec<(Record, ImageName)>, Error> {
        let _writing = self.names.writing.lock().await;
        let mut found = Vec::new();
        for record in records::list(&self.client).await? {
            let name = Reference::lenient(&record.name);
            if !record.labels.contains_key(LOCAL_LABEL) || is_digest(&record.name) || name.digest.is_some() {
                continue;
            }
            let Ok(image) = records::id_of(&self.client, &record).await else {
                continue;
            };
            let name = ImageName {
                name: name.familiar(),
                image,
                digest: record.target.clone().unwrap_or_default().digest,
                given_at: records::tagged(&record).unwrap_or_default(),
                ..ImageName::default()
            };
            found.push((record, name));
        }
        Ok(found)
    }

    async fn reconcile(
        &self,
        record: &Record,
        own: &ImageName,
        is_marked: bool,
        names: &ImageNames,
    ) -> Result<(), Error> {
        let claim = NameClaim::new(&own.image, Some(own.given_at), None, is_marked);
        let counts = names.admits(&own.name, &claim);
        let labels = labels_in(names, &own.name, &own.image).filter(|_| !is_marked);
        if counts && labels.is_none() {
            return Ok(());
        }
        let _writing = self.names.writing.lock().await;
        if records::get(&self.client, &record.name).await?.as_ref() != Some(record) {
            return Ok(());
        }
        if let Some(labels) = labels {
            return records::label(&self.client, record, labels).await;
        }
        // As with Docker, an image outlives a move of its name, but not the removal of its last name.
        let is_moved = names.names.contains_key(&own.name);
        if is_moved || names.names.values().any(|other| other.image == own.image) {
            records::keep_image_of(&self.client, record, records::users_labels(None)).await?;
        }
        records::remove(&self.client, &record.name).await?;
        tracing::info!(
            name = own.name,
            image = own.image,
            is_moved,
            "the cluster no longer has this name for the image"
        );
        Ok(())
    }
}

/// The labels for a record of `name`, if the store has that name for image `id`.
fn labels_in(names: &ImageNames, name: &str, id: &str) -> Option<HashMap<String, String>> {
    let stored = names.names.get(name).filter(|stored| stored.image == id)?;
    let mut labels = records::users_labels(Some(stored.given_at));
    labels.insert(MARK_LABEL.to_owned(), names.mark());
    Some(labels)
}

fn not_named(id: &str, name: &str, error: &errdefs::Error) -> Error {
    let short: String = id.trim_start_matches("sha256:").chars().take(12).collect();
    let text = format!(
        "can't name the image {name}: {error}. The image is kept; to name it later: docker tag {short} {name}"
    );
    match error.kind() {
        errdefs::Error::Unavailable(_) => Error::Temporary(text),
        _ => Error::Fatal(text),
    }
}

#[cfg(test)]
mod tests;
