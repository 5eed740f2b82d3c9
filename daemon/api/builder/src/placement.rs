//! Keeps BuildKit off workers that are not trusted. It sees each build's files, secrets and logins, and decides what is in the image.

use crate::container;
use model::{Node, NodeId};
use server::{Backend, Error};

/// Where BuildKit must not run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Excluded {
    /// The workers that are not trusted.
    pub nodes: Vec<NodeId>,
    /// Names of BuildKit's whose container or cache is on one of them.
    pub names: Vec<String>,
}

impl Excluded {
    /// Reads the cluster's nodes and containers. These are from the store: a worker's own answers could name any board.
    ///
    /// # Errors
    /// On a worker that the leader does not answer.
    pub async fn read(backend: &dyn Backend) -> Result<Self, Error> {
        let members = match backend.members().await {
            Err(error) if backend.asks_leader() => return Err(error),
            // A board without a store is alone.
            members => members.unwrap_or_default(),
        };
        let mut containers = Vec::new();
        if !members.iter().all(Node::is_trusted) {
            for name in container::names() {
                let unknown =
                    || Error::Unavailable("can't locate BuildKit: the leader does not answer".to_owned());
                let found = backend
                    .standalone_containers(Some(&name))
                    .await
                    .ok_or_else(unknown)?;
                containers.extend(found.iter().map(|one| (one.task.name(), one.node.id.clone())));
            }
        }
        Ok(Self::of(&members, &containers))
    }

    /// `containers`: names of containers, with their boards.
    fn of(members: &[Node], containers: &[(String, NodeId)]) -> Self {
        let untrusted: Vec<&Node> = members.iter().filter(|node| !node.is_trusted()).collect();
        let is_excluded = |name: &String| match containers.iter().find(|(other, _)| other == name) {
            Some((_, board)) => untrusted.iter().any(|node| node.id == *board),
            // A new container would go to the board that has its volume.
            None => untrusted.iter().any(|node| {
                node.description
                    .volumes
                    .iter()
                    .flatten()
                    .any(|volume| volume == name)
            }),
        };
        Self {
            names: container::names().filter(is_excluded).collect(),
            nodes: untrusted.iter().map(|node| node.id.clone()).collect(),
        }
    }

    /// The placement constraints of a new container, as lines of its environment.
    pub fn constraints(&self) -> Vec<String> {
        let nodes = self.nodes.iter();
        nodes.map(|node| format!("constraint:node.id!={node}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::container::NAME;
    use serde_json::json;

    #[test]
    fn buildkit_and_its_cache_are_not_used_on_untrusted_workers() {
        let node = |id: &str, trusted: bool| {
            let volumes = json!({ "BrambleVolumes": [NAME, "bramble-buildkit-2"] });
            let node =
                json!({ "ID": id, "Description": volumes, "BrambleMembership": { "Trusted": trusted } });
            serde_json::from_value::<Node>(node).unwrap()
        };
        let members = [node("manager", true), node("worker", false)];
        let on = |board: &str| Excluded::of(&members, &[(NAME.to_owned(), board.into())]);
        assert_eq!(on("manager").names, ["bramble-buildkit-2"]);
        assert_eq!(on("worker").names, [NAME, "bramble-buildkit-2"]);
        assert_eq!(on("manager").constraints(), ["constraint:node.id!=worker"]);
        assert_eq!(Excluded::of(&members[..1], &[]), Excluded::default());
    }
}
