//! `--network container:NAME`: a new container in the network namespace of another one. It runs on its board.

use super::new_container::NewContainer;
use crate::{Containers, Error};
use model::CONTAINER_MODE;

impl Containers {
    /// Finds the container whose network a new one shares, if there is one, and puts its id in the place of its name. The node that has
    /// it.
    ///
    /// # Errors
    /// 400 if there is none, or it is on another board than the folders that the new one mounts.
    pub(super) async fn join_network(
        &self,
        new: &mut NewContainer,
        asked: Option<&str>,
    ) -> Result<Option<String>, Error> {
        let mut networks = new.spec.task_template.networks.iter_mut().flatten();
        let Some(network) = networks.find(|network| network.container().is_some()) else {
            return Ok(None);
        };
        let other = self.named(network.container().unwrap_or_default()).await?;
        network.target = Some(format!("{CONTAINER_MODE}{}", other.id));
        let (name, board) = (other.task.name(), &other.node.description.hostname);
        if new.binds && asked.is_some_and(|asked| asked != other.node.id.as_str()) {
            return Err(Error::Invalid(format!(
                "the container mounts folders of the board that received the request, but shares the network of {name}, which is \
                 on {board}: send the command to {board}, or create {name} on this board (-e constraint:node==NAME)",
            )));
        }
        Ok(Some(other.node.id.to_string()))
    }
}
