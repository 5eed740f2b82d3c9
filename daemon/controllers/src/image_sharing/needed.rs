//! Images that a board's services need, as managers know them.

use super::boards;
use controlapi::node_images::images_of_copies;
use exec::Error;
use manager::Manager;
use model::NodeId;
use node::{LocalNodeState, Node};
use rpc::proto::{NeededImagesCall, NeededImagesReply};

/// Names of the images that this board is to have before a service with a replicated volume comes here.
///
/// # Errors
/// If no manager answers.
pub(crate) async fn needed_images(node: &Node) -> Result<NeededImagesReply, Error> {
    let manager = node.manager.borrow().clone();
    if let Some(manager) = manager {
        return Ok(needed_by(&manager, manager.node_id()));
    }
    if *node.state.borrow() == LocalNodeState::Inactive {
        return Ok(NeededImagesReply::default());
    }

    let leader = boards::leader(node).ok_or_else(|| Error::Temporary("no manager is known".to_owned()))?;
    let mut client = boards::connect(node, &leader).await?;
    let answer = client.needed(NeededImagesCall {}).await;
    let answer = answer.map_err(|status| Error::Temporary(status.message().to_owned()))?;
    Ok(answer.into_inner())
}

/// The images that a node needs.
pub(super) fn needed_by(manager: &Manager, node: &NodeId) -> NeededImagesReply {
    let view = manager.store().view();
    NeededImagesReply {
        of_copies: images_of_copies(&view, node),
    }
}
