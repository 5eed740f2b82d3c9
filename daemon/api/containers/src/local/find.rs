//! Finds containers by ID, name or ID prefix.

use super::LocalContainers;
use crate::cluster::find_by;
use crate::{ClusterContainer, Error};
use model::LocalContainer;

/// Digits of a container's id.
const ID_LENGTH: usize = 64;

impl LocalContainers {
    /// Finds a container by its id, its name, or the beginning of its id.
    ///
    /// # Errors
    /// 404 if there is none, 400 if there are several.
    pub async fn find(&self, wanted: &str) -> Result<LocalContainer, Error> {
        // There may be a thousand containers, and most questions name one by its whole id or its name.
        let id = match wanted.len() {
            ID_LENGTH => Some(wanted.to_owned()),
            _ => self.cluster.id_of(wanted).await,
        };
        if let Some(id) = id
            && let Some(container) = self.runtime.container(&id).await?
        {
            return Ok(container);
        }
        choose(self.runtime.containers().await?, wanted)
    }

    /// Finds a standalone container of the cluster.
    ///
    /// # Errors
    /// 404 if there is none, 409 if it belongs to a task; `done` names the rejected action.
    pub async fn find_standalone(&self, wanted: &str, done: &str) -> Result<ClusterContainer, Error> {
        if let Some(container) = self.cluster.find(wanted).await? {
            return Ok(container);
        }
        let container = self.find(wanted).await?;
        Err(
            match self.cluster.cluster.standalone_containers(Some(wanted)).await {
                _ if !container.task.is_standalone() => of_task(&container, done),
                // It is about to go.
                Some(_) => Error::NotFound(format!("No such container: {wanted}")),
                None => Error::Unavailable(format!(
                    "container {wanted} can't be {done} by this board, which is not a manager: send the command to a manager"
                )),
            },
        )
    }
}

/// The error for an action, named by `done`, on a task's container, which only its service may change.
pub(super) fn of_task(container: &LocalContainer, done: &str) -> Error {
    let (name, service) = (container.task.name(), &container.task.origin.service_name);
    Error::Conflict(format!(
        "container {name} belongs to a task of service {service} and can't be {done} individually: change the service (docker \
         service update, scale or rm {service})"
    ))
}

/// Chooses the container that a user means.
///
/// # Errors
/// 404 if there is none, 400 if there are several.
pub(crate) fn choose(all: Vec<LocalContainer>, wanted: &str) -> Result<LocalContainer, Error> {
    let found = find_by(all, wanted, |one| (one.id.as_str(), &one.task))?;
    found.ok_or_else(|| Error::NotFound(format!("No such container: {wanted}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_then_name_then_beginning() {
        let container = |id: &str, name: &str| {
            let mut container = LocalContainer {
                id: id.to_owned(),
                ..LocalContainer::default()
            };
            container.task.id = "t".into();
            container.task.slot = Some(1);
            container.task.origin.service_name = name.to_owned();
            container
        };
        let all = || vec![container("abc1", "web"), container("abd2", "db")];
        let found = |wanted| choose(all(), wanted).map(|container| container.id);
        assert_eq!(found("abc1").unwrap(), "abc1");
        assert_eq!(found("/db.1.t").unwrap(), "abd2");
        assert_eq!(found("db.1.t").unwrap(), "abd2");
        assert_eq!(found("abd").unwrap(), "abd2");
        assert!(matches!(found("ab"), Err(Error::Invalid(_))));
        assert_eq!(found("x").unwrap_err().to_string(), "No such container: x");
        assert!(found("").is_err());
    }
}
