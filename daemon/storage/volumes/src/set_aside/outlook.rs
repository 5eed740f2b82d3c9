//! What an action would take out of a volume, and whether that could be set aside.

use crate::{Volumes, sizes};
use fsutil::space::Space;
use model::{IntendedAction, VolumeOutlook};
use std::fs::Metadata;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// A user is waiting for the question.
const COUNT_TIMEOUT: Duration = Duration::from_secs(5);

impl Volumes {
    /// Counts the files that would go. Blocks.
    pub fn outlook(&self, name: &str, action: IntendedAction) -> VolumeOutlook {
        let mut outlook = VolumeOutlook {
            obstacle: self.undo_obstacle(name, action).map(str::to_owned),
            ..VolumeOutlook::default()
        };

        let since = match action {
            // A snapshot's time has whole seconds only.
            IntendedAction::Restore(time) => {
                let second = u64::try_from(time.as_second()).unwrap_or_default();
                Some(SystemTime::UNIX_EPOCH + Duration::from_secs(second + 1))
            }
            IntendedAction::Removal => None,
            IntendedAction::FileChange => return outlook,
        };
        // An upload or a copy keeps the time of its original.
        let is_newer = |file: &Metadata| file.modified().ok().max(file.created().ok()) >= since;

        let deadline = Instant::now() + COUNT_TIMEOUT;
        for file in self
            .affected_files(name, action)
            .into_iter()
            .flat_map(sizes::files)
        {
            if Instant::now() > deadline {
                outlook.has_more = true;
                break;
            }
            outlook.files += u64::from(is_newer(&file));
        }
        outlook
    }

    /// The folder whose files an action takes; none if the board has no such files.
    fn affected_files(&self, name: &str, action: IntendedAction) -> Option<PathBuf> {
        if self.is_replicated(name) {
            return self.is_open(name).then(|| self.data(name));
        }
        if let Some(folder) = self.saved_folder(name) {
            return matches!(action, IntendedAction::Restore(_)).then_some(folder.path);
        }

        let volume = self.find(name)?;
        (volume.options.is_none() && !self.is_offline(name)).then(|| self.data(name))
    }

    /// The reason why an action's files can't be set aside, as a clause.
    pub(super) fn undo_obstacle(&self, name: &str, action: IntendedAction) -> Option<&'static str> {
        if self.is_replicated(name) {
            return Some("it is a replicated volume");
        }

        let Some(files) = self.affected_files(name, action) else {
            let is_external = self.find(name).is_some_and(|volume| volume.options.is_some());
            return is_external.then_some("its files are stored outside the volume");
        };
        let is_full = Space::of(&files).is_some_and(|space| space.is_nearly_full());
        is_full.then_some("its disk is nearly full")
    }
}
