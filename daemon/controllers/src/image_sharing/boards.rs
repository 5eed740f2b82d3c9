//! Finds the boards that may have an image, and connects to them.

use exec::Error;
use manager::Manager;
use model::NodeState;
use node::{Node, candidates};
use rpc::proto::images_client::ImagesClient;
use rpc::proto::{Board, BoardsCall};
use std::time::Duration;
use tonic::transport::Channel;

/// For the leader to say which boards are up.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// A board without a heartbeat for this long is not in contact with the leader.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

/// The boards that are up, as the leader lists them; none if no leader answers.
pub async fn boards_that_are_up(node: &Node) -> Option<Vec<Board>> {
    let manager = node.manager.borrow().clone();
    if let Some(manager) = manager.filter(Manager::leads) {
        return Some(boards_of(&manager));
    }

    let boards = async {
        let mut client = connect(node, &leader(node)?).await.ok()?;
        Some(client.boards(BoardsCall {}).await.ok()?.into_inner().boards)
    };
    tokio::time::timeout(LEADER_TIMEOUT, boards).await.ok()?
}

/// The boards that may be asked for images, also without a leader.
pub(super) async fn to_ask(node: &Node) -> Vec<Board> {
    if let Some(boards) = boards_that_are_up(node).await {
        return boards;
    }

    let manager = node.manager.borrow().clone();
    match &manager {
        Some(manager) => boards_of(manager),
        None => on_lan(node),
    }
}

/// The members that a worker knows by itself. Announcements prove no trust, so only managers count as trusted.
fn on_lan(node: &Node) -> Vec<Board> {
    let cluster = node.membership.borrow().cluster.clone();
    let peers = node.peers.borrow().clone();
    let mut boards: Vec<Board> = peers
        .iter()
        .map(|peer| &peer.announcement)
        .filter(|peer| !cluster.is_empty() && peer.cluster == cluster && !peer.node.is_empty())
        .map(|peer| Board {
            node: peer.node.clone(),
            hostname: peer.hostname.clone(),
            ..Board::default()
        })
        .collect();

    for manager in candidates::managers_by_id(node) {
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
pub(super) fn leader(node: &Node) -> Option<Board> {
    Some(Board {
        node: node.leader()?,
        ..Board::default()
    })
}

/// A client on the pooled connection to a board.
pub(super) async fn connect(node: &Node, board: &Board) -> Result<ImagesClient<Channel>, Error> {
    let mut addresses = candidates::of_node(node, &board.node);
    if let Ok(address) = board.address.parse()
        && !addresses.contains(&address)
    {
        addresses.push(address);
    }

    let channel = node.connections.requests.get(&board.node, &addresses).await;
    let channel = channel.map_err(|error| Error::Temporary(format!("{}: {error}", board.hostname)))?;
    Ok(ImagesClient::new(channel))
}

/// The nodes that are up, as a manager knows them.
pub(super) fn boards_of(manager: &Manager) -> Vec<Board> {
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
