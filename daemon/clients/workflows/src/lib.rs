//! Work of several requests that the command `bramble` and the web page both offer.
//!
//! Nothing here prompts or prints: the caller asks the user, and shows the result. This crate must not know more than any other client of the
//! Engine API.
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod backup;
pub mod context;
pub mod copy;
pub mod credentials;
pub mod device;
pub mod files;
pub mod put_back;
pub mod share;
pub mod shutdown;
pub mod token;
pub mod undo;
pub mod update;
pub mod usage;
pub mod volume;
