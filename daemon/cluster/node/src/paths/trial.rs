//! One trial of the paths to all other boards, on the LAN too, for `bramble doctor`.

use super::check::Checker;
use crate::candidates;
use crate::node::Node;
use dataplane::probes::{MIN_SIZE, Probe};
use futures::future::join_all;
use model::PathTrial;
use model::network_map::{TUNNEL_PORT, WIREGUARD_PORT};
use rpc::Dialed;
use rpc::proto::Board;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::time::Instant;

/// The most paths of one board.
const MAX_PATHS: usize = 32;
/// The small probes that measure loss. Each has a size of its own, which tells it from the others.
const SMALL: u16 = 20;
/// The sizes that are tried, in bytes.
const SIZES: [u16; 7] = [1500, 1492, 1440, 1400, 1340, 1280, 1000];

/// Tries the paths to `boards`, the leader's list. Without that list, the boards that this one remembers are tried.
pub async fn try_all(node: Arc<Node>, boards: Option<Vec<Board>>) -> Vec<PathTrial> {
    let mut others = boards.unwrap_or_else(|| remembered(&node));
    let me = node.id();
    others.retain(|board| board.node != me);
    // In a large cluster each board takes those that follow it, so that all are tried by some.
    others.sort_by_key(|board| (board.node < me, board.node.clone()));
    others.truncate(MAX_PATHS);
    let mut checker = Checker::new(node.clone());
    let connections = others
        .iter()
        .map(|board| Box::pin(connect(&node, &checker, board)));
    let connections = join_all(connections).await;
    let mut trials = Vec::new();
    for (board, connection) in others.into_iter().zip(connections) {
        let mut trial = PathTrial {
            other: board.hostname,
            ..PathTrial::default()
        };
        match connection {
            Ok((dialed, round_trip)) => {
                trial.round_trip = round_trip;
                probe(&mut checker, &dialed, &mut trial).await;
                dialed.cut();
            }
            Err(error) => trial.error = Some(error),
        }
        trials.push(trial);
    }
    checker.close().await;
    trials
}

/// The nodes of this board's store, or else the managers.
fn remembered(node: &Node) -> Vec<Board> {
    let board = |node: String, hostname: String| Board {
        node,
        hostname,
        ..Board::default()
    };
    if let Some(store) = node.store() {
        let view = store.view();
        let nodes = view.nodes();
        return nodes
            .map(|one| board(one.id.to_string(), one.description.hostname.clone()))
            .collect();
    }
    let managers = node.membership.borrow().managers.clone().into_iter();
    managers
        .map(|(id, address)| board(id, address.ip().to_string()))
        .collect()
}

/// A connection to a board, and the round trip in microseconds.
async fn connect(node: &Node, checker: &Checker, board: &Board) -> Result<(Dialed, u64), String> {
    let known = || candidates::of_node(node, &board.node).first().copied();
    let address = board.address.parse::<SocketAddr>().ok().or_else(known);
    let address = address.ok_or("its address is unknown")?;
    let began = Instant::now();
    rpc::probe(address).await;
    let round_trip = began.elapsed().as_micros() as u64;
    Ok((checker.dial(&board.node, address).await?, round_trip))
}

async fn probe(checker: &mut Checker, dialed: &Dialed, trial: &mut PathTrial) {
    let small = MIN_SIZE..MIN_SIZE + SMALL;
    let at = |port| move |size| Probe { port, size };
    let sizes = small.clone().chain(SIZES).chain(SIZES);
    let encrypted = small.clone().take(4).map(at(WIREGUARD_PORT));
    let probes: Vec<Probe> = sizes.map(at(TUNNEL_PORT)).chain(encrypted).collect();
    let Some(arrived) = checker.receive(dialed, &probes).await else {
        return;
    };
    let tunnel = arrived.iter().filter(|probe| probe.port == TUNNEL_PORT);
    let counted = tunnel.clone().filter(|probe| small.contains(&probe.size)).count();
    trial.arrived_percent = Some((counted * 100 / usize::from(SMALL)) as u8);
    trial.mtu = tunnel.map(|probe| probe.size).max().unwrap_or(0);
    trial.wireguard = arrived.iter().any(|probe| probe.port == WIREGUARD_PORT);
}
