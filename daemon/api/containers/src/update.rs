//! Changes of existing containers: names, limits and restart policies. The leader makes them; the container's board takes them.

use crate::create::{check_name, update, usage_warnings};
use crate::{ClusterContainer, Containers, Error};
use controlapi::{ContainerChange, Request};
use model::{HostConfig, StandaloneChange};
use std::time::Duration;

/// The timeout for a container's board to apply a change.
const TIMEOUT: Duration = Duration::from_secs(10);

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
        self.change(container, ContainerChange::Name(name.to_owned()))
            .await
    }

    /// Changes a container's limits, and its restart policy if `names_policy`. Warnings about what has no effect.
    ///
    /// # Errors
    /// 400 for a wrong value.
    pub async fn update(
        &self,
        container: &ClusterContainer,
        config: &HostConfig,
        names_policy: bool,
    ) -> Result<Vec<String>, Error> {
        let change = update(config, names_policy)?;
        if change != StandaloneChange::default() {
            self.change(container, ContainerChange::Settings(Box::new(change)))
                .await?;
        }
        Ok(usage_warnings(config, &self.boards.cgroup_version().await))
    }

    /// Changes a container, and waits until its board has taken that.
    pub(crate) async fn change(
        &self,
        container: &ClusterContainer,
        change: ContainerChange,
    ) -> Result<(), Error> {
        let service = container.task.service_id.clone();
        let request = Request::ChangeContainer(service, change);
        self.cluster.submit(request).await?;
        self.wait_until_taken(&container.id).await;
        Ok(())
    }

    /// Waits briefly until a container's board has applied the last change; the board may be down.
    pub(crate) async fn wait_until_taken(&self, id: &str) {
        let taken = async {
            let Some(container) = self.find(id).await? else {
                return Ok(());
            };
            let board = self.boards.of(&container.node);
            let status = board.container(id, container.standalone.edition).await;
            status.map(drop)
        };
        match tokio::time::timeout(TIMEOUT, taken).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(container = id, %error, "a container update has not taken effect yet")
            }
            Err(_) => tracing::warn!(container = id, "a container update has not taken effect yet"),
        }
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
