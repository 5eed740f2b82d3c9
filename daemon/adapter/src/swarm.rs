//! `docker swarm init`, `join`, `leave` and `unlock`: commands to the node's state machine.

use crate::Adapter;
use async_trait::async_trait;
use controlapi::{cluster, subnets};
use controllers::NoManager;
use model::Hidden;
use node::LocalNodeState;
use node::asked_addresses::{self, NodeAddresses};
use node::command::{Answer, Command, Init, Join};
use server::Error;
use server::backend::{InitRequest, JoinRequest, Swarm};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

#[async_trait]
impl Swarm for Adapter {
    async fn init(&self, request: InitRequest) -> Result<String, Error> {
        let port = self.backend.node.config.listen.port();
        let advertise = asked_addresses::read("advertise", &request.advertise_addr, port)?;
        // Advertise the permanent port, even if the node also listens on another.
        let advertise = advertise.map(|asked| SocketAddr::new(asked.ip(), port));
        let here = NodeAddresses {
            listen: self.backend.node.config.listen,
            address: Some(advertise.unwrap_or_else(|| self.backend.node.address()).ip()),
        };
        let also = here.check(
            &request.listen_addr,
            &request.advertise_addr,
            &request.data_path_addr,
        )?;
        asked_addresses::check_data_path_port(request.data_path_port)?;
        // Outside of a cluster the flag has no effect, as in Docker.
        if request.force_new_cluster && *self.backend.node.state.borrow() == LocalNodeState::Active {
            return self
                .command(|done| Command::ForceNewCluster {
                    advertise,
                    as_standby: false,
                    done,
                })
                .await;
        }
        let mut spec = self.backend.node.config.cluster_spec(request.spec);
        if request.auto_lock_managers {
            spec.encryption_config.auto_lock_managers = Some(true);
        }
        cluster::validate(&spec).map_err(Error::with_grpc_prefix)?;
        cluster::check_proxies(&spec, None, [self.backend.node.address().ip()])
            .map_err(Error::with_grpc_prefix)?;
        let mut pools = request.default_addr_pool.unwrap_or_default();
        subnets::pools(&pools, request.subnet_size).map_err(Error::with_grpc_prefix)?;
        if pools.is_empty() {
            pools.extend(self.backend.node.config.address_pool.clone());
        }
        let init = Init {
            advertise,
            also: self.listen_also(also).await?,
            spec,
            pools,
            subnet_size: request.subnet_size,
            data_path_port: request.data_path_port,
            availability: request.availability,
        };
        self.command(|done| Command::Init(Box::new(init), done)).await
    }

    async fn join(&self, request: JoinRequest) -> Result<(), Error> {
        let here = NodeAddresses {
            listen: self.backend.node.config.listen,
            address: self.known_by(&request.remote_addrs).await,
        };
        let also = here.check(
            &request.listen_addr,
            &request.advertise_addr,
            &request.data_path_addr,
        )?;
        let join = Join {
            also: self.listen_also(also).await?,
            remotes: request.remote_addrs,
            token: request.join_token,
            availability: request.availability,
        };
        self.command(|done| Command::Join(join, done)).await
    }

    async fn unlock(&self, key: Hidden<String>) -> Result<(), Error> {
        if *self.backend.node.state.borrow() != LocalNodeState::Locked {
            self.backend.cluster.manager()?;
            return Err(Error::Conflict("swarm is not locked".to_owned()));
        }
        let key = key
            .reveal()
            .parse()
            .map_err(|error: pki::Error| Error::Invalid(error.to_string()))?;
        self.command(|done| Command::Unlock(key, done)).await
    }

    async fn ensure_store(&self) -> Result<(), Error> {
        if *self.backend.node.state.borrow() != LocalNodeState::Inactive {
            return Ok(());
        }
        let stopping = || Error::Unavailable("the daemon is stopping".to_owned());
        let (done, answer) = oneshot::channel();
        // Wait for room in the queue: docker compose sends concurrent requests.
        let sent = self
            .backend
            .node
            .commands
            .send(Command::StartStandalone(done))
            .await;
        sent.map_err(|_| stopping())?;
        answer.await.map_err(|_| stopping())?
    }

    async fn leave(&self, force: bool) -> Result<(), Error> {
        self.command(|done| Command::Leave { force, done }).await
    }

    fn in_swarm(&self) -> Result<(), Error> {
        match *self.backend.node.state.borrow() {
            LocalNodeState::Standalone => Err(NoManager::NotInSwarm.into()),
            _ => Ok(()),
        }
    }
}

impl Adapter {
    /// The source address of connections to the managers at `remotes`; none without a route.
    async fn known_by(&self, remotes: &[String]) -> Option<IpAddr> {
        let listen = self.backend.node.listen().ip();
        if !listen.is_unspecified() {
            return Some(listen);
        }
        // The join itself reports a name that does not resolve.
        let remote = node::names::resolve(remotes.first()?).await.ok()?;
        node::addresses::calls_from(*remote.first()?)
    }

    /// Binds an additional address, unless the board is a member and will refuse the request anyway.
    async fn listen_also(&self, at: Option<SocketAddr>) -> Result<Option<Arc<TcpListener>>, Error> {
        let in_swarm = {
            let kept = self.backend.node.membership.borrow();
            kept.member && !kept.standalone
        };
        match at.filter(|_| !in_swarm) {
            Some(at) => node::listening::bind(at).await.map(Some).map_err(Error::Invalid),
            None => Ok(None),
        }
    }

    /// Sends the node a command, and waits for the result.
    pub(crate) async fn command<T>(&self, command: impl FnOnce(Answer<T>) -> Command) -> Result<T, Error> {
        let stopping =
            || Error::Unavailable("the daemon is busy with another command, or is stopping".to_owned());
        let (done, answer) = oneshot::channel();
        self.backend
            .node
            .commands
            .try_send(command(done))
            .map_err(|_| stopping())?;
        answer.await.map_err(|_| stopping())?
    }
}
