//! Answers to boards that are not members yet, or that have a clone of this board's card.

use crate::node::Node;
use crate::other_cluster::card_has_other_join_key;
use async_trait::async_trait;
use manager::{LocalNode, Promises};
use pki::JoinKey;
use std::sync::Arc;

/// The value of `PromiseReply.promised` from a member of a cluster. It is a constant of the protocol, not a message for users.
pub(crate) const MEMBER: &str = "a cluster that is there already";

/// Answers for a node.
pub struct JoinRequests(pub Arc<Node>);

#[async_trait]
impl Promises for JoinRequests {
    fn join_key(&self) -> Option<JoinKey> {
        // A wrong key on this board's card must not lock out boards that have the cluster's key.
        match card_has_other_join_key(&self.0) {
            true => None,
            false => self.0.join_key.borrow().clone(),
        }
    }

    async fn promise(&self, cluster: &str, board: &str) -> Result<(), String> {
        let node = &self.0;
        let card = node.config.cluster.as_deref();
        let is_ours = card.is_some_and(|card| card.eq_ignore_ascii_case(cluster));
        if !is_ours || node.membership.borrow().left {
            return Err("another cluster".to_owned());
        }
        if node.membership.borrow().member {
            return Err(MEMBER.to_owned());
        }
        node.founding_promise.give(board)
    }

    fn here(&self) -> LocalNode {
        let node = &self.0;
        LocalNode {
            node: match node.membership.borrow().member {
                true => node.id(),
                false => String::new(),
            },
            card_history: node.card_history(),
            takes_part: node.store().is_some() || node.session_state.borrow().connected,
        }
    }
}
