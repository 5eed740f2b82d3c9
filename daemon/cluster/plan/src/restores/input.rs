//! What the chooser reads: the cluster's objects, and the answers to its inquiries.

use management::places::HeldSnapshots;
use management::{AppStatus, BackupListing, Operation};
use model::errdefs::Error;
use model::{
    BackupPlace, LocalMount, LocalVolume, Node, NodeId, ReplicatedVolume, Service, Task, VolumeReport,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The cluster, as the Engine API shows it. A board can therefore also choose under a leader that has no
/// chooser.
#[derive(Clone, Debug, Default)]
pub struct RestoreInput {
    /// All nodes, with their states.
    pub nodes: Vec<Node>,
    /// All apps.
    pub apps: Vec<AppStatus>,
    /// All services.
    pub services: Vec<Arc<Service>>,
    /// The services' tasks.
    pub tasks: Vec<Arc<Task>>,
    /// All local volumes and folders.
    pub local_volumes: Vec<Arc<LocalVolume>>,
    /// All replicated volumes.
    pub replicated_volumes: Vec<ReportedVolume>,
    /// All operations.
    pub operations: Vec<Arc<Operation>>,
    /// The places that are set up.
    pub places: Vec<BackupPlace>,
    /// The snapshots that are held.
    pub held: HeldSnapshots,
    /// The apps whose versions the cluster has, each with the time of its first version if that is kept.
    pub installed: BTreeMap<String, Option<model::Timestamp>>,
    /// The files that the boards have set aside.
    pub set_aside: Vec<super::undo::Part>,
    /// True if the store accepts [`state::Format::Facts`].
    pub accepts_facts: bool,
}

impl RestoreInput {
    pub(super) fn local_volume(&self, name: &str) -> Option<&LocalVolume> {
        let mut volumes = self.local_volumes.iter().map(AsRef::as_ref);
        volumes.find(|volume: &&LocalVolume| volume.name == name)
    }

    pub(super) fn replicated_volume(&self, name: &str) -> Option<&ReplicatedVolume> {
        let mut volumes = self.replicated_volumes.iter().map(|reported| &reported.volume);
        volumes.find(|volume| volume.spec.name == name)
    }
}

/// A replicated volume, with the boards' reports of their copies.
#[derive(Clone, Debug, Default)]
pub struct ReportedVolume {
    /// The store's object.
    pub volume: ReplicatedVolume,
    /// The newest report of each node.
    pub reports: Vec<(NodeId, VolumeReport)>,
}

/// A question that only a repository or a board can answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Inquiry {
    /// Which snapshots does this place have?
    Listing(BackupPlace),
    /// Does a board have the volume of this name now? The store may still list a volume that was just removed.
    Volume(String),
    /// What does the standalone container of this name mount? Its image may declare volumes.
    Mounts(String),
}

/// The answers to the inquiries so far.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// The snapshots of each place, or the reason why the place can't be read.
    pub listings: BTreeMap<BackupPlace, Result<BackupListing, Error>>,
    /// Whether each volume exists.
    pub volumes: BTreeMap<String, bool>,
    /// The mounts of each container.
    pub mounts: BTreeMap<String, ContainerMounts>,
}

/// The mounts of a standalone container.
#[derive(Clone, Debug, Default)]
pub struct ContainerMounts {
    /// The container's node.
    pub node: NodeId,
    /// The mounts, as that node reports them.
    pub mounts: Vec<LocalMount>,
}
