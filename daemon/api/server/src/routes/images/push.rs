//! `POST /images/{name}/push`: `docker push`, of an image that any board has.

use super::cluster::{ClusterImages, Found};
use super::{platforms, repository, short};
use crate::Error;
use crate::backend::RegistryAuth;
use crate::registry_auth;
use crate::state::ApiState;
use axum::http::HeaderMap;
use axum::response::Response;
use bytes::Bytes;
use futures::StreamExt as _;
use httpd::Query;
use httpd::json_lines::{error_line, line, lines};
use model::{LayerPush, Platform, PushStep, PushedImage, Reference, familiar};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Lines that wait for a client.
const LINES: usize = 64;

/// A push that a client asked for.
struct Push {
    state: ApiState,
    /// True if only this board's images are meant.
    forwarded: bool,
    platform: Option<Platform>,
    auth: Option<RegistryAuth>,
    out: mpsc::Sender<Result<Bytes, String>>,
}

/// Pushes an image by one name, or all that have a tag in its repository. As with Docker, what goes wrong is said in the answer.
pub(super) fn push(
    state: &ApiState,
    name: &str,
    query: &Query,
    headers: &HeaderMap,
    forwarded: bool,
) -> Result<Response, Error> {
    let repo = Reference::lenient(name);
    let wanted = match query.text("tag") {
        Some(tag) => Some(format!("{}:{tag}", repo.familiar_name())),
        None => (!repo.is_bare()).then(|| name.to_owned()),
    };
    let (out, pieces) = mpsc::channel(LINES);
    let push = Push {
        state: state.clone(),
        forwarded,
        platform: query.text("platform").map(platforms::read).transpose()?,
        auth: registry_auth(headers),
        out,
    };
    tokio::spawn(async move {
        let pushed = tokio::select! {
            pushed = push.run(&repo, wanted) => pushed,
            () = push.out.closed() => return,
        };
        if let Err(error) = pushed {
            let _ = push.out.send(Ok(error_line(&error))).await;
        }
    });
    Ok(lines(Box::pin(ReceiverStream::new(pieces))))
}

impl Push {
    async fn run(&self, repo: &Reference, wanted: Option<String>) -> Result<(), Error> {
        let refers = format!(
            "The push refers to repository [{}/{}]",
            repo.registry, repo.repository
        );
        self.say(&json!({ "status": refers })).await?;
        let images = ClusterImages::read(&self.state, self.forwarded).await?;
        let short = repo.familiar_name();
        let tags = images.list().into_iter().flat_map(|image| image.tags);
        let mut tags: Vec<String> = tags.filter(|tag| repository(tag) == short).collect();
        if tags.is_empty() {
            let text = format!("An image does not exist locally with the tag: {short}");
            return Err(Error::NotFound(text));
        }
        if let Some(wanted) = wanted {
            tags = vec![wanted];
        }
        tags.sort();
        for tag in tags {
            self.one(&images, &tag).await?;
        }
        Ok(())
    }

    async fn one(&self, images: &ClusterImages, name: &str) -> Result<(), Error> {
        let Found { image, node } = images.find(name).map_err(|error| match error {
            Error::NotFound(_) => Error::NotFound(format!("tag does not exist: {}", familiar(name))),
            error => error,
        })?;
        let mut pushed = self.state.builds.pushed(&image.id).into_iter();
        if pushed.any(|known| familiar(&known) == familiar(name)) {
            return self.say(&json!({ "status": "pushed by BuildKit" })).await;
        }
        if let Some(node) = node {
            let copying = format!("Copying the image from {}", node.description.hostname);
            self.say(&json!({ "status": copying })).await?;
            self.state.runtime.copy_image(name, &image.id).await?;
        }
        let pushing = self
            .state
            .runtime
            .push(&image, name, self.platform.clone(), self.auth.clone());
        let mut steps = pushing.await?;
        while let Some(step) = steps.next().await {
            let step = step.map_err(Error::Internal)?;
            for said in shown(&step, name) {
                self.say(&said).await?;
            }
        }
        Ok(())
    }

    /// Sends a line. Without a client there is nothing more to do.
    async fn say(&self, said: &Value) -> Result<(), Error> {
        let sent = self.out.send(Ok(line(said))).await;
        sent.map_err(|_| Error::Unavailable("the client disconnected".to_owned()))
    }
}

/// The lines that tell of a step, in Docker's words.
fn shown(step: &PushStep, name: &str) -> Vec<Value> {
    match step {
        PushStep::Layer(layer, state) => {
            let (status, detail) = match state {
                LayerPush::Waiting => ("Preparing".to_owned(), json!({})),
                LayerPush::Sending(read, size) => {
                    ("Pushing".to_owned(), json!({ "current": read, "total": size }))
                }
                LayerPush::Sent => ("Pushed".to_owned(), json!({})),
                LayerPush::Exists => ("Layer already exists".to_owned(), json!({})),
                LayerPush::Mounted(from) => (format!("Mounted from {from}"), json!({})),
            };
            vec![json!({ "status": status, "progressDetail": detail, "id": short(layer) })]
        }
        PushStep::Done(PushedImage { manifest, instead_of }) => {
            let name = Reference::lenient(name);
            let tag = name.version();
            let (digest, size) = (&manifest.digest, manifest.size);
            let mut all = vec![
                json!({ "status": format!("{tag}: digest: {digest} size: {size}") }),
                json!({ "progressDetail": {}, "aux": { "Tag": tag, "Digest": digest, "Size": size } }),
            ];
            all.extend(instead_of.as_ref().map(|index| {
                let aux = json!({
                    "manifestPushedInsteadOfIndex": true, "originalIndex": index, "selectedManifest": manifest,
                });
                json!({ "progressDetail": {}, "aux": aux })
            }));
            all
        }
    }
}
