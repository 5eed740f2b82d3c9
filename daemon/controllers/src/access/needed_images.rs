//! Images that a board's services need, as managers know them.

use crate::Backend;
use controlapi::node_images::images_of_copies;
use exec::Error;
use manager::Manager;
use model::NodeId;
use node::LocalNodeState;
use rpc::proto::{NeededImagesCall, NeededImagesReply};

impl Backend {
    /// Names of the images that this board is to have before a service with a replicated volume comes here.
    ///
    /// # Errors
    /// If no manager answers.
    pub(crate) async fn needed_images(&self) -> Result<NeededImagesReply, Error> {
        let manager = self.node.manager.borrow().clone();
        if let Some(manager) = manager {
            return Ok(needed_by(&manager, manager.node_id()));
        }
        if *self.node.state.borrow() == LocalNodeState::Inactive {
            return Ok(NeededImagesReply::default());
        }
        let leader = self.image_leader();
        let leader = leader.ok_or_else(|| Error::Temporary("no manager is known".to_owned()))?;
        let asked = self.images_of(&leader).await?.needed(NeededImagesCall {}).await;
        let asked = asked.map_err(|status| Error::Temporary(status.message().to_owned()))?;
        Ok(asked.into_inner())
    }
}

/// The images that a node needs.
pub(crate) fn needed_by(manager: &Manager, node: &NodeId) -> NeededImagesReply {
    let view = manager.store().view();
    NeededImagesReply {
        of_copies: images_of_copies(&view, node),
    }
}
