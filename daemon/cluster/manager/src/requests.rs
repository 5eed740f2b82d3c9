//! Carries out users' requests: reads the store, lets `controlapi` decide, commits, and retries after a conflict.

use crate::Manager;
use crate::decisions::{no_quorum, not_committed};
use controlapi::founding::Founding;
use controlapi::{CommitMode, Request, access, single_node, volumes};
use model::errdefs::Error;
use model::{AccessRole, NodeId, NodeRole, Timestamp, VolumeId};
use state::{Change, Key, Transaction, View};
use std::time::Duration;
use tokio::sync::watch;

/// The longest wait for the subnet of a new network.
const ALLOCATION_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the removal of a volume waits for the tasks of removed services and containers to end.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

impl Manager {
    pub(crate) fn now(&self) -> Timestamp {
        self.inner.clock.now()
    }

    /// A linearizable read of the store.
    ///
    /// # Errors
    /// [`Error::Unavailable`] without a quorum, or on a follower.
    pub(crate) async fn read(&self) -> Result<View, Error> {
        let view = self.inner.store.read().await;
        view.map_err(|error| no_quorum(&error))
    }

    /// Notifies of each new report of a node.
    pub fn reported(&self) -> watch::Receiver<u64> {
        self.inner.reported.changes()
    }

    /// Commits what `decide` makes of the newest view, and decides again after a conflict. `decide` itself checks versions that a user sent.
    pub(crate) async fn change<T>(
        &self,
        decide: impl FnMut(&View) -> Result<(Transaction, T), Error>,
    ) -> Result<T, Error> {
        // A commit that timed out may still take effect, and take ports with it.
        self.inner.store.settle().await.map_err(not_committed)?;
        let view = self.read().await?;
        self.inner
            .commit_decided(view, Some(&self.inner.sizes), decide)
            .await
    }

    /// Carries out a user's request.
    ///
    /// # Errors
    /// The reason why `controlapi` refuses the request, or [`Error::Unavailable`] unless this manager leads a quorum.
    pub async fn submit(&self, request: Request) -> Result<(), Error> {
        self.submit_by(request, None).await
    }

    /// Takes the authors of the changes that `view` contains. Each is returned once.
    pub fn take_authors(&self, view: &View) -> Vec<(Key, String)> {
        self.inner.authors.take(view)
    }

    /// The same as [`Self::submit`], in the name of `author`.
    ///
    /// # Errors
    /// Those of [`Self::submit`].
    pub async fn submit_by(&self, request: Request, author: Option<String>) -> Result<(), Error> {
        if let Request::RemoveVolume(id) = &request {
            // `docker compose down --volumes` removes a volume before the managers learn that its containers have stopped.
            let reports = self.inner.reported.reports();
            let is_released = |view: &View| !volumes::is_being_released(view, &reports, id);
            self.wait_at_most(RELEASE_TIMEOUT, is_released).await;
        }
        let claim = match request.commit_mode() {
            CommitMode::Plain => None,
            CommitMode::Claimed => Some(self.inner.claims.lock().await),
        };
        let (authors, number) = (&self.inner.authors, self.inner.authors.begin());
        let decide = |view: &View| {
            let decided = self.decide(&request, view)?;
            if let Some(author) = &author {
                authors.note(number, author, view, &decided.0);
            }
            Ok(decided)
        };
        while !self
            .change(decide)
            .await
            .inspect_err(|_| authors.withdraw(number))?
        {}
        drop(claim);
        match &request {
            // Clients inspect a new network at once, and expect its subnet.
            Request::CreateNetwork(id, _) => {
                let has_subnet =
                    |view: &View| view.network(id).is_none_or(|network| network.subnet().is_some());
                self.wait_at_most(ALLOCATION_TIMEOUT, has_subnet).await;
            }
            Request::RotateKeys(which) => tracing::info!(?which, "rotated cluster keys"),
            _ => {}
        }
        Ok(())
    }

    /// The next transaction for a request, and whether it is the last.
    fn decide(&self, request: &Request, view: &View) -> Result<(Transaction, bool), Error> {
        let reports = self.inner.reported.reports();
        let transaction = request
            .clone()
            .decide(view, &reports, self.now(), &mut rand::rng())?;
        self.ensure_not_removed(&transaction)?;
        let is_last = request.is_completed_by(&transaction);
        Ok((transaction, is_last))
    }

    /// Waits until the store meets a condition. The timeout is not an error.
    pub(crate) async fn wait_at_most(&self, timeout: Duration, condition: impl FnMut(&View) -> bool) {
        let mut views = self.inner.store.watch();
        let _ = tokio::time::timeout(timeout, views.wait_for(condition)).await;
    }

    /// Marks the other copy of a volume as outdated, at its writer's request. Returns the volume's new generation.
    pub(crate) async fn outdate_peer(&self, node: &NodeId, id: &VolumeId, epoch: u64) -> Result<u64, Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        if let Some(standby) = controlapi::standby::awaited(&self.inner.store.view(), &reports) {
            return Err(Error::Unavailable(format!(
                "the standby {} may have taken over, and has not been heard since the manager started",
                standby.description.hostname
            )));
        }
        self.change(|view| volumes::outdate_peer(view, node, id, epoch, now))
            .await
    }

    /// Keeps a late retry of a creation from bringing back an object that was removed in the meantime.
    fn ensure_not_removed(&self, transaction: &Transaction) -> Result<(), Error> {
        let mut created = transaction.changes.iter().filter_map(|change| match change {
            Change::Create(object) => Some(object.key()),
            _ => None,
        });
        match created.find(|key| self.inner.store.was_removed(key)) {
            Some(key) => Err(Error::exists(format!(
                "{key} was created by an earlier attempt of this request, and has since been removed"
            ))),
            None => Ok(()),
        }
    }

    /// Demotes a manager that is about to leave, so that the quorum no longer counts it.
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

    /// Turns this board's own store into a swarm, keeping its objects.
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

    /// Issues a client certificate for the Engine API.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn grant_access(
        &self,
        name: &str,
        role: AccessRole,
        days: u64,
    ) -> Result<model::ClientCredentials, Error> {
        let now = self.now();
        self.change(|view| access::grant(view, name, role, days, now))
            .await
    }
}
