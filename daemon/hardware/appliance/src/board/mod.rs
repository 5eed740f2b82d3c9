//! The board's hardware: what its kernel reports, what that means, its LED and its hardware watchdog.
//!
//! Everything is read from the kernel's files below a root that is a parameter ([`Files`]), so tests have a tree of such files for each
//! model. A missing file means "not known" and is no error: the same code runs on all models, and on computers that are no Pi.
//!
//! ```text
//!   Files ── Facts     what stays: model, serial number, memory, boot medium, clock, cable   → labels
//!         └─ Readings  what changes: temperature, voltage, card, load                        → metrics
//!                └ assess(readings, now, before) → Assessment                                → conditions
//!   Led        shows the board's state
//!   Watchdog   restarts a board whose daemon has ended or hangs
//! ```
//!
//! Reading is cheap, but it blocks: callers do it on a thread for blocking work, every ten seconds or so. Only [`Led`] and [`Watchdog`]
//! write, and only to the kernel. This module must not know the rest of the crate.
//!
//! `unsafe` is in one place: the two ioctls of the watchdog's timeout, for which the kernel has no file.

mod assessment;
mod disk;
mod facts;
mod files;
mod led;
mod power;
mod readings;
mod thermal;
mod watchdog;

pub use assessment::{Assessment, assess};
pub use disk::Medium;
pub use facts::Facts;
pub use files::Files;
pub use fsutil::space::Space;
pub use led::{Led, LedState};
pub use readings::Readings;
pub use watchdog::Watchdog;
