//! The image of a container, and the root file system that it has on top of that.

use super::{Container, IMAGE_LABEL};
use containerd::{SNAPSHOTTER, ignore_exists, snapshot, status_error};
use containerd_client::services::v1::snapshots::PrepareSnapshotRequest;
use containerd_client::types::Mount;
use exec::Error;
use images::{Credentials, Image, Verdict};
use model::FileKey;
use std::collections::HashMap;
use std::time::Duration;

/// The number of attempts to get an image that is being removed concurrently.
const TRIES: usize = 5;
/// The timeout for a manager to send credentials for a repair. Other boards and public registries need none.
const CREDENTIALS_TIMEOUT: Duration = Duration::from_secs(10);

impl Container {
    /// The mounts that make up its root.
    pub async fn rootfs(&self) -> Result<Vec<Mount>, Error> {
        snapshot::mounts(&self.engine.client, &self.id).await
    }

    /// The image, with the container's root file system over it, which holds it from then on.
    pub(super) async fn with_rootfs(&self, name: &str) -> Result<Image, Error> {
        for _ in 0..TRIES {
            let image = self.image(name).await?;
            match self.snapshot(&image).await {
                Ok(true) => {
                    self.engine.images.note_use(&image.id).await;
                    return Ok(image);
                }
                // A concurrent pull or removal has removed the image.
                Ok(false) | Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Err(Error::Temporary(format!(
            "image {name} keeps being removed right after it is pulled"
        )))
    }

    /// The image, pulled if necessary. An existing standalone container keeps its image, whatever the name refers to by now.
    async fn image(&self, name: &str) -> Result<Image, Error> {
        let (client, images) = (&self.engine.client, &self.engine.images);
        if !self.task.is_standalone() {
            return images.for_service(name, self.credentials(name)).await;
        }
        let record = client.record(&self.id).await?;
        match record.filter(|record| record.labels.contains_key(IMAGE_LABEL)) {
            Some(record) => images.by_id(record.image, &record.labels[IMAGE_LABEL]).await,
            None => {
                let standalone = self.task.origin.standalone.clone().unwrap_or_default();
                let resolved = standalone.image.as_ref();
                let image =
                    images.for_standalone(name, resolved, standalone.platform, self.credentials(name));
                image.await
            }
        }
    }

    /// Makes its root file system over the image's, unless it is there; false if the image is gone.
    async fn snapshot(&self, image: &Image) -> Result<bool, Error> {
        let client = &self.engine.client;
        let request = PrepareSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: self.id.clone(),
            parent: image.snapshot.clone(),
            // Until the container is created, nothing else protects the snapshot or the image's config from containerd's garbage collector.
            labels: HashMap::from([
                ("containerd.io/gc.root".to_owned(), "bramble".to_owned()),
                (IMAGE_LABEL.to_owned(), image.id.clone()),
            ]),
        };
        let made = ignore_exists(client.snapshots().prepare(request).await)
            .map_err(status_error("root file system"))?;
        if made.is_none() {
            // What a standalone container wrote to its root stays, whatever else is wanted.
            let parent = snapshot::parent_of(client, &self.id).await?;
            if self.task.is_standalone() || parent.as_ref() == Some(&image.snapshot) {
                return Ok(true);
            }
        }
        if made.is_some() && self.engine.images.has(&image.id).await? {
            return Ok(true);
        }
        // The snapshot is from an earlier attempt with another image, or its image was just removed. Nothing has run in it yet.
        let removed = snapshot::try_remove(client, self.id.clone()).await;
        removed.map_err(status_error("root file system"))?;
        Ok(false)
    }

    /// Verifies its image, and fetches the damaged parts again.
    pub(crate) async fn repair_image(&self, name: &str) -> Result<Verdict, Error> {
        let record = self.engine.client.record(&self.id).await?;
        let id = record.and_then(|mut record| record.labels.remove(IMAGE_LABEL));
        let credentials = tokio::time::timeout(CREDENTIALS_TIMEOUT, self.credentials(name)).await;
        let credentials = credentials.ok().and_then(Result::ok).flatten();

        self.engine.images.repair(name, id.as_deref(), credentials).await
    }

    /// The service's credentials, if they are for the registry of this image.
    pub(super) async fn credentials(&self, image: &str) -> Result<Option<Credentials>, Error> {
        if !self.task.origin.registry_auth {
            return Ok(None);
        }
        let key = FileKey::RegistryAuth(self.task.service_id.clone());
        let file = self
            .engine
            .secrets
            .get(&key, &self.task.origin.service_name)
            .await?;
        if file
            .registry
            .as_deref()
            .is_some_and(|registry| registry != model::split_registry(image).0)
        {
            return Ok(None);
        }
        let header = String::from_utf8_lossy(file.data.reveal()).into_owned();
        Credentials::read(&header).map_err(Error::Fatal)
    }
}
