//! `docker push`.
//!
//! Boards keep layers as snapshots, not as blobs. A layer is not sent if the registry has it by any digest that is known here.
//! Otherwise its archive is made again from the snapshot, and compressed on the way. So the manifest in the registry may differ from
//! the one here, but the image's id is the same.

mod known_blobs;
mod layers;
mod packer;

use crate::config::ImageConfig;
use crate::layers::top_of;
use crate::manifest::{Manifest, compose, media_type_of, parse};
use crate::platform::rank;
use crate::records::{self, Layer};
use crate::{Credentials, Images, Reference, content, retry};
use bytes::Bytes;
use containerd::{Client, lease};
use containerd_client::services::v1::Image as Record;
use exec::Error;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use model::{ManifestRef, Platform, PushStep, PushedImage, errdefs};
use registry::{Registry, digest::digest_of};
use std::collections::HashMap;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;

/// Steps that may wait for their reader. More steps of layers are dropped, but never the end of the push.
const STEPS: usize = 256;

/// A push under way.
struct Push<'a> {
    images: &'a Images,
    /// containerd, with a lease that holds the image.
    client: &'a Client,
    registry: &'a Registry,
    /// The name that the image gets in its registry.
    to: &'a Reference,
    steps: &'a mpsc::Sender<Result<PushStep, String>>,
}

/// An image as it is here.
struct Source {
    record: Record,
    /// The digest of its manifest.
    digest: String,
    manifest: Vec<u8>,
    config: Vec<u8>,
    layers: Vec<Layer>,
}

impl Images {
    /// Pushes an image of this board by a name, with a user's credentials. Returns the steps of the push, of which the last one is the
    /// result or the error. Dropping the stream cancels the push.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] if the name can't be read, or has a digest.
    pub fn push(
        &self,
        id: &str,
        name: &str,
        platform: Option<Platform>,
        credentials: Option<Credentials>,
    ) -> Result<BoxStream<'static, Result<PushStep, String>>, errdefs::Error> {
        let to = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
        if to.digest.is_some() {
            let text = "cannot push a digest reference".to_owned();
            return Err(errdefs::Error::Invalid(text));
        }
        let (out, steps) = mpsc::channel(STEPS);
        let (images, id) = (self.clone(), id.to_owned());
        let registry = self.registry.with(credentials);
        tokio::spawn(async move {
            let pushed = lease::with(&images.client, async |client| {
                let push = Push {
                    images: &images,
                    client,
                    registry: &registry,
                    to: &to,
                    steps: &out,
                };
                tokio::select! {
                    pushed = Box::pin(push.run(&id, platform.as_ref())) => pushed,
                    () = out.closed() => Err(Error::Cancelled),
                }
            });
            let last = match pushed.await {
                Ok(pushed) => {
                    images.publish("push", &to.familiar(), &to.familiar_name());
                    Ok(PushStep::Done(pushed))
                }
                Err(error) => {
                    let error = model::errdefs::Error::from(error).to_string();
                    tracing::info!(image = %to, error, "a push failed");
                    Err(error)
                }
            };
            let _ = out.send(last).await;
        });
        Ok(ReceiverStream::new(steps).boxed())
    }
}

impl Push<'_> {
    async fn run(&self, id: &str, platform: Option<&Platform>) -> Result<PushedImage, Error> {
        let source = self.source(id).await?;
        let own = parse::<ImageConfig>(&source.config)?.platform();
        if let Some(wanted) = platform
            && rank(&own, wanted) != Some(0)
        {
            return Err(Error::NotFound(format!(
                "image with reference {} was found but does not provide the specified platform ({wanted})",
                self.to.familiar()
            )));
        }
        // Not tried again: a push to a wrong address fails at once.
        let has_config = self.registry.blob_size(self.to, id).await?.is_some();
        let archives = self.layers(&source.layers).await?;
        if !has_config {
            self.with_retries(|| self.config(&source.config)).await?;
        }
        let named = source.layers.iter().map(known_blobs::descriptor);
        let is_same = named.eq(archives.iter().cloned());
        let manifest = match is_same {
            true => source.manifest.clone(),
            false => compose(id, source.config.len(), &archives).into_bytes(),
        };
        let manifest = Bytes::from(manifest);
        let index = match platform {
            Some(_) => None,
            None => self.index(&source).await?,
        };
        let pushed = match index {
            Some(index) if is_same && self.has_others(&index, &source.digest).await? => {
                self.put(&source.digest, &manifest).await?;
                PushedImage {
                    manifest: self.put(self.to.version(), &index).await?,
                    instead_of: None,
                }
            }
            index => PushedImage {
                manifest: self.put(self.to.version(), &manifest).await?,
                instead_of: index.as_ref().map(manifest_ref).transpose()?,
            },
        };
        if let Err(error) = self.note(id, &source, manifest, &pushed.manifest.digest).await {
            tracing::info!(image = %self.to, %error, "recording the digest of a pushed image failed");
        }
        Ok(pushed)
    }

    /// The image with this id, held by the lease.
    async fn source(&self, id: &str) -> Result<Source, Error> {
        let name = self.to.to_string();
        let all = records::of_image(self.client, id).await?.into_iter();
        let found = all.min_by_key(|record| record.name != name);
        let missing = || Error::NotFound(format!("tag does not exist: {}", self.to.familiar()));
        let record = found.ok_or_else(missing)?;
        let digest = record.target.clone().unwrap_or_default().digest;
        if !content::hold(self.client, &digest).await? {
            return Err(missing());
        }
        Ok(Source {
            record,
            manifest: content::read(self.client, &digest).await?,
            config: content::read(self.client, id).await?,
            layers: records::layers(self.client, &digest).await?,
            digest,
        })
    }

    /// Runs a part of the push, and retries on temporary errors.
    async fn with_retries<T, F>(&self, part: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let mut pauses = retry::pauses();
        loop {
            let error = match Box::pin(part()).await {
                Err(error @ Error::Temporary(_)) => error,
                done => return done,
            };
            let Some(pause) = pauses.next() else {
                return Err(error);
            };
            tracing::info!(image = %self.to, %error, "a part of a push failed, retrying");
            sleep(pause).await;
        }
    }

    /// Sends the image's config.
    async fn config(&self, config: &[u8]) -> Result<(), Error> {
        let data = stream::iter([Ok(Bytes::copy_from_slice(config))]);
        self.registry.upload(self.to, data).await.map(drop)
    }

    /// The index that an image was pulled by; none if there was none.
    async fn index(&self, source: &Source) -> Result<Option<Bytes>, Error> {
        let labels = content::labels(self.client, &source.digest).await?;
        let digest = labels
            .get(records::INDEX_LABEL)
            .filter(|digest| **digest != source.digest);
        match digest {
            Some(digest) if content::has(self.client, digest).await? => content::read(self.client, digest)
                .await
                .map(|index| Some(index.into())),
            _ => Ok(None),
        }
    }

    /// True if the repository has all images of an index but this one: boards have the one for their own platform only.
    async fn has_others(&self, index: &[u8], own: &str) -> Result<bool, Error> {
        let Manifest::Index(index) = Manifest::parse(index)? else {
            return Ok(false);
        };
        for entry in index.manifests() {
            let digest: &str = entry.digest().as_ref();
            let asked = || self.registry.has_manifest(self.to, digest);
            if digest != own && !self.with_retries(asked).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn put(&self, version: &str, manifest: &Bytes) -> Result<ManifestRef, Error> {
        let put = manifest_ref(manifest)?;
        let send = || {
            self.registry
                .put_manifest(self.to, version, &put.media_type, manifest.clone())
        };
        self.with_retries(send).await?;
        Ok(put)
    }

    /// Notes the digest that the registry knows an image by, beside those that it has here: services may be pinned to any of them.
    async fn note(&self, id: &str, source: &Source, manifest: Bytes, pushed: &str) -> Result<(), Error> {
        let record = records::get(self.client, &self.to.to_string()).await?;
        let is_same = |record: &Record| record.target == source.record.target;
        // Another image may have got the name meanwhile.
        let Some(record) = record.filter(is_same) else {
            return Ok(());
        };
        if digest_of(&manifest) != source.digest {
            let diffs: Vec<String> = source.layers.iter().map(|layer| layer.diff.clone()).collect();
            let mut keeps = HashMap::from([records::config_label(id.to_owned())]);
            let top = Some(top_of(&diffs)).filter(|top| !top.is_empty());
            keeps.extend(top.map(records::layers_label));
            content::put(self.client, manifest.into(), keeps).await?;
            let keeps = HashMap::from([records::pushed_label(pushed.to_owned())]);
            content::label(self.client, source.digest.clone(), keeps).await?;
        }
        let mut labels = HashMap::from([(records::PUSHED_LABEL.to_owned(), pushed.to_owned())]);
        // A push is no reason to prefer the image to one that another board has by its name.
        let tagged = records::tagged(&record);
        labels.extend(tagged.map(|at| (records::TAGGED_LABEL.to_owned(), at.to_string())));
        records::label(self.client, &record, labels).await
    }
}

fn manifest_ref(manifest: &Bytes) -> Result<ManifestRef, Error> {
    let (media_type, _) = media_type_of(manifest)?;
    Ok(ManifestRef {
        media_type,
        digest: digest_of(manifest),
        size: manifest.len() as u64,
    })
}

#[cfg(test)]
mod tests;
