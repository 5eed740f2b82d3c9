//! Anonymous volumes that outlive their tasks.
//!
//! A leftover is listed like any unused volume, until a prune removes it or its room is needed. Of a task that keeps failing, only the first and
//! the latest leftovers stay. A leftover that a container mounts by its name becomes an ordinary volume.

use super::{Use, VolumeError, Volumes, is_empty, metadata};
use model::{Labels, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// Marks a leftover, in the volume's folder.
const FILE: &str = "leftover.json";
/// A task that ends by itself within this time may be part of a crash loop, or a job that runs often.
const BRIEF: Duration = Duration::from_secs(60 * 60);
/// Of the brief leftovers of one mount in one slot, so many of the latest stay beside the first.
const LATEST: usize = 2;

/// A service's task that is being removed.
#[derive(Clone, Debug, Default)]
pub struct RemovedTask {
    /// Its service and slot: the same for the tasks that replace it.
    pub slot: String,
    /// Labels by which users can tell whose volume it was.
    pub labels: Labels,
    /// The time at which it ended by itself; none if it was stopped.
    pub ended_at: Option<Timestamp>,
}

/// An anonymous volume with files whose task is gone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Leftover {
    /// The volume.
    #[serde(skip)]
    pub name: String,
    slot: String,
    target: String,
    created_at: Timestamp,
    /// True if its task ended by itself within [`BRIEF`].
    is_brief: bool,
}

impl Volumes {
    /// Ends a removed task's use of volumes. Its anonymous volumes stay if they have files.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]
    pub fn release_task(&self, container: &str, task: &RemovedTask) -> Result<(), VolumeError> {
        let mut has_left = false;
        let released = self.release_where(container, |used| {
            let stays = self.keep_as_leftover(used, task);
            has_left |= stays;
            !stays
        });
        if has_left {
            self.shared.left.notify_one();
        }
        released
    }

    /// Marks an anonymous volume as a leftover; false if it is not worth keeping.
    fn keep_as_leftover(&self, used: &Use, task: &RemovedTask) -> bool {
        let mut metadata = self.known_metadata(&used.name);
        let data = self.data(&used.name);
        // With options, the files are on a server or were in memory.
        if metadata.options.is_some() || metadata.filling || is_empty(&data) || !data.exists() {
            return false;
        }
        let lifetime = task.ended_at.map(|end| end.duration_since(metadata.created_at));
        let leftover = Leftover {
            name: used.name.clone(),
            slot: task.slot.clone(),
            target: used.target.clone(),
            created_at: metadata.created_at,
            is_brief: lifetime.is_some_and(|lifetime| lifetime.unsigned_abs() < BRIEF),
        };
        let folder = self.folder(&used.name);
        if let Err(error) = atomicfile::write_json(&folder.join(FILE), &leftover) {
            tracing::warn!(volume = used.name, %error, "marking the volume of a removed task failed");
            // Without the mark only a prune removes it, and a crash loop would keep a full card full.
            return !leftover.is_brief;
        }
        metadata
            .labels
            .get_or_insert_default()
            .extend(task.labels.clone());
        if let Err(error) = atomicfile::write_json(&folder.join(metadata::FILE), &metadata) {
            tracing::warn!(volume = used.name, %error, "labelling the volume of a removed task failed");
        }
        true
    }

    /// Makes a leftover an ordinary volume.
    pub(crate) fn adopt(&self, name: &str) -> std::io::Result<()> {
        let mark = self.folder(name).join(FILE);
        if mark.exists() {
            atomicfile::remove(&mark)
        } else {
            Ok(())
        }
    }

    /// Lists the leftovers in the order in which they give up their room: brief ones first, and the oldest first.
    pub fn leftovers(&self) -> Vec<Leftover> {
        let anonymous = self.without_status().into_iter();
        let anonymous = anonymous.filter(|volume| volume.is_anonymous());
        let marked = anonymous.filter_map(|volume| {
            let leftover = atomicfile::read_json(&self.folder(&volume.name).join(FILE)).ok()??;
            Some(Leftover {
                name: volume.name,
                ..leftover
            })
        });
        let mut all: Vec<Leftover> = marked.collect();
        all.sort_by_key(|leftover| (!leftover.is_brief, leftover.created_at));
        all
    }

    /// Waits until a task leaves a volume, or has left one since the last call.
    pub async fn left(&self) {
        self.shared.left.notified().await;
    }
}

/// The leftovers that crash loops have made beyond those that stay. `sorted`: as [`Volumes::leftovers`] lists them.
pub fn surplus(sorted: &[Leftover]) -> Vec<&Leftover> {
    let mut series: BTreeMap<(&str, &str), Vec<&Leftover>> = BTreeMap::new();
    for leftover in sorted.iter().filter(|leftover| leftover.is_brief) {
        let key = (leftover.slot.as_str(), leftover.target.as_str());
        series.entry(key).or_default().push(leftover);
    }
    let middles = series.into_values().flat_map(|series| {
        let end = series.len().saturating_sub(LATEST);
        series.into_iter().take(end).skip(1)
    });
    middles.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use fsutil::rootfs::RootFs;

    async fn mount(volumes: &Volumes, container: &str, name: &str, anonymous: bool) {
        let used = crate::tests::used(name, anonymous);
        let acquired = volumes.acquire(container, vec![used], RootFs::default());
        acquired.await.unwrap();
    }

    #[tokio::test]
    async fn a_volume_with_files_outlives_its_task_until_a_container_adopts_it() {
        let dir = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(dir.path(), Default::default());
        let task = RemovedTask {
            labels: [("service".to_owned(), "db".to_owned())].into(),
            ..RemovedTask::default()
        };
        for name in ["empty", "written"] {
            mount(&volumes, name, name, true).await;
        }
        std::fs::write(volumes.data("written").join("rows"), "1").unwrap();
        for name in ["empty", "written"] {
            volumes.release_task(name, &task).unwrap();
        }
        volumes.left().await;
        let [listed] = &volumes.list()[..] else {
            panic!("{:?}", volumes.list())
        };
        assert!(listed.name == "written" && listed.is_anonymous());
        assert_eq!(listed.labels.as_ref().unwrap()["service"], "db");
        assert_eq!(volumes.leftovers().len(), 1);

        mount(&volumes, "rescue", "written", false).await;
        volumes.release("rescue", true).unwrap();
        assert_eq!((volumes.list().len(), volumes.leftovers().len()), (1, 0));
    }

    #[tokio::test]
    async fn volumes_of_brief_tasks_give_up_their_room_first() {
        let dir = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(dir.path(), Default::default());
        let now = Timestamp::now();
        for (name, ended_at) in [
            ("a-stopped", None),
            ("b-crashed-late", Some(now + 2 * BRIEF)),
            ("c-crashed-soon", Some(now)),
        ] {
            mount(&volumes, name, name, true).await;
            std::fs::write(volumes.data(name).join("rows"), "1").unwrap();
            let task = RemovedTask {
                ended_at,
                ..RemovedTask::default()
            };
            volumes.release_task(name, &task).unwrap();
        }
        let names = volumes.leftovers().into_iter().map(|leftover| leftover.name);
        assert!(names.eq(["c-crashed-soon", "a-stopped", "b-crashed-late"]));
    }

    #[test]
    fn a_crash_loop_keeps_its_first_and_its_latest_volumes() {
        let series = |slot: &'static str, count: usize, is_brief: bool| {
            (1..=count).map(move |number| Leftover {
                name: format!("{slot}-{number}"),
                slot: slot.to_owned(),
                is_brief,
                ..Leftover::default()
            })
        };
        let all = series("loop", 6, true).chain(series("few", 3, true));
        let all: Vec<Leftover> = all.chain(series("stopped", 9, false)).collect();
        let names = surplus(&all).into_iter().map(|leftover| &leftover.name);
        assert!(names.eq(["loop-2", "loop-3", "loop-4"]));
    }
}
