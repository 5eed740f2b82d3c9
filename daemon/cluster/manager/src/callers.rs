//! The addresses that members last connected from. They are authenticated by the members' keys, and are the freshest information about
//! a node that has moved: ahead of the store, and available where mDNS is not.

use model::NodeId;
use parking_lot::Mutex;
use rpc::Caller;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use tonic::Status;

/// The maximum number of nodes remembered; real clusters are smaller.
const MAX_NODES: usize = 1024;

/// Addresses that members last called from.
pub struct Callers {
    at: Mutex<BTreeMap<NodeId, IpAddr>>,
    moved: Box<dyn Fn(&NodeId) + Send + Sync>,
}

impl Callers {
    /// An empty table. `moved` is called when a node connects from a new address.
    pub fn new(moved: impl Fn(&NodeId) + Send + Sync + 'static) -> Self {
        Self {
            at: Mutex::default(),
            moved: Box::new(moved),
        }
    }

    /// The address that a node last called from.
    pub fn address(&self, node: &NodeId) -> Option<IpAddr> {
        self.at.lock().get(node).copied()
    }

    /// The addresses that nodes last called from.
    pub fn addresses(&self) -> Vec<IpAddr> {
        self.at.lock().values().copied().collect()
    }

    /// A member has called.
    pub(crate) fn note(&self, caller: &Caller) {
        let Some(peer) = caller.member_or_expired() else {
            return;
        };
        self.note_at(&peer.node_id.as_str().into(), caller.address.ip().to_canonical());
    }

    fn note_at(&self, node: &NodeId, from: IpAddr) {
        // This board's own session.
        if from.is_loopback() {
            return;
        }
        let before = {
            let mut at = self.at.lock();
            if at.get(node) == Some(&from) {
                return;
            }
            if at.len() >= MAX_NODES {
                at.clear();
            }
            at.insert(node.clone(), from)
        };
        if before.is_some() {
            (self.moved)(node);
        }
    }
}

/// The listen address that a caller reports; an unspecified IP stands for the caller's source address.
///
/// # Errors
/// If it is no address.
pub(crate) fn listening(listen: &str, from: SocketAddr) -> Result<SocketAddr, Status> {
    let mut address: SocketAddr = listen
        .parse()
        .map_err(|_| Status::invalid_argument(format!("invalid listen address: {listen}")))?;
    if address.ip().is_unspecified() {
        address.set_ip(from.ip().to_canonical());
    }
    Ok(address)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn a_node_that_calls_from_elsewhere_has_moved() {
        let moves = Arc::new(AtomicUsize::new(0));
        let count = moves.clone();
        let callers = Callers::new(move |_| {
            count.fetch_add(1, Ordering::Relaxed);
        });
        let node = NodeId::from("a");
        for (from, moved) in [
            ("10.0.0.1", 0),
            ("10.0.0.1", 0),
            ("127.0.0.1", 0),
            ("10.0.0.9", 1),
            ("10.0.0.9", 1),
        ] {
            callers.note_at(&node, from.parse().unwrap());
            assert_eq!(moves.load(Ordering::Relaxed), moved, "{from}");
        }
        assert_eq!(callers.address(&node), Some("10.0.0.9".parse().unwrap()));
        assert_eq!(callers.address(&"b".into()), None);
    }

    #[test]
    fn an_unspecified_address_stands_for_where_the_node_calls_from() {
        let from = "10.0.0.7:40000".parse().unwrap();
        assert_eq!(
            listening("0.0.0.0:2377", from).unwrap(),
            "10.0.0.7:2377".parse().unwrap()
        );
        assert_eq!(
            listening("10.0.0.9:1", from).unwrap(),
            "10.0.0.9:1".parse().unwrap()
        );
        assert!(listening("nowhere", from).is_err());
    }
}
