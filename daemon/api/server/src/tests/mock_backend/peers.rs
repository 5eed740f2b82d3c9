//! The mocked other boards.

use super::{MockBackend, streamed};
use crate::backend::Stream;
use crate::peers::{Peers, Target, Unanswered, calls};
use crate::{Error, Place, answer, router};
use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt as _;
use httpd::body::whole;
use model::Node;
use serde_json::json;
use std::sync::atomic::Ordering;

#[async_trait]
impl Peers for MockBackend {
    async fn place(&self) -> Place {
        self.place.lock().unwrap().clone().unwrap_or(Place::Here)
    }

    async fn send(
        &self,
        to: Target<'_>,
        request: http::Request<Stream<Bytes>>,
    ) -> Result<http::Response<Stream<Bytes>>, Unanswered> {
        match to {
            Target::Node(node) => self.as_node(node, request).await.map_err(Unanswered::NoEffect),
            Target::Leader => {
                let (parts, body) = request.into_parts();
                let body = whole(body, usize::MAX).await.unwrap();
                self.as_leader(http::Request::from_parts(parts, body)).await
            }
        }
    }
}

impl MockBackend {
    async fn as_leader(
        &self,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<Stream<Bytes>>, Unanswered> {
        self.sent.send_modify(|sent| sent.push(request.clone()));
        if self.leader_hangs.swap(false, Ordering::Relaxed) {
            return std::future::pending().await;
        }
        self.forwarded.lock().unwrap().push(format!(
            "{} {} for {}",
            request.method(),
            request.uri(),
            request.headers()["bramble-role"].to_str().unwrap()
        ));
        if let Some(untouched) = self.unanswered.lock().unwrap().pop() {
            if self.leads_next {
                *self.place.lock().unwrap() = Some(Place::Here);
            }
            let error = Error::Unavailable("the leader does not answer".into());
            return Err(match untouched {
                true => Unanswered::NoEffect(error),
                false => Unanswered::EffectUnknown(error),
            });
        }
        let taken_for_leader = self.taken_for_leader.lock().unwrap().take();
        if let Some(board) = taken_for_leader {
            return Ok(answer(&router(board), streamed(request)).await);
        }
        let said = match request.uri().path() {
            "/nodes/n1234" => "{\"ID\":\"n1234\"}",
            "/nodes/m1234" => "{\"ID\":\"m1234\"}",
            _ => "from the leader",
        };
        let body: Stream<Bytes> = Box::pin(futures::stream::iter([Ok(Bytes::from_static(said.as_bytes()))]));
        Ok(http::Response::builder().status(207).body(body).unwrap())
    }

    async fn as_node(
        &self,
        node: &Node,
        request: http::Request<Stream<Bytes>>,
    ) -> Result<http::Response<Stream<Bytes>>, Error> {
        let (parts, body) = request.into_parts();
        if parts.uri.path() == calls::CONTAINER_STATUS {
            let shown = json!({ "Mounts": [{ "Kind": "volume", "Name": "theirs", "Target": "/theirs", "Writable": true }] });
            let body: Stream<Bytes> =
                Box::pin(futures::stream::once(async move { Ok(shown.to_string().into()) }));
            return Ok(http::Response::new(body));
        }
        if parts.uri.path() == "/events" {
            let asked = parts.uri.query().unwrap_or_default();
            let events = if asked.contains("board-2") {
                "{\"time\":220,\"timeNano\":220000000000}\n\n"
            } else {
                "\n"
            };
            let body: Stream<Bytes> = Box::pin(futures::stream::once(async { Ok(events.into()) }));
            return Ok(http::Response::new(body));
        }
        if parts.uri.path() == "/bramble/images/busy:1" {
            let why = json!({ "message": "conflict: a container needs it" }).to_string();
            let body: Stream<Bytes> = Box::pin(futures::stream::once(async move { Ok(why.into()) }));
            return Ok(http::Response::builder().status(409).body(body).unwrap());
        }
        if parts.uri.path() == "/images/json" {
            self.images_listed.fetch_add(1, Ordering::Relaxed);
        }
        let is_removal = parts.uri.query().is_some_and(|query| query.contains("remove="));
        let images = match (parts.method.as_str(), parts.uri.path()) {
            ("GET", "/images/json") => Some(json!([
                { "Id": "sha256:ff", "Created": 1, "Labels": null, "RepoTags": ["far:1"], "RepoDigests": [], "Size": 7 },
                { "Id": "sha256:ee", "RepoTags": ["busy:1"], "RepoDigests": [] },
                { "Id": "sha256:aabb", "RepoTags": ["nginx:1.10"], "RepoDigests": ["nginx@sha256:cc"] },
            ])),
            ("GET", "/bramble/images/far:1") if is_removal => Some(json!({})),
            (_, "/bramble/images/sha256:ee" | "/images/sha256:ee") => {
                return Err(Error::Unavailable("the board does not answer".into()));
            }
            ("DELETE", "/images/busy:1") => Some(json!([{ "Untagged": "busy:1" }])),
            ("DELETE", "/images/far:1") => Some(json!([{ "Untagged": "far:1" }, { "Deleted": "sha256:ff" }])),
            ("POST", "/images/prune") => Some(json!({ "ImagesDeleted": null, "SpaceReclaimed": 5 })),
            _ => None,
        };
        if let Some(images) = images {
            let body: Stream<Bytes> =
                Box::pin(futures::stream::once(
                    async move { Ok(images.to_string().into()) },
                ));
            return Ok(http::Response::new(body));
        }
        if parts.uri.path() == "/volumes" {
            let volumes = "{\"Volumes\":[{\"Name\":\"data\",\"Status\":{\"Empty\":true}},{\"Name\":\"far\",\"Options\":{\"device\":\"/srv\"}}]}";
            let body: Stream<Bytes> = Box::pin(futures::stream::once(async { Ok(volumes.into()) }));
            return Ok(http::Response::new(body));
        }
        let pieces: Vec<_> = body.map(|piece| piece.unwrap_or_default()).collect().await;
        let said = format!(
            "{} {} {} to {} by {}",
            parts.method,
            parts.uri,
            String::from_utf8_lossy(&pieces.concat()),
            node.description.hostname,
            parts.headers["bramble-role"].to_str().unwrap()
        );
        let body: Stream<Bytes> = Box::pin(futures::stream::once(async { Ok(said.into()) }));
        Ok(http::Response::new(body))
    }
}
