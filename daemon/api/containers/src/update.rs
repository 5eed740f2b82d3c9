//! Changes of existing containers: names, limits and restart policies. The leader makes them; the container's board takes them.

use crate::create::{check_name, update, usage_warnings};
use crate::{ClusterContainer, Containers, Error};
use controlapi::{ContainerChange, Request};
use model::{HostConfig, StandaloneChange, Task};
use std::time::Duration;

/// The timeout for a container's board to apply a change.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Containers {
    /// Gives a container another name.
    ///
    /// # Errors
    /// 400 if it can't be a name, or is its own, 409 if another container has it.
    pub async fn rename(&self, container: &ClusterContainer, name: &str) -> Result<(), Error> {
        let name = name.strip_prefix('/').unwrap_or(name);
        if name.is_empty() {
            return Err(Error::Invalid(
                "Neither old nor new names may be empty".to_owned(),
            ));
        }
        if container.task.name() == name {
            return Err(Error::Invalid(
                "Renaming a container with the same name as its current name".to_owned(),
            ));
        }
        check_name(name)?;
        // Names are looked up in the store, so the new name holds even while the board is down.
        self.change(container, ContainerChange::Name(name.to_owned()))
            .await
            .map(drop)
    }

    /// Changes a container's limits, and its restart policy if `names_policy`. Warnings about what has no effect.
    ///
    /// # Errors
    /// 400 for a wrong value, 500 for a limit that the kernel refuses.
    pub async fn update(
        &self,
        container: &ClusterContainer,
        config: &HostConfig,
        names_policy: bool,
    ) -> Result<Vec<String>, Error> {
        let change = update(config, names_policy)?;
        let mut warnings = usage_warnings(config, &self.boards.cgroup_version().await);
        if change != StandaloneChange::default() {
            let change = ContainerChange::Settings(Box::new(change));
            match self.change(container, change).await? {
                Some(unconfirmed) => warnings.push(unconfirmed),
                None => self.check_limits(container).await?,
            }
        }
        Ok(warnings)
    }

    /// Fails if the board could not apply the new limits. The settings of `before` are then restored, or the next start would fail too.
    async fn check_limits(&self, before: &ClusterContainer) -> Result<(), Error> {
        let board = self.boards.of(&before.node);
        let status = board.container(&before.id, 0).await;
        let Some(cause) = status.ok().and_then(|status| status.refused_limits) else {
            return Ok(());
        };
        self.change(
            before,
            ContainerChange::RevertSettings(Box::new(Task::clone(&before.task))),
        )
        .await?;
        Err(Error::Internal(format!(
            "Cannot update container {}: {cause}",
            before.task.name()
        )))
    }

    /// Changes a container, and waits until its board has applied the change. Returns a message for the user if the board has not.
    pub(crate) async fn change(
        &self,
        container: &ClusterContainer,
        change: ContainerChange,
    ) -> Result<Option<String>, Error> {
        let service = container.task.service_id.clone();
        let request = Request::ChangeContainer(service, change);
        self.cluster.submit(request).await?;
        if self.wait_until_taken(&container.id).await {
            return Ok(None);
        }
        Ok(Some(format!(
            "the change of container {name} is stored, but board {} has not confirmed it. The board applies the change as soon as \
             it can: check with docker inspect {name}",
            container.node.description.hostname,
            name = container.task.name()
        )))
    }

    /// Waits until a container's board has applied the last change. False if the board is down or too slow.
    pub(crate) async fn wait_until_taken(&self, id: &str) -> bool {
        let taken = async {
            let Some(container) = self.find(id).await? else {
                return Ok(());
            };
            let board = self.boards.of(&container.node);
            let status = board.container(id, container.standalone.edition).await;
            status.map(drop)
        };
        let cause = match tokio::time::timeout(TIMEOUT, taken).await {
            // A container that its board has yet to create gets the change with its task.
            Ok(Ok(()) | Err(Error::NotFound(_))) => return true,
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        tracing::warn!(container = id, %cause, "a container update has not taken effect yet");
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use std::sync::Arc;

    #[tokio::test(start_paused = true)]
    async fn a_change_is_done_when_its_board_has_taken_it() {
        let fake = Arc::new(Fake::default());
        let containers = fake.containers();
        let web = containers.find("web").await.unwrap().unwrap();
        let mut renamed = Box::pin(containers.rename(&web, "/db"));
        let early = tokio::time::timeout(TIMEOUT / 2, &mut renamed).await;
        assert!(early.is_err());
        fake.changes.1.send_replace(1);
        assert_eq!(renamed.await, Ok(()));
        assert_eq!(*fake.calls.lock().unwrap(), ["rename to db"]);
        // A board that is away holds up nobody for long.
        assert_eq!(containers.rename(&web, "cache").await, Ok(()));
        for wrong in ["a b", "/web"] {
            let refused = containers.rename(&web, wrong).await;
            assert!(matches!(refused, Err(Error::Invalid(_))), "{wrong}");
        }
    }
}
