//! The managers' store, and the lookup of standalone containers in it.

use crate::volumes::ReplicatedVolumeState;
use crate::{BoardContainer, Containers, Error};
use async_trait::async_trait;
use controlapi::services::ServiceRequest;
use controlapi::{PublicView, Request};
use model::{Node, ServiceId, Standalone, Task, VolumeDriver};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A standalone container and its board.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ClusterContainer {
    /// Its id: 64 hexadecimal digits.
    pub id: String,
    /// Its task, as this manager's own store has it.
    pub task: Task,
    /// Its newest settings. Its task and its board may lag behind.
    #[serde(rename = "Plain")]
    pub standalone: Standalone,
    /// Its board, shared by all containers there.
    pub node: Arc<Node>,
    /// True if that is this board.
    pub here: bool,
    /// The reason why it must not start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_refusal: Option<String>,
}

/// The managers' store.
#[async_trait]
pub trait Cluster: Send + Sync + 'static {
    /// The current state of the cluster. Only the leader answers.
    async fn view(&self) -> Result<PublicView, Error>;
    /// Changes the cluster. Only the leader accepts requests.
    async fn submit(&self, request: Request) -> Result<(), Error>;

    /// Creates a container, and waits until its board is ready to start it. Only the leader does.
    async fn create_container(&self, container: ServiceRequest) -> Result<Task, Error>;
    /// Removes containers that earlier leaders began to create, with their anonymous volumes. Only the leader does.
    async fn discard_containers(&self, services: &[ServiceId]) -> Result<(), Error>;

    /// True on a worker. A manager answers the methods below from its own store, which may lag behind; a worker asks the leader.
    fn asks_leader(&self) -> bool;
    /// The standalone containers that have a board; none if this board can't answer for the cluster. With `wanted`, the list may omit
    /// containers for which [`matches`] is false: most requests are about one container among many.
    async fn standalone_containers(&self, wanted: Option<&str>) -> Option<Vec<ClusterContainer>>;
    /// Waits briefly until this manager's own store has a container that the leader created.
    async fn wait_for_container(&self, id: &str);
    /// All nodes.
    async fn members(&self) -> Result<Vec<Node>, Error>;
    /// True if the node is this board.
    fn is_me(&self, node: &Node) -> bool;
    /// All replicated volumes, with their reports if a leader answers.
    async fn replicated_volumes(&self) -> Vec<ReplicatedVolumeState>;
    /// The locations of all local volumes and folders.
    async fn local_volumes(&self) -> Vec<model::LocalVolume>;
    /// The default driver of volumes.
    async fn usual_volume_driver(&self) -> VolumeDriver;
}

impl Containers {
    /// Finds a standalone container by its id, its name, or the beginning of its id. None if there is none, and on a board that does
    /// not answer for the cluster.
    ///
    /// # Errors
    /// 400 if there are several.
    pub async fn find(&self, wanted: &str) -> Result<Option<ClusterContainer>, Error> {
        let known = self.cluster.standalone_containers(Some(wanted)).await;
        find(known.unwrap_or_default(), wanted)
    }

    /// The id of the standalone container of this name, if this board's own store has it.
    pub async fn id_of(&self, name: &str) -> Option<String> {
        if self.cluster.asks_leader() {
            return None;
        }
        let name = name.strip_prefix('/').unwrap_or(name);
        let mut known = self.cluster.standalone_containers(Some(name)).await?.into_iter();
        known
            .find(|container| container.task.name() == name)
            .map(|container| container.id)
    }

    /// The status of a container of this board, or of `node`'s, as soon as that has taken the change `edition`.
    ///
    /// # Errors
    /// 404 if there is no such container or node.
    pub async fn status(&self, node: Option<&str>, id: &str, edition: u64) -> Result<BoardContainer, Error> {
        let Some(node) = node else {
            return self.boards.own().container(id, edition).await;
        };
        let members = self.cluster.members().await?;
        let known = members.iter().find(|member| member.id.as_str() == node);
        let known = known.ok_or_else(|| Error::NotFound(format!("node {node:?} not found")))?;
        self.boards.of(known).container(id, edition).await
    }

    /// All standalone containers; none on a board that does not answer for the cluster.
    pub async fn list(&self) -> Option<Vec<ClusterContainer>> {
        self.cluster.standalone_containers(None).await
    }
}

/// Finds one of the cluster's containers as [`Containers::find`] does.
pub(crate) fn find(all: Vec<ClusterContainer>, wanted: &str) -> Result<Option<ClusterContainer>, Error> {
    find_by(all, wanted, |one| (one.id.as_str(), &one.task))
}

/// Finds the container that a user means by `wanted`: its id, its name, or the beginning of its id. `facts` are its id and its task.
///
/// # Errors
/// 400 if there are several.
pub(crate) fn find_by<T>(
    all: Vec<T>,
    wanted: &str,
    facts: impl Fn(&T) -> (&str, &Task),
) -> Result<Option<T>, Error> {
    let name = wanted.strip_prefix('/').unwrap_or(wanted);
    let exact = all.iter().position(|one| {
        let (id, task) = facts(one);
        id == wanted || task.name() == name
    });
    if let Some(at) = exact {
        return Ok(all.into_iter().nth(at));
    }
    let begins = |one: &T| !wanted.is_empty() && facts(one).0.starts_with(wanted);
    let mut found = all.into_iter().filter(begins);
    match (found.next(), found.next()) {
        (_, Some(_)) => Err(Error::Invalid(format!(
            "multiple IDs found with provided prefix: {wanted}"
        ))),
        (first, None) => Ok(first),
    }
}

/// True if `wanted` is the container's id, its name, or a prefix of its id.
pub fn matches(wanted: &str, id: &str, name: &str) -> bool {
    !wanted.is_empty() && id.starts_with(wanted) || name == wanted.strip_prefix('/').unwrap_or(wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_then_name_then_beginning() {
        let container = |id: &str, name: &str| {
            let mut task = Task::default();
            task.origin.standalone = Some(Standalone::default());
            task.origin.service_name = name.to_owned();
            ClusterContainer {
                id: id.to_owned(),
                task,
                standalone: Standalone::default(),
                node: Arc::default(),
                here: false,
                start_refusal: None,
            }
        };
        let all = || vec![container("abc1", "web"), container("abd2", "abc")];
        let found = |wanted| find(all(), wanted).map(|found| found.map(|container| container.id));
        assert_eq!(found("abc1").unwrap().as_deref(), Some("abc1"));
        assert_eq!(found("/web").unwrap().as_deref(), Some("abc1"));
        assert_eq!(found("abc").unwrap().as_deref(), Some("abd2"));
        assert_eq!(found("abd").unwrap().as_deref(), Some("abd2"));
        assert!(found("ab").is_err());
        assert!(found("x").unwrap().is_none() && found("").unwrap().is_none());
        // Filtering by `matches` first does not change the result.
        for wanted in ["abc1", "/web", "web", "abc", "abd", "ab", "x", ""] {
            let mut few = all();
            few.retain(|container| matches(wanted, &container.id, &container.task.name()));
            let id = |found: Result<Option<ClusterContainer>, Error>| {
                found.map(|found| found.map(|container| container.id)).ok()
            };
            assert_eq!(id(find(few, wanted)), id(find(all(), wanted)), "{wanted}");
        }
    }
}
