//! Calls to other boards about images.

use super::boards;
use crate::Backend;
use async_trait::async_trait;
use exec::Error;
use futures::StreamExt as _;
use images::{ContentRef, ContentStream, Held, Neighbour, Neighbours, Route, SharedImage, Turn};
use model::{Platform, Timestamp};
use node::Node;
use rpc::proto::{
    Board, Content, FindImageCall, FindImageReply, HasContentCall, HasContentReply, ReadContentCall, TurnCall,
};
use std::sync::{Arc, Weak};
use tonic::{Code, Status};

/// The cluster's other boards as sources of images. The reference is weak, as the backend owns this value.
pub struct ClusterImages(pub Weak<Backend>);

/// Another board, as the leader knows it.
struct OtherBoard {
    node: Arc<Node>,
    board: Board,
}

fn failed(who: &str, status: &Status) -> Error {
    match status.code() {
        Code::NotFound => Error::NotFound(status.message().to_owned()),
        _ => Error::Temporary(format!("{who}: {}", status.message())),
    }
}

fn shared(reply: FindImageReply) -> Option<SharedImage> {
    let platforms = reply.platforms.iter();
    let image = SharedImage {
        id: reply.id,
        platform: Platform::read(&reply.platform).unwrap_or_default(),
        digest: reply.digest,
        media_type: reply.media_type,
        size: reply.size,
        platforms: platforms.filter_map(|text| Platform::read(text).ok()).collect(),
        is_local: reply.local,
        tagged: Timestamp::from_millisecond(reply.tagged_ms).unwrap_or_default(),
        mark: Some(reply.mark).filter(|mark| !mark.is_empty()),
        created: Timestamp::from_second(reply.created).ok(),
    };
    Some(image).filter(|image| !image.digest.is_empty())
}

#[async_trait]
impl Neighbours for ClusterImages {
    async fn boards(&self) -> Vec<Arc<dyn Neighbour>> {
        let Some(backend) = self.0.upgrade() else {
            return Vec::new();
        };
        let me = backend.node.id();
        let boards = boards::to_ask(&backend.node).await.into_iter();
        let others = boards.filter(|board| board.node != me);
        let others = others.map(|board| -> Arc<dyn Neighbour> {
            Arc::new(OtherBoard {
                node: backend.node.clone(),
                board,
            })
        });
        others.collect()
    }

    async fn turn(&self, digest: &str) -> Option<Turn> {
        let backend = self.0.upgrade()?;
        let leader = boards::leader(&backend.node)?;
        if leader.node == backend.node.id() {
            return Some(backend.runtime.images().turn(digest).await);
        }
        let call = TurnCall {
            digest: digest.to_owned(),
        };
        let mut client = boards::connect(&backend.node, &leader).await.ok()?;
        let mut turn = client.turn(call).await.ok()?.into_inner();
        turn.message().await.ok()??;
        Some(Box::new(turn))
    }
}

#[async_trait]
impl Neighbour for OtherBoard {
    fn name(&self) -> &str {
        &self.board.hostname
    }

    fn is_trusted(&self) -> bool {
        self.board.trusted == Some(true)
    }

    fn keeps_images(&self) -> bool {
        self.board.node < self.node.id()
    }

    async fn find(&self, wanted: &str) -> Result<Option<SharedImage>, Error> {
        let call = FindImageCall {
            name: wanted.to_owned(),
        };
        let found = boards::connect(&self.node, &self.board).await?.find(call).await;
        let found = found.map_err(|status| failed(self.name(), &status))?;
        Ok(shared(found.into_inner()))
    }

    async fn has(&self, wanted: &[ContentRef]) -> Result<Vec<Held>, Error> {
        let call = HasContentCall {
            contents: wanted.iter().map(content).collect(),
        };
        let has = boards::connect(&self.node, &self.board).await?.has(call).await;
        let has = has.map_err(|status| failed(self.name(), &status))?;
        let HasContentReply { has, arrived, taken } = has.into_inner();
        Ok(Held::of_lists(&has, &arrived, &taken))
    }

    async fn read(
        &self,
        wanted: &ContentRef,
        from: u64,
        route: Route,
    ) -> Result<Option<ContentStream>, Error> {
        let call = ReadContentCall {
            content: Some(content(wanted)),
            from,
            relay: route == Route::Relay,
        };
        let who = self.name().to_owned();
        let mut pieces = match boards::connect(&self.node, &self.board).await?.read(call).await {
            Ok(pieces) => pieces.into_inner(),
            Err(status) if status.code() == Code::ResourceExhausted => return Ok(None),
            Err(status) => return Err(failed(&who, &status)),
        };
        let first = pieces.message().await.map_err(|status| failed(&who, &status))?;
        let data = pieces.map(move |piece| {
            piece
                .map(|piece| piece.data)
                .map_err(|status| failed(&who, &status))
        });
        Ok(Some(ContentStream {
            size: first.unwrap_or_default().size,
            data: data.boxed(),
        }))
    }
}

fn content(wanted: &ContentRef) -> Content {
    Content {
        digest: wanted.digest.clone(),
        layer: wanted.layer.clone(),
    }
}
