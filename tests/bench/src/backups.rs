//! Backups and restores. Each public module is a benchmark, and the others are their tools.

pub mod library;
pub mod pauses;
pub mod photos;
pub mod restore;
pub mod writer;
pub mod years;

mod databases;
mod files;
mod freezer;
mod history;
mod line;
mod restic;
mod server;
mod usage;

/// A process that is killed when this value is dropped.
struct Background(std::process::Child);

impl Drop for Background {
    fn drop(&mut self) {
        // Both fail only if the process has ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
