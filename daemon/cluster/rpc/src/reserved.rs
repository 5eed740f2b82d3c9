//! Connections that each member may have beside the limit of all members' connections. Their number grows with the cluster, and only with it.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// The reserved connections in use, by node.
#[derive(Clone, Default)]
pub(crate) struct Reserved(Arc<Mutex<HashMap<String, usize>>>);

/// One reserved connection, which is freed on drop.
pub(crate) struct Reservation {
    all: Reserved,
    node: String,
}

impl Reserved {
    /// Takes one of a node's connections; none if it uses `most` already.
    pub fn take(&self, node: &str, most: usize) -> Option<Reservation> {
        let mut all = self.0.lock();
        if all.get(node).copied().unwrap_or_default() >= most {
            return None;
        }
        *all.entry(node.to_owned()).or_default() += 1;
        Some(Reservation {
            all: self.clone(),
            node: node.to_owned(),
        })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut all = self.all.0.lock();
        match all.get_mut(&self.node) {
            Some(used) if *used > 1 => *used -= 1,
            _ => drop(all.remove(&self.node)),
        }
    }
}
