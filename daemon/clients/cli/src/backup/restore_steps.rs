//! Steps shared by all kinds of volume restore: warnings, and restoring on a board without an operation.

use crate::terminal::{percent, show_progress};
use anyhow::{Context as _, bail};
use client::{ApiClient, Upload};
use serde_json::Value;
use workflows::backup::Snapshot;

/// Warns of defects in the chosen backup, and in later backups that were skipped.
pub(super) fn warn_of_defects(snapshot: &Snapshot, all: &[Snapshot]) {
    let of_volume = all
        .iter()
        .filter(|one| one.path == snapshot.path && one.host == snapshot.host);
    for one in of_volume.skip_while(|one| one.id != snapshot.id) {
        let Some(defect) = one.defect() else { continue };
        let (id, time) = (one.id.get(..8).unwrap_or_default(), &one.time);
        match one.id == snapshot.id {
            true => eprintln!("The backup from {time} is {defect}. See bramble backup ls for other backups"),
            false => {
                eprintln!("A later backup, from {time}, is {defect}. To use it anyway, pass --snapshot {id}")
            }
        }
    }
}

/// Prints what could not be restored exactly. Returns false if files are lost.
pub(super) fn tell_problems(restored: &Value) -> bool {
    let list = |name: &str| {
        restored[name]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
    };
    list("Problems").for_each(|problem| eprintln!("not set: {problem}"));
    list("Lost").for_each(|path| eprintln!("lost, as the backup is damaged: {path}"));
    list("Lost").next().is_none()
}

/// Makes a board restore a volume, and returns the board's report.
pub(super) async fn restore_at(
    api_client: &ApiClient,
    path: &str,
    name: &str,
    request: &Value,
) -> anyhow::Result<Value> {
    let (mut restored, mut failure) = (None, None);
    let on_line = |line: &[u8]| {
        let message: Value = serde_json::from_slice(line).unwrap_or_default();
        if let Some(error) = message["error"].as_str() {
            failure = Some(error.to_owned());
        } else if message["aux"].is_object() {
            restored = Some(message["aux"].clone());
        } else {
            show_progress(&format!("{name} {}", percent(&message["progressDetail"])));
        }
    };
    let posted = api_client.post(path, Upload::json(request), on_line).await;
    show_progress("");
    posted?;
    if let Some(failure) = failure.filter(|_| restored.is_none()) {
        bail!("{name} was not restored: {failure}");
    }
    restored.context("the board's response ended before the volume was restored")
}
