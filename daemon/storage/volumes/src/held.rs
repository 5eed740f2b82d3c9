//! Held volume names, which no container may start using for now.

use super::{Journal, Side, VolumeError, Volumes, device, folder_names, marks};
use fsutil::threads::run_blocking;
use model::{ContainerSpec, Mismatch, OperationId};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

/// The interval at which the data of a waiting container is examined again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Names that are held.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HeldNames {
    /// Transfers of volumes to or from another board, or into a replicated volume.
    pub journals: BTreeMap<OperationId, Journal>,
    /// Volumes whose conversion to replicated volumes by an earlier release was interrupted by a power cut. The managers may already
    /// have reassigned their names.
    pub undecided: BTreeSet<String>,
    /// The local volumes of this board, while it has lost the list of its replicated ones: any other name may be one of those.
    pub local: Option<BTreeSet<String>>,
    /// Volumes whose data disks are missing, with those disks.
    pub offline: BTreeMap<String, String>,
    /// Volumes and folders that lack the data which the cluster expects.
    pub unexpected: BTreeMap<String, Mismatch>,
}

impl HeldNames {
    /// Explains to the user why containers are waiting for a volume; `None` if they are not.
    pub fn reason(&self, name: &str) -> Option<String> {
        let offline =
            |disk| format!("waiting for volume {name}: its disk {disk} is missing (see bramble disk ls)");
        self.undecided_reason(name)
            .or_else(|| self.offline.get(name).map(offline))
            .or_else(|| self.unexpected_reason(name))
    }

    /// The same for a volume that lacks the expected data, or for a path in such a folder.
    pub fn unexpected_reason(&self, name: &str) -> Option<String> {
        let mut all = self.unexpected.iter();
        let (held, mismatch) = all.find(|(held, _)| model::data_contains(held, name))?;
        Some(marks::reason(held, *mismatch))
    }

    /// True while an operation or the managers have to decide which files a name stands for.
    pub fn is_undecided(&self, name: &str) -> bool {
        self.undecided_reason(name).is_some()
    }

    /// The same for holds that wait for a decision of the managers.
    fn undecided_reason(&self, name: &str) -> Option<String> {
        // Folders of the board are mounted by their paths.
        let may_be_replicated = |local: &BTreeSet<String>| {
            !local.contains(name) && !model::is_anonymous_name(name) && model::check_volume_name(name).is_ok()
        };
        if self.local.as_ref().is_some_and(may_be_replicated) {
            return Some(format!(
                "waiting for volume {name}: this board has lost its list of replicated volumes, and no manager has confirmed yet \
                 whether this volume is replicated"
            ));
        }
        if self.undecided.contains(name) {
            return Some(format!(
                "waiting for volume {name}: a power cut interrupted its conversion to a replicated volume, and no manager has \
                 confirmed yet whether the replicated volume has the files"
            ));
        }
        self.side(name).map(|side| match side {
            Side::Restoring { .. } => format!("waiting for volume {name}, which is being restored"),
            _ => format!("waiting for volume {name}, which is being moved"),
        })
    }

    /// This board's side in the transfer of a volume; none if the volume is in none.
    pub fn side(&self, name: &str) -> Option<&Side> {
        let mut journals = self.journals.values();
        let journal = journals.find(|journal| {
            journal
                .volumes
                .iter()
                .any(|other| model::data_overlaps(other, name))
        })?;
        Some(&journal.side)
    }

    /// The volumes that are leaving this board.
    pub fn set_aside(&self) -> impl Iterator<Item = &String> {
        let leaving = self
            .journals
            .values()
            .filter(|journal| matches!(journal.side, Side::Leaving { .. }));
        leaving.flat_map(|journal| &journal.volumes)
    }
}

impl Volumes {
    /// Refuses a use of a volume whose name is held.
    pub(crate) fn check_not_held(&self, name: &str) -> Result<(), VolumeError> {
        match self.shared.held.borrow().reason(name) {
            None => Ok(()),
            Some(reason) => Err(VolumeError::Failed(reason)),
        }
    }

    /// Refuses to restore a volume whose name is held. A restore is the way to go on without a missing disk, or
    /// without the expected data.
    pub(crate) fn check_restorable(&self, name: &str) -> Result<(), VolumeError> {
        let reason = self.shared.held.borrow().undecided_reason(name);
        reason.map_or(Ok(()), |reason| Err(VolumeError::Failed(reason)))
    }

    /// Waits until no name of a container's volumes is held. A task that gave up could get an empty volume on another board.
    pub async fn wait_while_held(&self, container: &ContainerSpec) {
        self.wait_while(sources(container), |held, name| held.reason(name).is_some())
            .await;
    }

    /// The same for restores and unexpected data only, before a prepared container starts. Sealed files are
    /// hard links to the volume's files, so the container would write into the restored data.
    pub async fn wait_before_start(&self, id: &str, container: &ContainerSpec) {
        let mut names = sources(container);

        // No spec names an anonymous volume.
        if !self.unexpected().is_empty() {
            let (this, id) = (self.clone(), id.to_owned());
            let uses = run_blocking(move || this.used_by(&id)).await;
            names.extend(uses.into_iter().flatten().map(|used| used.name));
        }

        self.wait_while(names, |held, name| {
            matches!(held.side(name), Some(Side::Restoring { .. })) || held.unexpected_reason(name).is_some()
        })
        .await;
    }

    async fn wait_while(&self, names: Vec<String>, is_held: fn(&HeldNames, &str) -> bool) {
        let mut held = self.shared.held.subscribe();
        loop {
            let reached = self.recheck(&names).await;
            let are_free = |held: &HeldNames| !names.iter().chain(&reached).any(|name| is_held(held, name));

            // It can't close: the sender is ours.
            let freed = tokio::time::timeout(RECHECK_INTERVAL, held.wait_for(are_free));
            if freed.await.is_ok() {
                return;
            }
        }
    }

    /// Explains to the user which volumes are waiting for a manager because a power cut interrupted their conversion.
    pub fn undecided(&self) -> Vec<String> {
        let held = self.shared.held.borrow();
        held.undecided
            .iter()
            .filter_map(|name| held.reason(name))
            .collect()
    }
}

/// The volumes and paths that a container's spec names, with the `device` of a volume that is yet to be created.
pub(crate) fn sources(container: &ContainerSpec) -> Vec<String> {
    let mounts = container.mounts.iter().flatten();
    let sources = mounts.flat_map(|mount| {
        let driver = mount
            .volume_options
            .iter()
            .flat_map(|options| &options.driver_config);
        let devices = driver.filter_map(|driver| driver.options.as_ref()?.get("device"));
        mount
            .source
            .iter()
            .chain(devices.filter(|device| device.starts_with('/')))
    });
    sources.cloned().collect()
}

/// The names of local volumes, for a board that has lost the list of its replicated ones.
pub(crate) fn surely_local(volumes: &Path) -> BTreeSet<String> {
    let is_local = |name: &String| device::is_mounted(&volumes.join(name)).is_ok_and(|mounted| !mounted);
    folder_names(volumes).filter(is_local).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_volumes_that_may_be_replicated_wait_for_a_lost_list() {
        let held = HeldNames {
            local: Some(["files".to_owned()].into()),
            ..HeldNames::default()
        };
        for free in ["files", "/home/pi", &crate::anonymous_id("c1", "/data")] {
            assert_eq!(held.reason(free), None);
        }
        assert!(held.reason("db").unwrap().contains("lost its list"));
        assert_eq!(HeldNames::default().reason("db"), None);
    }
}
