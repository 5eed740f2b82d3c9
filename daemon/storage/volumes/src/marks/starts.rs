//! The check of a container's folders before its start, and the marks that its data gets then.

use super::folders::real_path;
use crate::Volumes;
use crate::held::sources;
use exec::Error;
use fsutil::mounts::Mounts;
use fsutil::threads::run_blocking;
use model::{ContainerSpec, data_contains, is_anonymous_name};
use std::cell::LazyCell;
use std::collections::BTreeSet;

impl Volumes {
    /// Examines again what may have changed without Bramble: the included folders that these mounts lead into,
    /// and the replicated volumes among them that are held. Returns the names of that data.
    pub(crate) async fn recheck(&self, sources: &[String]) -> Vec<String> {
        let mut suspects = self.unexpected();
        let is_folder = |name: &&String| name.starts_with('/');
        suspects.extend(
            self.shared
                .marks
                .expected
                .lock()
                .keys()
                .filter(is_folder)
                .cloned(),
        );
        if suspects.is_empty() || sources.is_empty() {
            return Vec::new();
        }

        let (this, sources) = (self.clone(), sources.to_vec());
        let checked = run_blocking(move || {
            let reached = this.reached_by(&sources, suspects);
            for name in &reached {
                this.check_replicated(name);
                let _lock = this.shared.lock.lock();
                this.check_mark(name);
            }
            reached
        });
        // Only the end of the daemon cancels the work.
        checked.await.unwrap_or_default()
    }

    /// Those of `names` that mounts lead into, also through a link or a volume's `device`.
    fn reached_by(&self, sources: &[String], names: BTreeSet<String>) -> Vec<String> {
        let mounts = LazyCell::new(Mounts::read);
        let places = |name: &String| {
            let path = self.path_of(name);
            let real = path
                .as_ref()
                .and_then(|path| real_path(path, mounts.as_ref().ok()?));
            [Some(name.clone()), path, real].into_iter().flatten()
        };

        let mounted: Vec<String> = sources.iter().flat_map(places).collect();
        let is_reached = |name: &String| {
            places(name).any(|outer| mounted.iter().any(|inner| data_contains(&outer, inner)))
        };
        names.into_iter().filter(is_reached).collect()
    }

    /// Refuses a container whose folder lacks the expected data, before a missing folder would be created.
    ///
    /// # Errors
    /// [`Error::Temporary`] with the reason.
    pub async fn check_folders(&self, container: &ContainerSpec) -> Result<(), Error> {
        let reached = self.recheck(&sources(container)).await;

        let held = self.shared.held.borrow();
        let reason = reached.iter().find_map(|name| held.unexpected_reason(name));
        reason.map_or(Ok(()), |reason| Err(Error::Temporary(reason)))
    }

    /// True if a container names a volume or folder that lacks the expected data.
    pub fn lacks_data(&self, container: &ContainerSpec) -> bool {
        let held = self.shared.held.borrow();
        sources(container)
            .iter()
            .any(|name| held.unexpected_reason(name).is_some())
    }

    /// Lets the check cover these included folders and anonymous volumes from now on.
    pub async fn begin_checks(&self, mut names: Vec<String>) {
        names.retain(|name| self.shared.marks.expected(name).is_none());
        if names.is_empty() {
            return;
        }

        let this = self.clone();
        let marked = run_blocking(move || names.iter().for_each(|name| this.begin_check(name)));
        // Unmarked data gets its mark at its next backup.
        let _ = marked.await;
    }

    fn begin_check(&self, name: &str) {
        let _lock = self.shared.lock.lock();
        if self.check_not_held(name).is_err() {
            return;
        }

        if let Some(path) = self.path_of(name) {
            if let Err(error) = self.mark_folder(name, &path, false) {
                tracing::debug!(folder = name, %error, "marking a folder failed");
            }
        } else if is_anonymous_name(name) && self.mark_of(name, true).is_some() {
            self.announce_mark(name);
        }
    }

    /// Ends the check of an anonymous volume whose container is removed. A held volume stays held, as Compose
    /// hands the volume to the container's successor. The caller holds the lock.
    pub(crate) fn end_check(&self, name: &str) {
        self.check_mark(name);
        if self.check_not_held(name).is_ok() {
            self.retire_mark(name);
            self.shared.marks.announced.lock().remove(name);
        }
    }
}
