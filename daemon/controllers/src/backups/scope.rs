//! Applies the owner's choice to a group of volumes before it is saved: mounts the included folders, and notes the excluded paths.

use crate::lines::Lines;
use fsutil::threads::run_blocking;
use management::BackupScope;
use management::backup_groups::Member;
use model::Exclusions;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use tokio::sync::{Mutex, MutexGuard};
use volumes::{FolderView, KEPT_IN_PLACE, Volumes, note_exclusions};

/// The board's volumes and included folders, each with the folder that has its `_data`. Blocks.
pub(super) fn candidates(volumes: &Volumes, scope: &BackupScope) -> Vec<(String, PathBuf)> {
    let mut all = volumes.with_files();
    all.retain(|(name, _)| !scope.folders.contains(name));
    all.extend(
        scope
            .folders
            .iter()
            .map(|name| (name.clone(), volumes.folder_view(name))),
    );
    all
}

/// Held until a group's folders are unmounted, as the next backup mounts them at the same places.
static MOUNTING: Mutex<()> = Mutex::const_new(());
/// The same for an included share.
static MOUNTING_SHARE: Mutex<()> = Mutex::const_new(());

/// Drops mounts on a blocking thread, and then lets the next group mount.
fn unmount_in_background(views: impl Send + 'static, turn: MutexGuard<'static, ()>) {
    if let Ok(runtime) = tokio::runtime::Handle::try_current() {
        runtime.spawn_blocking(move || drop((views, turn)));
    }
}

/// A group that is ready to be read, for as long as this value lives.
pub(super) struct Prepared {
    views: Vec<FolderView>,
    turn: Option<MutexGuard<'static, ()>>,
    excluded: BTreeMap<String, Exclusions>,
    refusals: Vec<(String, String)>,
}

impl Drop for Prepared {
    fn drop(&mut self) {
        if let Some(turn) = self.turn.take() {
            unmount_in_background(std::mem::take(&mut self.views), turn);
        }
    }
}

impl Prepared {
    /// Reports the folders that can't be saved. The job does not find those, so it marks the group's other snapshots as incomplete.
    pub async fn new(
        volumes: &Volumes,
        scope: &BackupScope,
        group: &[Member],
        lines: &Lines,
    ) -> Result<Self, String> {
        let (volumes, scope) = (volumes.clone(), scope.clone());
        let members = Vec::from_iter(
            group
                .iter()
                .map(|member| (member.name.clone(), member.folder.clone())),
        );
        let has_folders = members.iter().any(|(name, _)| scope.folders.contains(name));
        let turn = match has_folders {
            true => Some(MOUNTING.lock().await),
            false => None,
        };
        let preparing = run_blocking(move || {
            let mut prepared = Self {
                views: Vec::new(),
                turn,
                excluded: BTreeMap::new(),
                refusals: Vec::new(),
            };
            for (name, folder) in members {
                prepared.add(&volumes, &scope, name, &folder);
            }
            prepared
        });
        let prepared = preparing.await.map_err(|error| error.to_string())?;
        for (name, error) in &prepared.refusals {
            lines.send(&json!({ "id": name, "error": error })).await?;
        }
        Ok(prepared)
    }

    /// A share that is mounted at `path`.
    pub async fn of_share(
        volumes: &Volumes,
        name: &str,
        path: &Path,
        excluded: Exclusions,
    ) -> Result<Self, String> {
        let (volumes, name, path) = (volumes.clone(), name.to_owned(), path.to_owned());

        // The view's place is the share's own, so a mount that hangs need not keep other apps' folders waiting.
        let turn = MOUNTING_SHARE.lock().await;
        let preparing = run_blocking(move || {
            let view = volumes.view_share(&name, &path, &excluded)?;
            std::io::Result::Ok(Self {
                views: vec![view],
                turn: Some(turn),
                excluded: [(name, excluded.below("_data"))].into(),
                refusals: Vec::new(),
            })
        });

        let prepared = preparing.await.map_err(|error| error.to_string())?;
        prepared.map_err(|error| format!("mounting the share for its backup: {error}"))
    }

    fn add(&mut self, volumes: &Volumes, scope: &BackupScope, name: String, folder: &Path) {
        let mut excluded = scope.excluded.get(&name).cloned().unwrap_or_default();
        let is_folder = scope.folders.contains(&name);
        if is_folder {
            match volumes.open_folder(&name, &excluded) {
                Ok(view) => self.views.push(view),
                Err(error) => return self.refusals.push((name, error.to_string())),
            }
        }
        volumes.advance_mark(&name);
        if let Err(error) = note_exclusions(folder, &excluded) {
            tracing::warn!(%error, volume = name, "noting the excluded paths failed, saving all files");
            excluded = Exclusions::default();
        }
        let mut patterns: Vec<&str> = excluded.patterns().collect();
        if is_folder {
            patterns.extend(KEPT_IN_PLACE);
        }
        self.excluded
            .insert(name, Exclusions::from_iter(patterns).below("_data"));
    }

    /// The paths that the job leaves out of a member's folder.
    pub fn excluded(&self, name: &str) -> Exclusions {
        self.excluded.get(name).cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{SyncSender, sync_channel};
    use std::thread::{ThreadId, current};

    struct View(SyncSender<ThreadId>);

    impl Drop for View {
        fn drop(&mut self) {
            self.0.send(current().id()).unwrap();
        }
    }

    #[tokio::test]
    async fn folders_are_unmounted_on_another_thread_before_the_next_mount() {
        let (sender, unmounted) = sync_channel(1);
        unmount_in_background(View(sender), MOUNTING.lock().await);
        let _next = MOUNTING.lock().await;
        assert_ne!(unmounted.try_recv().unwrap(), current().id());
    }
}
