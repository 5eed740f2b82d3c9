//! Blobs of layers that the registry may have already, as the manifests on this board name them.
//!
//! A layer that was compressed in two ways has two digests, and a registry knows its blobs by digest only.

use crate::Reference;
use crate::manifest::layer_type;
use crate::records::{self, Layer, PUSHED_LABEL};
use containerd::Client;
use containerd_client::types::Descriptor;
use exec::Error;
use std::collections::{BTreeSet, HashMap};

/// Most blobs of one layer that a registry is asked for.
const MAX_BLOBS: usize = 4;

/// A blob of a layer: the layer's archive, compressed in one of several ways.
#[derive(Clone, Debug)]
pub(super) struct LayerBlob {
    pub archive: Descriptor,
    /// Repositories of the registry that had it.
    pub repositories: BTreeSet<String>,
}

impl LayerBlob {
    /// The archive, with the size that its registry tells.
    pub fn sized(self, size: u64) -> Descriptor {
        let size = i64::try_from(size).ok().filter(|size| *size > 0);
        Descriptor {
            size: size.unwrap_or(self.archive.size),
            ..self.archive
        }
    }

    /// The repositories that it may be mounted from.
    pub fn other_repositories(&self, repository: &str) -> impl Iterator<Item = &String> {
        self.repositories.iter().filter(move |one| *one != repository)
    }
}

/// The known blobs of layers, by the layers' diff IDs.
#[derive(Default)]
pub(super) struct KnownBlobs(HashMap<String, Vec<LayerBlob>>);

impl KnownBlobs {
    /// Collects them from the manifests on this board, with the repositories of `to`'s registry that have them.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn collect(client: &Client, to: &Reference) -> Result<Self, Error> {
        let mut known = Self::default();
        for record in records::list(client).await? {
            let is_users = records::is_users(&record);
            let target = record.target.unwrap_or_default().digest;
            let pushed = record.labels.get(PUSHED_LABEL);
            let name = Reference::parse(&record.name).ok();
            let repository = name
                .filter(|name| name.registry == to.registry)
                .map(|name| name.repository);
            let manifests = [(Some(&target), !is_users), (pushed, true)];
            for (digest, is_there) in manifests {
                let Some(digest) = digest else { continue };
                // Half an image, of a pull that was cut off, has no layers yet.
                let layers = records::layers(client, digest).await.unwrap_or_default();
                for layer in &layers {
                    known.add(layer, repository.as_ref().filter(|_| is_there));
                }
            }
        }
        Ok(known)
    }

    /// Notes the archive of a layer, and a repository that has it.
    fn add(&mut self, layer: &Layer, repository: Option<&String>) {
        let digest: &str = layer.archive.digest().as_ref();
        let blobs = self.0.entry(layer.diff.clone()).or_default();
        let at = blobs.iter().position(|blob| blob.archive.digest == digest);
        let at = at.unwrap_or_else(|| {
            blobs.push(LayerBlob {
                archive: descriptor(layer),
                repositories: BTreeSet::new(),
            });
            blobs.len() - 1
        });
        blobs[at].repositories.extend(repository.cloned());
    }

    /// The blobs of a layer: first the one that its image names, then those that registries have.
    pub fn of(&self, layer: &Layer) -> Vec<LayerBlob> {
        let own: &str = layer.archive.digest().as_ref();
        let mut blobs = self.0.get(&layer.diff).cloned().unwrap_or_default();
        blobs.sort_by_key(|blob| (blob.archive.digest != own, blob.repositories.is_empty()));
        blobs.truncate(MAX_BLOBS);
        blobs
    }
}

/// The archive that a manifest names, in the OCI's words.
pub(super) fn descriptor(layer: &Layer) -> Descriptor {
    Descriptor {
        media_type: layer_type(layer.archive.media_type()),
        digest: layer.archive.digest().to_string(),
        size: i64::try_from(layer.archive.size()).unwrap_or(0),
        ..Descriptor::default()
    }
}
