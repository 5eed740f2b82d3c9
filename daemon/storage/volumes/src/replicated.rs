//! Replicated volumes, as containers of this board use them: the crate `drbd` mounts them.

use super::{Use, Volumes};
use exec::{Error, VolumeMount, VolumeMounts};
use model::ContainerSpec;
use std::time::Duration;

/// For the file system of a replicated volume to be mounted: then the step is tried again, or a user is told.
const MOUNT_TIMEOUT: Duration = Duration::from_secs(60);

impl Volumes {
    /// True if a volume of this name is not this board's but the cluster's.
    pub(crate) fn is_replicated(&self, name: &str) -> bool {
        self.replicated.borrow().get(name).is_some()
    }

    /// True if the file system of a replicated volume is mounted on this board.
    pub fn is_open(&self, name: &str) -> bool {
        self.replicated.borrow().get(name) == Some(&VolumeMount::Mounted)
    }

    /// The reason why a replicated volume is not mounted here; none if it is mounted, or is not replicated.
    pub fn mount_obstacle(&self, name: &str) -> Option<String> {
        match self.replicated.borrow().get(name)? {
            VolumeMount::Mounted => None,
            VolumeMount::Waiting(reason) => Some(reason.clone()),
        }
    }

    /// True if this board has a copy of any replicated volume.
    pub fn has_replicated(&self) -> bool {
        !self.replicated.borrow().known.is_empty()
    }

    /// Lists the names of replicated volumes of which this board has a copy.
    pub fn replicated_names(&self) -> Vec<String> {
        self.replicated.borrow().known.keys().cloned().collect()
    }

    /// Waits until this board knows a volume as a replicated one; false if that takes too long.
    pub async fn knows_replicated(&self, name: &str) -> bool {
        let mut mounts = self.replicated.clone();
        let known = mounts.wait_for(|mounts| mounts.get(name).is_some());
        matches!(tokio::time::timeout(MOUNT_TIMEOUT, known).await, Ok(Ok(_)))
    }

    /// Says which volume a container waits for, and why; none if it waits for none.
    pub fn progress(&self, container: &ContainerSpec) -> Option<String> {
        let mounts = self.replicated.borrow();
        let mut names = container
            .mounts
            .iter()
            .flatten()
            .filter_map(|mount| mount.source.as_ref());
        names.find_map(|name| match mounts.get(name) {
            Some(VolumeMount::Waiting(reason)) => Some(reason.clone()),
            _ => self.check_not_held(name).err().map(|held| held.to_string()),
        })
    }

    /// Waits until the file system of a replicated volume is mounted on this board.
    ///
    /// # Errors
    /// [`Error::Temporary`] with the reason, if that takes too long.
    pub async fn wait_until_mounted(&self, name: &str) -> Result<(), Error> {
        let used = Use {
            name: name.to_owned(),
            is_replicated: true,
            ..Use::default()
        };
        self.wait_for_replicated(&used).await
    }

    /// Waits until the file system is mounted, if it is a replicated volume's.
    pub(crate) async fn wait_for_replicated(&self, used: &Use) -> Result<(), Error> {
        let mut mounts = self.replicated.clone();
        let is_there = |mounts: &VolumeMounts| match mounts.get(&used.name) {
            Some(mount) => *mount == VolumeMount::Mounted,
            None => !used.is_replicated,
        };
        let reason = match tokio::time::timeout(MOUNT_TIMEOUT, mounts.wait_for(is_there)).await {
            Ok(Ok(_)) => return Ok(()),
            _ => match self.replicated.borrow().get(&used.name) {
                Some(VolumeMount::Waiting(reason)) => reason.clone(),
                _ => format!("waiting for volume {}: this board has no copy of it", used.name),
            },
        };
        Err(Error::Temporary(reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NewVolume;
    use fsutil::rootfs::RootFs;
    use tokio::sync::watch;

    #[tokio::test]
    async fn a_replicated_volume_is_waited_for_and_never_made_here() {
        let dir = tempfile::tempdir().unwrap();
        let waiting = VolumeMount::Waiting("waiting for volume db: 40 % in step".to_owned());
        let (mounts, replicated) = watch::channel(VolumeMounts::from_iter([("db".to_owned(), waiting)]));
        let volumes = Volumes::open_beside(dir.path(), Default::default(), replicated);
        assert!(volumes.has_replicated());
        assert_eq!(volumes.replicated_names(), ["db"]);
        let new = NewVolume {
            name: "db".to_owned(),
            ..NewVolume::default()
        };
        let refused = volumes.create(new).unwrap_err().to_string();
        assert!(refused.contains("a replicated volume has this name"), "{refused}");

        let used = Use {
            name: "db".to_owned(),
            target: "/data".to_owned(),
            no_copy: true,
            ..Use::default()
        };
        let container = volumes.clone();
        let acquired =
            tokio::spawn(async move { container.acquire("c1", vec![used], RootFs::default()).await });
        // Its crate mounts it there.
        std::fs::create_dir_all(dir.path().join("volumes/db/_data")).unwrap();
        mounts.send_replace(VolumeMounts::from_iter([("db".to_owned(), VolumeMount::Mounted)]));
        acquired.await.unwrap().unwrap();
        assert!(!volumes.mount_remote("c1").await.unwrap());
        assert!(volumes.list().is_empty());
        volumes.unmount_remote("c1", |_| true).await.unwrap();
        assert!(dir.path().join("volumes/db/_data").exists());
    }

    #[tokio::test]
    async fn a_volume_that_is_handed_over_is_only_waited_for_at_the_start() {
        let dir = tempfile::tempdir().unwrap();
        let (mounts, replicated) = watch::channel(VolumeMounts::default());
        let volumes = Volumes::open_beside(dir.path(), Default::default(), replicated);
        let used = |name: &str| Use {
            name: name.to_owned(),
            no_copy: true,
            ..Use::default()
        };
        let (uses, later) = (vec![used("db"), used("cache")], ["db".to_owned()]);
        let prepared = volumes.acquire_except("c1", uses, RootFs::default(), &later);
        prepared.await.unwrap();
        assert_eq!(volumes.names(), ["cache"]);
        let started = || volumes.acquire_replicated("c1", RootFs::default());
        // Not earlier: a paused clock runs ahead of the threads that work on the card.
        tokio::time::pause();
        assert!(matches!(started().await, Err(Error::Temporary(_))));
        mounts.send_replace(VolumeMounts::from_iter([("db".to_owned(), VolumeMount::Mounted)]));
        tokio::time::resume();
        started().await.unwrap();
        assert!(volumes.is_open("db"));
    }
}
