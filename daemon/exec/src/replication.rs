//! The board's copies of replicated volumes: what the agent and a container runtime ask of them.

use crate::Error;
use async_trait::async_trait;
use model::{GoneVolume, VolumeAssignment, VolumeId, VolumeReport};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// The folder in a replicated volume's file system for files that are being restored. If a power cut leaves some there, they are removed when the
/// volume is opened next.
pub const UNFINISHED_RESTORE: &str = ".half-restored";

/// The file system of a replicated volume on this board.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeMount {
    /// It is where a local volume's folder would be.
    Mounted,
    /// Not yet, for this reason.
    Waiting(String),
}

/// File systems of replicated volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VolumeMounts {
    /// By the volumes' names. A name that is here is never a local volume's.
    pub known: BTreeMap<String, VolumeMount>,
    /// The IDs of the volumes that are mounted, by their names.
    pub ids: BTreeMap<String, VolumeId>,
    /// True while there may be others: the board has lost its list, and no manager has sent it again.
    pub is_partial: bool,
}

impl VolumeMounts {
    /// The file system of a volume; none if no replicated volume of this name is known.
    pub fn get(&self, name: &str) -> Option<&VolumeMount> {
        self.known.get(name)
    }
}

/// Those of all replicated volumes.
impl FromIterator<(String, VolumeMount)> for VolumeMounts {
    fn from_iter<I: IntoIterator<Item = (String, VolumeMount)>>(mounts: I) -> Self {
        Self {
            known: mounts.into_iter().collect(),
            ..Self::default()
        }
    }
}

/// A board's report on its copies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VolumeReports {
    /// One for each copy.
    pub reports: Vec<VolumeReport>,
    /// The bytes that more copies may take, beside the whole size of those that there are.
    pub room: u64,
}

/// The way to the leader, for the writer of a volume that has lost its peer.
#[async_trait]
pub trait VolumeLeader: Send + Sync + 'static {
    /// Has the peer's copy marked as outdated, and returns the volume's new generation. From then on no other board becomes the writer with
    /// that copy.
    ///
    /// # Errors
    /// [`Error::Fatal`] if this board is the writer no more, [`Error::Temporary`] if there is no answer.
    async fn outdate_peer(&self, volume: &VolumeId, epoch: u64) -> Result<u64, Error>;
}

/// The board's copies of replicated volumes. Implemented by `replication`.
#[async_trait]
pub trait Replication: Send + Sync + 'static {
    /// The reason why this board can't hold copies, and what to do; none if it can.
    async fn missing(&self) -> Option<String>;

    /// Takes a leader's list of all copies that the board is to keep. Once this returns, their names are known, also after a power
    /// cut. `confirmed`: the list holds, whatever the board was told before. Then copies that are not in it are closed after a while, unless
    /// a later list has them again. Else the leader may be one that others have replaced, and only news counts.
    ///
    /// Files of the closed copies are removed if `gone` has their volume, and it is known that they are not needed. Managers that went on with an
    /// earlier state don't know all volumes, nor all copies: files of others stay until a person removes them.
    async fn assign(&self, volumes: Vec<VolumeAssignment>, gone: Vec<GoneVolume>, confirmed: bool);

    /// Names of volumes of which only this board's copy has everything, by the last word of a leader.
    fn only_copies(&self) -> Vec<String>;

    /// Closes all copies and lets go of their files. The board is being switched off, and nothing uses them any more.
    async fn switch_off(&self);

    /// Takes the way to the leader, or that there is none.
    fn connect(&self, leader: Option<Arc<dyn VolumeLeader>>);

    /// The newest reports.
    fn reports(&self) -> watch::Receiver<VolumeReports>;

    /// The newest state of file systems.
    fn mounts(&self) -> watch::Receiver<VolumeMounts>;
}
