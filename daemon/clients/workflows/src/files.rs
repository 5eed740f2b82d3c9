//! Finds the board that has a volume's files.

use client::ApiClient;
use model::errdefs::Error;
use model::{Node, Volume};

/// A volume on the board that has its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The ID of the board's node.
    pub node: String,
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

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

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
