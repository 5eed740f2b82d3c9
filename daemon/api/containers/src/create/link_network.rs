//! `--link` without a network of the user's: both containers are attached to one that is there for links.

use super::links;
use super::new_container::NewContainer;
use crate::{ClusterContainer, Containers, Error};
use controlapi::{ContainerChange, Request};
use model::{BRIDGE, Driver, EndpointSettings, NetworkAttachmentConfig, NetworkId, NetworkSpec};

/// The network's name.
const NAME: &str = "links";

impl Containers {
    /// Attaches a container that has links, and no network of its user's, to the network for links, and those that it links to as well.
    ///
    /// # Errors
    /// 400 if there is no such container, 403 if it can't be in a network.
    pub(super) async fn link(&self, new: &mut NewContainer) -> Result<(), Error> {
        if new.links.is_empty() || new.spec.task_template.networks.is_some() {
            return Ok(());
        }
        let mut others: Vec<(ClusterContainer, String)> = Vec::new();
        for link in &new.links {
            let (name, alias) = links::parse(link)?;
            let other = self.find(name).await?.ok_or_else(|| {
                Error::Invalid(format!(
                    "could not get container for {name}: No such container: {name}"
                ))
            })?;
            others.push((other, alias.to_owned()));
        }
        let network = self.link_network().await?;
        for (other, _) in &others {
            self.attach_for_links(other, &network).await?;
        }
        let links = others
            .iter()
            .map(|(other, alias)| format!("{}:{alias}", other.task.name()));
        let attachment = NetworkAttachmentConfig {
            endpoint: Some(EndpointSettings {
                links: Some(links.collect()),
                ..EndpointSettings::default()
            }),
            ..attachment_to(&network)
        };
        new.spec.task_template.networks = Some(vec![attachment_to(BRIDGE), attachment]);
        Ok(())
    }

    async fn attach_for_links(&self, other: &ClusterContainer, network: &str) -> Result<(), Error> {
        let connected = if asks_for(other, network) {
            Ok(())
        } else {
            let service = other.task.service_id.clone();
            let change = ContainerChange::Connect(Box::new(attachment_to(network)));
            let request = Request::ChangeContainer(service, change);
            self.cluster.submit(request).await
        };
        self.wait_until_taken(&other.id).await;
        let Err(error) = connected else {
            return Ok(());
        };
        // Another container with links may have come first.
        match self.find(&other.id).await? {
            Some(now) if asks_for(&now, network) => Ok(()),
            _ => Err(error),
        }
    }

    async fn known_link_network(&self) -> Result<Option<String>, Error> {
        let mut networks = self.cluster.view().await?.networks().into_iter();
        let found = networks.find(|network| network.spec.name == NAME);
        Ok(found.map(|network| network.id.to_string()))
    }

    /// The id of the network for links, created if it is not there.
    async fn link_network(&self) -> Result<String, Error> {
        if let Some(network) = self.known_link_network().await? {
            return Ok(network);
        }
        let spec = NetworkSpec {
            name: NAME.to_owned(),
            driver_configuration: Some(Driver {
                name: Some("bridge".to_owned()),
                options: None,
            }),
            attachable: Some(true),
            scope: Some("swarm".to_owned()),
            ..NetworkSpec::default()
        };
        let id = NetworkId::generate(&mut rand::rng());
        let request = Request::CreateNetwork(id.clone(), Box::new(spec));
        match self.cluster.submit(request).await {
            // Another container with links came first.
            Err(error) if matches!(error.kind(), Error::Conflict(_)) => {
                self.known_link_network().await?.ok_or(error)
            }
            created => created.map(|()| id.to_string()),
        }
    }
}

/// True if a container is to be in a network, also if it does not run now.
fn asks_for(container: &ClusterContainer, network: &str) -> bool {
    let mut networks = container.task.spec.networks.iter().flatten();
    networks.any(|asked| asked.target() == network)
}

fn attachment_to(network: &str) -> NetworkAttachmentConfig {
    NetworkAttachmentConfig {
        target: Some(network.to_owned()),
        ..NetworkAttachmentConfig::default()
    }
}
