//! Files of a container that `docker ps` and `inspect` show: its task, the time of its start, its address on the board's network.
//! Damage to any of them loses a column, never a container.

use exec::Sandbox;
use jiff::SignedDuration;
use model::{LocalNetwork, Task, Timestamp};
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use volumes::TASK_FILE;

/// Reads an optional file; a corrupt file counts as missing.
///
/// # Errors
/// If the card can't be read.
pub(crate) fn read<T: serde::de::DeserializeOwned>(path: &Path) -> std::io::Result<Option<T>> {
    match atomicfile::read_json(path) {
        Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
            tracing::warn!(%error, "ignoring a damaged container state file");
            Ok(None)
        }
        read => read,
    }
}

/// Writes a container's task to its folder.
pub(crate) fn save_task(folder: &Path, task: &Task) -> std::io::Result<()> {
    // Not synced: the agent has it too, and writes it again after a power cut.
    atomicfile::write_unsynced(
        &folder.join(TASK_FILE),
        &serde_json::to_vec(task)?,
        atomicfile::PRIVATE,
    )
}

/// Writes a task that was changed. One whose container is yet to be made has no folder, and is written with all else of it.
pub(crate) fn update_task(folder: &Path, task: &Task) -> std::io::Result<()> {
    match save_task(folder, task) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        saved => saved,
    }
}

/// Reads a container's task.
pub(crate) fn load_task(folder: &Path) -> Option<Task> {
    serde_json::from_slice(&std::fs::read(folder.join(TASK_FILE)).ok()?).ok()
}

/// The task to list a container with. None during a removal, which deletes the file before containerd's record.
pub(crate) fn listed_task(folder: &Path, id: &str) -> Option<Task> {
    let bytes = match std::fs::read(folder.join(TASK_FILE)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return None,
        read => read.unwrap_or_default(),
    };
    Some(serde_json::from_slice(&bytes).unwrap_or_else(|_| Task {
        id: id.into(),
        ..Task::default()
    }))
}

const REFUSED_LIMITS: &str = "refused-limits.json";

/// Saves why the limits of a standalone container's last change could not be applied.
pub(crate) fn save_refused_limits(run: &Path, edition: u64, cause: &str) {
    put(
        &run.join(REFUSED_LIMITS),
        &serde_json::to_vec(&(edition, cause)).unwrap_or_default(),
    );
}

/// Reads that cause, if it belongs to this change.
pub(crate) fn load_refused_limits(run: &Path, edition: u64) -> Option<String> {
    let (refused, cause): (u64, String) = read(&run.join(REFUSED_LIMITS)).ok()??;
    (refused == edition).then_some(cause)
}

/// Smaller adjustments are routine corrections, not jumps.
const JUMP: SignedDuration = SignedDuration::from_secs(5);

/// Saves the time at which a container's process started.
pub(crate) fn save_start(run: &Path) {
    put(&run.join("started"), Timestamp::now().to_string().as_bytes());
    if let Some(uptime) = uptime() {
        put(
            &run.join("started-uptime"),
            uptime.as_secs_f64().to_string().as_bytes(),
        );
    }
}

/// Reads the start time, corrected to the current clock: a board without a clock battery may have started the container in 1970.
pub(crate) fn load_start(run: &Path) -> Option<Timestamp> {
    let read = |name| std::fs::read_to_string(run.join(name)).ok();
    let noted = read("started")?.trim().parse().ok()?;
    let then = read("started-uptime").and_then(|text| seconds(&text));
    Some(match (then, uptime()) {
        (Some(then), Some(now)) => at(noted, now.saturating_sub(then), Timestamp::now()),
        _ => noted,
    })
}

/// The start time of something that has lasted this long: the recorded time, unless the clock has jumped since.
fn at(noted: Timestamp, lasted: Duration, now: Timestamp) -> Timestamp {
    let lasted = SignedDuration::try_from(lasted).unwrap_or_default();
    let began = now.checked_sub(lasted).unwrap_or(noted);
    match began.duration_since(noted).abs() < JUMP {
        true => noted,
        false => began,
    }
}

/// The time since the board was switched on, which no clock changes.
fn uptime() -> Option<Duration> {
    seconds(std::fs::read_to_string("/proc/uptime").ok()?.split(' ').next()?)
}

fn seconds(text: &str) -> Option<Duration> {
    Duration::try_from_secs_f64(text.trim().parse().ok()?).ok()
}

const NETWORK: &str = "network.json";

/// A container's address on the board's network, as it is saved.
#[derive(Serialize, Deserialize)]
struct SavedNetwork {
    namespace: PathBuf,
    address: Ipv4Addr,
    prefix: u8,
    gateway: Ipv4Addr,
}

/// Saves a container's address on the board's network.
pub(crate) fn save_network(run: &Path, sandbox: &Sandbox) {
    let saved = SavedNetwork {
        namespace: sandbox.namespace.clone(),
        address: sandbox.address,
        prefix: sandbox.prefix,
        gateway: sandbox.gateway,
    };
    // Strings and numbers always serialize.
    put(
        &run.join(NETWORK),
        &serde_json::to_vec(&saved).unwrap_or_default(),
    );
}

/// Reads its address on the board's network.
pub(crate) fn load_network(run: &Path) -> Option<LocalNetwork> {
    let saved: SavedNetwork = read(&run.join(NETWORK)).ok()??;
    Some(LocalNetwork {
        namespace: saved.namespace,
        address: saved.address,
        prefix: saved.prefix,
        gateway: saved.gateway,
    })
}

fn put(path: &Path, bytes: &[u8]) {
    if let Some(folder) = path.parent() {
        let _ = std::fs::create_dir_all(folder);
    }
    if let Err(error) = std::fs::write(path, bytes) {
        tracing::debug!(path = %path.display(), %error, "saving a file of a container failed");
    }
}

/// Converts protobuf's time; now if there is none.
pub(crate) fn timestamp(at: Option<prost_types::Timestamp>) -> Timestamp {
    at.and_then(|at| Timestamp::new(at.seconds, at.nanos).ok())
        .unwrap_or_else(Timestamp::now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_half_removed_container_is_not_listed_but_a_damaged_container_is() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(listed_task(folder.path(), "t"), None);
        std::fs::write(folder.path().join(TASK_FILE), "").unwrap();
        assert_eq!(listed_task(folder.path(), "t").unwrap().id.as_str(), "t");
    }

    #[test]
    fn a_start_in_1970_is_shown_by_the_clock_of_today() {
        let at = |noted, lasted, now| {
            let time = |second| Timestamp::from_second(second).unwrap();
            super::at(time(noted), Duration::from_secs(lasted), time(now)).as_second()
        };
        assert_eq!(at(100, 50, 150), 100);
        assert_eq!(at(100, 50, 153), 100);
        assert_eq!(at(100, 50, 1_800_000_000), 1_799_999_950);
        assert_eq!(at(1_800_000_000, 50, 1_700_000_000), 1_699_999_950);
    }

    #[test]
    fn saved_files_are_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let attached = Sandbox {
            namespace: "/run/netns/x".into(),
            address: [10, 1, 2, 3].into(),
            prefix: 16,
            gateway: [10, 1, 0, 1].into(),
        };
        save_network(folder.path(), &attached);
        let found = load_network(folder.path()).unwrap();
        assert_eq!((found.address, found.prefix), (attached.address, 16));
        save_start(folder.path());
        assert!(load_start(folder.path()).is_some());
        let task_kept = Task {
            id: "t".into(),
            ..Task::default()
        };
        save_task(folder.path(), &task_kept).unwrap();
        assert_eq!(load_task(folder.path()), Some(task_kept.clone()));
        let unmade = folder.path().join("unmade");
        update_task(&unmade, &task_kept).unwrap();
        assert!(!unmade.exists());
    }
}
