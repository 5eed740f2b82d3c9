//! Problems with single files, which don't end the work on the others.

use parking_lot::Mutex;
use std::sync::Arc;

/// Files that could not be read, or properties of files that could not be set.
#[derive(Clone, Debug)]
pub(crate) struct Problems(Arc<Mutex<(Vec<String>, usize)>>, usize);

impl Default for Problems {
    fn default() -> Self {
        Self::up_to(10)
    }
}

impl Problems {
    /// Keeps `limit` problems, and only counts the rest: a volume may have millions of files.
    pub fn up_to(limit: usize) -> Self {
        Self(Arc::default(), limit)
    }

    pub fn note(&self, text: String) {
        let mut noted = self.0.lock();
        noted.1 += 1;
        if noted.0.len() < self.1 {
            noted.0.push(text);
        }
    }

    /// A line for each, and for those that are too many.
    pub fn lines(&self) -> Vec<String> {
        let noted = self.0.lock();
        let (mut lines, more) = (noted.0.clone(), noted.1 - noted.0.len());
        if more > 0 {
            lines.push(format!("and {more} more"));
        }
        lines
    }
}
