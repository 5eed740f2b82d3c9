//! Built images: written part by part, then tagged.

use super::BuildContent;
use crate::commit::parse_tag;
use crate::config::ImageConfig;
use crate::layers::{chain_id, top_of, unpack};
use crate::manifest::{Manifest, candidates, is_image, layer_type, parse};
use crate::records::{self, config_label, layers_label};
use crate::{Reference, archives, content};
use containerd::{Client, explained, snapshot};
use containerd_client::services::v1::{WriteContentRequest, WriteContentResponse};
use containerd_client::types;
use exec::Error;
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use model::errdefs;
use oci_spec::image::{Descriptor, ImageManifest, MediaType};
use std::collections::HashMap;
use tonic::Status;

/// A layer that is here, unpacked.
pub(super) struct KnownLayer {
    chain: String,
    diff: String,
}

impl BuildContent {
    /// Forwards a write in containerd's protocol; [`Code::AlreadyExists`](tonic::Code::AlreadyExists) for a layer that is already here.
    ///
    /// # Errors
    /// containerd's, also for single answers.
    pub async fn write(
        &self,
        mut requests: impl Stream<Item = WriteContentRequest> + Unpin + Send + 'static,
    ) -> Result<BoxStream<'static, Result<WriteContentResponse, Status>>, Status> {
        let Some(first) = requests.next().await else {
            return Ok(stream::empty().boxed());
        };
        self.last.lock().clone_from(&first.expected);
        let unavailable = |error: Error| Status::unavailable(error.to_string());
        let client = self.client().await.map_err(unavailable)?;
        let layers = self.layers().await.map_err(unavailable)?;
        if let Some(layer) = layers.get(&first.expected)
            && snapshot::hold(client, &layer.chain).await.map_err(unavailable)?
        {
            return Err(Status::already_exists(format!(
                "content {}: already exists",
                first.expected
            )));
        }
        let requests = stream::iter([first]).chain(requests);
        let answers = client.content().write(requests).await.map_err(explained)?;
        let answers = answers.into_inner().map(|answer| answer.map_err(explained));
        Ok(answers.boxed())
    }

    /// The digest of what was written last: of an image that is its manifest or its index. None if nothing was.
    pub fn last_written(&self) -> Option<String> {
        Some(self.last.lock().clone()).filter(|digest| !digest.is_empty())
    }

    /// Keeps an image that was written: unpacks its layers and gives it these names, which other images may have had. Its id.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for what is no name; others if a part of it is missing or does not fit.
    pub async fn keep(&self, digest: &str, names: &[String]) -> Result<String, errdefs::Error> {
        let names: Result<Vec<Reference>, _> = names.iter().map(|name| parse_tag(name)).collect();
        let names = names?;
        let client = self.client().await?;
        let id = self.unpack(client, digest, &names).await?;
        for name in &names {
            self.images.publish("tag", &id, &name.familiar());
        }
        Ok(id)
    }

    async fn unpack(&self, client: &Client, digest: &str, names: &[Reference]) -> Result<String, Error> {
        let (target, manifest) = self.manifest(client, digest).await?;
        let id = manifest.config().digest().to_string();
        let diffs = parse::<ImageConfig>(&content::read(client, &id).await?)?
            .rootfs
            .diff_ids;
        if diffs.len() != manifest.layers().len() {
            return Err(Error::Fatal(
                "the image's layers do not match its config".to_owned(),
            ));
        }
        let mut parent = String::new();
        for (layer, diff) in manifest.layers().iter().zip(&diffs) {
            let chain = chain_id(&parent, diff);
            // Unpacking a layer again repairs it.
            let may_repair =
                self.images.damage.has(&id) && content::has(client, layer.digest().as_ref()).await?;
            if !snapshot::hold(client, &chain).await? || may_repair {
                let archive = self.archive(client, layer, diff).await?;
                unpack(client, &archive, &parent, Some(diff)).await?;
            }
            parent = chain;
        }
        let keeps_layers = Some(top_of(&diffs))
            .filter(|top| !top.is_empty())
            .map(layers_label);
        let keeps_layers: HashMap<String, String> = keeps_layers.into_iter().collect();
        let mut keeps = keeps_layers.clone();
        keeps.extend([config_label(id.clone())]);
        if !keeps_layers.is_empty() {
            content::label(client, id.clone(), keeps_layers).await?;
        }
        content::label(client, target.digest.clone(), keeps).await?;
        self.images.damage.note_renewal(&id);
        self.images.give_names(client, &id, &target, names).await?;
        Ok(id)
    }

    /// The archive of a layer that was written, or that another image has on top of other layers.
    async fn archive(
        &self,
        client: &Client,
        layer: &Descriptor,
        diff: &str,
    ) -> Result<types::Descriptor, Error> {
        let digest: &str = layer.digest().as_ref();
        if content::has(client, digest).await? {
            return Ok(content::descriptor(
                layer_type(layer.media_type()),
                digest.to_owned(),
                layer.size(),
            ));
        }
        let known = self
            .layers()
            .await?
            .get(digest)
            .filter(|known| known.diff == diff);
        let restored = match known {
            Some(known) => archives::restore(client, &known.chain, diff).await?,
            None => None,
        };
        restored.ok_or_else(|| {
            Error::Temporary(format!(
                "layer {digest} was removed during the build: build again"
            ))
        })
    }

    /// The manifest that a digest stands for; of an index, the image that runs here, or else the first one.
    async fn manifest(
        &self,
        client: &Client,
        digest: &str,
    ) -> Result<(types::Descriptor, Box<ImageManifest>), Error> {
        let mut digest = digest.to_owned();
        // An index, and the manifest that it names.
        for _ in 0..2 {
            let body = content::read(client, &digest).await?;
            match Manifest::parse(&body)? {
                Manifest::Image(manifest) => {
                    let media_type = manifest.media_type().clone().unwrap_or(MediaType::ImageManifest);
                    let target = content::descriptor(media_type, digest, body.len() as u64);
                    return Ok((target, manifest));
                }
                Manifest::Index(index) => {
                    let chosen = candidates(&index, &self.images.platform).into_iter().next();
                    let chosen =
                        chosen.or_else(|| index.manifests().iter().find(|entry| is_image(entry)).cloned());
                    let missing = || Error::Fatal("the build result contains no image".to_owned());
                    digest = chosen.ok_or_else(missing)?.digest().to_string();
                }
            }
        }
        Err(Error::Fatal(
            "nested indexes in a build result are not supported".to_owned(),
        ))
    }

    /// The layers that are here, by the digests of their archives: as a registry has them, and plain.
    async fn layers(&self) -> Result<&HashMap<String, KnownLayer>, Error> {
        let listed = self.layers.get_or_try_init(|| async move {
            let mut all = HashMap::new();
            let client = &self.images.client;
            for record in records::list(client).await? {
                // A partial image from an interrupted pull has no layers yet.
                let target = record.target.unwrap_or_default().digest;
                for layer in records::layers(client, &target).await.unwrap_or_default() {
                    for digest in [layer.archive.digest().to_string(), layer.diff.clone()] {
                        let (chain, diff) = (layer.chain.clone(), layer.diff.clone());
                        all.insert(digest, KnownLayer { chain, diff });
                    }
                }
            }
            Ok(all)
        });
        listed.await
    }
}
