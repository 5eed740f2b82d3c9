//! Keeps BuildKit off workers that are not trusted. It sees each build's files, secrets and logins, and decides what is in the image.
//!
//! BuildKit builds for its own board's architecture by default. So it also stays on the architecture of the board that receives the command,
//! and a cluster has one BuildKit for each architecture that builds.

use crate::container;
use model::{Availability, Node, NodeId, NodeState, Platform};
use server::{Backend, Error};

/// Where BuildKit must not run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Excluded {
    /// The workers that are not trusted, and the nodes of other architectures.
    pub nodes: Vec<NodeId>,
    /// Names of BuildKit's whose container or cache is on one of them.
    pub names: Vec<String>,
    /// Those of the names that are in use on trusted nodes of other architectures.
    pub of_other_architectures: Vec<String>,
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
        let own = backend.facts().await.description.platform;
        let mut containers = Vec::new();
        if !members.iter().all(Node::is_trusted) || !foreign(&members, &own).is_empty() {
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
        Ok(Self::of(&members, &own, &containers))
    }

    /// `own`: this board's platform. `containers`: names of containers, with their boards.
    fn of(members: &[Node], own: &Platform, containers: &[(String, NodeId)]) -> Self {
        let foreign = foreign(members, own);
        let untrusted = members.iter().filter(|node| !node.is_trusted());
        let excluded: Vec<&Node> = untrusted.chain(foreign.iter().copied()).collect();
        Self {
            names: names_on(&excluded, containers),
            of_other_architectures: names_on(&foreign, containers),
            nodes: excluded.iter().map(|node| node.id.clone()).collect(),
        }
    }

    /// The placement constraints of a new container, as lines of its environment.
    pub fn constraints(&self) -> Vec<String> {
        let nodes = self.nodes.iter();
        nodes.map(|node| format!("constraint:node.id!={node}")).collect()
    }
}

/// The trusted nodes of other architectures. Empty if no node of this board's architecture can take BuildKit: any other node is better then.
fn foreign<'n>(members: &'n [Node], own: &Platform) -> Vec<&'n Node> {
    let trusted = members.iter().filter(|node| node.is_trusted());
    let (alike, others): (Vec<&Node>, Vec<&Node>) =
        trusted.partition(|node| node.description.platform.normal().1 == own.normal().1);
    let is_available = |node: &&Node| {
        node.status.state == NodeState::Ready && node.spec.availability == Availability::Active
    };
    match alike.iter().any(is_available) {
        true => others,
        false => Vec::new(),
    }
}

/// The names of BuildKit's whose container or cache is on one of the nodes.
fn names_on(nodes: &[&Node], containers: &[(String, NodeId)]) -> Vec<String> {
    let is_there = |name: &String| match containers.iter().find(|(other, _)| other == name) {
        Some((_, board)) => nodes.iter().any(|node| node.id == *board),
        // A new container would go to the board that has its volume.
        None => nodes.iter().any(|node| {
            node.description
                .volumes
                .iter()
                .flatten()
                .any(|volume| volume == name)
        }),
    };
    container::names().filter(is_there).collect()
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
        let own = Platform::default();
        let on = |board: &str| Excluded::of(&members, &own, &[(NAME.to_owned(), board.into())]);
        assert_eq!(on("manager").names, ["bramble-buildkit-2"]);
        assert_eq!(on("worker").names, [NAME, "bramble-buildkit-2"]);
        assert_eq!(on("manager").constraints(), ["constraint:node.id!=worker"]);
        assert_eq!(Excluded::of(&members[..1], &own, &[]), Excluded::default());
    }

    #[test]
    fn each_architecture_has_its_own_buildkit() {
        let node = |id: &str, architecture: &str| {
            let description = json!({ "Platform": { "Architecture": architecture } });
            let node =
                json!({ "ID": id, "Description": description, "BrambleMembership": { "Trusted": true } });
            let mut node = serde_json::from_value::<Node>(node).unwrap();
            (node.status.state, node.spec.availability) = (NodeState::Ready, Availability::Active);
            node
        };
        let mut members = [node("pi", "aarch64"), node("pc", "x86_64")];
        let asked_on = |members: &[Node], own: &str| {
            Excluded::of(
                members,
                &Platform::read(own).unwrap(),
                &[(NAME.to_owned(), "pi".into())],
            )
        };
        let (pi, pc) = (asked_on(&members, "arm64"), asked_on(&members, "amd64"));
        assert_eq!(pi.constraints(), ["constraint:node.id!=pc"]);
        assert!(pi.names.is_empty());
        assert_eq!(pc.constraints(), ["constraint:node.id!=pi"]);
        assert_eq!([pc.names, pc.of_other_architectures], [[NAME]; 2]);
        members[1].spec.availability = Availability::Drain;
        assert_eq!(asked_on(&members, "amd64"), Excluded::default());
    }
}
