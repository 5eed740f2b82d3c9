//! The containers of this board, which its runtime has: what users do with them and read of them.

mod act;
mod attach;
mod commit;
mod detach;
mod find;
mod stats;

pub use attach::AttachOptions;
pub use detach::DetachKeys;
pub(crate) use find::choose;
pub use stats::StatsOptions;

use crate::Containers;
use exec::local::LocalRuntime;
use std::sync::Arc;

/// The containers of this board. Cheap to clone.
#[derive(Clone)]
pub struct LocalContainers {
    runtime: Arc<dyn LocalRuntime>,
    /// Those of the whole cluster, which know the ids of names.
    cluster: Containers,
}

impl LocalContainers {
    /// The containers of `runtime`, a board of `cluster`.
    pub fn new(runtime: Arc<dyn LocalRuntime>, cluster: Containers) -> Self {
        Self { runtime, cluster }
    }
}
