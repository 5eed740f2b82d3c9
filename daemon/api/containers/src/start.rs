//! `docker start`: conditions that a container's own board can't check.
//!
//! A published port or an address belongs to one container at a time: as in Docker, the first one started gets it.

use crate::{ClusterContainer, Containers, Error};
use model::{LocalState, NodeState, PortConfig, PortSpan, Task};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for another board to report whether a container is running.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for the leader's change to a container to become visible here.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for a freed address to reach the container that asks for it. That takes several commits, perhaps on slow cards.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(10);
/// The polling interval for such changes, as a worker has no store to watch.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

impl Containers {
    /// Checks that a container can have its data, its networks, its published ports and its addresses.
    ///
    /// # Errors
    /// As Docker's: 404 if a network was removed, 500 if a port is taken, 403 if an address is. 409 if a restore has
    /// left its data incomplete.
    pub async fn check_start(&self, id: &str) -> Result<(), Error> {
        self.check_data(id).await?;
        self.check_networks(id).await?;
        self.check_ports(id).await?;
        self.check_addresses(id).await
    }

    async fn check_data(&self, id: &str) -> Result<(), Error> {
        let until = Instant::now() + CHANGE_TIMEOUT;
        while let Some(refusal) = self.find(id).await?.and_then(|own| own.start_refusal) {
            if Instant::now() >= until {
                return Err(Error::Conflict(refusal));
            }
            // The owner may have accepted the data a moment ago.
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        Ok(())
    }

    async fn check_networks(&self, id: &str) -> Result<(), Error> {
        let until = Instant::now() + CHANGE_TIMEOUT;
        loop {
            let own = self.find(id).await?;
            let lost = own.and_then(|own| {
                let network = own.standalone.lost_networks.first()?.clone();
                Some((network, own.task.name()))
            });
            let Some((network, name)) = lost else {
                return Ok(());
            };
            if Instant::now() >= until {
                return Err(Error::NotFound(format!(
                    "network {network} not found: detach the container with docker network disconnect {network} {name}"
                )));
            }
            // The leader may have done that a moment ago.
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    async fn check_ports(&self, id: &str) -> Result<(), Error> {
        let Some(own) = self.find(id).await? else {
            return Ok(());
        };
        if own.task.origin.ports.is_empty() {
            return Ok(());
        }
        let all = self.list().await.unwrap_or_default();
        for (port, other) in sharing(&own, &all) {
            if self.runs(other).await {
                return Err(Error::Internal(format!(
                    "driver failed programming external connectivity on endpoint {}: Bind for {}:{} failed: port is already \
                     allocated (by container {})",
                    own.task.name(),
                    port.host_ip.unwrap_or(Ipv4Addr::UNSPECIFIED),
                    port.published().unwrap_or_default(),
                    other.task.name()
                )));
            }
        }
        Ok(())
    }

    /// Asks the container's board, as the managers' state lags. A container on an unreachable board holds no port.
    pub(crate) async fn runs(&self, container: &ClusterContainer) -> bool {
        if container.node.status.state == NodeState::Down {
            return false;
        }
        let board = self.boards.of(&container.node);
        let status = tokio::time::timeout(TIMEOUT, board.container(&container.id, 0)).await;
        matches!(status, Ok(Ok(status)) if matches!(status.state, LocalState::Running | LocalState::Paused))
    }

    /// One that was created while another container had its address gets it a moment after that is gone.
    async fn check_addresses(&self, id: &str) -> Result<(), Error> {
        let moved = async {
            while self.find(id).await?.is_some_and(|own| lacks_address(&own.task)) {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
            Ok::<_, Error>(())
        };
        match tokio::time::timeout(ADDRESS_TIMEOUT, moved).await {
            Ok(moved) => moved,
            Err(_) => Err(Error::Forbidden("Address already in use".to_owned())),
        }
    }
}

fn lacks_address(task: &Task) -> bool {
    task.spec.networks.iter().flatten().any(|network| {
        let asked = network.ipv4_address();
        let held = task
            .held()
            .iter()
            .find(|held| held.network.id.as_str() == network.target());
        asked.is_some() && held.is_some_and(|held| held.address() != asked)
    })
}

/// Containers that publish a port which another one does, and that port.
fn sharing<'a>(
    own: &ClusterContainer,
    all: &'a [ClusterContainer],
) -> Vec<(PortConfig, &'a ClusterContainer)> {
    // There may be thousands: a telephone exchange publishes ten thousand.
    let mut ports: BTreeMap<_, Vec<&PortConfig>> = BTreeMap::new();
    for port in &own.task.origin.ports {
        for number in port.published_span().into_iter().flat_map(PortSpan::ports) {
            ports.entry(number).or_default().push(port);
        }
    }
    let shared = |theirs: &PortConfig| {
        let mut same = ports.range(theirs.published_span()?.bounds());
        same.find_map(|((_, number), own)| {
            let port = own.iter().find(|port| share_address(port, theirs))?;
            port.unfolded().find(|single| single.published() == Some(*number))
        })
    };
    let others = all.iter().filter(|other| other.id != own.id);
    others
        .filter_map(|other| Some((other.task.origin.ports.iter().find_map(shared)?, other)))
        .collect()
}

/// True if two ports with the same number exclude each other. At different addresses both can be published.
fn share_address(one: &PortConfig, other: &PortConfig) -> bool {
    !matches!((one.host_ip, other.host_ip), (Some(one), Some(other)) if one != other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use model::{
        EndpointIpamConfig, EndpointSettings, NetworkAttachment, NetworkAttachmentConfig, Standalone,
    };
    use std::sync::Arc;

    /// A task that asks for 10.5.0.9, and holds this address.
    fn task_with(address: &str) -> Task {
        let mut held = NetworkAttachment {
            addresses: Some(vec![format!("{address}/24")]),
            ..NetworkAttachment::default()
        };
        held.network.id = "fixed".into();
        let ipam_config = EndpointIpamConfig {
            ipv4_address: "10.5.0.9".to_owned(),
            ..EndpointIpamConfig::default()
        };
        let mut task = Task {
            networks_attachments: Some(vec![held]),
            ..Task::default()
        };
        task.spec.networks = Some(vec![NetworkAttachmentConfig {
            target: Some("fixed".to_owned()),
            endpoint: Some(EndpointSettings {
                ipam_config: Some(ipam_config),
                ..EndpointSettings::default()
            }),
            ..NetworkAttachmentConfig::default()
        }]);
        task
    }

    /// `docker compose up` starts a container right after it has removed the one that had the address.
    #[tokio::test(start_paused = true)]
    async fn a_start_waits_for_a_slow_leader_to_hand_over_an_address() {
        let cluster = Arc::new(Fake::default());
        *cluster.task.lock().unwrap() = task_with("10.5.0.2");
        let containers = cluster.containers();
        let taken = containers.check_start("web").await;
        assert!(matches!(taken, Err(Error::Forbidden(_))), "{taken:?}");
        let hand_over = async {
            tokio::time::sleep(Duration::from_secs(6)).await;
            *cluster.task.lock().unwrap() = task_with("10.5.0.9");
        };
        tokio::join!(containers.check_start("web"), hand_over).0.unwrap();
    }

    fn container(id: &str, port: u16) -> ClusterContainer {
        let mut task = Task::default();
        task.origin.ports = vec![PortConfig {
            published_port: Some(port),
            ..PortConfig::default()
        }];
        ClusterContainer {
            id: id.to_owned(),
            task,
            standalone: Standalone::default(),
            node: Default::default(),
            here: true,
            start_refusal: None,
        }
    }

    #[test]
    fn a_port_is_shared_with_others_only() {
        let all = [container("new", 80), container("old", 80), container("other", 81)];
        let shared: Vec<_> = sharing(&all[0], &all)
            .into_iter()
            .map(|(port, with)| (port.published(), with.id.as_str()))
            .collect();
        assert_eq!(shared, [(Some(80), "old")]);
    }

    #[test]
    fn one_port_is_published_at_several_addresses() {
        let at = |address: Option<[u8; 4]>| PortConfig {
            published_port: Some(53),
            host_ip: address.map(Into::into),
            ..PortConfig::default()
        };
        let (any, loopback, lan) = (at(None), at(Some([127, 0, 0, 1])), at(Some([10, 9, 0, 11])));
        assert!(
            share_address(&any, &loopback) && share_address(&lan, &any) && share_address(&lan, &lan.clone())
        );
        assert!(!share_address(&loopback, &lan));
    }

    #[test]
    fn overlapping_ranges_share_their_first_common_port() {
        let mut all = [
            container("new", 100),
            container("old", 150),
            container("apart", 201),
        ];
        all.iter_mut()
            .for_each(|one| one.task.origin.ports[0].following = 100);
        let shared = sharing(&all[0], &all);
        let shared: Vec<_> = shared
            .iter()
            .map(|(port, with)| (port.published(), with.id.as_str()))
            .collect();
        assert_eq!(shared, [(Some(150), "old")]);
    }
}
