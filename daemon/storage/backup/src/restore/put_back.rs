//! Restores one entry of a snapshot, with its own owner, mode and times.

use super::steps::Steps;
use super::walk::{Entry, Walk};
use super::{Content, Restored};
use crate::error::Error;
use crate::progress::Report;
use rustic_core::RusticProgress as _;
use std::path::Path;

impl Content {
    /// Writes the file, link or folder at a path of the snapshot into an empty folder, under its own name. Otherwise as [`Self::restore`].
    ///
    /// # Errors
    /// Those of [`Self::restore`].
    pub fn restore_entry(
        &self,
        path: &str,
        folder: &Path,
        alone: bool,
        report: &Report,
    ) -> Result<Restored, Error> {
        let (node, counter) = (self.node(path)?, report.counter());
        let mut total = 0_u64;
        for entry in Walk::of_nodes(self, vec![node.clone()], None) {
            if let Entry::File(file) = entry? {
                total = total.saturating_add(file.meta.size);
            }
        }
        counter.set_length(total);
        let mut steps = Steps::new(Walk::of_nodes(self, vec![node], None), None);
        let top = Path::new(path).parent().unwrap_or(Path::new("/"));
        Ok(self.write(&mut steps, (top, folder), alone, &counter)?.restored)
    }
}
