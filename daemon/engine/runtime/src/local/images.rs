//! This board's images, for the Engine API.

use super::Local;
use async_trait::async_trait;
use bytes::Bytes;
use exec::local::{Commit, LocalEvents as _, LocalImages, Stream};
use futures::future::BoxFuture;
use images::{Credentials, NeededImages};
use model::errdefs::Error;
use model::{ContainerImage, Hidden, ImageNames, LocalContainer, LocalImage, Platform, PushStep};
use std::sync::Arc;

/// Parses `X-Registry-Auth`; none if it holds no credentials.
///
/// # Errors
/// [`Error::Invalid`] if it is malformed.
pub fn credentials(auth: Option<&Hidden<String>>) -> Result<Option<Credentials>, Error> {
    let Some(auth) = auth else { return Ok(None) };
    Credentials::read(auth.reveal()).map_err(Error::Invalid)
}

#[async_trait]
impl LocalImages for Local {
    async fn images(&self) -> Result<Vec<LocalImage>, Error> {
        self.engine.images.list().await
    }

    async fn image_names(&self) -> Arc<ImageNames> {
        self.engine.images.names().await
    }

    async fn remove_image_names(&self, names: Vec<String>) -> Result<(), Error> {
        self.engine.images.remove_names(names).await
    }

    async fn tag(&self, image: &LocalImage, name: &str) -> Result<(), Error> {
        self.engine.images.tag(image, name).await
    }

    async fn untag(&self, image: &LocalImage, name: &str) -> Result<(), Error> {
        self.engine.images.untag(image, name).await
    }

    async fn pull(
        &self,
        name: &str,
        platform: Option<Platform>,
        auth: Option<Hidden<String>>,
    ) -> Result<(String, BoxFuture<'static, Result<bool, Error>>), Error> {
        let credentials = credentials(auth.as_ref())?;
        self.engine.images.pull(name, platform, credentials).await
    }

    async fn push(
        &self,
        image: &LocalImage,
        name: &str,
        platform: Option<Platform>,
        auth: Option<Hidden<String>>,
    ) -> Result<Stream<PushStep>, Error> {
        let credentials = credentials(auth.as_ref())?;
        let images = &self.engine.images;
        images.push(&image.id, name, platform, credentials)
    }

    fn pulled_bytes(&self, name: &str) -> Option<(u64, u64)> {
        self.engine.images.pulled_bytes(name)
    }

    async fn load(&self, archive: Stream<Bytes>) -> Result<Vec<(String, Vec<String>)>, Error> {
        self.engine.images.load(archive).await
    }

    async fn import(
        &self,
        archive: Stream<Bytes>,
        config: serde_json::Value,
        names: Vec<String>,
        platform: Option<Platform>,
    ) -> Result<String, Error> {
        let images = &self.engine.images;
        images.import(archive, config, &names, platform).await
    }

    async fn copy_image(&self, name: &str, id: &str) -> Result<(), Error> {
        let wanted = ContainerImage {
            id: id.to_owned(),
            repo_digest: None,
        };
        let images = &self.engine.images;
        let copied = images.for_standalone(name, Some(&wanted), None, async { Ok(None) });
        copied.await?;
        Ok(())
    }

    async fn save(&self, wanted: Vec<(String, Vec<String>)>) -> Result<Stream<Bytes>, Error> {
        self.engine.images.save(wanted)
    }

    async fn commit(&self, container: &LocalContainer, commit: Commit) -> Result<String, Error> {
        let comment = commit.comment.clone();
        let images = &self.engine.images;
        let id = images.commit(&container.image_id, &container.id, commit).await?;
        self.publish_event(container, "commit", &[("comment", comment)]);
        Ok(id)
    }

    async fn image_ids(&self, names: Vec<String>) -> Result<Vec<String>, Error> {
        let needed = NeededImages {
            names,
            ..NeededImages::default()
        };
        let ids = self.engine.images.needed_ids(&needed).await;
        ids.map_err(|error| Error::Unavailable(error.to_string()))
    }

    async fn log_in(&self, server: &str, auth: Hidden<String>) -> Result<(), Error> {
        self.engine.images.log_in(server, credentials(Some(&auth))?).await
    }
}
