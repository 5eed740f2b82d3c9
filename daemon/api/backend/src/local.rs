//! This board's runtime, as the Engine API needs it.

use super::Backend;
use super::registry::credentials;
use async_trait::async_trait;
use bytes::Bytes;
use containers::local::{Action, Commit, LocalRuntime, Session};
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _};
use model::{
    ContainerImage, Event, LocalChange, LocalContainer, LocalExec, LocalExecState, LocalImage, LocalLayers,
    LocalPath, LocalProcesses, LocalSample, LocalUnpack, LogLine, LogOptions, Platform, PushStep, Timestamp,
    WaitCondition,
};
use server::Error;
use server::backend::{RegistryAuth, Stream};
use std::collections::HashMap;
use tokio_stream::wrappers::ReceiverStream;

/// Containers whose sizes are asked for at the same time.
const AT_ONCE: usize = 8;

/// A session as the API has it.
fn to_session(session: runtime::Session) -> Session {
    let (output, alive) = (ReceiverStream::new(session.output), session.alive);
    Session {
        input: session.input,
        output: Box::pin(output.map(move |piece| {
            // Goes with the stream.
            let _ = &alive;
            Ok(piece)
        })),
    }
}

#[async_trait]
impl LocalRuntime for Backend {
    async fn containers(&self) -> Result<Vec<LocalContainer>, Error> {
        self.runtime.local().containers().await
    }

    async fn container(&self, id: &str) -> Result<Option<LocalContainer>, Error> {
        self.runtime.local().container(id).await
    }

    async fn container_since(&self, id: &str, edition: u64) -> Result<Option<LocalContainer>, Error> {
        let local = self.runtime.local();
        local.container_since(id, edition).await
    }

    async fn layers(&self, id: &str) -> Result<LocalLayers, Error> {
        self.runtime.local().layers(id).await
    }

    async fn sizes(&self, containers: &[&LocalContainer]) -> Result<Vec<(u64, u64)>, Error> {
        // A thousand containers have a few images, and containerd is asked for each layer of those.
        let mut images: HashMap<&str, u64> = HashMap::new();
        for container in containers {
            let id = container.image_id.as_str();
            if !images.contains_key(id) {
                images.insert(id, self.runtime.images().size(id).await?);
            }
        }
        let local = self.runtime.local();
        let changed = containers
            .iter()
            .map(|container| local.changed_bytes(&container.id));
        let changed: Vec<_> = changed.collect();
        let changed: Vec<u64> = futures::stream::iter(changed)
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        let images = containers
            .iter()
            .map(|container| images[container.image_id.as_str()]);
        Ok(changed.into_iter().zip(images).collect())
    }

    async fn lines(&self, container: &LocalContainer, options: LogOptions) -> Result<Stream<LogLine>, Error> {
        self.runtime.local().logs(container, options)
    }

    async fn attach(&self, container: &LocalContainer, writes: bool) -> Result<Session, Error> {
        Ok(to_session(self.runtime.local().attach(container, writes)))
    }

    async fn processes(&self, container: &LocalContainer, args: &str) -> Result<LocalProcesses, Error> {
        self.runtime.local().processes(container, args).await
    }

    async fn sample(&self, container: &LocalContainer) -> Result<LocalSample, Error> {
        self.runtime.local().sample(container).await
    }

    async fn act(&self, container: &LocalContainer, act: Action) -> Result<(), Error> {
        let local = self.runtime.local();
        match act {
            Action::Start => local.start(container).await,
            Action::Restart { signal, grace } => local.restart(container, &signal, grace).await,
            Action::Kill(signal) => local.kill(container, &signal).await,
            Action::Stop { signal, grace } => local.stop(container, &signal, grace).await,
            Action::Pause => local.pause(container, true).await,
            Action::Unpause => local.pause(container, false).await,
            Action::Resize(height, width) => local.resize(container, "", height, width).await,
        }
    }

    async fn wait_for_exit(&self, container: &LocalContainer, until: WaitCondition) -> Result<i64, Error> {
        self.runtime.local().wait(container, until).await
    }

    async fn stat_path(&self, container: &LocalContainer, path: &str) -> Result<LocalPath, Error> {
        self.runtime.local().look(container, path).await
    }

    async fn read(
        &self,
        container: &LocalContainer,
        path: &str,
    ) -> Result<(LocalPath, Stream<Bytes>), Error> {
        self.runtime.local().read(container, path).await
    }

    async fn write(
        &self,
        container: &LocalContainer,
        path: &str,
        how: LocalUnpack,
        archive: Stream<Bytes>,
    ) -> Result<(), Error> {
        let local = self.runtime.local();
        local.write(container, path, how, archive).await
    }

    async fn export(&self, container: &LocalContainer) -> Result<Stream<Bytes>, Error> {
        self.runtime.local().export(container).await
    }

    async fn changes(&self, container: &LocalContainer) -> Result<Vec<LocalChange>, Error> {
        self.runtime.local().changes(container).await
    }

    async fn create_exec(&self, container: &LocalContainer, exec: LocalExec) -> Result<String, Error> {
        self.runtime.local().create_exec(container, exec)
    }

    async fn start_exec(&self, id: &str, size: Option<(u32, u32)>) -> Result<Session, Error> {
        let session = self.runtime.local().start_exec(id, size).await?;
        Ok(to_session(session))
    }

    async fn resize_exec(&self, id: &str, height: u32, width: u32) -> Result<(), Error> {
        self.runtime.local().resize_exec(id, height, width).await
    }

    async fn exec(&self, id: &str) -> Result<LocalExecState, Error> {
        self.runtime.local().exec(id)
    }

    async fn images(&self) -> Result<Vec<LocalImage>, Error> {
        self.runtime.images().list().await
    }

    async fn tag(&self, image: &LocalImage, name: &str) -> Result<(), Error> {
        self.runtime.images().tag(image, name).await
    }

    async fn untag(&self, image: &LocalImage, name: &str) -> Result<(), Error> {
        self.runtime.images().untag(image, name).await
    }

    async fn pull(
        &self,
        name: &str,
        platform: Option<Platform>,
        auth: Option<RegistryAuth>,
    ) -> Result<(String, BoxFuture<'static, Result<bool, Error>>), Error> {
        let credentials = credentials(auth.as_ref())?;
        self.runtime.images().pull(name, platform, credentials).await
    }

    async fn push(
        &self,
        image: &LocalImage,
        name: &str,
        platform: Option<Platform>,
        auth: Option<RegistryAuth>,
    ) -> Result<Stream<PushStep>, Error> {
        let credentials = credentials(auth.as_ref())?;
        let images = self.runtime.images();
        images.push(&image.id, name, platform, credentials)
    }

    fn pulled_bytes(&self, name: &str) -> Option<(u64, u64)> {
        self.runtime.images().pulled_bytes(name)
    }

    async fn load(&self, archive: Stream<Bytes>) -> Result<Vec<(String, Vec<String>)>, Error> {
        self.runtime.images().load(archive).await
    }

    async fn import(
        &self,
        archive: Stream<Bytes>,
        config: serde_json::Value,
        names: Vec<String>,
        platform: Option<Platform>,
    ) -> Result<String, Error> {
        let images = self.runtime.images();
        images.import(archive, config, &names, platform).await
    }

    async fn commit(&self, container: &LocalContainer, commit: Commit) -> Result<String, Error> {
        let commit = images::Commit {
            name: commit.name,
            author: commit.author,
            comment: commit.comment,
            change: commit.change,
        };
        self.runtime.local().commit(container, commit).await
    }

    async fn copy_image(&self, name: &str, id: &str) -> Result<(), Error> {
        let wanted = ContainerImage {
            id: id.to_owned(),
            repo_digest: None,
        };
        let images = self.runtime.images();
        let copied = images.for_standalone(name, Some(&wanted), None, async { Ok(None) });
        copied.await?;
        Ok(())
    }

    async fn save(&self, wanted: Vec<(String, Vec<String>)>) -> Result<Stream<Bytes>, Error> {
        self.runtime.images().save(wanted)
    }

    fn publish_pruned(&self, kind: &'static str, reclaimed: u64) {
        self.runtime.local().publish_pruned(kind, reclaimed);
    }

    fn publish_event(&self, container: &LocalContainer, action: &str, more: &[(&str, String)]) {
        self.runtime.local().publish(container, action, more);
    }

    fn events_since(&self, since: Option<Timestamp>) -> (Vec<Event>, Stream<Event>) {
        self.runtime.local().events_since(since)
    }
}
