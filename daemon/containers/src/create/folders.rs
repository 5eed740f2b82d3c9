//! Folders of a new container: it runs on the board where the container of its name, or its compose project, had them.

use super::new_container::NewContainer;
use crate::{Containers, Error};
use model::{LocalCopy, LocalVolume, Node, NodeState, VolumeUser};

impl Containers {
    /// The id of the board that has a container's folders: that of its predecessor, else `asked`. None if it mounts no folder.
    ///
    /// # Errors
    /// 503 if the predecessor's board does not answer.
    pub(super) async fn board_of_folders(
        &self,
        new: &mut NewContainer,
        asked: Option<&str>,
    ) -> Result<Option<String>, Error> {
        if !new.binds {
            return Ok(None);
        }
        let known = self.cluster.local_volumes().await;
        let members = self.cluster.members().await.unwrap_or_default();
        let Some((path, node)) =
            earlier_board(new, &known, &members).filter(|(_, node)| Some(node.id.as_str()) != asked)
        else {
            return Ok(asked.map(str::to_owned));
        };
        let board = &node.description.hostname;
        let other = format!("If the folder is on another board now: bramble volume use {path} BOARD");
        if node.status.state == NodeState::Down {
            return Err(Error::Unavailable(format!(
                "the container had its folder {path} on {board}, which does not answer: try again when {board} is back. {other}"
            )));
        }
        new.warnings.push(format!(
            "the container runs on {board}, where it had its folder {path}. {other}"
        ));
        Ok(Some(node.id.to_string()))
    }
}

/// A folder that the container's predecessor had, and its board. A user who constrains the container to other boards means theirs.
fn earlier_board<'a>(
    new: &NewContainer,
    known: &'a [LocalVolume],
    members: &'a [Node],
) -> Option<(&'a str, &'a Node)> {
    let template = &new.spec.task_template;
    let container = template.container_spec.as_ref()?;
    let user = VolumeUser::of_container(&new.spec.name, container.labels.as_ref());
    let sources = container
        .mounts
        .iter()
        .flatten()
        .filter_map(|mount| mount.source.as_deref());
    sources.filter_map(syntax::folder).find_map(|path| {
        let folder = known.iter().find(|folder| folder.name == path)?;
        let LocalCopy { node, .. } = folder.copy_of(&user)?;
        let node = members.iter().find(|member| member.id == *node)?;
        syntax::fits(template, &new.spec.labels, node).then_some((folder.name.as_str(), node))
    })
}
