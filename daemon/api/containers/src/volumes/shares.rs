//! Shares among the cluster's volumes.

use super::{ClusterVolume, NewVolume};
use crate::Containers;
use controlapi::Request;
use controlapi::shares::ShareChange;
use model::errdefs::Error;
use model::{ShareSource, Volume};
use std::time::Duration;

/// The time for the boards to learn of a change.
const TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl ClusterVolume {
    /// True of a share.
    pub fn is_share(&self) -> bool {
        self.volume.status.as_ref().is_some_and(|status| status.is_share)
    }

    /// True of a volume on a server that a board has by itself, as boards of the previous release do.
    fn is_unshared(&self) -> bool {
        !self.is_share()
            && self
                .volume
                .options
                .as_ref()
                .and_then(ShareSource::of_options)
                .is_some()
    }
}

/// Keeps one entry for each share, which is in use if any board uses it.
pub(super) fn merge(all: &mut Vec<ClusterVolume>) {
    let (shares, mut others): (Vec<_>, Vec<_>) =
        std::mem::take(all).into_iter().partition(ClusterVolume::is_share);
    for one in shares {
        let Some(first) = all.iter_mut().find(|first| first.volume.name == one.volume.name) else {
            all.push(one);
            continue;
        };
        if let Some(status) = &mut first.volume.status {
            status.in_use |= one.is_used();
        }
    }

    others.retain(|one| !one.is_unshared() || all.iter().all(|share| share.volume.name != one.volume.name));
    all.append(&mut others);
}

impl Containers {
    /// Adds or changes the share that a new volume's options name. None if they name no server, or the cluster can't store shares.
    pub(super) async fn create_share(&self, new: &NewVolume) -> Result<Option<Volume>, Error> {
        let Some((options, source)) = new
            .options
            .as_ref()
            .and_then(|options| Some((options, ShareSource::of_options(options)?)))
        else {
            return Ok(None);
        };
        if new.name.is_empty() || !self.cluster.view().await.is_ok_and(|view| view.stores_shares()) {
            return Ok(None);
        }
        model::check_volume_options(options)
            .map_err(|text| Error::Invalid(format!("create {}: {text}", new.name)))?;

        let change = ShareChange::Declare(source, new.labels.clone().unwrap_or_default());
        self.change_share(&new.name, change)
            .await
            .map(|share| share.map(ClusterVolume::shown))
    }

    /// Changes a share, and returns it as the boards list it afterwards. Only the leader does.
    ///
    /// # Errors
    /// The leader's refusal.
    pub async fn change_share(
        &self,
        name: &str,
        change: ShareChange,
    ) -> Result<Option<ClusterVolume>, Error> {
        self.cluster
            .submit(Request::Share(name.to_owned(), change))
            .await?;
        let options = self
            .cluster
            .view()
            .await?
            .reveal_share(name)
            .map(|source| source.public_options());

        // The client's next request may list the volumes, which each board answers for itself.
        let listed = async {
            loop {
                let mut all = self.volumes().await?;
                all.retain(|one| one.volume.name == name);
                let share = all.iter().find(|one| one.is_share());
                if share.and_then(|share| share.volume.options.as_ref()) == options.as_ref() {
                    return Ok::<_, Error>(all);
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let listed = tokio::time::timeout(TIMEOUT, listed)
            .await
            .unwrap_or(Ok(Vec::new()))?;

        for left in listed.iter().filter(|one| one.is_unshared()) {
            if let Err(error) = self.remove_volume(left, true).await {
                tracing::debug!(volume = name, %error, "removing a board's folder of a share failed");
            }
        }
        Ok(listed.into_iter().find(ClusterVolume::is_share))
    }
}
