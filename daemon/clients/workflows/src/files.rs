//! Finds the board that has a volume's files.

use client::ApiClient;
use model::errdefs::Error;
use model::{Node, NodeState, Protocol, Volume, VolumeStatus};

/// A volume on the board that has its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The ID of the board's node.
    pub node: String,
    /// The board's name.
    pub board: String,
    /// The volume's name on that board.
    pub volume: String,
}

impl Place {
    /// The place of a volume as the API lists it.
    ///
    /// # Errors
    /// If no board can serve the files now.
    pub fn of(volume: &Volume, nodes: &[Node]) -> Result<Self, Error> {
        let (name, status) = (&volume.name, volume.status.clone().unwrap_or_default());
        if status.is_share {
            let unserved = || {
                Error::Unavailable(format!(
                    "no board can open the share {name} now: see bramble board ls"
                ))
            };
            let node = server_of_share(&status, nodes).ok_or_else(unserved)?;
            return Ok(Self {
                node: node.id.to_string(),
                board: node.description.hostname.clone(),
                volume: name.clone(),
            });
        }
        if status.away {
            return Err(Error::Unavailable(format!(
                "{name} is on {}, which does not answer",
                status.board
            )));
        }
        let closed = || {
            Error::Conflict(format!(
                "{name} is open on no board: a replicated volume opens when its app starts"
            ))
        };
        let node = Node::named(nodes, &status.board)
            .filter(|_| !status.board.is_empty())
            .ok_or_else(closed)?;
        if !node.is_compatible() {
            return Err(Error::Conflict(format!(
                "{name} is on {}, whose release does not work with this release: update that board",
                status.board
            )));
        }
        Ok(Self {
            node: node.id.to_string(),
            board: node.description.hostname.clone(),
            volume: name.rsplit('/').next().unwrap_or(name).to_owned(),
        })
    }

    /// The place of the volume `NAME`, or `BOARD/NAME`.
    ///
    /// # Errors
    /// As [`Self::of`], or the API's error.
    pub async fn find(api_client: &ApiClient, name: &str) -> Result<Self, Error> {
        name.split('/')
            .next_back()
            .map_or(Ok(()), model::check_volume_name)
            .map_err(Error::Invalid)?;
        let volume = api_client.get(&format!("/volumes/{name}")).await?;
        Self::of(&volume, &api_client.get::<Vec<Node>>("/nodes").await?)
    }
}

/// Any board can open a share, unless it has other files by that name. The choice is steady, so that an upload resumes on its board.
fn server_of_share<'a>(status: &VolumeStatus, nodes: &'a [Node]) -> Option<&'a Node> {
    let can_serve = |node: &&Node| {
        node.status.state == NodeState::Ready
            && !node.description.witness
            && node.protocol() >= Protocol::CURRENT
            && node.is_compatible()
            && !status.also_on.contains(&node.description.hostname)
    };
    nodes.iter().filter(can_serve).min_by_key(|node| &node.id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_share_is_served_by_a_board_that_is_up_and_has_no_other_files_by_its_name() {
        let node = |name: &str, state| {
            let mut node = Node {
                id: name.into(),
                ..Node::default()
            };
            name.clone_into(&mut node.description.hostname);
            node.description.protocol = Some(Protocol::CURRENT);
            node.status.state = state;
            node
        };
        let nodes = [
            node("a", NodeState::Down),
            node("b", NodeState::Ready),
            node("c", NodeState::Ready),
        ];
        let status = VolumeStatus {
            is_share: true,
            also_on: vec!["b".to_owned()],
            ..VolumeStatus::default()
        };
        let share = Volume {
            status: Some(status),
            ..Volume::default()
        };

        assert_eq!(Place::of(&share, &nodes).unwrap().node, "c");
        assert!(Place::of(&share, &nodes[..2]).is_err());
    }

    #[test]
    fn a_board_that_cannot_serve_the_files_is_named() {
        let older: Node = serde_json::from_value(json!({ "Description": { "Hostname": "home-2" } })).unwrap();
        for (board, away, reason) in [
            ("home-2", false, "home-2, whose release"),
            ("home-2", true, "home-2, which does not answer"),
            ("", false, "open on no board"),
        ] {
            let status = model::VolumeStatus {
                board: board.to_owned(),
                away,
                ..Default::default()
            };
            let volume = Volume {
                status: Some(status),
                ..Volume::default()
            };
            let refusal = Place::of(&volume, std::slice::from_ref(&older)).unwrap_err();
            assert!(refusal.to_string().contains(reason), "{refusal}");
        }
    }
}
