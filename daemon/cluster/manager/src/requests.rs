//! Requests of users, carried out: read the store, let `controlapi` decide, commit; again if others were faster.

use crate::Manager;
use crate::decisions::{no_quorum, not_committed};
use controlapi::founding::Founding;
use controlapi::secrets_configs::{self, SecretOrConfig};
use controlapi::{access, cluster, key_rotation, networks, nodes, services, single_node};
use model::errdefs::Error;
use model::{
    AccessRole, Cluster, ClusterSpec, Grant, KeyStatus, NetworkId, NetworkSpec, NodeId, NodeRole, NodeSpec,
    ServiceId, Timestamp, Version,
};
use state::{Change, Key, Transaction, View};
use tokio::sync::watch;

/// The longest wait for the subnet of a new network.
const ALLOCATION_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

impl Manager {
    pub(crate) fn now(&self) -> Timestamp {
        self.inner.clock.now()
    }

    /// The newest view of the store, which only the leader can vouch for.
    ///
    /// # Errors
    /// [`Error::Unavailable`] without a quorum, or on a follower.
    pub(crate) async fn read(&self) -> Result<View, Error> {
        let view = self.inner.store.read().await;
        view.map_err(|error| no_quorum(&error))
    }

    /// Tells whenever a node said something.
    pub fn reported(&self) -> watch::Receiver<u64> {
        self.inner.reported.changes()
    }

    /// Decides on the newest view and commits; again while others are faster. A conflict that `decide` would not
    /// see (a version given by the user) is its own to refuse.
    pub(crate) async fn change<T>(
        &self,
        decide: impl FnMut(&View) -> Result<(Transaction, T), Error>,
    ) -> Result<T, Error> {
        // A service that was refused for want of an answer may be there in a moment, and has its ports.
        self.inner.store.settle().await.map_err(not_committed)?;
        let view = self.read().await?;
        self.inner
            .commit_decided(view, Some(&self.inner.sizes), decide)
            .await
    }

    /// Refuses to make what an earlier try of the same request has made, and its owner has removed since.
    fn ensure_not_removed(&self, transaction: &Transaction) -> Result<(), Error> {
        let mut created = transaction.changes.iter().filter_map(|change| match change {
            Change::Create(object) => Some(object.key()),
            _ => None,
        });
        match created.find(|key| self.inner.store.was_removed(key)) {
            Some(key) => Err(Error::exists(format!(
                "{key} was made by an earlier try of this request, and removed since"
            ))),
            None => Ok(()),
        }
    }

    /// Makes a service.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn create_service(&self, asked: services::ServiceRequest) -> Result<ServiceId, Error> {
        let now = self.now();
        let _claim = self.inner.claims.lock().await;
        self.change(|view| {
            let (mut transaction, id) = services::create(view, asked.clone(), now, &mut rand::rng())?;
            self.ensure_not_removed(&transaction)?;
            self.add_mounted_volumes(view, &mut transaction, now)?;
            Ok((transaction, id))
        })
        .await
    }

    /// Changes a service.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn update_service(
        &self,
        id: &ServiceId,
        version: Version,
        asked: services::ServiceRequest,
        wanted: services::SpecSource,
    ) -> Result<(), Error> {
        let now = self.now();
        let _claim = self.inner.claims.lock().await;
        self.change(|view| {
            let mut transaction = services::update(view, id, version, asked.clone(), wanted, now)?;
            self.add_mounted_volumes(view, &mut transaction, now)?;
            Ok((transaction, ()))
        })
        .await
    }

    /// Removes a service.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn remove_service(&self, id: &ServiceId) -> Result<(), Error> {
        self.change(|view| Ok((services::remove(view, id)?, ()))).await
    }

    /// Makes a network; its id, once it has its subnet (or a moment later: then its tasks say what it lacks). With `id` it gets that one,
    /// unless it is there already.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn create_network(&self, id: Option<NetworkId>, spec: NetworkSpec) -> Result<NetworkId, Error> {
        let now = self.now();
        let made = id.unwrap_or_else(|| NetworkId::generate(&mut rand::rng()));
        let claim = self.inner.claims.lock().await;
        self.change(|view| {
            let transaction = networks::create(view, &made, spec.clone(), now)?;
            self.ensure_not_removed(&transaction)?;
            Ok((transaction, ()))
        })
        .await?;
        drop(claim);
        let mut views = self.inner.store.watch();
        let given = views.wait_for(|view| {
            view.network(&made)
                .is_none_or(|network| network.subnet().is_some())
        });
        // The plan is quick; should it not be, the network is there all the same.
        let _ = tokio::time::timeout(ALLOCATION_TIMEOUT, given).await;
        Ok(made)
    }

    /// Removes a network that no service is in.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn remove_network(&self, id: &NetworkId) -> Result<(), Error> {
        let removes = |change: &Change| matches!(change, Change::Remove(Key::Network(_), _));
        loop {
            let step = self.change(|view| {
                let transaction = networks::remove(view, id)?;
                let is_last = transaction.changes.iter().any(removes);
                Ok((transaction, is_last))
            });
            if step.await? {
                return Ok(());
            }
        }
    }

    /// Keeps a secret or config with this id, unless it is there already.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn create_secret_or_config<D: SecretOrConfig>(
        &self,
        id: String,
        spec: D::Spec,
    ) -> Result<String, Error> {
        let now = self.now();
        // Another try for the same object waits until this one is over.
        let _claim = self.inner.claims.lock().await;
        self.change(|view| {
            let transaction = secrets_configs::create::<D>(view, &id, spec.clone(), now)?;
            self.ensure_not_removed(&transaction)?;
            Ok((transaction, ()))
        })
        .await?;
        Ok(id)
    }

    /// Changes the labels of a secret or config.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn update_secret_or_config<D: SecretOrConfig>(
        &self,
        id: &str,
        version: Version,
        spec: &D::Spec,
    ) -> Result<(), Error> {
        let now = self.now();
        self.change(|view| Ok((secrets_configs::update::<D>(view, id, version, spec, now)?, ())))
            .await
    }

    /// Removes a secret or config that no service uses.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn remove_secret_or_config<D: SecretOrConfig>(&self, id: &str) -> Result<(), Error> {
        self.change(|view| Ok((secrets_configs::remove::<D>(view, id)?, ())))
            .await
    }

    /// Changes a node.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn update_node(&self, id: &NodeId, version: Version, spec: NodeSpec) -> Result<(), Error> {
        let now = self.now();
        // Not beside a first replicated volume, which older managers can't read.
        let _claim = self.inner.claims.lock().await;
        self.change(|view| Ok((nodes::update(view, id, version, spec.clone(), now)?, ())))
            .await
    }

    /// Removes a node.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn remove_node(&self, id: &NodeId, force: bool) -> Result<(), Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        self.change(|view| Ok((nodes::remove(view, &reports, id, force, now)?, ())))
            .await
    }

    /// A node is about to leave by itself: it is made a worker, so that the others' quorum is right without it.
    ///
    /// # Errors
    /// [`Error`]
    pub(crate) async fn step_out(&self, id: &NodeId) -> Result<(), Error> {
        self.change(|view| {
            let mut transaction = Transaction::new();
            if let Some(node) = view.node(id).filter(|node| node.spec.role == NodeRole::Manager) {
                let mut node = (**node).clone();
                node.spec.role = NodeRole::Worker;
                node.membership.by_hand = true;
                transaction.update(node);
            }
            Ok((transaction, ()))
        })
        .await
    }

    /// Changes the cluster; rotates tokens that are asked for.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn update_cluster(
        &self,
        version: Version,
        spec: ClusterSpec,
        rotate: cluster::Rotate,
    ) -> Result<(), Error> {
        let now = self.now();
        self.change(|view| Ok((cluster::update(view, version, spec.clone(), rotate, now)?, ())))
            .await
    }

    /// Replaces keys of the cluster.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn rotate_keys(&self, which: key_rotation::Keys) -> Result<(), Error> {
        let now = self.now();
        // Not beside the promotion of a node of an older release.
        let _claim = self.inner.claims.lock().await;
        self.change(|view| Ok((key_rotation::rotate(view, which, now)?, ())))
            .await?;
        tracing::info!(?which, "replaced keys of the cluster");
        Ok(())
    }

    /// The cluster's keys, and the nodes that lack them.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn key_status(&self) -> Result<KeyStatus, Error> {
        let merged = self.merged().await?;
        key_rotation::status(&merged.view, |node| merged.node(node))
    }

    /// Makes a swarm of this board's own store; all that is in it stays.
    ///
    /// # Errors
    /// [`Error`] if the store can't be written.
    pub async fn found_swarm(&self, founding: &Founding) -> Result<(), Error> {
        let now = self.now();
        let _claim = self.inner.claims.lock().await;
        self.change(|view| {
            let me = self.node_id();
            let made = single_node::init(view, me, founding, now, &mut rand::rng())?;
            Ok((made, ()))
        })
        .await
    }

    /// Ends the swarm that has only this node; its containers stay.
    ///
    /// # Errors
    /// [`Error`] if the store can't be written.
    pub async fn end_swarm(&self) -> Result<(), Error> {
        let now = self.now();
        self.change(|view| Ok((single_node::leave(view, self.node_id(), now)?, ())))
            .await
    }

    /// Gives out a client certificate for the Engine API.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn grant_access(
        &self,
        name: &str,
        role: AccessRole,
        days: u64,
    ) -> Result<access::ClientCredentials, Error> {
        let now = self.now();
        self.change(|view| access::grant(view, name, role, days, now))
            .await
    }

    /// Takes a client certificate back.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn revoke_access(&self, id: &str) -> Result<(), Error> {
        let now = self.now();
        self.change(|view| Ok((access::revoke(view, id, now)?, ()))).await
    }

    /// Client certificates that are out.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn access_grants(&self) -> Result<Vec<Grant>, Error> {
        Ok(access::grants(&self.read().await?, self.now()))
    }

    /// The key that opens locked managers; empty while they are not locked.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn unlock_key(&self) -> Result<String, Error> {
        let view = self.read().await?;
        let key = view.cluster_keys().and_then(|keys| keys.unlock_key.clone());
        Ok(key.map(|key| key.reveal().clone()).unwrap_or_default())
    }

    /// The cluster, with its join tokens.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn cluster(&self) -> Result<Cluster, Error> {
        let view = self.read().await?;
        view.cluster()
            .map(|cluster| cluster.with_tokens())
            .ok_or_else(|| Error::not_found("the cluster"))
    }
}
