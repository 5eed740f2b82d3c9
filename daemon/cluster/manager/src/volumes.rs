//! Requests for replicated volumes.

use crate::Manager;
use controlapi::volumes;
use model::errdefs::Error;
use model::{NodeId, ReplicatedVolumeSpec, Timestamp, VolumeId};
use state::{Transaction, View};
use std::time::Duration;

/// For tasks of removed services and containers to end, before their volume can be removed.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

impl Manager {
    /// Makes a replicated volume with this id, unless it is there already.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn create_volume(&self, id: &VolumeId, spec: ReplicatedVolumeSpec) -> Result<(), Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        // Nobody becomes a manager meanwhile who could not read it.
        let _claim = self.inner.claims.lock().await;
        self.change(|view| {
            let created = volumes::create(view, &reports, id, spec.clone(), now, &mut rand::rng())?;
            Ok((created, ()))
        })
        .await
    }

    /// Changes a replicated volume: a larger size, other labels, another number of copies.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn update_volume(&self, id: &VolumeId, spec: ReplicatedVolumeSpec) -> Result<(), Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        self.change(|view| Ok((volumes::update(view, &reports, id, spec.clone(), now)?, ())))
            .await
    }

    /// Goes on with the outdated copy on a board, since the other one is lost.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn accept_outdated_copy(&self, id: &VolumeId, board: &str) -> Result<(), Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        self.change(|view| {
            let accepted = volumes::accept_outdated(view, &reports, id, board, now)?;
            Ok((accepted, ()))
        })
        .await
    }

    /// Gives the name of a volume whose boards are all lost to the one that its backup was restored to.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn replace_lost_volume(&self, lost: &VolumeId, new: &VolumeId) -> Result<(), Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        self.change(|view| {
            let replaced = volumes::replace_lost(view, &reports, lost, new, now)?;
            Ok((replaced, ()))
        })
        .await
    }

    /// Has a replicated volume go to a board, and the tasks that use it; without a board it stays where it is.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn move_volume(&self, id: &VolumeId, board: &str) -> Result<(), Error> {
        let (now, reports) = (self.now(), self.inner.reported.reports());
        self.change(|view| {
            let moved = volumes::move_to(view, &reports, id, board, now, &mut rand::rng())?;
            Ok((moved, ()))
        })
        .await
    }

    /// Removes a replicated volume that nothing uses, with its files on all boards.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn remove_volume(&self, id: &VolumeId) -> Result<(), Error> {
        // `docker compose down --volumes` removes it right after its containers, whose end the managers learn a moment later.
        let (mut views, reports) = (self.inner.store.watch(), self.inner.reported.reports());
        let released = views.wait_for(|view| !volumes::is_being_released(view, &reports, id));
        let _ = tokio::time::timeout(RELEASE_TIMEOUT, released).await;
        let reports = self.inner.reported.reports();
        self.change(|view| Ok((volumes::remove(view, &reports, id)?, ())))
            .await
    }

    /// Adds the replicated volumes to a transaction that its services mount and that are not there.
    pub(crate) fn add_mounted_volumes(
        &self,
        view: &View,
        transaction: &mut Transaction,
        now: Timestamp,
    ) -> Result<(), Error> {
        let reports = self.inner.reported.reports();
        volumes::add_mounted(view, &reports, transaction, now, &mut rand::rng())
    }

    /// Marks the other copy of a volume as outdated, for its writer. Gives the volume's new generation once that is committed.
    pub(crate) async fn outdate_peer(&self, node: &NodeId, id: &VolumeId, epoch: u64) -> Result<u64, Error> {
        let now = self.now();
        self.change(|view| volumes::outdate_peer(view, node, id, epoch, now))
            .await
    }
}
