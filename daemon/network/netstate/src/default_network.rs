//! The default network across boards. Pure.
//!
//! ```text
//!   172.30.0.0/17     local addresses, the same on every board: tasks of services, containers of other networks
//!   172.30.130.0/24   block of the board at 10.0.0.2 ┐ routed over the ingress network
//!   172.30.131.0/24   block of the board at 10.0.0.3 ┘
//! ```
//! Each board derives all blocks from the boards' addresses in the ingress network. So nothing is stored, a container's start
//! changes no network map, and the leader may be of any release. The addresses of the [`holders`] are enough for that.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use model::network_map::Overlay;
use model::{Subnet, TaskId};

use crate::BridgeSubnet;

/// Length of a block's prefix, in bits.
const BLOCK_PREFIX: u8 = 24;
/// Addresses of a block that containers can have: `.2` to `.254`.
const BLOCK_CAPACITY: u32 = 253;

/// The blocks of the default network, as one board sees them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DefaultNetwork {
    /// The range that all blocks are in.
    pub range: Subnet,
    /// This board's block.
    pub own: Subnet,
    /// The other boards' blocks, with the boards' addresses in the ingress network.
    pub others: BTreeMap<Subnet, Ipv4Addr>,
    /// The number of the ingress network.
    pub vni: u32,
}

impl DefaultNetwork {
    /// None if no block is left for this board, or if the board is alone: the cluster that it joins later may use the same block.
    pub fn of(range: Subnet, ingress: &Overlay) -> Option<Self> {
        if ingress.peers.is_empty() {
            return None;
        }
        let boards = ingress.peers.iter().map(|peer| peer.address);
        let mut others = blocks(range, &boards.chain([ingress.board]).collect());
        let (own, _) = others.iter().find(|(_, board)| **board == ingress.board)?;
        let own = *own;
        others.remove(&own);
        Some(DefaultNetwork {
            range,
            own,
            others,
            vni: ingress.vni,
        })
    }

    /// The source address of the board's own connections to containers on other boards.
    pub fn board_address(&self) -> Ipv4Addr {
        (u32::from(self.own.first()) + 1).into()
    }

    /// A free address of this board's block. The search starts at a hash of the task's id, so a container usually keeps its address
    /// when it or its board restarts.
    pub fn free_address(&self, task: &TaskId, is_used: impl Fn(Ipv4Addr) -> bool) -> Option<Ipv4Addr> {
        let bytes = task.as_str().bytes();
        let hash = bytes.fold(0_u32, |hash, byte| {
            hash.wrapping_mul(31).wrapping_add(byte.into())
        });
        let (first, start) = (u32::from(self.own.first()) + 2, hash % BLOCK_CAPACITY);
        (0..BLOCK_CAPACITY)
            .map(|step| Ipv4Addr::from(first + (start + step) % BLOCK_CAPACITY))
            .find(|address| !is_used(*address))
    }
}

/// Those of these boards that have a block. Any set of boards that includes them gives each of them the same block.
pub fn holders(boards: &BTreeSet<Ipv4Addr>) -> BTreeSet<Ipv4Addr> {
    let range = BridgeSubnet::LOCAL.cluster_range().into_iter();
    range
        .flat_map(|range| blocks(range, boards).into_values())
        .collect()
}

/// Assigns blocks to boards by the low bits of their addresses. In a collision the lower address, usually the older board's, wins.
/// Losers choose last, so that they displace no other board.
fn blocks(range: Subnet, boards: &BTreeSet<Ipv4Addr>) -> BTreeMap<Subnet, Ipv4Addr> {
    let count = 1_u32 << BLOCK_PREFIX.saturating_sub(range.prefix());
    let block = |board: Ipv4Addr, step: u32| {
        let number = (u32::from(board) % count + step) % count;
        let first = u32::from(range.first()) + (number << (32 - BLOCK_PREFIX));
        Subnet::around(first.into(), BLOCK_PREFIX)
    };
    let (mut blocks, mut losers) = (BTreeMap::new(), Vec::new());
    for board in boards {
        if *blocks.entry(block(*board, 0)).or_insert(*board) != *board {
            losers.push(*board);
        }
    }
    // Each loser gets a free block while there is any, and the rest would search in vain.
    let unused = (count as usize).saturating_sub(blocks.len());
    for board in losers.into_iter().take(unused) {
        let mut candidates = (1..count).map(|step| block(board, step));
        if let Some(free) = candidates.find(|candidate| !blocks.contains_key(candidate)) {
            blocks.insert(free, board);
        }
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::network_map::Peer;

    /// The default network as the board at 10.0.0.`own` sees it.
    fn seen_by(own: u8, boards: &[u8]) -> Option<DefaultNetwork> {
        let peers = boards.iter().filter(|last| **last != own).map(|last| Peer {
            node: format!("n{last}").as_str().into(),
            address: Ipv4Addr::new(10, 0, 0, *last),
            underlay: Ipv4Addr::new(192, 168, 0, *last),
            key: None,
            mesh_ipv6: true,
        });
        let ingress = Overlay {
            board: Ipv4Addr::new(10, 0, 0, own),
            peers: peers.collect(),
            ..Overlay::default()
        };
        DefaultNetwork::of("172.30.128.0/17".parse().unwrap(), &ingress)
    }

    #[test]
    fn boards_agree_on_blocks_and_a_collision_moves_only_the_higher_address() {
        let boards = [2, 3, 130];
        let blocks = boards.map(|own| seen_by(own, &boards).unwrap().own.to_string());
        assert_eq!(blocks, ["172.30.130.0/24", "172.30.131.0/24", "172.30.132.0/24"]);
        for (block, board) in seen_by(3, &boards).unwrap().others {
            assert_eq!(seen_by(board.octets()[3], &boards).unwrap().own, block);
        }
    }

    #[test]
    fn a_single_board_and_the_129th_board_have_no_block() {
        assert_eq!(seen_by(2, &[2]), None);
        let boards: Vec<u8> = (2..=130).collect();
        assert_eq!(seen_by(129, &boards).unwrap().others.len(), 127);
        assert_eq!(seen_by(130, &boards), None);
    }

    #[test]
    fn a_block_has_253_addresses_and_a_task_gets_the_same_one_again() {
        let network = seen_by(2, &[2, 3]).unwrap();
        let (task, mut used) = (TaskId::from("task"), Vec::new());
        while let Some(address) = network.free_address(&task, |address| used.contains(&address)) {
            used.push(address);
        }
        assert_eq!(network.free_address(&task, |_| false), Some(used[0]));
        used.sort_unstable();
        let all: Vec<_> = (2..=254).map(|last| Ipv4Addr::new(172, 30, 130, last)).collect();
        assert_eq!(used, all);
    }

    #[test]
    fn the_holders_are_enough_to_know_all_blocks() {
        let range = BridgeSubnet::LOCAL.cluster_range().unwrap();
        // With even steps most boards collide, and take the blocks that are left.
        for step in [1, 2, 7, 64] {
            let address = |number: u32| Ipv4Addr::from(0x0a00_0002 + number * step);
            let all: BTreeSet<Ipv4Addr> = (0..500).map(address).collect();
            let holders = holders(&all);
            assert_eq!(holders.len(), 128);
            let known = &holders | &[130, 257, 499].map(address).into();
            assert_eq!(blocks(range, &known), blocks(range, &all), "{step}");
        }
    }
}
