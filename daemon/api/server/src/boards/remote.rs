//! Another board, asked by calls of its own or by its Engine API.

use crate::Error;
use crate::backend::Backend;
use crate::earlier_release::container_status;
use crate::engine_client::{ask, get, read};
use async_trait::async_trait;
use bytes::Bytes;
use containers::volumes::NewVolume;
use containers::{Board, BoardContainer, BoardImage};
use model::{Node, Volume};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

/// Another board.
pub(super) struct RemoteBoard {
    pub backend: Arc<dyn Backend>,
    pub node: Node,
}

impl RemoteBoard {
    async fn send(&self, method: &str, path: &str) -> Result<(), Error> {
        let answer = ask(&*self.backend, &self.node, method, path, Bytes::new()).await;
        answer.map(drop)
    }
}

/// A board's answer to `GET /volumes`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Listed {
    volumes: Vec<Volume>,
}

#[async_trait]
impl Board for RemoteBoard {
    async fn container(&self, id: &str, edition: u64) -> Result<BoardContainer, Error> {
        match self.backend.container_status(&self.node, id, edition).await {
            Err(Error::Unimplemented(_)) => container_status(&*self.backend, &self.node, id, edition).await,
            status => status,
        }
    }

    async fn written_bytes(&self, id: &str) -> Result<u64, Error> {
        let path = format!("/containers/{id}/json?size=1");
        let shown: Value = get(&*self.backend, &self.node, &path).await?;
        Ok(shown["SizeRw"].as_u64().unwrap_or_default())
    }

    async fn kill(&self, id: &str) -> Result<(), Error> {
        self.send("POST", &format!("/containers/{id}/kill")).await
    }

    async fn wait_removed(&self, id: &str) -> Result<(), Error> {
        let path = format!("/containers/{id}/wait?condition=removed");
        let answer = ask(&*self.backend, &self.node, "POST", &path, Bytes::new()).await?;
        // Its head comes at once, its body when the container is gone.
        read::<Value>(answer).await.map(drop)
    }

    async fn image(&self, name: &str) -> Result<BoardImage, Error> {
        // No image has them in its name, and the board would read another name before them.
        if name.contains(['?', '#', '%']) {
            return Err(Error::NotFound(format!("No such image: {name}")));
        }
        get(&*self.backend, &self.node, &format!("/bramble/images/{name}")).await
    }

    async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        let listed: Listed = get(&*self.backend, &self.node, "/volumes").await?;
        Ok(listed.volumes)
    }

    async fn create_volume(&self, volume: NewVolume) -> Result<Volume, Error> {
        let body = json!({
            "Name": volume.name, "Driver": "local", "DriverOpts": volume.options, "Labels": volume.labels,
        });
        let body = body.to_string().into();
        read(ask(&*self.backend, &self.node, "POST", "/volumes/create", body).await?).await
    }

    async fn remove_volume(&self, name: &str, force: bool) -> Result<(), Error> {
        self.send("DELETE", &format!("/volumes/{name}?force={force}"))
            .await
    }
}
