//! `docker images`: the images of this board.

use crate::config::ImageConfig;
use crate::layers::chain_ids;
use crate::manifest::parse;
use crate::records::{
    self, DIGEST_LABEL, LOCAL_LABEL, PLATFORMS_LABEL, PRIVATE_LABEL, PUSHED_LABEL, USERS_IMAGE_LABEL,
};
use crate::{Images, Reference, content};
use containerd::{SNAPSHOTTER, ignore_not_found, status_error};
use containerd_client::services::v1::Image as Record;
use containerd_client::services::v1::snapshots::UsageRequest;
use exec::Error;
use model::{Labels, LocalImage, LocalLayer, Platform, Timestamp, errdefs, familiar, is_digest};
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};

/// Most layers whose size is remembered.
const MAX_SIZES: usize = 8192;

/// Sizes of unpacked layers in bytes, as far as somebody asked. Layers never change, and each `docker run` looks at all images:
/// containerd is asked once for each.
#[derive(Default)]
pub(crate) struct LayerSizes(Mutex<HashMap<String, u64>>);

impl LayerSizes {
    fn get(&self, chain: &str) -> Option<u64> {
        let known = self.0.lock();
        known.get(chain).copied()
    }

    fn insert(&self, chain: &str, size: u64) {
        let mut known = self.0.lock();
        if known.len() >= MAX_SIZES {
            known.clear();
        }
        known.insert(chain.to_owned(), size);
    }
}

impl Images {
    /// All images of this board, newest first.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn list(&self) -> Result<Vec<LocalImage>, errdefs::Error> {
        let mut all: BTreeMap<String, LocalImage> = BTreeMap::new();
        for record in records::list(&self.client).await? {
            // Half an image, of a pull that was cut off, is none.
            let Ok(id) = records::id_of(&self.client, &record).await else {
                continue;
            };
            if !all.contains_key(&id) {
                let Ok(image) = self.describe(&id).await else {
                    continue;
                };
                all.insert(id.clone(), image);
            }
            if let Some(image) = all.get_mut(&id) {
                add_name(image, &record);
                if !is_digest(&record.name) && self.names.mark_of(&record).is_some() {
                    image.marked_tags.insert(familiar(&record.name));
                }
            }
        }
        let mut images: Vec<LocalImage> = all.into_values().collect();
        for image in &mut images {
            image.tags.sort();
            image.digests.sort();
            image.digests.dedup();
        }
        images.sort_by_key(|image| std::cmp::Reverse(image.created));
        Ok(images)
    }

    /// The size of an image when its layers are unpacked, in bytes; 0 if it is not here.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn size(&self, id: &str) -> Result<u64, errdefs::Error> {
        match self.describe(id).await {
            Ok(image) => Ok(image.size()),
            Err(Error::NotFound(_)) => Ok(0),
            Err(error) => Err(error.into()),
        }
    }

    /// An image without its names.
    pub(crate) async fn describe(&self, id: &str) -> Result<LocalImage, Error> {
        let config = content::read(&self.client, id).await?;
        let value: Value = parse(&config)?;
        let read: ImageConfig = parse(&config)?;
        let platform = read.platform();
        let mut layers = Vec::new();
        for (chain, diff) in chain_ids(&read.rootfs.diff_ids)
            .into_iter()
            .zip(read.rootfs.diff_ids)
        {
            let size = self.layer_size(&chain).await?;
            layers.push(LocalLayer { chain, diff, size });
        }
        let labels: Option<Labels> = serde_json::from_value(value["config"]["Labels"].clone()).ok();
        Ok(LocalImage {
            id: id.to_owned(),
            created: created(&value),
            labels: labels.unwrap_or_default(),
            platforms: vec![platform.clone()],
            platform,
            layers,
            config,
            ..LocalImage::default()
        })
    }

    async fn layer_size(&self, chain: &str) -> Result<u64, Error> {
        if let Some(size) = self.layer_sizes.get(chain) {
            return Ok(size);
        }
        let request = UsageRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: chain.to_owned(),
        };
        let usage =
            ignore_not_found(self.client.snapshots().usage(request).await).map_err(status_error("layer"))?;
        let Some(usage) = usage else { return Ok(0) };
        let size = u64::try_from(usage.into_inner().size).unwrap_or(0);
        self.layer_sizes.insert(chain, size);
        Ok(size)
    }
}

/// The creation time in an image's config.
pub(crate) fn created(config: &Value) -> Option<Timestamp> {
    config["created"].as_str()?.parse().ok()
}

/// Adds the name of a record to its image, and how other boards can have it.
fn add_name(image: &mut LocalImage, record: &Record) {
    // Only held, not named.
    let held = record.name.starts_with("sha256:");
    let Some(reference) = Reference::parse(&record.name).ok().filter(|_| !held) else {
        return;
    };
    let tagged = records::tagged(record).unwrap_or_else(Timestamp::now);
    image.tagged = image.tagged.max(Some(tagged));
    if reference.digest.is_none() {
        image.tags.push(reference.familiar());
        image.tag_times.insert(reference.familiar(), tagged);
    }
    if let Some(pushed) = record.labels.get(PUSHED_LABEL) {
        image.digests.push(reference.at(pushed).familiar());
    }
    if record.labels.contains_key(LOCAL_LABEL) {
        image.users_tags.insert(reference.familiar());
        return;
    }
    if record.labels.contains_key(USERS_IMAGE_LABEL) {
        image.users_tags.insert(reference.familiar());
        image.digests.push(reference.familiar());
        return;
    }
    let own = record.target.clone().unwrap_or_default().digest;
    let known = record.labels.get(DIGEST_LABEL).cloned();
    let pinned = match reference.digest {
        Some(_) => reference,
        None => reference.at(&known.unwrap_or(own)),
    };
    image.digests.push(pinned.familiar());
    if record.labels.contains_key(PRIVATE_LABEL) || registry::is_on_this_board(&pinned) {
        return;
    }
    image.shared = Some(pinned.familiar());
    let platforms = platforms_of(record);
    if !platforms.is_empty() {
        image.platforms = platforms;
    }
}

/// The platforms that a registry has images for by the digest of a record; none if that is not known.
pub(crate) fn platforms_of(record: &Record) -> Vec<Platform> {
    let all = record.labels.get(PLATFORMS_LABEL).into_iter();
    let all = all.flat_map(|all| all.split(','));
    all.filter_map(|text| Platform::read(text).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_that_only_boards_know_is_no_way_to_have_an_image_from_a_registry() {
        let name = format!("docker.io/library/mine@sha256:{}", "a".repeat(64));
        let named = |labels: &[&str]| {
            let labels = labels.iter();
            let record = Record {
                name: name.clone(),
                labels: labels
                    .map(|label| ((*label).to_owned(), "true".to_owned()))
                    .collect(),
                ..Record::default()
            };
            let mut image = LocalImage::default();
            add_name(&mut image, &record);
            (
                image.digests.len(),
                image.is_in_registry(),
                image.shared.is_some(),
            )
        };
        assert_eq!(named(&[]), (1, true, true));
        assert_eq!(named(&[USERS_IMAGE_LABEL]), (1, false, false));
    }
}
