//! The check of a container's folders before its start, and the marks that its data gets then.

use crate::Volumes;
use exec::Error;
use fsutil::threads::run_blocking;
use model::{ContainerSpec, data_contains, is_anonymous_name};

impl Volumes {
    /// Examines again what may have changed without Bramble: the included folders that a container mounts, and
    /// its replicated volumes that are held.
    pub(crate) async fn recheck(&self, sources: &[String]) {
        let is_due = |name: &&String| {
            let is_held = || self.shared.held.borrow().unexpected.contains_key(*name);
            sources.iter().any(|source| data_contains(name, source))
                && (name.starts_with('/') || is_held() && self.is_replicated(name))
        };
        let expected: Vec<String> = self.shared.marks.expected.lock().keys().cloned().collect();
        let names: Vec<String> = expected.iter().filter(is_due).cloned().collect();
        if names.is_empty() {
            return;
        }

        let this = self.clone();
        let checked = run_blocking(move || {
            for name in &names {
                this.check_replicated(name);
                let _lock = this.shared.lock.lock();
                this.check_mark(name);
            }
        });
        // Only the end of the daemon cancels the work.
        let _ = checked.await;
    }

    /// Refuses a container whose folder lacks the expected data, before a missing folder would be created.
    ///
    /// # Errors
    /// [`Error::Temporary`] with the reason.
    pub async fn check_folders(&self, container: &ContainerSpec) -> Result<(), Error> {
        let mut folders = crate::held::sources(container);
        folders.retain(|source| source.starts_with('/'));
        self.recheck(&folders).await;

        let held = self.shared.held.borrow();
        let reason = folders.iter().find_map(|folder| held.unexpected_reason(folder));
        reason.map_or(Ok(()), |reason| Err(Error::Temporary(reason)))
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

    /// Ends the check of an anonymous volume whose container is removed: no program would miss its files.
    pub(crate) fn end_check(&self, name: &str) {
        self.retire_mark(name);
        self.shared.marks.announced.lock().remove(name);
    }
}
