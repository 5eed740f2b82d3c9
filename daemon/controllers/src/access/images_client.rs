//! Calls to other boards about images (`Images` in the rpc crate's proto file).

use crate::Backend;
use async_trait::async_trait;
use exec::Error;
use futures::StreamExt as _;
use images::{ContentRef, ContentStream, Held, Neighbour, Neighbours, Route, SharedImage, Turn};
use manager::Manager;
use model::{NodeState, Platform, Timestamp};
use node::candidates;
use rpc::proto::images_client::ImagesClient;
use rpc::proto::{
    Board, BoardsCall, Content, FindImageCall, FindImageReply, HasContentCall, HasContentReply,
    ReadContentCall, TurnCall,
};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// For the leader to say which boards are up.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// A board without a heartbeat for this long is not in contact with the leader.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

/// The cluster's other boards as sources of images. It does not keep the daemon from ending, which has it itself.
pub struct ClusterImages(pub Weak<Backend>);

/// Another board, as the leader knows it.
struct OtherBoard {
    backend: Arc<Backend>,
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

impl Backend {
    /// The boards that are up, as the leader lists them; none if no leader answers.
    pub async fn boards_that_are_up(&self) -> Option<Vec<Board>> {
        let manager = self.node.manager.borrow().clone();
        if let Some(manager) = manager.filter(Manager::leads) {
            return Some(boards_of(&manager));
        }
        let boards = async {
            let mut leader = self.images_of(&self.image_leader()?).await.ok()?;
            Some(leader.boards(BoardsCall {}).await.ok()?.into_inner().boards)
        };
        tokio::time::timeout(LEADER_TIMEOUT, boards).await.ok()?
    }

    /// The boards that may be asked for images.
    async fn image_boards(&self) -> Vec<Board> {
        if let Some(boards) = self.boards_that_are_up().await {
            return boards;
        }
        let manager = self.node.manager.borrow().clone();
        match &manager {
            Some(manager) => boards_of(manager),
            None => self.boards_on_lan(),
        }
    }

    /// The members that a worker knows by itself. Announcements prove no trust, so only managers have it.
    fn boards_on_lan(&self) -> Vec<Board> {
        let cluster = self.node.membership.borrow().cluster.clone();
        let peers = self.node.peers.borrow().clone();
        let ours = peers.iter().map(|peer| &peer.announcement);
        let ours =
            ours.filter(|peer| !cluster.is_empty() && peer.cluster == cluster && !peer.node.is_empty());
        let mut boards: Vec<Board> = ours
            .map(|peer| Board {
                node: peer.node.clone(),
                hostname: peer.hostname.clone(),
                ..Board::default()
            })
            .collect();
        for manager in candidates::managers_by_id(&self.node) {
            match boards.iter_mut().find(|board| board.node == manager) {
                Some(board) => board.trusted = Some(true),
                None => boards.push(Board {
                    hostname: manager.clone(),
                    node: manager,
                    trusted: Some(true),
                    ..Board::default()
                }),
            }
        }
        boards
    }

    /// The leader as a source of images.
    pub(crate) fn image_leader(&self) -> Option<Board> {
        Some(Board {
            node: self.node.leader()?,
            ..Board::default()
        })
    }

    pub(crate) async fn images_of(&self, board: &Board) -> Result<ImagesClient<Channel>, Error> {
        let mut addresses = candidates::of_node(&self.node, &board.node);
        if let Ok(address) = board.address.parse()
            && !addresses.contains(&address)
        {
            addresses.push(address);
        }
        let pool = &self.node.connections.requests;
        let channel = pool.get(&board.node, &addresses).await;
        let channel = channel.map_err(|error| Error::Temporary(format!("{}: {error}", board.hostname)))?;
        Ok(ImagesClient::new(channel))
    }
}

/// The nodes that are up, as a manager knows them.
pub(crate) fn boards_of(manager: &Manager) -> Vec<Board> {
    let seen = manager.seen();
    let nodes = seen.view.nodes().map(|node| seen.node(node));
    let up = nodes.filter(|node| node.status.state != NodeState::Down);
    let silent = manager.silent_nodes(CONTACT_TIMEOUT);
    up.map(|node| Board {
        in_contact: Some(!silent.contains(&node.id)),
        node: node.id.to_string(),
        trusted: Some(node.is_trusted()),
        address: node
            .membership
            .address
            .map(|address| address.to_string())
            .unwrap_or_default(),
        hostname: node.description.hostname,
    })
    .collect()
}

#[async_trait]
impl Neighbours for ClusterImages {
    async fn boards(&self) -> Vec<Arc<dyn Neighbour>> {
        let Some(backend) = self.0.upgrade() else {
            return Vec::new();
        };
        let me = backend.node.id();
        let boards = backend.image_boards().await.into_iter();
        let others = boards.filter(|board| board.node != me);
        let others = others.map(|board| -> Arc<dyn Neighbour> {
            Arc::new(OtherBoard {
                backend: backend.clone(),
                board,
            })
        });
        others.collect()
    }

    async fn turn(&self, digest: &str) -> Option<Turn> {
        let backend = self.0.upgrade()?;
        let leader = backend.image_leader()?;
        if leader.node == backend.node.id() {
            return Some(backend.runtime.images().turn(digest).await);
        }
        let call = TurnCall {
            digest: digest.to_owned(),
        };
        let mut client = backend.images_of(&leader).await.ok()?;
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
        self.board.node < self.backend.node.id()
    }

    async fn find(&self, wanted: &str) -> Result<Option<SharedImage>, Error> {
        let call = FindImageCall {
            name: wanted.to_owned(),
        };
        let found = self.backend.images_of(&self.board).await?.find(call).await;
        let found = found.map_err(|status| failed(self.name(), &status))?;
        Ok(shared(found.into_inner()))
    }

    async fn has(&self, wanted: &[ContentRef]) -> Result<Vec<Held>, Error> {
        let call = HasContentCall {
            contents: wanted.iter().map(content).collect(),
        };
        let has = self.backend.images_of(&self.board).await?.has(call).await;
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
        let mut pieces = match self.backend.images_of(&self.board).await?.read(call).await {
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
