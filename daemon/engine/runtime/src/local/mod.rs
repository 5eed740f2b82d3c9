//! Requests of users to this very board: `docker ps`, `exec`, `cp` and their like.
//!
//! Containers here are tasks': they are looked at, entered and ended here, but made and removed by the managers alone. Standalone ones are
//! started here, too.

mod archive;
mod attach;
mod changes;
mod commit;
mod events_since;
mod exec_process;
mod exec_session;
mod execs;
mod hold;
mod list;
mod logs;
mod ports;
mod signals;
mod stats;
mod top;
mod wait;

pub use exec_session::Session;
pub use hold::Held;

use crate::engine::Engine;
use std::sync::Arc;

/// This board's containers and images. Cheap to clone.
#[derive(Clone)]
pub struct Local {
    pub(crate) engine: Arc<Engine>,
}
