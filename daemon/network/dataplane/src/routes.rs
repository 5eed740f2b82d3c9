//! Keeps the routes' proxy in step with the network map, and the packet filter in step with the proxy.

use crate::Network;
use async_trait::async_trait;
use exec::{Error, Gates, NetworkFailure, Networking, Sandbox, SandboxOptions};
use model::network_map::NetworkMap;
use model::route::Routing;
use model::{Backoff, Subnet, TaskId, WireguardKey};
use proxy::{Faces, Reports, Supervisor, Table};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

/// Between restarts of a proxy that keeps failing.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(8));
/// A proxy that has lived so long resets the backoff.
const STABLE: Duration = Duration::from_secs(10);

/// A table, and the signal that it was applied or has failed.
type Request = (Table, oneshot::Sender<()>);

/// The board's network with the routes' proxy.
pub struct RoutedNetworking {
    network: Network,
    tables: mpsc::Sender<Request>,
    port_80: Option<u16>,
    routing: watch::Sender<Arc<Routing>>,
}

impl RoutedNetworking {
    /// Finds the proxy of an earlier daemon, which keeps its table until the first map. `port_80` is [`Config::port_80`](crate::Config).
    ///
    /// # Errors
    /// If the daemon's executable can't be inspected.
    pub async fn open(
        network: Network,
        run_dir: &Path,
        port_80: Option<u16>,
        faces: watch::Receiver<Faces>,
    ) -> std::io::Result<(Self, Reports)> {
        let (proxy, reports) = Supervisor::open(run_dir).await?;
        let (tables, requests) = mpsc::channel(1);
        tokio::spawn(supervise(proxy, network.clone(), requests, faces));
        let routed = Self {
            routing: watch::Sender::new(network.saved_routing.clone()),
            network,
            tables,
            port_80,
        };
        Ok((routed, reports))
    }

    /// Follows the routing of the newest map.
    pub fn routing(&self) -> watch::Receiver<Arc<Routing>> {
        self.routing.subscribe()
    }

    fn publish(&self, new: &Arc<Routing>) {
        self.routing
            .send_if_modified(|old| std::mem::replace(old, new.clone()) != *new);
    }

    /// Waits for the proxy, because managers stop a task once all boards have acknowledged the map without it.
    async fn serve(&self, table: Table) {
        let (done, applied) = oneshot::channel();
        // Both fail only while the daemon shuts down.
        let _ = self.tables.send((table, done)).await;
        let _ = applied.await;
    }
}

/// Applies each table, and applies it again after a failure, a crash of the proxy, or a change of the apps' faces.
async fn supervise(
    mut proxy: Supervisor,
    network: Network,
    mut requests: mpsc::Receiver<Request>,
    mut faces: watch::Receiver<Faces>,
) {
    let Some((mut table, done)) = requests.recv().await else {
        return;
    };
    let (mut done, mut backoff, mut redirected) = (Some(done), BACKOFF, None);
    let mut last_retry = Instant::now();
    loop {
        table.set_faces(&faces.borrow_and_update());
        let applied = async {
            let ports = proxy.serve(&table).await.map_err(|error| error.to_string())?;
            if redirected.take() != Some(ports) {
                network
                    .set_proxy(ports)
                    .await
                    .map_err(|error| error.to_string())?;
            }
            redirected = Some(ports);
            proxy.retire_unused(&table).await;
            Ok::<(), String>(())
        };
        let applied = applied.await;
        if let Some(done) = done.take() {
            let _ = done.send(());
        }
        let retry = async {
            match applied {
                Ok(()) if proxy.exits_or_rings().await => {
                    tracing::warn!("the routes' proxy exited, restarting it")
                }
                Ok(()) => return,
                Err(error) => tracing::warn!(error, "applying the routes failed, retrying"),
            }
            if last_retry.elapsed() >= STABLE {
                backoff.reset();
            }
            last_retry = Instant::now();
            tokio::time::sleep(backoff.advance()).await;
        };
        tokio::select! {
            () = retry => {}
            Ok(()) = faces.changed() => {}
            request = requests.recv() => match request {
                Some(request) => (table, done) = (request.0, Some(request.1)),
                None => return,
            },
        }
    }
}

#[async_trait]
impl Networking for RoutedNetworking {
    async fn attach(&self, options: &SandboxOptions) -> Result<Sandbox, Error> {
        Networking::attach(&self.network, options).await
    }

    async fn detach(&self, task: &TaskId) -> Result<(), Error> {
        Networking::detach(&self.network, task).await
    }

    async fn apply(&self, mut network_map: Arc<NetworkMap>) -> Result<Vec<NetworkFailure>, Error> {
        let table = Table::of(&network_map, self.port_80);
        self.publish(&network_map.routing);
        if !network_map.routing.is_empty() {
            // The certificates' keys must not reach the network's files or the DNS process.
            let for_packet_filter = Routing {
                proxies: network_map.routing.proxies.clone(),
                ..Routing::default()
            };
            Arc::make_mut(&mut network_map).routing = Arc::new(for_packet_filter);
        }
        // First the network: the packet filter refuses connections to backends that it does not know.
        let applied = Networking::apply(&self.network, network_map).await;
        self.serve(table).await;
        applied
    }

    async fn tear_down(&self) -> Result<(), Error> {
        self.publish(&Arc::default());
        self.serve(Table::default()).await;
        Networking::tear_down(&self.network).await
    }

    async fn wireguard(&self) -> Result<Option<WireguardKey>, Error> {
        Networking::wireguard(&self.network).await
    }

    async fn lan(&self) -> Vec<Subnet> {
        Networking::lan(&self.network).await
    }

    fn gates(&self) -> Option<Arc<dyn Gates>> {
        self.network.gates()
    }

    fn has_mesh_ipv6(&self) -> bool {
        Networking::has_mesh_ipv6(&self.network)
    }

    async fn attached(&self) -> Vec<TaskId> {
        Networking::attached(&self.network).await
    }

    fn address(&self, task: &TaskId) -> Option<std::net::Ipv4Addr> {
        self.network.address(task)
    }
}
