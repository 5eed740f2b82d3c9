//! `docker load`: images from an archive, as `docker save` writes it, in its older form and as an OCI layout.
//!
//! The archive is read once, from front to back; every file of it goes into containerd's content store as it comes, so
//! nothing but small JSON is ever in memory. Files that no image turns out to need are collected with the lease.

mod files;
mod layout;

use crate::config::ImageConfig;
use crate::errors::invalid;
use crate::layers::{chain_id, unpack};
use crate::manifest::parse;
use crate::{ByteStream, Images, Reference, records};
use containerd::{Client, lease};
use exec::Error;
use files::Files;
use model::errdefs;
use serde::Deserialize;
use std::time::Duration;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// The timeout for getting a thread while many archives are in transfer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// An image of `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    /// The path of its config.
    config: String,
    #[serde(default)]
    repo_tags: Option<Vec<String>>,
    /// The paths of its layers, lowest first.
    #[serde(default)]
    layers: Option<Vec<String>>,
}

impl Images {
    /// Loads the images of an archive: the id of each, and its names as people write them.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] with what is wrong with it; [`errdefs::Error::Unavailable`] if too many archives are sent and taken
    /// now.
    pub async fn load(&self, archive: ByteStream) -> Result<Vec<(String, Vec<String>)>, errdefs::Error> {
        let permit = self.threads.acquire(TIMEOUT).await;
        let permit = permit.map_err(|error| errdefs::Error::Unavailable(error.to_string()))?;
        let sent = Box::pin(self.threads.limit_stalls(archive));
        let archive = SyncIoBridge::new(StreamReader::new(sent));
        let loaded = lease::with(&self.client, async |client| {
            let files = Files::ingest(client, permit, archive).await?;
            let mut loaded = Vec::new();
            for entry in self.entries(client, &files).await? {
                loaded.push(self.load_one(client, &files, entry).await?);
            }
            Ok::<_, Error>(loaded)
        });
        let loaded = loaded.await.map_err(invalid)?;
        for (id, _) in &loaded {
            self.publish("load", id, id);
        }
        Ok(loaded)
    }

    async fn entries(&self, client: &Client, files: &Files) -> Result<Vec<Entry>, Error> {
        if files.has("manifest.json") {
            let listed: Vec<Entry> = parse(&files.read(client, "manifest.json").await?)?;
            let mut entries = Vec::new();
            for entry in listed {
                entries.push(Box::pin(layout::suited(client, files, entry, &self.platform)).await?);
            }
            return Ok(entries);
        }
        if files.has("index.json") {
            return layout::entries(client, files, &self.platform).await;
        }
        Err(Error::Fatal(
            "no images in the archive: it contains neither manifest.json nor index.json".to_owned(),
        ))
    }

    /// Loads one image: its id, and its names as people write them.
    async fn load_one(
        &self,
        client: &Client,
        files: &Files,
        entry: Entry,
    ) -> Result<(String, Vec<String>), Error> {
        let config = files.read(client, &entry.config).await?;
        let diffs = parse::<ImageConfig>(&config)?.rootfs.diff_ids;
        let paths = entry.layers.unwrap_or_default();
        if paths.len() != diffs.len() {
            return Err(Error::Fatal(format!(
                "invalid manifest, layers length mismatch: expected {}, got {}",
                diffs.len(),
                paths.len()
            )));
        }
        let names = entry.repo_tags.unwrap_or_default();
        let names: Result<Vec<Reference>, String> = names.iter().map(|name| Reference::parse(name)).collect();
        let names = names.map_err(Error::Fatal)?;
        let (mut parent, mut layers) = (String::new(), Vec::new());
        for (path, diff) in paths.iter().zip(&diffs) {
            let layer = files.get(path)?;
            unpack(client, layer, &parent, Some(diff)).await?;
            parent = chain_id(&parent, diff);
            layers.push(layer.clone());
        }
        let (id, target) = records::create(client, config, &layers).await?;
        self.damage.note_renewal(&id);
        self.give_names(client, &id, &target, &names).await?;
        Ok((id, names.iter().map(Reference::familiar).collect()))
    }
}

#[cfg(test)]
mod tests;
