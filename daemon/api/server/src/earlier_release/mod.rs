//! Requests between this board and boards of earlier releases, which know only the Engine API of each other.
//!
//! They go when no cluster is updated from such a release any more.

mod create;
mod status;

pub use create::{asked_board, create};
pub use status::container_status;
