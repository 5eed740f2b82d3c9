//! Folders of a new container: it runs on the board where the container of its name, or its compose project, had them.

use super::new_container::NewContainer;
use crate::{Containers, Error};
use model::{LocalCopy, LocalVolume, Node, NodeState, VolumeUser};
use spec::Constraint;

impl Containers {
    /// The id of the board that has a container's folders: that of its predecessor, else `asked`. None if it mounts no folder.
    ///
    /// # Errors
    /// 503 if the predecessor's board does not answer, 409 if the container's constraints exclude the board that was asked.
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
            let board = members.iter().find(|node| Some(node.id.as_str()) == asked);
            return match board.and_then(|board| excluded(new, board)) {
                Some(why) => Err(Error::Conflict(why)),
                None => Ok(asked.map(str::to_owned)),
            };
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

/// Explains that a container's folder is on a board which one of its constraints excludes; none if the board meets them all.
fn excluded(new: &NewContainer, board: &Node) -> Option<String> {
    let template = &new.spec.task_template;
    let excludes =
        |text: &&String| Constraint::parse(text).is_ok_and(|one| !one.is_soft() && !one.holds(board));
    let constraint = template
        .placement
        .as_ref()?
        .constraints
        .iter()
        .flatten()
        .find(excludes)?;
    let mut mounts = template.container_spec.as_ref()?.mounts.iter().flatten();
    let folder = mounts
        .find(|mount| mount.kind.as_deref() == Some("bind"))?
        .source
        .as_deref()?;
    let board = &board.description.hostname;
    Some(format!(
        "no suitable node: the folder {folder} binds the container to {board}, the board that received the request, but the \
         constraint {constraint} excludes {board}. Send the command to the board that has the folder (docker -H), or use a \
         volume"
    ))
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
    sources.filter_map(spec::folder).find_map(|path| {
        let folder = known.iter().find(|folder| folder.name == path)?;
        let LocalCopy { node, .. } = folder.copy_of(&user)?;
        let node = members.iter().find(|member| member.id == *node)?;
        spec::fits(template, &new.spec.labels, node).then_some((folder.name.as_str(), node))
    })
}
