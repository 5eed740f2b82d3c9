//! Fetches an image into containerd: missing parts come from other boards, and from the registry only if no board has them.
//!
//! Boards take turns to fetch the same content from a registry, and each checks its peers again on its turn, so the content is
//! downloaded once. Concurrent fetches may share parts, and a part may be held only by the other fetch's lease: so a part is leased
//! first, then looked up again.

mod archive;
mod choose;
mod copy;
mod damaged;
mod layers;
mod receive;
mod repair;
mod small;

pub(crate) use repair::Failure;

use crate::config::ImageConfig;
use crate::layers::top_of;
use crate::manifest::parse;
use crate::neighbours::Sources;
use crate::records::{self, DIGEST_LABEL, PLATFORMS_LABEL, config_label, index_label, layers_label};
use crate::transfers::Transfers;
use crate::{Image, Reference, content};
use choose::{SourceImage, choose};
use containerd::{Client, lease};
use exec::Error;
use model::{Platform, Timestamp};
use registry::{Registry, digest::digest_of};
use small::Kind;
use std::collections::HashMap;

/// An image that is to be fetched.
pub(crate) struct Fetch<'a> {
    pub client: &'a Client,
    pub transfers: &'a Transfers,
    /// Other boards, which are asked first.
    pub sources: &'a Sources,
    /// None for an image that only boards have.
    pub registry: Option<&'a Registry>,
    /// The name that the registry is asked for, with the digest that is wanted.
    pub reference: &'a Reference,
    /// The image's name here.
    pub name: &'a str,
    pub platform: &'a Platform,
    /// True if layers are fetched although they are here, because they are damaged.
    pub is_repair: bool,
}

/// The lease of an image's fetch that begins now, and those that earlier tries may have left. One that an earlier release has made
/// ends a day later, also if it is found again: so each half of a day has its own, of which half the time is left at least.
fn leases(name: &str, now: Timestamp) -> [String; 3] {
    let digest = digest_of(name.as_bytes()).replace(':', "-");
    let half_day = now.as_second() / (12 * 60 * 60);
    [0, 1, 2].map(|before| format!("bramble-pull-{digest}-{}", half_day - before))
}

impl Fetch<'_> {
    /// Fetches the image under a lease, which keeps partial content for a retry, and records it with these labels.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such image, [`Error::Fatal`] if it does not run on this platform, [`Error::Temporary`] if it
    /// can't be had now.
    pub async fn run(self, labels: HashMap<String, String>) -> Result<Image, Error> {
        self.run_expecting(None, labels).await
    }

    /// The same for a digest that another board claims for an image's id. Nothing is recorded if the image has another id.
    ///
    /// # Errors
    /// As for [`Self::run`]; [`Error::Fatal`] also for another id.
    pub async fn run_expecting(
        self,
        id: Option<&str>,
        labels: HashMap<String, String>,
    ) -> Result<Image, Error> {
        let leases = leases(self.name, Timestamp::now());
        lease::create(self.client, &leases[0]).await?;
        let client = self.client.with_lease(&leases[0]);
        let fetch = Fetch {
            client: &client,
            ..self
        };
        let fetched = fetch.image(id, labels).await;
        fetch.transfers.of(fetch.name).progress.begin(0);
        if !matches!(fetched, Err(Error::Temporary(_) | Error::Cancelled)) {
            for id in leases {
                lease::delete(&client, id).await;
            }
        }
        fetched
    }

    async fn image(&self, expected: Option<&str>, labels: HashMap<String, String>) -> Result<Image, Error> {
        tracing::info!(image = %self.reference, "pulling");
        let chosen = choose(self).await?;
        let id = chosen.manifest.config().digest().to_string();
        if let Some(expected) = expected.filter(|expected| *expected != id) {
            return Err(Error::Fatal(format!(
                "No such image: {expected} (another board offered {id} in its place)"
            )));
        }
        let config = self.config(&id).await?;
        if config.rootfs.diff_ids.len() != chosen.manifest.layers().len() {
            let name = self.reference.familiar();
            return Err(Error::Fatal(match config.rootfs.diff_ids.is_empty() {
                true => format!(
                    "{name} is not a container image: its config has the type {}",
                    chosen.manifest.config().media_type()
                ),
                false => format!("{name}: the layers do not match the config"),
            }));
        }
        let snapshot = self.layers(&chosen, &config.rootfs.diff_ids).await?;
        self.record(chosen, &id, &config, labels).await?;
        tracing::info!(image = self.name, "pulled");
        Ok(Image {
            name: self.name.to_owned(),
            id,
            config,
            snapshot,
        })
    }

    async fn config(&self, id: &str) -> Result<ImageConfig, Error> {
        let bytes = self.small(id, Kind::Config).await?;
        let config: ImageConfig = parse(&bytes)?;
        let labels = HashMap::from([layers_label(top_of(&config.rootfs.diff_ids))]);
        content::put(self.client, bytes, labels).await?;
        Ok(config)
    }

    /// Records the image, with labels that avoid later requests to the registry. From here on the record protects all of its content
    /// except the layers' archives, which are unpacked and would waste space on the card.
    async fn record(
        &self,
        chosen: SourceImage,
        id: &str,
        config: &ImageConfig,
        mut labels: HashMap<String, String>,
    ) -> Result<(), Error> {
        let mut platforms = chosen.platforms;
        if platforms.is_empty() {
            platforms.push(config.platform());
        }
        let platforms: Vec<String> = platforms.iter().map(ToString::to_string).collect();
        labels.insert(DIGEST_LABEL.to_owned(), chosen.digest.clone());
        labels.insert(PLATFORMS_LABEL.to_owned(), platforms.join(","));
        // containerd takes no larger ones.
        labels.retain(|name, value| name.len() + value.len() < 4096);
        let target = content::descriptor(
            &chosen.media_type,
            digest_of(&chosen.body),
            chosen.body.len() as u64,
        );
        let mut keeps = HashMap::from([
            config_label(id.to_owned()),
            layers_label(top_of(&config.rootfs.diff_ids)),
        ]);
        if chosen.digest != target.digest {
            // For boards that want the image by the index's digest.
            keeps.extend([index_label(chosen.digest)]);
        }
        let transfer = self.transfers.of(&target.digest);
        let _alone = transfer.lock.lock().await;
        content::put(self.client, chosen.body, keeps).await?;
        records::put(self.client, self.name, target, labels).await
    }
}

#[cfg(test)]
pub(crate) mod tests;
