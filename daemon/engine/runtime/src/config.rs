//! The settings of the runtime.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The settings of the runtime.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The socket of a containerd that may be running already.
    pub containerd: PathBuf,
    /// The root of that containerd, if it is part of Bramble's image and may be repaired.
    pub containerd_root: Option<PathBuf>,
    /// The folder of our own containerd while it runs, if there is no other.
    pub own: PathBuf,
    /// The folder of what must last.
    pub state_dir: PathBuf,
    /// The folder of what goes with a reboot.
    pub run_dir: PathBuf,
    /// The board's host name.
    pub hostname: String,
    /// The way to registries.
    pub registries: images::Config,
    /// Named or counted things of this board that services can reserve.
    pub generic_resources: Vec<model::GenericResource>,
    /// The bytes of memory that containers can't have.
    pub reserved_memory: u64,
    /// TCP ports that the settings choose for the web page and the Engine API.
    pub chosen_ports: Vec<u16>,
    /// True if this board only votes, and runs nothing.
    pub witness: bool,
    /// Labels of this board's engine.
    pub labels: BTreeMap<String, String>,
    /// Labels that may change while the daemon runs.
    pub changing_labels: ChangingLabels,
}

/// Labels of the engine that may change while the daemon runs: asked for each time that the board describes itself.
#[derive(Clone, Default)]
pub struct ChangingLabels(pub Option<Arc<dyn Fn() -> BTreeMap<String, String> + Send + Sync>>);

impl std::fmt::Debug for ChangingLabels {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ChangingLabels").field(&self.0.is_some()).finish()
    }
}

impl Config {
    /// The engine's labels now.
    pub(crate) fn labels(&self) -> BTreeMap<String, String> {
        let mut all = self.labels.clone();
        all.extend(self.changing_labels.0.iter().flat_map(|labels| labels()));
        all
    }
}
