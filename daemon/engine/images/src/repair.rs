//! Repairs an image that may be damaged on the card, and remembers those that can't be repaired.

use crate::fetch::{Failure, Fetch};
use crate::{Credentials, Images, Reference, content, records};
use containerd::lease;
use containerd_client::services::v1::Image as Record;
use exec::Error;
use model::is_digest;
use parking_lot::Mutex;
use registry::Registry;
use std::collections::BTreeSet;
use tokio::sync::Notify;

/// The outcome of a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This board has no such image.
    Absent,
    /// The image is whole, or is whole again.
    Whole,
    /// The image is damaged, and can't be fetched.
    Damaged {
        /// True if a registry has had it.
        is_pulled: bool,
        /// Why it can't be fetched.
        reason: String,
    },
}

/// The images that are known to be damaged.
#[derive(Default)]
pub(crate) struct Damage {
    ids: Mutex<BTreeSet<String>>,
    /// Notified when one of them was loaded, built or pulled again.
    renewed: Notify,
}

impl Damage {
    /// True if the image with this ID is damaged.
    pub fn has(&self, id: &str) -> bool {
        self.ids.lock().contains(id)
    }

    /// Takes an image whose layers have all been unpacked again.
    pub fn note_renewal(&self, id: &str) {
        if self.ids.lock().remove(id) {
            self.renewed.notify_one();
        }
    }
}

impl Images {
    /// Verifies an image, and fetches what is damaged from other boards or its registry. `id` is more exact than the name, if it is known.
    ///
    /// # Errors
    /// If the image can't be verified now.
    pub async fn repair(
        &self,
        name: &str,
        id: Option<&str>,
        credentials: Option<Credentials>,
    ) -> Result<Verdict, Error> {
        Box::pin(self.repair_with(&self.registry.with(credentials), name, id)).await
    }

    /// Ends when a damaged image may be whole again.
    pub async fn renewed(&self) {
        self.damage.renewed.notified().await;
    }

    pub(crate) async fn repair_with(
        &self,
        registry: &Registry,
        name: &str,
        id: Option<&str>,
    ) -> Result<Verdict, Error> {
        let asked = Reference::parse(name).map_err(Error::Fatal)?;
        let id = id.or(is_digest(name).then_some(name));
        let Some((record, id)) = self.record_to_repair(&asked, id).await? else {
            return Ok(Verdict::Absent);
        };

        let is_pulled = !records::is_users(&record) || record.labels.contains_key(records::PUSHED_LABEL);
        let manifest = record.target.map(|target| target.digest).unwrap_or_default();
        let named = Reference::parse(&record.name)
            .ok()
            .filter(|_| !is_digest(&record.name));
        let reference = named.unwrap_or(asked).at(&manifest);
        let sources = self.sources().await;
        let lease = lease::Lease::new(&self.client).await?;
        let fetch = Fetch {
            client: lease.client(),
            transfers: &self.transfers,
            sources: &sources,
            registry: is_pulled.then_some(registry),
            reference: &reference,
            name: &record.name,
            platform: &self.platform,
            is_repair: true,
        };

        match Box::pin(fetch.repair(&manifest)).await {
            Ok(()) => {
                self.damage.note_renewal(&id);
                Ok(Verdict::Whole)
            }
            Err(Failure::Unverified(error)) => Err(error),
            Err(Failure::Unavailable(error)) => {
                self.damage.ids.lock().insert(id);
                let reason = error.to_string();
                Ok(Verdict::Damaged { is_pulled, reason })
            }
        }
    }

    /// A record of the image, preferably one from a registry, and the image's ID.
    async fn record_to_repair(
        &self,
        name: &Reference,
        id: Option<&str>,
    ) -> Result<Option<(Record, String)>, Error> {
        // The manifest may be damaged, but its label has the ID too.
        let (label, _) = records::config_label(String::new());
        let mut all = Vec::new();
        for record in records::list(&self.client).await? {
            let manifest = record.target.as_ref().map_or("", |target| target.digest.as_str());
            let own_id = content::labels(&self.client, manifest).await?.remove(&label);
            all.extend(own_id.map(|own_id| (record, own_id)));
        }

        let full = name.to_string();
        let is_named = |record: &Record| match &name.digest {
            Some(digest) => records::has_digest(record, digest),
            None => record.name == full,
        };
        let named = || {
            all.iter()
                .find(|(record, _)| is_named(record))
                .map(|(_, id)| id.clone())
        };
        let Some(id) = id.map(str::to_owned).or_else(named) else {
            return Ok(None);
        };

        all.retain(|(_, own_id)| *own_id == id);
        Ok(all
            .into_iter()
            .min_by_key(|(record, _)| (records::is_users(record), is_digest(&record.name))))
    }
}
