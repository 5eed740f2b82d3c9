//! `docker network connect` and `disconnect`, while the container runs or not.

use crate::create::attachment;
use crate::{ClusterContainer, Containers, Error};
use controlapi::ContainerChange;
use futures::future::join_all;
use model::{BRIDGE, EndpointSettings, LocalState, NetworkId, PREDEFINED};
use std::time::Duration;

/// The timeout for a board to report whether a container is running.
const TIMEOUT: Duration = Duration::from_secs(2);

impl Containers {
    /// Finds the container that a user names to put it into a network.
    ///
    /// # Errors
    /// 404 if there is none, 403 if it belongs to a service's task.
    pub async fn find_for_network(&self, wanted: &str) -> Result<ClusterContainer, Error> {
        if let Some(container) = self.find(wanted).await? {
            return Ok(container);
        }
        let tasks = self.cluster.view().await?.tasks();
        let named = tasks.iter().find(|task| {
            let status = task.status.container_status.as_ref();
            let id = status.and_then(|status| status.container_id.as_deref());
            task.name() == wanted || id.is_some_and(|id| !wanted.is_empty() && id.starts_with(wanted))
        });
        Err(match named {
            Some(task) => Error::Forbidden(format!(
                "container {} belongs to a task of service {name}: change the service's networks instead, with docker service \
                 update --network-add or --network-rm … {name}",
                task.name(),
                name = task.origin.service_name
            )),
            None => Error::NotFound(format!("No such container: {wanted}")),
        })
    }

    /// Attaches a container to one more network: one of the cluster by its id, or a predefined one by its name. As with Docker, one that does
    /// not run may be in it already, and then gets the new settings.
    ///
    /// # Errors
    /// 400 for wrong settings, 403 if the container can't be in it, 503 if its board does not confirm the change.
    pub async fn connect(
        &self,
        container: &ClusterContainer,
        network: &str,
        endpoint: EndpointSettings,
    ) -> Result<(), Error> {
        let attachment = Box::new(attachment(network, endpoint, &mut Vec::new())?);
        if !(networks_of(container).contains(&network) && self.is_stopped(container).await) {
            return self
                .change_networks(container, ContainerChange::Connect(attachment))
                .await;
        }
        if PREDEFINED.contains(&network) || (attachment.aliases.is_none() && attachment.endpoint.is_none()) {
            return Ok(());
        }
        self.change_networks(container, ContainerChange::Reconnect(attachment))
            .await
    }

    /// True if a container is stopped, and both its mode and this network are `host`. Such a container can join no other network, so
    /// after a disconnect it starts in the same mode, as in Docker. Watchtower and Portainer do this when they recreate containers.
    pub async fn returns_to(&self, container: &ClusterContainer, network: &str) -> bool {
        network == "host" && networks_of(container) == [network] && self.is_stopped(container).await
    }

    /// True of a container that is there and does not run, as its board says.
    pub(crate) async fn is_stopped(&self, container: &ClusterContainer) -> bool {
        let board = self.boards.of(&container.node);
        let status = board.container(&container.id, 0).await;
        matches!(status, Ok(status) if matches!(status.state, LocalState::Exited | LocalState::Created))
    }

    /// The containers that keep a network from being removed: those in it that run, or whose boards don't say that they don't.
    pub async fn active_in(&self, network: &NetworkId) -> Vec<ClusterContainer> {
        let mut all = self.list().await.unwrap_or_default();
        all.retain(|container| networks_of(container).contains(&network.as_str()));
        let asked = all.into_iter().map(|container| async move {
            let stopped = tokio::time::timeout(TIMEOUT, self.is_stopped(&container)).await;
            (!stopped.unwrap_or(false)).then_some(container)
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Detaches a container from a network of the cluster.
    ///
    /// # Errors
    /// 403 if it is not in it, 503 if its board does not confirm the change.
    pub async fn disconnect(&self, container: &ClusterContainer, network: &NetworkId) -> Result<(), Error> {
        let change = ContainerChange::Disconnect {
            network: network.clone(),
            is_stopped: self.is_stopped(container).await,
        };
        self.change_networks(container, change).await
    }

    /// Fails unless the container's board confirms the change: clients rely on the isolation, and these answers can't carry a warning.
    async fn change_networks(
        &self,
        container: &ClusterContainer,
        change: ContainerChange,
    ) -> Result<(), Error> {
        match self.change(container, change).await? {
            None => Ok(()),
            Some(unconfirmed) => Err(Error::Unavailable(unconfirmed)),
        }
    }
}

impl ClusterContainer {
    /// The network that it was made in, as its user named it, if it is in none any more. As with Docker, it is there again when it is
    /// started.
    pub fn left_network(&self) -> Option<&str> {
        if !networks_of(self).is_empty() {
            return None;
        }
        match self.task.host_config()?.network_mode.as_str() {
            "" | "default" => Some(BRIDGE),
            mode => Some(mode),
        }
    }
}

/// The networks that a container asks for: the cluster's by their ids, predefined ones by their names.
fn networks_of(container: &ClusterContainer) -> Vec<&str> {
    let asked = container.task.spec.networks.iter().flatten();
    let mut all: Vec<&str> = asked.map(|network| network.target()).collect();
    if all.is_empty() && container.task.is_in_bridge() {
        all.push(BRIDGE);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_container_in_no_network_goes_back_to_the_one_that_it_was_made_in() {
        let containers = Arc::new(Fake::default()).containers();
        let mut web = containers.find("web").await.unwrap().unwrap();
        assert_eq!(web.left_network(), None);
        for (mode, others, left) in [("yard", None, "yard"), ("default", Some("yard"), "bridge")] {
            let mut request = model::CreateRequest::default();
            request.host_config.network_mode = mode.to_owned();
            let endpoints = &mut request.networking_config.endpoints_config;
            endpoints.extend(others.map(|name| (name.to_owned(), None)));
            // What a worker gets to know of a container has the request in its task alone.
            web.task.origin.standalone.as_mut().unwrap().request = Some(Box::new(request));
            assert_eq!(web.left_network(), Some(left));
        }
        web.task.spec.networks = Some(vec![model::NetworkAttachmentConfig::default()]);
        assert_eq!(web.left_network(), None);
    }

    #[tokio::test]
    async fn a_stopped_container_keeps_no_network_in_use() {
        let fake = Arc::new(Fake::default());
        let containers = fake.containers();
        let web = containers.find("web").await.unwrap().unwrap();
        assert_eq!(containers.active_in(&"bridge".into()).await.len(), 1);
        *fake.state.lock().unwrap() = LocalState::Created;
        assert!(!containers.returns_to(&web, "bridge").await);
        assert!(containers.active_in(&"bridge".into()).await.is_empty());
        assert!(!containers.returns_to(&web, "none").await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_disconnect_succeeds_only_if_the_board_confirms_it() {
        let fake = Arc::new(Fake::default());
        let containers = fake.containers();
        let web = containers.find("web").await.unwrap().unwrap();
        let unconfirmed = containers.disconnect(&web, &"yard".into()).await;
        assert!(matches!(unconfirmed, Err(Error::Unavailable(_))));
        fake.changes.1.send_replace(2);
        assert_eq!(containers.disconnect(&web, &"garden".into()).await, Ok(()));
    }
}
