//! Answers to other boards about images. Every member may have every image: tasks may be sent to any of them.

use super::boards::boards_of;
use super::needed::needed_by;
use crate::Backend;
use exec::Error;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use images::{ContentRef, Route, SharedImage};
use manager::Manager;
use rpc::Caller;
use rpc::proto::images_server::Images as Calls;
use rpc::proto::{
    BoardsCall, BoardsReply, Content, ContentPiece, FindImageCall, FindImageReply, HasContentCall,
    HasContentReply, NeededImagesCall, NeededImagesReply, ReadContentCall, TurnCall, TurnReply,
};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

/// Contents that are asked for in one call: a layer has two forms.
const MAX_CONTENTS: usize = 64;
/// Longest digest that a turn is taken for.
const MAX_DIGEST: usize = 128;

/// Answers calls about images.
pub struct ImagesService(pub Arc<Backend>);

impl ImagesService {
    fn manager(&self) -> Result<Manager, Status> {
        let manager = self.0.node.manager.borrow().clone();
        manager.ok_or_else(|| Status::unavailable("this node is not a manager"))
    }
}

fn failed(error: &Error) -> Status {
    match error {
        Error::NotFound(text) => Status::not_found(text.clone()),
        error => Status::unavailable(error.to_string()),
    }
}

fn found(image: SharedImage) -> FindImageReply {
    FindImageReply {
        id: image.id,
        platform: image.platform.to_string(),
        digest: image.digest,
        media_type: image.media_type,
        size: image.size,
        platforms: image.platforms.iter().map(ToString::to_string).collect(),
        local: image.is_local,
        tagged_ms: image.tagged.as_millisecond(),
        mark: image.mark.unwrap_or_default(),
        created: image.created.unwrap_or_default().as_second(),
    }
}

fn wanted(content: Content) -> ContentRef {
    ContentRef {
        digest: content.digest,
        layer: content.layer,
    }
}

#[tonic::async_trait]
impl Calls for ImagesService {
    type ReadStream = BoxStream<'static, Result<ContentPiece, Status>>;
    type TurnStream = ReceiverStream<Result<TurnReply, Status>>;

    async fn find(&self, request: Request<FindImageCall>) -> Result<Response<FindImageReply>, Status> {
        Caller::member(&request)?;
        let images = self.0.runtime.images();
        let image = images.find_shared(&request.into_inner().name).await;
        let image = image.map_err(|error| failed(&error))?;
        Ok(Response::new(image.map(found).unwrap_or_default()))
    }

    async fn has(&self, request: Request<HasContentCall>) -> Result<Response<HasContentReply>, Status> {
        Caller::member(&request)?;
        let contents = request.into_inner().contents.into_iter().take(MAX_CONTENTS);
        let contents: Vec<ContentRef> = contents.map(wanted).collect();
        let held = self.0.runtime.images().has_content(&contents).await;
        let held = held.map_err(|error| failed(&error))?;
        Ok(Response::new(HasContentReply {
            has: held.iter().map(|held| held.is_whole).collect(),
            arrived: held.iter().map(|held| held.arrived).collect(),
            taken: held.iter().map(|held| held.is_taken).collect(),
        }))
    }

    async fn read(&self, request: Request<ReadContentCall>) -> Result<Response<Self::ReadStream>, Status> {
        Caller::member(&request)?;
        let caller = Caller::of(&request)?;
        let call = request.into_inner();
        let content = wanted(call.content.unwrap_or_default());
        let images = self.0.runtime.images();
        let route = if call.relay { Route::Relay } else { Route::Direct };
        let content = images.read_content(&content, call.from, route).await;
        let content = content.map_err(|error| failed(&error))?;
        let content = content.ok_or_else(|| {
            Status::resource_exhausted("this board has reached its limit of concurrent layer uploads")
        })?;
        let first = ContentPiece {
            size: content.size,
            ..ContentPiece::default()
        };
        let data = content.data.map(|piece| {
            piece
                .map(|data| ContentPiece { size: 0, data })
                .map_err(|error| failed(&error))
        });
        let first = futures::stream::iter([Ok(first)]);
        Ok(Response::new(caller.until_removed(first.chain(data)).boxed()))
    }

    async fn turn(&self, request: Request<TurnCall>) -> Result<Response<Self::TurnStream>, Status> {
        Caller::member(&request)?;
        let digest = request.into_inner().digest;
        if digest.len() > MAX_DIGEST {
            return Err(Status::invalid_argument("invalid digest"));
        }
        let (out, replies) = mpsc::channel(1);
        let images = self.0.runtime.images().clone();
        // Ends with the caller's interest, or its connection.
        tokio::spawn(async move {
            let turn = tokio::select! {
                turn = images.turn(&digest) => turn,
                () = out.closed() => return,
            };
            if out.send(Ok(TurnReply {})).await.is_ok() {
                out.closed().await;
            }
            drop(turn);
        });
        Ok(Response::new(ReceiverStream::new(replies)))
    }

    async fn boards(&self, request: Request<BoardsCall>) -> Result<Response<BoardsReply>, Status> {
        Caller::member(&request)?;
        let manager = self.manager()?;
        Ok(Response::new(BoardsReply {
            boards: boards_of(&manager),
        }))
    }

    async fn needed(
        &self,
        request: Request<NeededImagesCall>,
    ) -> Result<Response<NeededImagesReply>, Status> {
        let caller = Caller::member(&request)?;
        let manager = self.manager()?;
        Ok(Response::new(needed_by(
            &manager,
            &caller.node_id.as_str().into(),
        )))
    }
}
